//! A running worker process: writes to its stdin, reads its messages and its log, and signals it.
//! Each pipe has its own thread, so a worker that does not read cannot block the runner.

mod credit;
mod log_copy;
mod log_file;
mod log_times;

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rustix::process::Signal;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::oneshot;

pub(crate) use self::credit::Credit;
use self::credit::CreditPool;
use self::log_copy::{LogTail, copy_log};
use self::log_file::LogFile;
use self::log_times::LogTimes;
use super::calls::{Reply, parse_reply};
use super::protocol::{FromWorker, LINE_BYTES_MAX, LineError, ToWorker, parse_message};
use crate::evidence::event::trace::Stream;
use crate::evidence::event::{Exit, Process};
use crate::host::env::{EnvError, health};
use crate::host::process::container::processes;
use crate::host::process::sockets::SocketOwner;
use crate::host::process::spawner::{ProcessSpec, SignalHandle, Spawner};
use crate::host::process::tag::WorkerPid;
use crate::host::process::tree;

/// How long to wait for the end of a worker's output after it has exited.
const PIPE_DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
/// A message counts once more for each this many bytes, so that the limit on messages also bounds
/// their total size. Most messages have a few hundred bytes.
const BYTES_PER_MESSAGE: u64 = 1024;
const MESSAGES_PER_CREDIT: u64 = 2048;

/// An item of a worker's output channel. Items arrive in the order in which they happened.
#[derive(Debug)]
pub(crate) enum WorkerMessage {
    Message(Process, FromWorker),
    /// The worker wrote an invalid line, with the error. Its further output is discarded.
    Garbage(Process, LineError),
    /// The worker exceeded this limit on messages. Its further output is discarded.
    TooMuch(Process, u64),
    /// The process exited and was reaped. This comes after all of its messages.
    Ended(Process, Exit),
    /// Drop this after handling the earlier messages, so that more can be read.
    Credit(Credit),
    /// A message of the call protocol.
    Reply(Process, Reply),
}

/// Where a worker's output goes.
#[derive(Debug)]
pub(crate) struct OutputConfig<'a> {
    /// The channel for its messages and its exit.
    pub(crate) messages: UnboundedSender<WorkerMessage>,
    /// The most messages that it may send. `None` for an unmodified service, whose stdout is
    /// written to a file next to its log.
    pub(crate) claims_max: Option<u64>,
    /// The file for its stderr.
    pub log: &'a Path,
}

/// A worker process that was started.
#[derive(Debug)]
pub(crate) struct LiveWorker {
    pub process: Process,
    pub(crate) pid: u32,
    signals: SignalHandle,
    /// Only a service has one, because the worker protocol prescribes SIGTERM.
    container_stop_signal: Option<i32>,
    peak_memory_kib: OnceLock<u64>,
    /// Identifies the process tree. Descendants inherit it in an environment variable.
    tag: String,
    _listed: WorkerPid,
    /// Lines for the thread that writes to stdin. `None` once the input is closed.
    stdin: Option<std::sync::mpsc::Sender<String>>,
    tail: Arc<LogTail>,
    pub(crate) log_times: Vec<(Stream, LogTimes)>,
}

impl LiveWorker {
    /// Starts a worker. `on_started` gets its pid before any of its messages can arrive.
    pub(crate) async fn start(
        spawner: &Spawner,
        mut program: ProcessSpec,
        process: Process,
        tag_prefix: &str,
        output: OutputConfig<'_>,
        on_started: impl FnOnce(u32) + Send,
    ) -> Result<Self, EnvError> {
        let context = format!("worker {process}");
        let error = |e: std::io::Error| EnvError::new(&context, e);
        let OutputConfig { messages: sender, claims_max: limit, log } = output;
        let stdout_log = match limit {
            Some(_) => None,
            None => Some(LogFile::create(&log.with_extension("stdout")).map_err(error)?),
        };
        let stderr_log = LogFile::create(log).map_err(error)?;
        let mut log_times = vec![(Stream::Stderr, stderr_log.times.clone())];
        log_times.extend(stdout_log.iter().map(|file| (Stream::Stdout, file.times.clone())));
        let tag = format!("{tag_prefix}/{process}");
        program.env.insert(tree::TAG_VARIABLE.to_owned(), tag.clone());
        let started = spawner.spawn(program).await?;
        let pid = started.process.pid();
        let _listed = WorkerPid::new(pid);
        let signals = started.process.signal_handle().map_err(error)?;
        let container_stop_signal = processes::stop_signal(&tag).filter(|_| limit.is_none());
        on_started(pid);

        let stdin = spawn_writer(started.stdin);
        let tail = Arc::new(LogTail::default());
        let stderr_tail = Arc::clone(&tail);
        let stderr_done = spawn_reader(move || copy_log(started.stderr, stderr_log, &stderr_tail));

        let credits = CreditPool::default();
        let reader = MessageReader {
            process: process.clone(),
            sender: sender.clone(),
            limit: limit.unwrap_or(0),
            credits: credits.clone(),
        };
        let stdout_tail = Arc::clone(&tail);
        let stdout_done = spawn_reader(move || match stdout_log {
            Some(file) => copy_log(started.stdout, file, &stdout_tail),
            None => reader.read(started.stdout),
        });

        let child = started.process;
        let child_id = process.clone();
        tokio::spawn(async move {
            let exit = child.wait().await.unwrap_or(Exit::Code(-1));
            credits.remove_limit();
            // The exit must follow the last message. A descendant can keep the pipes open, so the
            // wait is limited. That descendant is killed with the worker.
            let pipes_drained = async { (stdout_done.await, stderr_done.await) };
            let _ = tokio::time::timeout(PIPE_DRAIN_TIMEOUT, pipes_drained).await;
            let _ = sender.send(WorkerMessage::Ended(child_id, exit));
        });
        Ok(Self {
            process,
            pid,
            signals,
            container_stop_signal,
            peak_memory_kib: OnceLock::new(),
            tag,
            _listed,
            stdin: Some(stdin),
            tail,
            log_times,
        })
    }

