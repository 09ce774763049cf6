//! One live worker process: its lines in, its messages out, its end.
//! A spawner, a program and a `Start` come in; what it says arrives on a channel, in order.
//! It must never block on a worker that does not read, nor keep more than the tail of its log.

mod credit;

use std::borrow::Cow;
use std::collections::{BTreeSet, VecDeque};
use std::fs::File as LogFile;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::oneshot;

pub use self::credit::Credit;
use self::credit::Credits;
use super::protocol::{FromWorker, LINE_BYTES_MAX, ToWorker, parse};
use crate::env::EnvError;
use crate::env::family;
use crate::env::mark::MarkedGroup;
use crate::env::process::{Program, SignalHandle, Spawner};
use crate::env::sockets::Holder;
use crate::evidence::event::{Exit, Process};
use crate::evidence::secrets::hide;

/// Time after a worker's end in which its pipes have to be at theirs.
const PIPES: Duration = Duration::from_secs(1);
/// Lines of stderr that are kept for an error message.
const TAIL_LINES: usize = 20;

/// What came from a worker, in the order in which it came.
#[derive(Debug)]
pub enum Said {
    Message(Process, FromWorker),
    /// It broke the protocol; nothing more is read from it.
    Garbage(Process, String),
    /// It made this many claims and goes on; nothing more is read from it.
    TooMuch(Process, u64),
    /// It has ended and was reaped; all of its lines came before.
    Ended(Process, Exit),
    /// Drop this after handling the earlier messages, so that more can be read.
    Credit(Credit),
}

/// Where a worker's words go, and how many of them are taken.
#[derive(Debug)]
pub struct Hearing<'a> {
    /// What it says on standard output.
    pub said: UnboundedSender<Said>,
    /// Claims after which it is heard no more. An ordinary program makes none: what it prints goes
    /// into a file beside its log.
    pub claims_max: Option<u64>,
    /// File for its standard error.
    pub log: &'a Path,
}

/// A worker process that was started.
#[derive(Debug)]
pub struct LiveWorker {
    pub process: Process,
    pub pid: u32,
    signals: SignalHandle,
    /// Resident memory at most, in KiB, as it was when the process was told to end.
    peak_kib: OnceLock<u64>,
    /// Marks the process and whatever it starts.
    mark: String,
    _group: MarkedGroup,
    /// Until its standard input is closed.
    lines: Option<std::sync::mpsc::Sender<String>>,
    tail: Arc<Mutex<VecDeque<String>>>,
}

impl LiveWorker {
    /// Starts a worker that is heard as `hearing` says. `started_as` learns its process id before
    /// anything that it says can arrive.
    ///
    /// # Errors
    /// When the program cannot be started or its log cannot be written.
    pub async fn start(
        spawner: &Spawner,
        mut program: Program,
        process: Process,
        mark: &str,
        hearing: Hearing<'_>,
        started_as: impl FnOnce(u32) + Send,
    ) -> Result<Self, EnvError> {
        let what = format!("worker {process}");
        let error = |e: &dyn std::fmt::Display| EnvError::new(&what, e);
        let Hearing { said, claims_max, log } = hearing;
        let printed = match claims_max {
            Some(_) => None,
            None => Some(LogFile::create(log.with_extension("stdout")).map_err(|e| error(&e))?),
        };
        let log = LogFile::create(log).map_err(|e| error(&e))?;
        let mark = format!("{mark}/{process}");
        program.env.insert(family::MARK.to_owned(), mark.clone());
        let started = spawner.spawn(program).await?;
        let pid = started.process.pid();
        let _group = MarkedGroup::new(pid, &mark);
        let signals = started.process.signal_handle().map_err(|e| error(&e))?;
        started_as(pid);
        let tail = Arc::new(Mutex::new(VecDeque::new()));
        let (lines, outbox) = std::sync::mpsc::channel();
        std::thread::spawn(move || write_lines(started.stdin, &outbox));
        let heard = Arc::clone(&tail);
        let (log_read, log_end) = oneshot::channel();
        std::thread::spawn(move || {
            keep_log(started.stderr, log, &heard);
            let _ = log_read.send(());
        });
        let (name, sender) = (process.clone(), said.clone());
        let heard = Arc::clone(&tail);
        let credits = Credits::default();
        let (reading, claims_max) = (credits.clone(), claims_max.unwrap_or(0));
        let (all_said, end_of_lines) = oneshot::channel();
        std::thread::spawn(move || {
            match printed {
                Some(printed) => keep_log(started.stdout, printed, &heard),
                None => read_lines(started.stdout, &name, &sender, claims_max, &reading),
            }
            let _ = all_said.send(());
        });
        let name = process.clone();
        let child = started.process;
        tokio::spawn(async move {
            let exit = child.wait().await.unwrap_or(Exit::Code(-1));
            credits.lift();
            // Its pipes are at their end now: whatever it said goes before its end. A child of it
            // may hold them open; it is ended with the worker, and not waited for.
            let pipes = async { (end_of_lines.await, log_end.await) };
            let _ = tokio::time::timeout(PIPES, pipes).await;
            let _ = said.send(Said::Ended(name, exit));
        });
        let peak_kib = OnceLock::new();
        Ok(Self { process, pid, signals, peak_kib, mark, _group, lines: Some(lines), tail })
    }

