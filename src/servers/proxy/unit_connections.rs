//! Lets one unit inject faults into its own connections on a shared proxy, and observe their
//! frames. A connection belongs to the unit if the kernel reports that one of its processes owns
//! the client socket.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::watch;

use super::action::FrameInjection;
use super::adapter::RequestAdapter;
use super::forwarding::SharedParser;
use super::login::{LoginHook, PendingLogin};
use crate::evidence::event::Process;
use crate::host::env::TrafficCounters;
use crate::host::process::sockets::SocketOwner;
use crate::names::ServerKind;
use crate::names::client_setting::ClientSetting;
use crate::wire::operation::Meaning;
use crate::wire::{ConnectionParser, Direction, EventIndex, Frame, FrameSummary, Resource};

/// The proxy's callbacks into a unit.
#[async_trait]
pub trait ProxyHooks: Send + Sync {
    /// The unit's process that owns a client socket, if any.
    fn process_of(&self, socket_owner: &SocketOwner) -> Option<Process>;
    /// The frame kinds to intercept and pass to `injection_for`. Other kinds may bypass it.
    fn wants(&self, _server: ServerKind) -> BTreeSet<String> {
        BTreeSet::new()
    }
    /// Whether to parse the traffic for `saw`, even if no frame kind is intercepted.
    fn watches(&self, _server: ServerKind) -> bool {
        false
    }
    /// Reports parsed frames that carry events, whether or not they were forwarded.
    fn saw(
        &self,
        _server: ServerKind,
        _process: &Process,
        _way: Direction,
        _frames: Vec<FrameSummary>,
    ) {
    }
    /// Reports that a process has asked a broker for this topic or group.
    fn asked_for(&self, _process: &Process, _resource: Resource) {}
    /// Returns the fault to inject at an intercepted frame, if any.
    fn injection_for(&self, _: ServerKind, _: &Process, _: &Frame) -> Option<FrameInjection> {
        None
    }
    /// Runs while the proxy holds a frame. Returning releases the frame.
    async fn hold(&self, _injection: &FrameInjection, _process: &Process, _frame: &Frame) {}
    /// Reports that a fault was injected, and how many copies of the frame were forwarded.
    fn injected(&self, _: FrameInjection, _: &Process, _: &Frame, _copies: u32) {}
}

/// Like [`ProxyHooks::injection_for`], with the meaning of the frame, which that public trait
/// cannot take.
pub(crate) type FrameHook =
    Box<dyn Fn(ServerKind, &Process, &Frame, &Meaning) -> Option<FrameInjection> + Send + Sync>;

/// Sees every frame of a Compose project's store, and returns the fault to inject at it.
pub(crate) type StoreHook =
    Box<dyn Fn(&Process, &Frame, &Meaning) -> Option<FrameInjection> + Send + Sync>;

/// Gets each setting of a broker's client once for each connection.
pub(crate) type SettingHook = Box<dyn Fn(&Process, ClientSetting) + Send + Sync>;

/// Stands for a client that is no worker of the unit.
const NO_PROCESS: Process = Process { worker: String::new(), incarnation: 0 };

struct NoFaults;

impl ProxyHooks for NoFaults {
    fn process_of(&self, _: &SocketOwner) -> Option<Process> {
        None
    }
}

/// The simulated state of the network between a process and a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum NetworkCondition {
    /// Healthy: all traffic is forwarded.
    #[default]
    Whole,
    /// Existing and new connections are reset.
    Refused,
    /// Traffic is blocked but not lost, as when TCP retransmits after a network outage.
    Silent,
    /// Like `Silent`, in one direction.
    SilentTo(Direction),
    /// The server's side is reset. The worker notices only when the fault is healed.
    HalfOpen,
    /// The server's side is closed gracefully, after the bytes already forwarded. Later traffic is
    /// blocked, and the worker notices only when the fault is healed.
    Parted,
    /// Traffic is throttled.
    Slow(RateLimit),
}

