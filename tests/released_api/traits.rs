//! Implements each released trait with only its required methods.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ackproof::brokers::{Answer, Attestation, Broker, BrokerError, UnitNames};
use ackproof::checks::{Check, Finding, Scope};
use ackproof::env::link::{Owner, Strike};
use ackproof::env::sockets::Holder;
use ackproof::env::{BlockedPair, EnvError, Traffic};
use ackproof::evidence::cursor::Cursor;
use ackproof::evidence::event::{
    At, ContainerState, Exit, LogEntry, Probe, ProbeWhen, Process, TopicCounts,
};
use ackproof::evidence::{History, Recorder};
use ackproof::faults::Fault;
use ackproof::faults::ground::{Ground, Machine};
use ackproof::names::{BrokerKind, ServerKind, TopicRole};
use ackproof::spec::admin::AdminAction;
use ackproof::spec::cut::{HowCut, Server};
use ackproof::spec::restart::HowDown;
use ackproof::spec::swap::PathSpec;
use ackproof::spec::withhold::Piece;
use ackproof::suite::model::Topology;
use ackproof::wait::Deadline;
use ackproof::wire::Frame;

use crate::any;

struct Implementor;

#[async_trait::async_trait]
impl Broker for Implementor {
    fn kind(&self) -> BrokerKind {
        any()
    }
    fn names(&self, _: &str, _: &Topology, _: Option<&str>) -> UnitNames {
        any()
    }
    async fn probe_ready(&self) -> Result<(), BrokerError> {
        any()
    }
    async fn ask(&self) -> Result<String, BrokerError> {
        any()
    }
    async fn attest(&self, _: Option<&str>) -> Result<Attestation, BrokerError> {
        any()
    }
    async fn provision(&self, _: &UnitNames, _: &Topology) -> Result<(), BrokerError> {
        any()
    }
    async fn settings(
        &self,
        _: &UnitNames,
        _: &Topology,
    ) -> Result<BTreeMap<String, String>, BrokerError> {
        any()
    }
    async fn create(&self, _: &UnitNames, _: &Topology, _: Piece) -> Result<Answer, BrokerError> {
        any()
    }
    async fn absent(&self, _: &UnitNames, _: Piece) -> Result<Answer, BrokerError> {
        any()
    }
    async fn cursor(&self, _: &UnitNames, _: TopicRole, _: &str) -> Result<Cursor, BrokerError> {
        any()
    }
    async fn backlog(&self, _: &UnitNames, _: TopicRole, _: &str) -> Result<u64, BrokerError> {
        any()
    }
    async fn counts(&self, _: &UnitNames, _: TopicRole) -> Result<TopicCounts, BrokerError> {
        any()
    }
    async fn read_log(&self, _: &UnitNames, _: TopicRole) -> Result<Vec<LogEntry>, BrokerError> {
        any()
    }
    async fn administer(
        &self,
        _: &UnitNames,
        _: TopicRole,
        _: AdminAction,
    ) -> Result<Answer, BrokerError> {
        any()
    }
    async fn remove(&self, _: &UnitNames) -> Result<(), BrokerError> {
        any()
    }
}

impl Check for Implementor {
    fn name(&self) -> &'static str {
        any()
    }
    fn examine(&self, _: &History, _: &Scope) -> Finding {
        any()
    }
}

#[async_trait::async_trait]
impl Owner for Implementor {
    fn process_of(&self, _: &Holder) -> Option<Process> {
        any()
    }
    fn wants(&self, _: ServerKind) -> BTreeSet<String> {
        any()
    }
    fn strike(&self, _: ServerKind, _: &Process, _: &Frame) -> Option<Strike> {
        any()
    }
    fn struck(&self, _: Strike, _: &Process, _: &Frame, _: u32) {}
}

#[async_trait::async_trait]
impl Fault for Implementor {}

#[async_trait::async_trait]
impl Ground for Implementor {
    fn recorder(&self) -> &Recorder {
        any()
    }
    fn broker(&self) -> &dyn Broker {
        any()
    }
    fn names(&self) -> &UnitNames {
        any()
    }
    fn topology(&self) -> &Topology {
        any()
    }
    fn deadline(&self) -> Deadline {
        any()
    }
    fn ack_timeout_ms(&self) -> Option<u64> {
        any()
    }
    async fn probe(&self, _: &str, _: ProbeWhen, _: &At) -> Result<Probe, EnvError> {
        any()
    }
    async fn effects(&self) -> Result<u64, EnvError> {
        any()
    }
    fn sample_sockets(&self, _: &str) {}
    async fn kill(&self, _: &Process) -> Result<Exit, EnvError> {
        any()
    }
    async fn freeze(&self, _: &Process) -> Result<String, EnvError> {
        any()
    }
    async fn thaw(&self, _: &Process) -> Result<String, EnvError> {
        any()
    }
    async fn start_again(&self, _: &Process) -> Result<(), EnvError> {
        any()
    }
    fn proceed(&self, _: &At) {}
    fn received_elsewhere(&self, _: &At) -> bool {
        any()
    }
    async fn record_blocked(&self, _: &At) -> Result<Vec<BlockedPair>, EnvError> {
        any()
    }
    fn has_received(&self, _: &Process, _: &str) -> bool {
        any()
    }
    fn speaks(&self, _: &Process) -> bool {
        any()
    }
    fn acknowledged_by(&self, _: &Process) -> Vec<At> {
        any()
    }
    fn worker_of<'a>(&'a self, _: &'a Process) -> &'a str {
        any()
    }
    fn processes_of(&self, _: &str) -> u32 {
        any()
    }
    fn last_at(&self, _: &Process) -> Option<At> {
        any()
    }
    fn has_begun(&self, _: &str) -> bool {
        any()
    }
    fn events(&self) -> u32 {
        any()
    }
    fn events_passed(&self) -> u32 {
        any()
    }
    fn middle_from(&self, _: u32) -> u32 {
        any()
    }
    fn cut(&self, _: Server, _: Option<&Process>, _: HowCut) {}
    fn mend(&self, _: Server, _: Option<&Process>) {}
    fn traffic(&self, _: Server) -> Traffic {
        any()
    }
    fn machine(&self, _: Server) -> &dyn Machine {
        any()
    }
    fn path(&self) -> Option<&PathSpec> {
        any()
    }
    fn followers(&self) -> Vec<&dyn Machine> {
        any()
    }
    fn confirmed_in_phase(&self) -> Vec<String> {
        any()
    }
    fn is_frame_held(&self, _: &str) -> bool {
        any()
    }
    fn release_frame(&self, _: &str) {}
    fn at_barrier(&self, _: &str) -> Vec<At> {
        any()
    }
    fn close_barrier(&self, _: &str) -> Vec<At> {
        any()
    }
}

#[async_trait::async_trait]
impl Machine for Implementor {
    async fn state(&self) -> Result<ContainerState, EnvError> {
        any()
    }
    async fn take_down(&self, _: HowDown) -> Result<ContainerState, EnvError> {
        any()
    }
    async fn bring_back(&self, _: HowDown) -> Result<ContainerState, EnvError> {
        any()
    }
    async fn come_back_as(&self, _: &str) -> Result<ContainerState, EnvError> {
        any()
    }
    async fn write_down(&self) -> Result<Option<String>, EnvError> {
        any()
    }
    async fn take_in(&self, _: &str) -> Result<(), EnvError> {
        any()
    }
    async fn attested(&self) -> Result<Attestation, EnvError> {
        any()
    }
    async fn ask(&self) -> Result<String, String> {
        any()
    }
    async fn ready(&self, _: Duration) -> Result<(), EnvError> {
        any()
    }
}
