//! The worker processes that serve calls. One whose script ended cleanly runs the next script too,
//! because starting a JVM costs more than a script does.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio::sync::{Mutex as AsyncMutex, Semaphore, watch};

use crate::evidence::event::Process;
use crate::host::env::EnvError;
use crate::host::env::health::cpu_count;
use crate::host::process::spawner::{ProcessSpec, Spawner};
use crate::names::{BrokerKind, Cause};
use crate::run::worker::calls::{CALL_WORKER_LOG, Request};
use crate::run::worker::hello::Hello;
use crate::run::worker::live::{LiveWorker, OutputConfig, WorkerMessage};
use crate::run::worker::protocol::{BrokerAddress, FromWorker};
use crate::servers::pool::{ClassifiedError, Server};

const HELLO_TIMEOUT: Duration = Duration::from_secs(90);
/// A worker that never sends `hello` must not hold up the others.
const MAX_START_DELAY: Duration = Duration::from_secs(10);
/// Idle workers use memory, and the server of an old one may be gone.
const MAX_IDLE_PER_CPU: usize = 12;

/// Workers are interchangeable if these are equal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WorkerKey {
    pub(crate) manifest: String,
    pub(crate) broker: BrokerKind,
    pub(crate) broker_url: String,
}

pub(crate) struct WorkerPool {
    spawner: Spawner,
    run_id: String,
    logs: PathBuf,
    started: AtomicU32,
    idle: Mutex<Vec<CallWorker>>,
    /// Starting keeps a CPU busy, so more starts at once would only delay the first scripts.
    start_slots: Semaphore,
    /// Has a receiver for each process tree that may be alive.
    live_trees: watch::Sender<()>,
}

impl WorkerPool {
    pub(crate) fn new(spawner: Spawner, run_id: &str, logs: PathBuf) -> Self {
        let run_id = run_id.to_owned();
        Self {
            spawner,
            run_id,
            logs,
            started: AtomicU32::new(0),
            idle: Mutex::default(),
            start_slots: Semaphore::new(cpu_count()),
            live_trees: watch::Sender::new(()),
        }
    }

    /// Takes an idle worker, or starts one.
    pub(crate) async fn take(
        &self,
        key: WorkerKey,
        program: &ProcessSpec,
    ) -> Result<CallWorker, ClassifiedError> {
        if let Some(worker) = self.take_idle(&key) {
            return Ok(worker);
        }
        let _slot = tokio::time::timeout(MAX_START_DELAY, self.start_slots.acquire()).await;
        // A script may have ended meanwhile.
        match self.take_idle(&key) {
            Some(worker) => Ok(worker),
            None => self.start(key, program).await,
        }
    }

    fn take_idle(&self, key: &WorkerKey) -> Option<CallWorker> {
        let mut idle = self.idle.lock();
        // A worker with no client open has nothing to say, unless it has exited.
        idle.retain_mut(|worker| worker.process.messages.get_mut().is_empty());
        // The latest one is likeliest to have its code compiled and cached.
        let index = idle.iter().rposition(|worker| worker.key == *key)?;
        Some(idle.remove(index))
    }

    pub(super) fn put_back(&self, worker: CallWorker) {
        let mut idle = self.idle.lock();
        idle.push(worker);
        if idle.len() > MAX_IDLE_PER_CPU * cpu_count() {
            idle.remove(0);
        }
    }

    /// Kills the idle workers that are connected to this broker.
    pub(crate) fn drop_clients_of(&self, server: &Server) {
        self.idle
            .lock()
            .retain(|CallWorker { key, .. }| key.broker_url != server.broker_url(key.broker));
    }

    /// Kills the idle workers, and waits until every worker's process tree is gone.
    pub(crate) async fn shut_down(&self) {
        self.idle.lock().clear();
        self.live_trees.closed().await;
    }