    /// Sends a message. A worker that is gone does not read it, which its end will show.
    pub fn send(&self, message: &ToWorker) {
        match serde_json::to_string(message) {
            Ok(line) => self.say(line),
            Err(error) => tracing::error!(%error, "cannot encode a worker message as JSON"),
        }
    }

    /// Sends a line as it is.
    pub fn say(&self, line: String) {
        if let Some(lines) = &self.lines {
            let _ = lines.send(line);
        }
    }

    /// Closes its standard input, once what was sent is written.
    pub fn close_input(&mut self) {
        self.lines = None;
    }

    /// Sends SIGKILL through the pidfd, and ends whatever the process has started.
    ///
    /// # Errors
    /// When it has been reaped already.
    pub fn kill(&self) -> std::io::Result<()> {
        self.note_memory();
        let killed = self.signals.kill();
        self.end_family();
        killed
    }

    /// Ends what the process has started and left behind.
    pub fn end_family(&self) -> usize {
        family::end(&self.mark)
    }

    /// The process and everything that it has started, as far as it lives.
    pub fn family(&self) -> Vec<u32> {
        family::members(&self.mark)
    }

    /// Their process ids, its own included, each once.
    pub fn pids(&self) -> BTreeSet<u32> {
        self.family().into_iter().chain([self.pid]).collect()
    }

    /// Whether the process, or something that it has started, has this end of a connection.
    pub fn has(&self, holder: &Holder) -> bool {
        // Without a mark it may still be the process itself, which has cleared its environment.
        holder.mark.as_ref().map_or_else(|| holder.is(self.pid), |mark| *mark == self.mark)
    }

    /// Stops the process and everything that it has started.
    pub fn freeze(&self) -> usize {
        family::freeze(&self.mark)
    }

    /// Lets them go on.
    pub fn thaw(&self) -> usize {
        family::thaw(&self.mark)
    }

    /// Their states by the kernel's letters; `T` is stopped.
    pub fn states(&self) -> Vec<(u32, char)> {
        family::states(&self.mark)
    }

    /// Sends SIGTERM through the pidfd, and to whatever the process has started.
    ///
    /// # Errors
    /// When it has been reaped already.
    pub fn terminate(&self) -> std::io::Result<()> {
        self.note_memory();
        if self.family().iter().any(|pid| *pid != self.pid) {
            family::terminate(&self.mark);
            return Ok(());
        }
        self.signals.terminate()
    }

    /// Its resident memory at most, in KiB, if it was told to end while it lived.
    pub fn peak_kib(&self) -> Option<u64> {
        self.peak_kib.get().copied()
    }

    /// Afterwards the kernel has forgotten it.
    fn note_memory(&self) {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid));
        let peak = status
            .unwrap_or_default()
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next()?.parse().ok());
        if let Some(peak) = peak {
            let _ = self.peak_kib.set(peak);
        }
    }

    /// The last lines of its stderr.
    pub fn log_tail(&self) -> String {
        let tail = self.tail.lock().unwrap_or_else(PoisonError::into_inner);
        tail.iter().cloned().collect::<Vec<_>>().join("\n")
    }
}

fn write_lines(mut stdin: impl Write, outbox: &std::sync::mpsc::Receiver<String>) {
    for line in outbox {
        if stdin.write_all(line.as_bytes()).and_then(|()| stdin.write_all(b"\n")).is_err() {
            return;
        }
    }
    // Dropping the handle closes the worker's stdin, which tells it to exit.
}

/// Bytes of a claim, mostly some hundred.
const CLAIM_BYTES: u64 = 1024;
const CLAIMS_PER_CREDIT: u64 = 2048;

fn read_lines(
    stdout: impl Read,
    process: &Process,
    said: &UnboundedSender<Said>,
    claims_max: u64,
    credits: &Credits,
) {
    let mut reader = BufReader::with_capacity(LINE_BYTES_MAX, stdout);
    let (mut claims, mut credited, mut line) = (0, 0, Vec::new());
    loop {
        if claims - credited >= CLAIMS_PER_CREDIT {
            credited = claims;
            let _ = said.send(Said::Credit(credits.take()));
        }
        line.clear();
        let limit = LINE_BYTES_MAX as u64 + 1;
        match reader.by_ref().take(limit).read_until(b'\n', &mut line) {
            Ok(0) | Err(_) => return,
            Ok(_) => {}
        }
        let message = if line.len() > LINE_BYTES_MAX {
            Err(format!("stdout line is longer than {LINE_BYTES_MAX} bytes"))
        } else {
            std::str::from_utf8(&line)
                .map_err(|e| format!("stdout line is not UTF-8: {e}"))
                .and_then(|text| parse(text.trim_end_matches(['\n', '\r'])))
        };
        // A long one counts for several, so that their number bounds what is kept of them.
        claims += 1 + line.len() as u64 / CLAIM_BYTES;
        let said_this = match message {
            Ok(_) if claims > claims_max => Said::TooMuch(process.clone(), claims_max),
            Ok(message) => Said::Message(process.clone(), message),
            Err(why) => Said::Garbage(process.clone(), why),
        };
        let heard_out = !matches!(said_this, Said::Message(..));
        if said.send(said_this).is_err() {
            return;
        }
        if heard_out {
            // Read on so that the worker never blocks on a full pipe, but believe nothing more.
            let _ = std::io::copy(&mut reader, &mut std::io::sink());
            return;
        }
    }
}