    /// Sends a message. It is not an error if the worker is gone, because its exit is reported.
    pub(crate) fn send(&self, message: &ToWorker) {
        match serde_json::to_string(message) {
            Ok(line) => self.write_line(line),
            Err(error) => tracing::error!(%error, "cannot encode a worker message as JSON"),
        }
    }

    /// Queues a raw line for its stdin.
    pub(crate) fn write_line(&self, line: String) {
        if let Some(stdin) = &self.stdin {
            let _ = stdin.send(line);
        }
    }

    /// Its stdin is closed when the sender is dropped.
    #[cfg(feature = "servers")]
    pub(crate) fn take_input(&mut self) -> Option<std::sync::mpsc::Sender<String>> {
        self.stdin.take()
    }

    /// Closes its stdin after the queued lines have been written.
    pub(crate) fn close_input(&mut self) {
        self.stdin = None;
    }

    /// Sends SIGKILL, and kills its descendants. Fails if it was already reaped.
    pub(crate) fn kill(&self) -> std::io::Result<()> {
        self.record_peak_memory();
        let result = self.signals.kill();
        self.kill_process_tree();
        result
    }

    /// Unlike [`Self::kill`], this spares its descendants and does not block.
    pub(crate) fn kill_main_process(&self) -> std::io::Result<()> {
        self.signals.kill()
    }

    /// Kills the remaining processes of its tree, and returns the number of signals sent.
    pub(crate) fn kill_process_tree(&self) -> usize {
        tree::kill(&self.tag)
    }

    /// The pids of the living processes of its tree.
    pub(crate) fn process_tree(&self) -> Vec<u32> {
        tree::members(&self.tag)
    }

    /// Like `process_tree`, but always includes the worker's own pid.
    pub(crate) fn pids(&self) -> BTreeSet<u32> {
        self.process_tree().into_iter().chain([self.pid]).collect()
    }

    /// Whether the socket's owner is this process or one of its descendants.
    pub(crate) fn owns_socket(&self, owner: &SocketOwner) -> bool {
        // An owner without a tag can still be the process itself, if it cleared its environment.
        owner.tag.as_ref().map_or_else(|| owner.is_process(self.pid), |tag| *tag == self.tag)
    }

    /// Sends SIGSTOP to its process tree, and returns the number of signals sent.
    pub(crate) fn freeze(&self) -> usize {
        tree::signal_all(&self.tag, Signal::STOP)
    }

    /// Sends SIGCONT to its process tree, and returns the number of signals sent.
    pub(crate) fn thaw(&self) -> usize {
        tree::signal_all(&self.tag, Signal::CONT)
    }

    /// The pid and the kernel's state code of each process of its tree. `T` means stopped.
    pub(crate) fn process_states(&self) -> Vec<(u32, char)> {
        tree::states(&self.tag)
    }

    /// Sends SIGTERM to its process tree. Fails if it was already reaped and has no descendants.
    pub(crate) fn terminate(&self) -> std::io::Result<()> {
        self.record_peak_memory();
        if self.process_tree().iter().any(|pid| *pid != self.pid) {
            tree::signal_all(&self.tag, Signal::TERM);
            return Ok(());
        }
        self.signals.terminate()
    }

    /// Like [`Self::terminate`], but a service's container gets its own stop signal, once.
    pub(crate) fn stop(&self) -> std::io::Result<()> {
        if self.container_stop_signal.is_none() {
            return self.terminate();
        }
        self.record_peak_memory();
        processes::stop(&self.tag)
    }

    pub(crate) fn stop_signal(&self) -> i32 {
        self.container_stop_signal.unwrap_or(Signal::TERM.as_raw())
    }