    async fn start(
        &self,
        key: WorkerKey,
        program: &ProcessSpec,
    ) -> Result<CallWorker, ClassifiedError> {
        let number = self.started.fetch_add(1, Ordering::Relaxed) + 1;
        let name = Process { worker: String::from("client"), incarnation: 1 };
        let tag = format!("ap-{}-w{number:03}", self.run_id);
        let log = self.logs.join(format!("{CALL_WORKER_LOG}-{number}.stderr"));
        let (sender, messages) = mpsc::unbounded_channel();
        // The deadline of each script limits the output.
        let output = OutputConfig { messages: sender, claims_max: Some(u64::MAX), log: &log };
        let live = LiveWorker::start(&self.spawner, program.clone(), name, &tag, output, drop);
        let messages = AsyncMutex::new(messages);
        let tree_guard = self.live_trees.subscribe();
        let mut process = WorkerProcess { live: Arc::new(live.await?), messages, tree_guard };
        let hello = process.read_hello().await?;
        let broker = BrokerAddress { kind: key.broker, url: key.broker_url.clone() };
        let worker = CallWorker { key, hello, process, client_count: AtomicU32::new(0) };
        worker.send(&Request::StartCalls { broker });
        Ok(worker)
    }
}

/// A process that is killed when this is dropped.
struct WorkerProcess {
    live: Arc<LiveWorker>,
    messages: AsyncMutex<UnboundedReceiver<WorkerMessage>>,
    tree_guard: watch::Receiver<()>,
}

impl Drop for WorkerProcess {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.live.kill_main_process();
        let live = Arc::clone(&self.live);
        let tree_guard = self.tree_guard.clone();
        // This scans `/proc` repeatedly. On a runtime thread, it would stall proxies and timers.
        std::thread::spawn(move || {
            live.kill_process_tree();
            drop(tree_guard);
        });
    }
}

impl WorkerProcess {
    async fn read_hello(&mut self) -> Result<Hello, ClassifiedError> {
        let first = tokio::time::timeout(HELLO_TIMEOUT, self.messages.get_mut().recv()).await;
        let problem = match first {
            Ok(Some(WorkerMessage::Message(
                _,
                FromWorker::Hello { protocol, clients, capabilities, .. },
            ))) => return Ok(Hello { protocol, clients, capabilities }),
            Ok(Some(WorkerMessage::Ended(_, exit))) => format!("exited with {exit}"),
            Ok(Some(WorkerMessage::Garbage(_, error))) => error.to_string(),
            Ok(_) => String::from("sent a message before `hello`"),
            Err(_) => format!("sent no `hello` in {} s", HELLO_TIMEOUT.as_secs()),
        };
        Err(self.protocol_error(&problem))
    }

    fn protocol_error(&self, problem: &str) -> ClassifiedError {
        let detail = format!("{problem}; its stderr ends with: {}", self.live.log_tail());
        ClassifiedError { cause: Cause::RunnerError, error: EnvError::new("worker", detail) }
    }
}

/// A worker process that has been told to serve calls.
pub(crate) struct CallWorker {
    key: WorkerKey,
    hello: Hello,
    process: WorkerProcess,
    client_count: AtomicU32,
}

impl CallWorker {
    pub(super) fn live(&self) -> &Arc<LiveWorker> {
        &self.process.live
    }

    pub(super) fn process(&self) -> &Process {
        &self.live().process
    }

    pub(super) fn pid(&self) -> u32 {
        self.live().pid
    }

    pub(super) fn hello(&self) -> &Hello {
        &self.hello
    }

    /// A number for a client's name, which no earlier script of this process has used.
    pub(super) fn new_client_number(&self) -> u32 {
        self.client_count.fetch_add(1, Ordering::Relaxed) + 1
    }

    pub(super) fn send(&self, request: &Request<'_>) {
        self.live().write_line(request.to_json().to_string());
    }

    /// Cancelling this loses no output.
    pub(super) async fn next_message(&self) -> Option<WorkerMessage> {
        self.process.messages.lock().await.recv().await
    }

    pub(super) fn protocol_error(&self, problem: &str) -> ClassifiedError {
        self.process.protocol_error(problem)
    }
}