/// Bytes of a worker's stderr that are kept on disk; the rest is read and thrown away.
const LOG_BYTES_MAX: u64 = 8 * 1024 * 1024;

fn keep_log(stderr: impl Read, mut log: LogFile, tail: &Mutex<VecDeque<String>>) {
    let mut reader = BufReader::new(stderr);
    let mut written = 0;
    let mut carried: Vec<u8> = Vec::new();
    loop {
        let mut line = std::mem::take(&mut carried);
        let room = (LINE_BYTES_MAX - line.len()) as u64;
        if reader.by_ref().take(room).read_until(b'\n', &mut line).is_err() || line.is_empty() {
            return;
        }
        // Split a long line between words: half a secret would not be recognised.
        if line.len() == LINE_BYTES_MAX
            && let Some(at) = line.iter().rposition(|byte| b"\n ,".contains(byte))
        {
            carried = line.split_off(at + 1);
        }
        let text = String::from_utf8_lossy(&line);
        let said = hide(&text);
        if written < LOG_BYTES_MAX {
            // As it came, unless something of it is hidden.
            let kept = if matches!(said, Cow::Owned(_)) { said.as_bytes() } else { &line };
            // A full disk must not stop the worker; the run's own records will say that it is full.
            let _ = log.write_all(kept);
            written += line.len() as u64;
        }
        let shown = shorten(said.trim_end());
        let mut tail = tail.lock().unwrap_or_else(PoisonError::into_inner);
        tail.push_back(shown);
        if tail.len() > TAIL_LINES {
            tail.pop_front();
        }
    }
}

/// Head and end of a long line: the cause of a failure mostly stands at its end.
fn shorten(line: &str) -> String {
    const HEAD: usize = 160;
    const END: usize = 300;
    let chars: Vec<char> = line.chars().collect();
    if chars.len() <= HEAD + END {
        return line.to_owned();
    }
    let head: String = chars[..HEAD].iter().collect();
    let end: String = chars[chars.len() - END..].iter().collect();
    format!("{head} … {end}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn heard(text: &str, claims_max: u64) -> Vec<Said> {
        let process = Process { worker: String::from("consumer"), incarnation: 1 };
        let (said, mut hearing) = tokio::sync::mpsc::unbounded_channel();
        read_lines(text.as_bytes(), &process, &said, claims_max, &Credits::default());
        drop(said);
        std::iter::from_fn(|| hearing.try_recv().ok()).collect()
    }

    #[test]
    fn a_secret_across_the_line_limit_is_redacted() {
        crate::evidence::secrets::register("Zq7longLine1");
        let file = tempfile::NamedTempFile::new().expect("a file");
        let padding = "x".repeat(LINE_BYTES_MAX - 5);
        let line = format!("{padding} Zq7longLine1");
        keep_log(line.as_bytes(), file.reopen().expect("a handle"), &Mutex::default());
        let log = std::fs::read_to_string(file.path()).expect("the log");
        assert_eq!(log.strip_prefix(padding.as_str()), Some(" ***"));
    }

    #[test]
    fn claims_are_taken_up_to_the_cap_and_not_one_more() {
        let line = "{\"type\":\"rebalance\",\"kind\":\"lost\",\"partitions\":[]}\n";
        let all = heard(&line.repeat(5), 5);
        assert!(all.len() == 5 && all.iter().all(|s| matches!(s, Said::Message(..))), "{all:?}");
        let cut = heard(&line.repeat(1000), 5);
        assert_eq!(cut.len(), 6, "{cut:?}");
        assert!(matches!(cut[5], Said::TooMuch(_, 5)), "{cut:?}");
    }

    #[test]
    fn a_long_claim_counts_for_several() {
        let partition = format!("{:?}", "p".repeat(4000));
        let line = format!(r#"{{"type":"rebalance","kind":"lost","partitions":[{partition}]}}"#);
        // Each counts for four.
        let cut = heard(&format!("{line}\n").repeat(3), 7);
        assert!(matches!(cut[..], [Said::Message(..), Said::TooMuch(_, 7)]), "{} heard", cut.len());
    }

    #[test]
    fn garbage_is_garbage_below_and_beyond_the_cap() {
        for cap in [0, 9] {
            let heard = heard("no message\n{\"type\":\"ready\"}\n", cap);
            assert!(matches!(heard.as_slice(), [Said::Garbage(..)]), "{heard:?}");
        }
    }
}
