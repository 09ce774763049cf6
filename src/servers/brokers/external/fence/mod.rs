//! Keeps the services of a unit within its own topics and groups on an existing cluster. The
//! gateway asks it before it forwards a request. A request that is not known to be safe is refused.

mod kafka;
mod pulsar;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::net::TcpStream;

use super::gateway::Traffic;
use crate::servers::proxy::client_tags::{ClientTags, Endpoints};

/// Something that a request would read, write, create or join.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Access {
    /// A Pulsar topic has no scheme here.
    Topic(String),
    TopicId(u128),
    Group(String),
    TransactionalId(String),
    /// A request that services may not send, or that cannot be decoded.
    Unknown(String),
}

/// Why a request did not reach the cluster.
#[derive(Debug)]
pub(crate) struct Refusal(Access);

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (subject, variables) = match &self.0 {
            Access::Topic(name) => (format!("topic {name}"), "$TOPIC or $DLQ"),
            Access::TopicId(id) => (format!("topic with the id {id:032x}"), "$TOPIC or $DLQ"),
            Access::Group(name) => (format!("group {name}"), "$GROUP"),
            Access::TransactionalId(name) => (format!("transactional id {name}"), "$GROUP"),
            Access::Unknown(request) => {
                return write!(
                    f,
                    "the service's request ({request}) was blocked, because it could affect other \
                     users of the cluster: test this service without --cluster"
                );
            }
        };
        write!(
            f,
            "the service's request for the {subject} was blocked, because that could be a real one \
             on this cluster: use a name that starts with {variables}, or test without --cluster"
        )
    }
}

pub(crate) type RefusalHandler = Box<dyn Fn(Refusal) + Send + Sync>;

/// The names that some clients may use.
pub(super) struct Scope {
    /// Each of the names starts with this.
    pub(super) prefix: String,
    pub(super) on_refusal: RefusalHandler,
}

#[derive(Default)]
pub(super) struct Fence {
    pub(super) client_tags: Arc<ClientTags>,
    /// By the tag of the unit. They outlive their units, whose processes may still be connected.
    unit_scopes: Mutex<HashMap<String, Arc<Scope>>>,
    /// For the runner's own requests through the proxy, which have no tag.
    run_scope: OnceLock<Arc<Scope>>,
    /// By id, as Kafka's Metadata responses have listed them.
    topic_names: Mutex<HashMap<u128, String>>,
}

impl Fence {
    /// Must precede the start of the unit's processes.
    pub(super) fn add_unit(&self, tag: &str, unit_scope: Scope, run_scope: Scope) {
        self.unit_scopes.lock().insert(tag.to_owned(), Arc::new(unit_scope));
        self.client_tags.enable();
        let _ = self.run_scope.set(Arc::new(run_scope));
    }

    /// Starts to check a connection that the gateway has accepted.
    pub(super) fn guard(&self, client: &TcpStream, traffic: Traffic) -> Guard<'_> {
        let scope = match traffic {
            Traffic::Workers => OnceLock::new(),
            Traffic::Runner | Traffic::Http => OnceLock::from(None),
        };
        let endpoints = client.peer_addr().ok().zip(client.local_addr().ok());
        Guard { fence: self, endpoints, scope, metadata_requests: Mutex::default() }
    }

    /// `None` for a process of a unit that was not added.
    fn scope_of(&self, process_tag: Option<&str>) -> Option<Arc<Scope>> {
        let Some(tag) = process_tag else { return self.run_scope.get().cloned() };
        let unit_tag = tag.split_once('/').map_or(tag, |(unit_tag, _)| unit_tag);
        self.unit_scopes.lock().get(unit_tag).cloned()
    }

    fn check(&self, scope: &Scope, access: Access) -> Result<(), Refusal> {
        match &access {
            Access::Topic(name) | Access::Group(name) | Access::TransactionalId(name)
                if name.starts_with(&scope.prefix) =>
            {
                Ok(())
            }
            // No topic has this id. Clients send it for a topic whose id they have yet to learn.
            Access::TopicId(0) => Ok(()),
            Access::TopicId(id) => {
                let name = self.topic_names.lock().get(id).cloned();
                match name {
                    Some(name) => self.check(scope, Access::Topic(name)),
                    None => Err(Refusal(access)),
                }
            }
            _ => Err(Refusal(access)),
        }
    }
}

/// Checks the requests of one connection. Frames have no length prefix.
pub(super) struct Guard<'a> {
    fence: &'a Fence,
    endpoints: Option<Endpoints>,
    /// Set at the first request. It holds `None` if the client is not restricted.
    scope: OnceLock<Option<Arc<Scope>>>,
    /// The version of each unanswered Metadata request, by correlation id.
    metadata_requests: Mutex<HashMap<[u8; 4], i16>>,
}

impl Guard<'_> {
    /// Reports a refusal before it returns false.
    pub(super) fn admits_kafka_request(&self, frame: &Bytes) -> bool {
        let Some(scope) = self.scope() else { return true };
        if let Some((id, version)) = kafka::metadata_request(frame) {
            self.metadata_requests.lock().insert(id, version);
        }
        self.admits(scope, kafka::accesses(frame))
    }

    /// Learns the ids by which later requests can name topics. Reports a refusal for an absent
    /// topic outside the scope: a client would wait for it, and the service would seem to stall.
    pub(super) fn note_kafka_response(&self, frame: &Bytes) {
        let Some(id) = frame.first_chunk::<4>() else { return };
        let Some(version) = self.metadata_requests.lock().remove(id) else { return };
        for topic in kafka::listed_topics(frame.clone(), version) {
            if !topic.is_absent {
                self.fence.topic_names.lock().insert(topic.id, topic.name);
            } else if let Some(scope) = self.scope() {
                self.admits(scope, vec![Access::Topic(topic.name)]);
            }
        }
    }

    /// Reports a refusal before it returns false.
    pub(super) fn admits_pulsar_command(&self, frame: &[u8]) -> bool {
        self.scope().is_none_or(|scope| self.admits(scope, pulsar::accesses(frame)))
    }

    fn scope(&self) -> Option<&Scope> {
        let find = || {
            let tag = self.endpoints.and_then(|endpoints| self.fence.client_tags.take(endpoints));
            self.fence.scope_of(tag.as_deref())
        };
        self.scope.get_or_init(find).as_deref()
    }

    fn admits(&self, scope: &Scope, accesses: Vec<Access>) -> bool {
        for access in accesses {
            if let Err(refusal) = self.fence.check(scope, access) {
                (scope.on_refusal)(refusal);
                return false;
            }
        }
        true
    }
}