/// A bandwidth limit for each connection and direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RateLimit {
    /// The most bytes per second.
    pub bytes: u32,
    /// The most bytes per write.
    pub(crate) piece: u32,
}

/// The connections that a network condition applies to: all of the unit's, or one process's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ConnectionScope {
    All,
    Of(Process),
}

#[derive(Debug)]
struct Conditions {
    unit_wide: NetworkCondition,
    /// These override `unit_wide`.
    by_process: BTreeMap<Process, NetworkCondition>,
    /// The scope of the latest change. Only bytes to these processes are counted.
    last_scope: ConnectionScope,
}

impl Conditions {
    fn get(&self, process: &Process) -> NetworkCondition {
        self.by_process.get(process).copied().unwrap_or(self.unit_wide)
    }

    fn is_in_last_scope(&self, process: &Process) -> bool {
        match &self.last_scope {
            ConnectionScope::All => true,
            ConnectionScope::Of(target) => target == process,
        }
    }

    fn set(&mut self, scope: ConnectionScope, condition: NetworkCondition) {
        match &scope {
            ConnectionScope::All => self.unit_wide = condition,
            ConnectionScope::Of(process) if condition == NetworkCondition::Whole => {
                self.by_process.remove(process);
            }
            ConnectionScope::Of(process) => {
                self.by_process.insert(process.clone(), condition);
            }
        }
        self.last_scope = scope;
    }
}

/// One unit's proxied connections to one server or cluster.
pub struct UnitConnections {
    /// `None` for a store, which has a `store_hook`.
    server: Option<ServerKind>,
    hooks: Box<dyn ProxyHooks>,
    pub(super) store_hook: Option<StoreHook>,
    frame_hook: OnceLock<FrameHook>,
    pub(super) login_hook: OnceLock<LoginHook>,
    setting_hook: OnceLock<SettingHook>,
    adapter: OnceLock<Arc<dyn RequestAdapter>>,
    conditions: watch::Sender<Conditions>,
    /// Shared, because a Kafka client fetches on one connection and commits on another.
    event_index: Mutex<EventIndex>,
    affected_connections: AtomicU64,
    bytes_to_workers: AtomicU64,
    throttled_bytes: AtomicU64,
}

impl std::fmt::Debug for UnitConnections {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("UnitConnections").field("server", &self.server).finish_non_exhaustive()
    }
}

impl UnitConnections {
    pub(super) fn new(server: Option<ServerKind>, hooks: Box<dyn ProxyHooks>) -> Self {
        Self {
            server,
            hooks,
            store_hook: None,
            frame_hook: OnceLock::new(),
            login_hook: OnceLock::new(),
            setting_hook: OnceLock::new(),
            adapter: OnceLock::new(),
            conditions: watch::Sender::new(Conditions {
                unit_wide: NetworkCondition::Whole,
                by_process: BTreeMap::new(),
                last_scope: ConnectionScope::All,
            }),
            event_index: Mutex::default(),
            affected_connections: AtomicU64::new(0),
            bytes_to_workers: AtomicU64::new(0),
            throttled_bytes: AtomicU64::new(0),
        }
    }

    pub(crate) fn follow_generated_ids(&self, ids: Arc<crate::wire::generated_ids::GeneratedIds>) {
        self.event_index.lock().follow(ids);
    }

    /// Replaces `injection_for` of the unit's hooks.
    pub(crate) fn set_frame_hook(&self, hook: FrameHook) {
        let _ = self.frame_hook.set(hook);
    }

    pub(crate) fn set_adapter(&self, adapter: Arc<dyn RequestAdapter>) {
        let _ = self.adapter.set(adapter);
    }

    /// For a client that is not under test. Its requests are adapted, but meet no fault.
    pub(super) fn control_for_dependency(&self) -> Option<ConnectionControl> {
        let adapter = OnceLock::from(Arc::clone(self.adapter.get()?));
        let unit = Arc::new(Self { adapter, ..Self::new(self.server, Box::new(NoFaults)) });
        let conditions = unit.conditions.subscribe();
        Some(ConnectionControl { unit, process: NO_PROCESS, conditions })
    }

