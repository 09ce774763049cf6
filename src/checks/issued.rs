//! Check `issued`: of a limited number so many are issued, and the rest of the requests is refused.
//! Effects and rejections of the final reads come in; requests with a wrong answer come out.
//! It must never count a worker's word for an answer, nor which request came first for a right.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{changes, final_reads_done, published_by_key, rejections};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::names::Grade;

/// Treats each event as a request for one item of its key. Every request must be granted once or
/// rejected, and may be rejected only if the stock runs out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct IssuedSpec {
    /// The number of items available per key.
    #[schemars(range(min = 1, max = 100_000))]
    pub stock: u64,
}

impl Check for IssuedSpec {
    fn name(&self) -> &'static str {
        "issued"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("requests granted up to a stock of {} per key", self.stock);
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        if !final_reads_done(history) {
            return tally.unknown("the audit table was not fully read");
        }
        let (changes, rejected) = (changes(history), rejections(history));
        let mut seen = Vec::new();
        for destination in &scope.destinations {
            for (key, requests) in published_by_key(history) {
                let answer = |event: &str| {
                    let at = (event.to_owned(), destination.clone());
                    let issued = changes.get(&at).map_or(0, |changes| changes.made);
                    Answer { event: event.to_owned(), issued, rejected: rejected.contains(&at) }
                };
                let answers: Vec<Answer> =
                    requests.iter().map(|planned| answer(&planned.event)).collect();
                seen.push(self.of_key(&mut tally, key, &answers));
            }
        }
        tally.decide(seen.join("; "))
    }
}

/// What became of one request.
struct Answer {
    event: String,
    issued: u64,
    rejected: bool,
}

impl IssuedSpec {
    /// Judges the answers to all requests for one key, and says how many there were of each.
    fn of_key(&self, tally: &mut Tally, key: &str, answers: &[Answer]) -> String {
        let issued: u64 = answers.iter().map(|answer| answer.issued).sum();
        let rejected = answers.iter().filter(|answer| answer.rejected).count();
        let (over, left) = (issued > self.stock, issued < self.stock);
        for Answer { event, issued, rejected } in answers {
            tally.examined();
            match (*issued, *rejected) {
                // Any of them may be the one too many.
                (1.., _) if over => tally.broken(event),
                (0, true) if left => {
                    tally.broken_because(event, "rejected although stock remained");
                }
                (1, false) | (0, true) => {}
                (0, false) => tally.broken_because(event, "neither issued nor rejected"),
                (times, false) => tally.broken_because(event, format!("issued {times} times")),
                (_, true) => tally.broken_because(event, "both issued and rejected"),
            }
        }
        let requests = counted(answers.len() as u64, "request");
        format!("{key}: {requests}, {issued} issued, {rejected} rejected")
    }
}
