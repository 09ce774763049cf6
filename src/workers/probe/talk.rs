//! A talk with one worker process: its first word, what it is told, how it ends.
//! A program comes in; messages and an end, each within its time, come out.
//! It must never leave the process behind, whatever the worker does.

use std::path::Path;
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::timeout;

use crate::env::EnvError;
use crate::env::process::{Program, Spawner};
use crate::evidence::event::{Exit, Process};
use crate::workers::live::{Hearing, LiveWorker, Said};
use crate::workers::protocol::FromWorker;

/// Time for the first word: the start of a virtual machine or an interpreter, on a busy host.
const FIRST_WORD: Duration = Duration::from_secs(30);
/// Time in which a worker has to end once it has a reason to.
const END: Duration = Duration::from_secs(10);
/// Lines of standard error that are shown.
const LAST_WORDS: usize = 3;
/// Messages that are heard in one probe.
const CLAIMS: u64 = 1000;

/// A worker that is being probed.
pub(super) struct Talk {
    worker: LiveWorker,
    heard: UnboundedReceiver<Said>,
}

/// How a worker ended.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Ended {
    pub(super) exit: Exit,
    /// Its reason, if it said `bye`.
    pub(super) bye: Option<String>,
    /// The last lines of its standard error.
    pub(super) log: String,
}

impl Ended {
    /// Its last words, to be put behind a sentence.
    pub(super) fn words(&self) -> String {
        match self.log.trim() {
            "" => "; stderr was empty".to_owned(),
            log => {
                // Clients that try to connect repeat themselves.
                let last: Vec<&str> = log.lines().rev().take(LAST_WORDS).collect();
                let last: Vec<&str> = last.into_iter().rev().collect();
                format!("; last stderr output: {}", last.join(" / "))
            }
        }
    }
}

impl Talk {
    /// Starts the worker.
    pub(super) async fn begin(
        spawner: &Spawner,
        program: Program,
        mark: &str,
    ) -> Result<Self, EnvError> {
        let process = Process { worker: "probe".into(), incarnation: 1 };
        let (said, heard) = unbounded_channel();
        // Its last lines are kept in memory, and nobody asks for more of a probe.
        let hearing = Hearing { said, claims_max: Some(CLAIMS), log: Path::new("/dev/null") };
        let worker = LiveWorker::start(spawner, program, process, mark, hearing, |_pid| {}).await?;
        Ok(Self { worker, heard })
    }

    /// Its first message, before it was told anything.
    pub(super) async fn first(&mut self) -> Result<FromWorker, String> {
        match timeout(FIRST_WORD, self.heard.recv()).await {
            Ok(Some(Said::Message(_, message))) => Ok(message),
            Ok(Some(Said::Garbage(_, why))) => Err(why),
            Ok(Some(Said::Ended(_, exit))) => {
                let ended = Ended { exit, bye: None, log: self.worker.log_tail() };
                Err(format!("the worker ended with {} before `hello`{}", ended.exit, ended.words()))
            }
            Ok(Some(Said::TooMuch(..) | Said::Credit(_)) | None) => {
                Err("no message was received from the worker".into())
            }
            Err(_) => Err(format!(
                "the worker did not send `hello` within {} s; write and flush it before reading \
                 any input",
                FIRST_WORD.as_secs()
            )),
        }
    }

    /// Tells it a line.
    pub(super) fn say(&self, line: String) {
        self.worker.say(line);
    }

    /// Closes its standard input.
    pub(super) fn close_input(&mut self) {
        self.worker.close_input();
    }

    /// Waits until it has ended.
    pub(super) async fn end(&mut self) -> Result<Ended, String> {
        let mut bye = None;
        let end = async {
            while let Some(said) = self.heard.recv().await {
                match said {
                    Said::Ended(_, exit) => return Ok(exit),
                    Said::Message(_, FromWorker::Bye { reason, .. }) => bye = Some(reason),
                    Said::Garbage(_, why) => return Err(why),
                    Said::Message(..) | Said::TooMuch(..) | Said::Credit(_) => {}
                }
            }
            Err("the worker's exit status is unknown".into())
        };
        let exit = match timeout(END, end).await {
            Ok(exit) => exit?,
            Err(_) => {
                let tail = Ended { exit: Exit::Code(0), bye: None, log: self.worker.log_tail() };
                let seconds = END.as_secs();
                return Err(format!(
                    "the worker was still running after {seconds} s{}",
                    tail.words()
                ));
            }
        };
        Ok(Ended { exit, bye, log: self.worker.log_tail() })
    }
}

impl Drop for Talk {
    fn drop(&mut self) {
        // It has ended already unless the probe failed.
        let _ = self.worker.kill();
    }
}