    pub(crate) fn set_login_hook(&self, hook: LoginHook) {
        let _ = self.login_hook.set(hook);
    }

    pub(crate) fn set_setting_hook(&self, hook: SettingHook) {
        let _ = self.setting_hook.set(hook);
    }

    /// Sets the condition of the connections in `scope`. Others keep theirs.
    pub(crate) fn set_condition(&self, scope: ConnectionScope, condition: NetworkCondition) {
        self.conditions.send_modify(|conditions| conditions.set(scope, condition));
    }

    pub(crate) fn refuses_all(&self) -> bool {
        self.conditions.borrow().unit_wide == NetworkCondition::Refused
    }

    pub(crate) fn traffic(&self) -> TrafficCounters {
        TrafficCounters {
            met: self.affected_connections.load(Ordering::Relaxed),
            to_workers: self.bytes_to_workers.load(Ordering::Relaxed),
            slowed: self.throttled_bytes.load(Ordering::Relaxed),
        }
    }

    pub(super) fn control_for(
        self: &Arc<Self>,
        socket_owner: &SocketOwner,
    ) -> Option<ConnectionControl> {
        let process = self.hooks.process_of(socket_owner)?;
        let conditions = self.conditions.subscribe();
        Some(ConnectionControl { unit: Arc::clone(self), process, conditions })
    }
}

/// One connection's access to its unit: the network condition, the hooks and the counters.
#[derive(Debug, Clone)]
pub(super) struct ConnectionControl {
    unit: Arc<UnitConnections>,
    process: Process,
    conditions: watch::Receiver<Conditions>,
}

impl ConnectionControl {
    /// For a store's client that is not under test.
    pub(crate) fn without_faults() -> Self {
        let unit = Arc::new(UnitConnections::new(None, Box::new(NoFaults)));
        let conditions = unit.conditions.subscribe();
        Self { unit, process: NO_PROCESS, conditions }
    }

    fn condition(&self) -> NetworkCondition {
        self.conditions.borrow().get(&self.process)
    }

    pub(crate) fn is_refused(&self) -> bool {
        self.condition() == NetworkCondition::Refused
    }

    pub(crate) fn is_healthy(&self) -> bool {
        self.condition() == NetworkCondition::Whole
    }

    pub(crate) fn rate_limit(&self) -> Option<RateLimit> {
        match self.condition() {
            NetworkCondition::Slow(limit) => Some(limit),
            _ => None,
        }
    }

    /// Resets a connection that has just been accepted.
    pub(crate) fn refuse(&self, worker: TcpStream) {
        self.count_affected();
        let _ = worker.set_zero_linger();
    }

    /// Waits for a condition that ends the connection, and returns it.
    pub(crate) async fn wait_until_broken(&self) -> NetworkCondition {
        let ends_connection = |condition| {
            matches!(
                condition,
                NetworkCondition::Refused | NetworkCondition::HalfOpen | NetworkCondition::Parted
            )
        };
        self.wait_for(ends_connection).await
    }

    pub(crate) async fn wait_until_open(&self, direction: Direction) {
        let is_open = |condition| !is_blocked(condition, direction);
        if !is_open(self.condition()) {
            self.count_affected();
            self.wait_for(is_open).await;
        }
    }

    pub(crate) async fn wait_until_healed(&self) {
        self.wait_for(|condition| condition == NetworkCondition::Whole).await;
    }

    async fn wait_for(&self, predicate: impl Fn(NetworkCondition) -> bool) -> NetworkCondition {
        let mut receiver = self.conditions.clone();
        let reached = receiver.wait_for(|current| predicate(current.get(&self.process))).await;
        // The channel cannot close, because `self.unit` owns the sender.
        reached.map(|current| current.get(&self.process)).unwrap_or_default()
    }

    pub(crate) fn server(&self) -> Option<ServerKind> {
        self.unit.server
    }

