//! The interaction model: what a process does with its dependencies, in terms that all protocols
//! share.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ID_PATTERN, ServerKind};

/// One kind of request that one worker sends to one dependency.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Interaction {
    /// The worker that sends the request.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: String,
    /// The server that gets the request.
    pub dependency: Dependency,
    /// The Compose service, for `tcp` and for a `database` other than PostgreSQL.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub server: String,
    /// What the request does.
    pub operation: Operation,
    /// The table, topic or HTTP endpoint. For a database commit, the first table that the
    /// transaction writes for the event. Default: any.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub object: String,
    /// The SQL command or HTTP method, such as `INSERT` or `POST`. Default: any except `CLAIM`,
    /// which is a commit that changes rows although its statements name no event.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub method: String,
    /// The digest of an SQL statement without its values, as `try` writes it. For a commit, that of
    /// the write to `object`. Default: any.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub statement: String,
}

/// A server that a process depends on.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Dependency {
    /// Kafka or Pulsar.
    Broker,
    /// PostgreSQL, or the MySQL, MariaDB, Redis or Valkey that `server` names.
    Database,
    /// One of the program's `http` endpoints.
    Http,
    /// A Compose service with any other protocol.
    Tcp,
}

/// The method of a commit that changes rows although its statements name no event.
pub(crate) const CLAIM: &str = "CLAIM";

/// The objects and methods of [`Dependency::Tcp`].
pub(crate) mod tcp {
    /// The object of a request that contains an event id.
    pub(crate) const WITH_ID: &str = "event";
    pub(crate) const WITHOUT_ID: &str = "other";
    pub(crate) const HTTP: &str = "HTTP";
    pub(crate) const UNKNOWN_METHOD: &str = "request";
}

/// What a request does, whatever its protocol.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "InteractionOperation")]
pub(crate) enum Operation {
    /// The broker delivers messages.
    Deliver,
    /// An ACK or an offset commit.
    Acknowledge,
    /// A publish to a topic.
    Publish,
    /// A query, or an HTTP request without an effect.
    Read,
    /// A statement that changes rows.
    Write,
    /// The commit of a database or Kafka transaction, including an implicit one.
    Commit,
    /// An HTTP request with an effect, or a `tcp` request that may have one.
    Call,
}

impl Interaction {
    /// Stands for every object and method.
    pub(crate) fn any(worker: &str, dependency: Dependency, operation: Operation) -> Self {
        let worker = worker.to_owned();
        Self {
            worker,
            dependency,
            server: String::new(),
            operation,
            object: String::new(),
            method: String::new(),
            statement: String::new(),
        }
    }

    /// Stands for all statements with its object and method.
    pub(crate) fn without_statement(&self) -> Self {
        Self { statement: String::new(), ..self.clone() }
    }

    /// Whether it goes to a server that the Compose project runs.
    pub(crate) fn is_with_store(&self) -> bool {
        !self.server.is_empty()
    }

    pub(crate) fn is_claim(&self) -> bool {
        self.operation == Operation::Commit && self.method == CLAIM
    }

    /// Whether an observed interaction is this one. An empty object, method or statement matches
    /// any. A claim must be named, because its request is also observed as a plain commit.
    pub(crate) fn matches(&self, observed: &Self) -> bool {
        let agrees = |wanted: &str, seen: &str| wanted.is_empty() || wanted == seen;
        self.worker == observed.worker
            && self.dependency == observed.dependency
            && self.server == observed.server
            && self.operation == observed.operation
            && agrees(&self.object, &observed.object)
            && agrees(&self.method, &observed.method)
            && agrees(&self.statement, &observed.statement)
            && self.is_claim() == observed.is_claim()
    }
}

/// Names the request without its worker, as in `INSERT payments` or `the publish to orders`.
impl fmt::Display for Interaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.dependency == Dependency::Tcp {
            let request = match self.method.as_str() {
                "" | tcp::UNKNOWN_METHOD => String::from("request"),
                method => format!("{method} request"),
            };
            let remark = if self.object == tcp::WITHOUT_ID { " without an event id" } else { "" };
            return write!(f, "the {request} to {}{remark}", self.server);
        }
        let (noun, preposition) = match (self.operation, self.dependency) {
            (Operation::Deliver, _) => ("the delivery", "from"),
            (Operation::Acknowledge, _) => ("the ACK", "for"),
            (Operation::Publish, _) => ("the publish", "to"),
            (Operation::Read, _) => ("the read", "from"),
            (Operation::Write, _) => ("the write", "to"),
            (Operation::Commit, Dependency::Broker) => ("the transaction commit", "of"),
            (Operation::Commit, _) if self.is_claim() => ("the COMMIT of a claim", "in"),
            (Operation::Commit, _) => ("the COMMIT", "of"),
            (Operation::Call, _) => ("the call", "to"),
        };
        let method = if self.is_claim() { "" } else { &self.method };
        match (method, self.object.as_str()) {
            ("", "") => f.write_str(noun),
            ("", object) => write!(f, "{noun} {preposition} {object}"),
            (method, "") => f.write_str(method),
            (method, object) => write!(f, "{method} {object}"),
        }?;
        if !self.statement.is_empty() {
            write!(f, " (statement {})", self.statement)?;
        }
        if self.is_with_store() { write!(f, " in {}", self.server) } else { Ok(()) }
    }
}

impl Dependency {
    pub(crate) fn operations(self) -> &'static [Operation] {
        use Operation::{Acknowledge, Call, Commit, Deliver, Publish, Read, Write};
        match self {
            Self::Broker => &[Deliver, Acknowledge, Publish, Commit],
            Self::Database => &[Read, Write, Commit],
            Self::Http | Self::Tcp => &[Read, Call],
        }
    }
}

impl From<ServerKind> for Dependency {
    fn from(server: ServerKind) -> Self {
        match server {
            ServerKind::Kafka | ServerKind::Pulsar => Self::Broker,
            ServerKind::Postgres => Self::Database,
        }
    }
}

impl Operation {
    /// Whether its result outlives the process. A write does so only through its commit.
    pub(crate) fn is_durable(self) -> bool {
        matches!(self, Self::Acknowledge | Self::Publish | Self::Commit | Self::Call)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_at_a_commit_counts_a_claim_only_if_it_names_one() {
        let commit = Interaction::any("consumer", Dependency::Database, Operation::Commit);
        let any_claim = Interaction { method: CLAIM.to_owned(), ..commit.clone() };
        let claim = Interaction { object: String::from("jobs"), ..any_claim.clone() };
        assert!(any_claim.matches(&claim));
        assert!(!any_claim.matches(&commit));
        assert!(!commit.matches(&claim));
        assert_eq!(claim.to_string(), "the COMMIT of a claim in jobs");
    }
}
