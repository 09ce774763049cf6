//! Counts the requests of a service that a broker of a cluster refuses, because another broker
//! leads or owns their topic. A client should then look the topic up again.

use std::collections::BTreeMap;
use std::mem;

use parking_lot::Mutex;

use crate::evidence::event::Process;
use crate::evidence::event::interaction::MisdirectedRequests;
use crate::names::ServerKind;
use crate::plan::Unit;
use crate::run::faults::target::Progress;
use crate::run::unit::context::UnitContext;
use crate::wire::operation::{Exchange, Meaning, Status};

/// The code and name of each error with which a former leader or owner responds.
const ERRORS: [(ServerKind, i16, &str); 3] = [
    (ServerKind::Kafka, 6, "NOT_LEADER_OR_FOLLOWER"),
    (ServerKind::Kafka, 74, "FENCED_LEADER_EPOCH"),
    (ServerKind::Pulsar, 6, "ServiceNotReady"),
];

/// By process and request.
#[derive(Debug, Default)]
pub(super) struct MisdirectedLog(Mutex<BTreeMap<(Process, &'static str), MisdirectedRequests>>);

impl MisdirectedLog {
    fn note(&self, now_us: u64, server: ServerKind, process: &Process, exchange: Exchange) {
        let Status::Failed(code) = exchange.status else { return };
        let known = ERRORS.into_iter().find(|(kind, known, _)| (*kind, *known) == (server, code));
        let Some((_, _, error)) = known else { return };
        let mut log = self.0.lock();
        let entry = log.entry((process.clone(), exchange.method));
        let requests = entry.or_insert_with(|| MisdirectedRequests {
            process: process.clone(),
            method: exchange.method.to_owned(),
            error: String::new(),
            count: 0,
            first_us: now_us,
            last_us: now_us,
        });
        error.clone_into(&mut requests.error);
        requests.count += 1;
        requests.last_us = now_us;
    }

    pub(super) fn take(&self) -> Vec<MisdirectedRequests> {
        mem::take(&mut *self.0.lock()).into_values().collect()
    }
}

/// Kafka's errors come in the responses to publishes and fetches, which are intercepted anyway.
pub(super) fn wants(unit: &Unit, server: ServerKind, kind: &str) -> bool {
    server == ServerKind::Pulsar
        && matches!(kind, "Error" | "SendError")
        && unit.topology.nodes > 1
        && unit.services().next().is_some()
}

pub(super) fn note_frame(
    context: &UnitContext,
    server: ServerKind,
    process: &Process,
    meaning: &Meaning,
) {
    if context.unit.topology.nodes > 1
        && let Some(exchange) = meaning.exchange
        && let Some(proxies) = context.proxies()
        && !context.reports_progress(process)
    {
        proxies.misdirected.note(context.recorder.now_us(), server, process, exchange);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::operation::Side;

    #[test]
    fn only_the_errors_of_a_former_leader_are_counted() {
        let process = Process { worker: String::from("relay"), incarnation: 1 };
        let log = MisdirectedLog::default();
        let statuses = [Status::Failed(6), Status::Succeeded, Status::Failed(6), Status::Failed(7)];
        for (now_us, status) in (1..).zip(statuses) {
            let exchange = Exchange { method: "Produce", side: Side::Response, status };
            log.note(now_us, ServerKind::Kafka, &process, exchange);
        }
        let [requests] = log.take().try_into().expect("one kind of request");
        assert_eq!((requests.count, requests.first_us, requests.last_us), (2, 1, 3));
        assert_eq!(requests.error, "NOT_LEADER_OR_FOLLOWER");
    }
}