    /// For a broker or PostgreSQL. `None` if the unit needs no frames.
    pub(crate) fn server_parser(&self) -> Option<SharedParser> {
        let server = self.unit.server?;
        let mut kinds = self.unit.hooks.wants(server);
        if let Some(adapter) = self.unit.adapter.get() {
            kinds.extend(adapter.kinds().iter().copied().map(String::from));
        }
        let is_needed = self.unit.hooks.watches(server) || !kinds.is_empty();
        is_needed.then(|| Arc::new(Mutex::new(ConnectionParser::new(server, kinds))))
    }

    /// Returns the response, if the unit's adapter has carried out the request.
    pub(crate) async fn adapt(&self, request: &Frame, meaning: &Meaning) -> Option<Vec<u8>> {
        let process = (self.process != NO_PROCESS).then_some(&self.process);
        self.unit.adapter.get()?.on_request(process, request, meaning).await
    }

    pub(crate) fn pending_login(&self) -> Option<PendingLogin> {
        self.unit.login_hook.get()?(Some(&self.process), None, None)
    }

    /// Locks the unit's event index while `action` runs.
    pub(crate) fn with_event_index<T>(&self, action: impl FnOnce(&mut EventIndex) -> T) -> T {
        action(&mut self.unit.event_index.lock())
    }

    pub(crate) fn report_frames(&self, direction: Direction, frames: Vec<FrameSummary>) {
        if let Some(server) = self.unit.server.filter(|_| !frames.is_empty()) {
            self.unit.hooks.saw(server, &self.process, direction, frames);
        }
    }

    pub(crate) fn report_resources(&self, resources: Vec<Resource>) {
        for resource in resources {
            self.unit.hooks.asked_for(&self.process, resource);
        }
    }

    pub(crate) fn report_settings(&self, settings: Vec<ClientSetting>) {
        let Some(hook) = self.unit.setting_hook.get() else { return };
        for setting in settings {
            hook(&self.process, setting);
        }
    }

    pub(crate) fn injection_for(&self, frame: &Frame, meaning: &Meaning) -> Option<FrameInjection> {
        let Some(server) = self.unit.server else {
            return self.unit.store_hook.as_ref()?(&self.process, frame, meaning);
        };
        match self.unit.frame_hook.get() {
            Some(hook) => hook(server, &self.process, frame, meaning),
            None => self.unit.hooks.injection_for(server, &self.process, frame),
        }
    }

    /// Such a response completes no operation, so it gets no further fault.
    pub(crate) fn report_injected_error(&self, response: &Frame, meaning: &Meaning) {
        if let Some(hook) = &self.unit.store_hook {
            let failure = Meaning { operations: Vec::new(), ..meaning.clone() };
            hook(&self.process, response, &failure);
        }
    }

    pub(crate) async fn hold(&self, injection: &FrameInjection, frame: &Frame) {
        self.unit.hooks.hold(injection, &self.process, frame).await;
    }

    pub(crate) fn report_injection(&self, injection: FrameInjection, frame: &Frame, copies: u32) {
        self.unit.hooks.injected(injection, &self.process, frame, copies);
    }

    pub(crate) fn count_affected(&self) {
        self.unit.affected_connections.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn count_throttled_bytes(&self, bytes: usize) {
        self.unit.throttled_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(crate) fn count_forwarded_bytes(&self, direction: Direction, bytes: usize) {
        if direction == Direction::ToWorker
            && self.conditions.borrow().is_in_last_scope(&self.process)
        {
            self.unit.bytes_to_workers.fetch_add(bytes as u64, Ordering::Relaxed);
        }
    }
}

fn is_blocked(condition: NetworkCondition, direction: Direction) -> bool {
    match condition {
        NetworkCondition::Silent | NetworkCondition::Parted => true,
        NetworkCondition::SilentTo(blocked_direction) => blocked_direction == direction,
        NetworkCondition::Whole
        | NetworkCondition::Refused
        | NetworkCondition::HalfOpen
        | NetworkCondition::Slow(_) => false,
    }
}
