//! A lane: one unit's own connections on a link that it shares with others, and their fate.
//! A condition of the link or a strike at a frame comes in; the unit's connections follow it.
//! It must never reach a connection of another unit: the kernel says whose process holds a socket.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use tokio::net::TcpStream;
use tokio::sync::watch;

use super::action::Strike;
use crate::env::Traffic;
use crate::env::sockets::Holder;
use crate::evidence::event::Process;
use crate::names::ServerKind;
use crate::wire::{Frame, Glimpse, Known, Resource, Way};

/// The unit behind a lane.
#[async_trait]
pub trait Owner: Send + Sync {
    /// Which of its worker processes holds the other end of a connection.
    fn process_of(&self, holder: &Holder) -> Option<Process>;
    /// Kinds of frames that may not go on before `strike` has seen them. Others need not be shown.
    fn wants(&self, server: ServerKind) -> BTreeSet<String>;
    /// Whether `saw` is to be told of frames that have gone on. The unit's connections to a server
    /// of which it neither wants nor watches anything are not followed.
    fn watches(&self, _server: ServerKind) -> bool {
        false
    }
    /// These frames were read.
    fn saw(&self, _server: ServerKind, _process: &Process, _way: Way, _frames: Vec<Glimpse>) {}
    /// A process has asked a broker for this topic or group.
    fn asked_for(&self, _process: &Process, _resource: Resource) {}
    /// What is to happen to a frame before it goes on; nothing, as a rule.
    fn strike(&self, server: ServerKind, process: &Process, frame: &Frame) -> Option<Strike>;
    /// A frame waits for the sake of a strike, until this comes back.
    async fn hold(&self, _strike: &Strike, _process: &Process, _frame: &Frame) {}
    /// A strike was carried out: the frame went on so many times.
    fn struck(&self, strike: Strike, process: &Process, frame: &Frame, passed: u32);
}

/// In what state a link is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Condition {
    /// Everything passes.
    #[default]
    Whole,
    /// Connections are reset, and so is every new one.
    Refused,
    /// Nothing passes and nothing is lost, as when a network is gone and TCP tries again.
    Silent,
    /// The same for one direction.
    SilentTo(Way),
    /// The server sees its connections end. The worker sees nothing until the link is whole.
    HalfOpen,
    /// To the server its connections end in good order, behind all that has passed; nothing passes
    /// any more, and the worker sees nothing until the link is whole.
    Parted,
    /// Everything passes, slowly.
    Slow(Pace),
}

/// How fast bytes pass, for each connection and direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pace {
    /// A second, at most.
    pub bytes: u32,
    /// In one piece, at most.
    pub piece: u32,
}

/// Whose connections are in a condition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Whose {
    All,
    Of(Process),
}

/// Conditions of a unit's connections: of all of them, and of those of single processes beside it.
#[derive(Debug)]
struct Conditions {
    all: Condition,
    own: BTreeMap<Process, Condition>,
    /// Whose was changed last: what passes is counted for these.
    last: Whose,
}

impl Conditions {
    fn of(&self, process: &Process) -> Condition {
        self.own.get(process).copied().unwrap_or(self.all)
    }

    fn counts(&self, process: &Process) -> bool {
        match &self.last {
            Whose::All => true,
            Whose::Of(one) => one == process,
        }
    }

    fn set(&mut self, whose: Whose, condition: Condition) {
        match &whose {
            Whose::All => self.all = condition,
            Whose::Of(process) if condition == Condition::Whole => drop(self.own.remove(process)),
            Whose::Of(process) => drop(self.own.insert(process.clone(), condition)),
        }
        self.last = whose;
    }
}

/// One unit's connections on one link.
pub struct Lane {
    server: ServerKind,
    owner: Box<dyn Owner>,
    condition: watch::Sender<Conditions>,
    /// What all of its connections together have told.
    known: Mutex<Known>,
    met: AtomicU64,
    to_workers: AtomicU64,
    slowed: AtomicU64,
}

impl std::fmt::Debug for Lane {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Lane").field("server", &self.server).finish_non_exhaustive()
    }
}

impl Lane {
    pub(super) fn new(server: ServerKind, owner: Box<dyn Owner>) -> Self {
        Self {
            server,
            owner,
            condition: watch::Sender::new(Conditions {
                all: Condition::Whole,
                own: BTreeMap::new(),
                last: Whose::All,
            }),
            known: Mutex::default(),
            met: AtomicU64::new(0),
            to_workers: AtomicU64::new(0),
            slowed: AtomicU64::new(0),
        }
    }

    /// Puts connections into a condition; others stay in theirs.
    pub fn set(&self, whose: Whose, condition: Condition) {
        self.condition.send_modify(|now| now.set(whose, condition));
    }