    /// Whether the signal is known to have no effect on it.
    pub(crate) fn discards(&self, signal: i32) -> bool {
        let targets = match self.container_stop_signal {
            Some(_) => processes::stop_targets(&self.tag),
            None => Vec::from_iter(self.pids()),
        };
        !targets.is_empty() && targets.into_iter().all(|pid| processes::discards(pid, signal))
    }

    /// Its peak resident memory in KiB, if it was alive when it was killed or terminated.
    pub(crate) fn peak_rss_kib(&self) -> Option<u64> {
        self.peak_memory_kib.get().copied()
    }

    /// The kernel discards this figure when the process exits, so it is read before the signal.
    fn record_peak_memory(&self) {
        if let Some(peak) = health::peak_memory_kib(&processes::folder_of(self.pid)) {
            let _ = self.peak_memory_kib.set(peak);
        }
    }

    /// The last lines of its stderr and, for an unmodified service, of its stdout.
    pub(crate) fn log_tail(&self) -> String {
        let tail = self.tail.lines.lock();
        tail.iter().cloned().collect::<Vec<_>>().join("\n")
    }

    pub(crate) fn has_taken_jvm_options(&self) -> bool {
        self.tail.has_taken_jvm_options.load(Ordering::Relaxed)
    }
}

/// Writes the channel's lines to the pipe on a new thread.
fn spawn_writer(pipe: Box<dyn Write + Send>) -> std::sync::mpsc::Sender<String> {
    let (sender, lines) = std::sync::mpsc::channel();
    std::thread::spawn(move || write_lines(pipe, &lines));
    sender
}

/// Runs `read` on a new thread. The receiver completes when it has returned.
fn spawn_reader(read: impl FnOnce() + Send + 'static) -> oneshot::Receiver<()> {
    let (sender, done) = oneshot::channel();
    std::thread::spawn(move || {
        read();
        let _ = sender.send(());
    });
    done
}

fn write_lines(mut stdin: impl Write, lines: &std::sync::mpsc::Receiver<String>) {
    for line in lines {
        if stdin.write_all(line.as_bytes()).and_then(|()| stdin.write_all(b"\n")).is_err() {
            return;
        }
    }
    // Dropping the handle closes the worker's stdin, which makes it exit.
}

/// Parses a worker's stdout, and forwards its messages to a channel.
struct MessageReader {
    process: Process,
    sender: UnboundedSender<WorkerMessage>,
    limit: u64,
    credits: CreditPool,
}

impl MessageReader {
    fn read(&self, stdout: impl Read) {
        let mut reader = BufReader::with_capacity(LINE_BYTES_MAX, stdout);
        let mut count = 0;
        let mut count_at_last_credit = 0;
        let mut line = Vec::new();
        let mut follows_reply = false;
        loop {
            if count - count_at_last_credit >= MESSAGES_PER_CREDIT {
                count_at_last_credit = count;
                let _ = self.sender.send(WorkerMessage::Credit(self.credits.acquire()));
            }
            line.clear();
            match reader.by_ref().take(LINE_BYTES_MAX as u64 + 1).read_until(b'\n', &mut line) {
                Ok(0) | Err(_) => return,
                Ok(_) => {}
            }
            count += 1 + line.len() as u64 / BYTES_PER_MESSAGE;
            let item = match parse_line(&line, &self.process, follows_reply) {
                Ok(_) if count > self.limit => {
                    WorkerMessage::TooMuch(self.process.clone(), self.limit)
                }
                Ok(message) => message,
                Err(error) => WorkerMessage::Garbage(self.process.clone(), error),
            };
            follows_reply = matches!(item, WorkerMessage::Reply(..));
            let is_last = matches!(item, WorkerMessage::TooMuch(..) | WorkerMessage::Garbage(..));
            if self.sender.send(item).is_err() {
                return;
            }
            if is_last {
                // Keep draining the pipe, so that the worker does not block on it.
                let _ = std::io::copy(&mut reader, &mut std::io::sink());
                return;
            }
        }
    }
}

/// A worker that has sent one reply serves calls, so its next line is tried as a reply first.
fn parse_line(
    line: &[u8],
    process: &Process,
    follows_reply: bool,
) -> Result<WorkerMessage, LineError> {
    if line.len() > LINE_BYTES_MAX {
        return Err(LineError::TooLong);
    }
    let text = std::str::from_utf8(line)?;
    if follows_reply && let Some(reply) = parse_reply(text) {
        return Ok(WorkerMessage::Reply(process.clone(), reply?));
    }
    match parse_message(text.trim_end_matches(['\n', '\r'])) {
        Ok(message) => Ok(WorkerMessage::Message(process.clone(), message)),
        Err(error) => match parse_reply(text) {
            Some(reply) => Ok(WorkerMessage::Reply(process.clone(), reply?)),
            None => Err(error),
        },
    }
}

#[cfg(test)]
mod tests;
