//! Counts a script's requests, and collects the pairs of exchanges that followed each other.

use std::collections::{BTreeMap, BTreeSet};

use crate::checks::spec::interaction::Action;
use crate::evidence::event::script::ScriptRecord;
use crate::names::{BrokerKind, serialized_name};
use crate::run::script::faults::Handling;
use crate::wire::catalog;
use crate::wire::operation::{Exchange, Side, Status};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Served,
    /// From the broker or from the proxy, which is the same to a client.
    Error(i16),
    Fault(Action),
}

/// A method and its outcome. It gets a name only at the end, so that a frame allocates nothing.
type Completed = (&'static str, Outcome);

#[derive(Default)]
pub(super) struct TrafficSummary {
    requests: BTreeMap<&'static str, u32>,
    sequences: BTreeSet<(Completed, Completed)>,
    errors: BTreeSet<(&'static str, i16)>,
    latest: Option<Completed>,
}

impl TrafficSummary {
    pub(crate) fn add(&mut self, exchange: Exchange, handling: Option<Handling>) {
        if exchange.side != Side::Response {
            *self.requests.entry(exchange.method).or_default() += 1;
        }
        let outcome = match (handling, exchange.status) {
            (Some(Handling { error: Some(error), .. }), _) => Outcome::Error(error.code),
            (Some(handling), _) => Outcome::Fault(handling.action),
            (None, _) if exchange.side == Side::Request => return,
            (None, Status::Failed(code)) => Outcome::Error(code),
            (None, Status::Succeeded | Status::Unknown) => Outcome::Served,
        };
        if let Outcome::Error(code) = outcome {
            self.errors.insert((exchange.method, code));
        }
        let completed = (exchange.method, outcome);
        if let Some(previous) = self.latest.replace(completed) {
            self.sequences.insert((previous, completed));
        }
    }

    pub(crate) fn to_record(&self, broker: BrokerKind) -> ScriptRecord {
        let requests = self.requests.iter().map(|(method, count)| ((*method).to_owned(), *count));
        let sequences = self
            .sequences
            .iter()
            .map(|&(first, second)| (name_of(broker, first), name_of(broker, second)));
        let errors = self.errors.iter().map(|&(method, code)| (method.to_owned(), code));
        ScriptRecord::Traffic {
            requests: requests.collect(),
            sequences: sequences.collect(),
            errors: errors.collect(),
        }
    }
}

fn name_of(broker: BrokerKind, (method, outcome): Completed) -> String {
    match outcome {
        Outcome::Served => method.to_owned(),
        Outcome::Fault(action) => format!("{method}:{}", serialized_name(&action)),
        Outcome::Error(code) => match catalog::error_name(broker, code) {
            Some(error) => format!("{method}:{error}"),
            None => format!("{method}:{code}"),
        },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::servers::proxy::ProxyAction;

    #[test]
    fn an_exchange_is_named_with_its_error_or_fault() {
        let mut summary = TrafficSummary::default();
        let request = Exchange { method: "EndTxn", side: Side::Request, status: Status::Unknown };
        for status in [Status::Succeeded, Status::Failed(16), Status::Failed(48)] {
            summary.add(request, None);
            summary.add(Exchange { side: Side::Response, status, ..request }, None);
        }
        let delay =
            Handling { action: Action::Delay, error: None, proxy_action: ProxyAction::Pause };
        summary.add(request, Some(delay));
        let sequences = [
            ["EndTxn", "EndTxn:NOT_COORDINATOR"],
            ["EndTxn:48", "EndTxn:delay"],
            ["EndTxn:NOT_COORDINATOR", "EndTxn:48"],
        ];
        let errors = [("EndTxn", 16), ("EndTxn", 48)];
        let traffic = json!({"requests": {"EndTxn": 4}, "sequences": sequences, "errors": errors});
        let expected = json!({ "traffic": traffic });
        assert_eq!(json!(summary.to_record(BrokerKind::Kafka)), expected);
    }
}