    /// What was seen until now.
    pub fn traffic(&self) -> Traffic {
        Traffic {
            met: self.met.load(Ordering::Relaxed),
            to_workers: self.to_workers.load(Ordering::Relaxed),
            slowed: self.slowed.load(Ordering::Relaxed),
        }
    }

    pub(super) fn line(self: &Arc<Self>, holder: &Holder) -> Option<Line> {
        let process = self.owner.process_of(holder)?;
        let condition = self.condition.subscribe();
        Some(Line { lane: Arc::clone(self), process, condition })
    }
}

/// One connection of a worker, on its unit's lane.
#[derive(Debug, Clone)]
pub(super) struct Line {
    lane: Arc<Lane>,
    process: Process,
    condition: watch::Receiver<Conditions>,
}

impl Line {
    fn condition(&self) -> Condition {
        self.condition.borrow().of(&self.process)
    }

    pub fn is_refused(&self) -> bool {
        self.condition() == Condition::Refused
    }

    /// Resets a connection that has just been accepted.
    pub fn refuse(&self, worker: TcpStream) {
        self.note_met();
        let _ = worker.set_zero_linger();
    }

    pub fn note_met(&self) {
        self.lane.met.fetch_add(1, Ordering::Relaxed);
    }

    /// Comes back when the connection is to end, and says in which way.
    pub async fn broken(&self) -> Condition {
        let ends = |condition| {
            matches!(condition, Condition::Refused | Condition::HalfOpen | Condition::Parted)
        };
        self.when(ends).await
    }

    /// Comes back when bytes may go this way.
    pub async fn open(&self, way: Way) {
        let passes = |condition| !stops(condition, way);
        if !passes(self.condition()) {
            self.note_met();
            self.when(passes).await;
        }
    }

    pub fn is_whole(&self) -> bool {
        self.condition() == Condition::Whole
    }

    /// How fast bytes may pass, if that is limited now.
    pub fn pace(&self) -> Option<Pace> {
        match self.condition() {
            Condition::Slow(pace) => Some(pace),
            _ => None,
        }
    }

    pub fn note_slowed(&self, bytes: usize) {
        self.lane.slowed.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Comes back when the link is whole again.
    pub async fn whole(&self) {
        self.when(|condition| condition == Condition::Whole).await;
    }

    async fn when(&self, is: impl Fn(Condition) -> bool) -> Condition {
        let mut changes = self.condition.clone();
        let reached = changes.wait_for(|now| is(now.of(&self.process))).await;
        // The sender lives as long as the lane, which this line keeps.
        reached.map(|now| now.of(&self.process)).unwrap_or_default()
    }

    pub fn server(&self) -> ServerKind {
        self.lane.server
    }

    /// Kinds of frames that may not go on unseen.
    pub fn wanted(&self) -> BTreeSet<String> {
        self.lane.owner.wants(self.lane.server)
    }

    /// Whether frames are to be read at all.
    pub fn is_followed(&self) -> bool {
        let Lane { owner, server, .. } = &*self.lane;
        owner.watches(*server) || !owner.wants(*server).is_empty()
    }

    pub fn saw(&self, way: Way, frames: Vec<Glimpse>) {
        if !frames.is_empty() {
            self.lane.owner.saw(self.lane.server, &self.process, way, frames);
        }
    }

    pub fn asked_for(&self, resources: Vec<Resource>) {
        for resource in resources {
            self.lane.owner.asked_for(&self.process, resource);
        }
    }

    /// What the lane's connections have told; locked for the time of one look.
    pub fn with_known<T>(&self, look: impl FnOnce(&mut Known) -> T) -> T {
        look(&mut self.lane.known.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub fn strike(&self, frame: &Frame) -> Option<Strike> {
        self.lane.owner.strike(self.lane.server, &self.process, frame)
    }

    pub async fn hold(&self, strike: &Strike, frame: &Frame) {
        self.lane.owner.hold(strike, &self.process, frame).await;
    }

    pub fn struck(&self, strike: Strike, frame: &Frame, passed: u32) {
        self.lane.owner.struck(strike, &self.process, frame, passed);
    }

    pub fn note_passed(&self, way: Way, bytes: usize) {
        if way == Way::ToWorker && self.condition.borrow().counts(&self.process) {
            self.lane.to_workers.fetch_add(bytes as u64, Ordering::Relaxed);
        }
    }
}

fn stops(condition: Condition, way: Way) -> bool {
    match condition {
        Condition::Silent | Condition::Parted => true,
        Condition::SilentTo(other) => other == way,
        Condition::Whole | Condition::Refused | Condition::HalfOpen | Condition::Slow(_) => false,
    }
}
