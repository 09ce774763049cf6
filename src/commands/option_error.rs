//! The reasons why the options of `try` and `chaos` are refused, and their wording.

use super::try_command::cli::{BROKER_QUESTION, HttpOptionError, NO_UPGRADE};
use crate::commands::error::{Error, render_problems};
use crate::commands::messages::error::MessageError;
use crate::commands::planning::cluster::ClusterRefusal;
use crate::commands::try_command::UpgradeError;
use crate::host::containers::compose::error::ComposeError;
use crate::names::BrokerKind;
use crate::suite::Problem;
use crate::suite::definition::request::RequestError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum OptionError {
    #[error(transparent)]
    Cluster(#[from] ClusterRefusal),
    #[error(transparent)]
    Compose(#[from] ComposeError),
    #[error(transparent)]
    Http(#[from] HttpOptionError),
    #[error(transparent)]
    Message(#[from] MessageError),
    #[error("{}", render_problems(.0))]
    Pins(Vec<Problem>),
    #[error(
        "--locked needs a pins.yaml in or above this directory: run `ackproof init --pins && \
         ackproof images --lock`"
    )]
    LockedWithoutPins,
    /// A problem that a suite with the same program would have too.
    #[error("{0}")]
    Program(String),
    #[error(transparent)]
    Input(#[from] crate::run::unit::feed::inputs::InputError),
    #[error("--broker is missing: {}", BROKER_QUESTION)]
    MissingBroker,
    #[error("invalid broker `{0}`: expected kafka or pulsar")]
    UnknownBroker(String),
    #[error("no service given: add `-- COMMAND` or `{option}`")]
    MissingService { option: &'static str },
    #[error("--service has `{0}` twice: list each service once")]
    DuplicateService(String),
    #[error(
        "several services take their commands from the Compose file: remove `-- COMMAND` and \
         --relay"
    )]
    CommandForSeveralServices,
    #[error("invalid {option}: the command is empty or has an unclosed quote")]
    InvalidCommand { option: &'static str },
    #[error("invalid {option} `{text}`: expected NAME=VALUE")]
    InvalidPair { option: &'static str, text: String },
    #[error("invalid --probe: expected NAME=COMMAND")]
    UnnamedProbe,
    #[error("two probes are named `{0}`: give each its own name")]
    DuplicateProbe(String),
    #[error("invalid {option}: {problem}")]
    InvalidRequest { option: &'static str, problem: RequestError },
    #[error("invalid request header: expected NAME=TEXT")]
    UnnamedHeader,
    #[error("{0} needs {1}")]
    Needs(&'static str, &'static str),
    #[error("`chaos` does not support {0}: remove it, or use `try`")]
    OnlyForTry(&'static str),
    #[error("--outage has no effect: add `outage` to --faults")]
    UnusedOutage,
    #[error("--events exceeds the number of --samples: pass --event-id to repeat them")]
    TooFewSamples,
    #[error("--poison-events exceeds half of the events: lower it, or raise --events")]
    TooManyPoisonEvents,
    #[error("--poison-events cannot be used with a `stock`: every request must be answered")]
    PoisonWithStock,
    #[error("--pattern {pattern} needs `{name}`: add `--option {name}={example}`")]
    MissingWorkerOption { pattern: String, name: &'static str, example: u32 },
    #[error(
        "--vary tests a client library, not a service: remove the command and the options that \
         describe a service"
    )]
    ServiceWithVary,
    #[error("with --for, --seed is the first seed: give only one")]
    SeveralFirstSeeds,
    #[error(
        "--against {0} names neither a broker nor a client library of the selected workers: \
         `ackproof list --clients` shows the libraries"
    )]
    UnknownReference(String),
    #[error("invalid --shard `{text}`: expected I/N, such as `2/5`, with N up to {max}")]
    InvalidShard { text: String, max: u64 },
    #[error("expected numbers or ascending ranges, such as `1,5` or `1..10`")]
    InvalidSeeds,
    #[error("expected at most {max} seeds: start several runs")]
    TooManySeeds { max: usize },
    #[error("--upgrade and --nodes restart their servers, so remove --cluster")]
    RestartOnCluster,
    #[error("invalid --nodes 2: Kafka needs 3 to keep its quorum without one")]
    TwoKafkaNodes,
    #[error("--against cannot be combined with --upgrade: pass --upgrade none")]
    AgainstWithUpgrade,
    #[error(
        "--upgrade repeats the samples as steady traffic, but they have no id that it can renew: \
         name that field with --event-id"
    )]
    UpgradeWithFixedSamples,
    #[error(
        "{0} needs --upgrade; to keep it in a service file for later rehearsals, add \
         `upgrade: {NO_UPGRADE}` there"
    )]
    LoadWithoutUpgrade(&'static str),
    #[error(
        "invalid --upgrade `{value}`: expected {broker}=VERSION, postgres=VERSION or {NO_UPGRADE}"
    )]
    MalformedUpgrade { value: String, broker: BrokerKind },
    #[error("invalid --upgrade `{value}`: {problem}")]
    InvalidUpgrade { value: String, problem: UpgradeError },
}

impl From<OptionError> for Error {
    fn from(error: OptionError) -> Self {
        Self::usage(error)
    }
}
