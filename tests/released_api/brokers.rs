//! The released types and signatures of `brokers` and `wire`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ackproof::brokers::kafka::KafkaObserver;
use ackproof::brokers::pulsar::PulsarObserver;
use ackproof::brokers::{Answer, Attestation, BadSetting, Broker, BrokerError, LogSink, UnitNames};
use ackproof::env::container::{Addresses, ServerSpec};
use ackproof::evidence::event::LogEntry;
use ackproof::names::{BrokerKind, Grade, Properties, ServerKind, TopicRole};
use ackproof::wire::batch::InBatch;
use ackproof::wire::{
    BrokerError as WireBrokerError, Conversation, Frame, Glimpse, Known, Resource, TooLong, Way,
};
use ackproof::{brokers, wire};

structs! {
    Answer { text: String, holds: bool };
    Attestation {
        version: String, grade: Grade, artifact: Option<String>, plausibility: Option<String>
    };
    BadSetting { server: ServerKind, name: String, why: String };
    BrokerError { broker: BrokerKind, what: String, detail: String };
    UnitNames {
        source: String, dead_letter: String, retry: String, destinations: BTreeMap<String, String>,
        share_groups: BTreeSet<String>, redriver: String
    };
    Frame { kind: String, id: Option<u64>, events: Vec<String>, bytes: Vec<u8> };
    Glimpse { kind: String, events: Vec<String>, bytes: usize };
    TooLong { length: usize };
    InBatch {
        properties: Properties, key: Option<String>, event_time_ms: Option<i64>, payload: &[u8]
    };
}

enums! {
    WireBrokerError {
        NotLeader, NotEnoughReplicas, RequestTimedOut, RebalanceInProgress, NotCoordinator,
        CoordinatorLoading, PersistenceError, ServiceNotReady, TooManyRequests
    }
    Resource { Topic(String), Group(String) }
    Way { ToServer, ToWorker }
}

aliases! {
    LogSink = dyn FnMut(Vec<LogEntry>) + Send;
}

constants! {
    WireBrokerError::ALL: [WireBrokerError; 9];
    wire::EVENT_ID: &str;
    wire::FRAME_MAX: usize;
    wire::OTHER: &str;
    wire::TLS: &str;
}

functions! {
    UnitNames::topic(&UnitNames, TopicRole) -> &str;
    KafkaObserver::new(&str, usize) -> Result<KafkaObserver, BrokerError>;
    PulsarObserver::new(&str) -> Result<PulsarObserver, BrokerError>;
    WireBrokerError::server(WireBrokerError) -> ServerKind;
    WireBrokerError::requests(WireBrokerError) -> &'static [&'static str];
    WireBrokerError::is_applied(WireBrokerError) -> bool;
    WireBrokerError::fits(WireBrokerError, &Frame) -> bool;
    Conversation::with(ServerKind, BTreeSet<String>) -> Conversation;
    Conversation::hear(&mut Conversation, Way, &[u8]) -> &[u8];
    Conversation::frames(&mut Conversation, Way, &mut Known) -> Vec<Frame>;
    Conversation::glimpses(&mut Conversation) -> Vec<Glimpse>;
    Conversation::is_midway(&Conversation, Way) -> bool;
    Conversation::answer(&Conversation, &Frame) -> Option<Vec<u8>>;
    Conversation::rest(&mut Conversation, Way) -> Vec<u8>;
    Conversation::lost(&Conversation) -> Option<&TooLong>;
    brokers::connect(BrokerKind, &Addresses) -> Result<Arc<dyn Broker>, BrokerError>;
    brokers::kafka::server_spec(
        &str, &BTreeMap<String, String>, Addresses
    ) -> Result<ServerSpec, BadSetting>;
    brokers::pulsar::server_spec(
        &str, &BTreeMap<String, String>, Addresses
    ) -> Result<ServerSpec, BadSetting>;
    brokers::server_spec(
        BrokerKind, &str, &BTreeMap<String, String>, Addresses
    ) -> Result<ServerSpec, BadSetting>;
    wire::answer_to(ServerKind, &str) -> Option<String>;
    wire::answered(ServerKind) -> Vec<String>;
    wire::batch::batch(&[u8], usize) -> Option<Vec<InBatch>>;
    wire::is_background(ServerKind, &str) -> bool;
    wire::kinds(ServerKind) -> Vec<String>;
}

async_functions! {
    Broker::stream_log(&dyn Broker, &UnitNames, TopicRole, &mut LogSink) -> Result<(), BrokerError>;
}
