//! The `issued` check: limited stock must not be oversold, and no request may be rejected while
//! stock remains. It reads the results from the database, and allows any requests to win.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{audited_changes, final_reads_done, published_by_key, rejections};
use crate::checks::{Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::names::EvidenceSource;

/// Treats each event as a request for one item of its key. Every request must be granted once or
/// rejected, and may be rejected only if the stock runs out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct IssuedSpec {
    /// The number of items available per key.
    #[schemars(range(min = 1, max = 100_000))]
    pub(crate) stock: u64,
}

impl Check for IssuedSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("requests granted up to a stock of {} per key", self.stock);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        if !final_reads_done(history) {
            return tally.finish_undecided(Missing::AuditTable);
        }
        let effects = audited_changes(history);
        let rejected = rejections(history);
        let mut summaries = Vec::new();
        for destination in &scope.destinations {
            for (key, events) in published_by_key(history) {
                let mut requests = Vec::new();
                for planned in events {
                    let event_at = (planned.event.clone(), destination.clone());
                    requests.push(Request {
                        event: &planned.event,
                        issued: effects.get(&event_at).map_or(0, |changes| changes.made),
                        rejected: rejected.contains(&event_at),
                    });
                }
                summaries.push(self.check_key(&mut tally, key, &requests));
            }
        }
        tally.finish(summaries.join("; "))
    }
}

/// A request for one item, with its result.
struct Request<'a> {
    event: &'a str,
    issued: u64,
    rejected: bool,
}

impl IssuedSpec {
    /// Checks all requests for one key and returns a summary of their results.
    fn check_key(&self, tally: &mut Tally, key: &str, requests: &[Request<'_>]) -> String {
        let issued: u64 = requests.iter().map(|request| request.issued).sum();
        let rejected = requests.iter().filter(|request| request.rejected).count();
        for request in requests {
            let event = request.event;
            tally.count_item();
            match (request.issued, request.rejected) {
                // If the stock is oversold, any granted request could be the excess one.
                (1.., _) if issued > self.stock => tally.fail_event(event),
                (0, true) if issued < self.stock => {
                    tally.fail_with_reason(event, "rejected although stock remained");
                }
                (1, false) | (0, true) => {}
                (0, false) => tally.fail_with_reason(event, "neither issued nor rejected"),
                (times, false) => tally.fail_with_reason(event, format!("issued {times} times")),
                (_, true) => tally.fail_with_reason(event, "both issued and rejected"),
            }
        }
        let total = format_count(requests.len() as u64, "request");
        format!("{key}: {total}, {issued} issued, {rejected} rejected")
    }
}
