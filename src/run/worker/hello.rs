//! Compares a worker's `hello` with the plan, and records the client version that it reports.

use std::collections::{BTreeMap, BTreeSet};

use crate::evidence::Recorder;
use crate::evidence::event::{AttestedComponent, AttestedVersion, Event, Process};
use crate::host::env::EnvError;
use crate::names::{BrokerKind, Cause, EvidenceSource};
use crate::run::worker::protocol::{LoadedClient, PROTOCOL_VERSION};
use crate::servers::pool::ClassifiedError;

/// The fields of a worker's first message that must agree with the plan.
pub(crate) struct Hello {
    pub(crate) protocol: u32,
    pub(crate) clients: BTreeMap<BrokerKind, LoadedClient>,
    pub(crate) capabilities: BTreeMap<BrokerKind, Vec<String>>,
}

/// The client that the plan expects a process to load.
pub(crate) struct PlannedClient<'a> {
    pub(crate) broker: BrokerKind,
    pub(crate) pin: String,
    /// The capabilities in the manifest. `None` if the process has no manifest.
    pub(crate) capabilities: Option<&'a BTreeSet<String>>,
}

impl Hello {
    /// Passes each difference from the plan to `report`, and records the client's version.
    pub(crate) fn check_and_record(
        &self,
        recorder: &Recorder,
        process: &Process,
        planned: &PlannedClient<'_>,
        mut report: impl FnMut(ClassifiedError),
    ) {
        let mut report_problem = |cause: Cause, place: &str, detail: String| {
            report(ClassifiedError { cause, error: EnvError::new(place, detail) });
        };
        let PlannedClient { broker, pin, .. } = planned;
        let different = self.different_capabilities(planned);
        if !different.is_empty() {
            let detail = format!(
                "{process} and its manifest list different capabilities for the {broker} \
                 client: {}",
                different.join(", ")
            );
            report_problem(Cause::RunnerError, "worker manifest", detail);
        }
        let protocol = self.protocol;
        if protocol != PROTOCOL_VERSION {
            let detail =
                format!("{process} uses protocol version {protocol}, expected {PROTOCOL_VERSION}");
            return report_problem(Cause::RunnerError, "worker protocol", detail);
        }
        let Some(LoadedClient { library, version, native }) = self.clients.get(broker) else {
            let detail = format!("{process} has no client for {broker}");
            return report_problem(Cause::RunnerError, "worker protocol", detail);
        };
        if version != pin {
            let detail = format!("{process} loaded {library} {version}, but the pin is {pin}");
            report_problem(Cause::WrongVersion, "client", detail);
        }
        let subject =
            AttestedComponent::Client { process: process.clone(), library: library.clone() };
        recorder.record(Event::Attested(AttestedVersion {
            subject,
            pin: pin.clone(),
            version: version.clone(),
            grade: EvidenceSource::Claimed,
            artifact: None,
            plausibility: native.clone(),
        }));
    }

    /// The plan was made from the manifest's capabilities, so the worker must report the same ones.
    fn different_capabilities(&self, planned: &PlannedClient<'_>) -> Vec<String> {
        let Some(declared) = planned.capabilities else { return Vec::new() };
        let reported: BTreeSet<String> =
            self.capabilities.get(&planned.broker).into_iter().flatten().cloned().collect();
        reported.symmetric_difference(declared).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;

    /// The errors for a worker that has loaded version 1.0, with the capability `transactions`.
    fn errors(pin: &str, declared: &str) -> Vec<String> {
        let client = LoadedClient {
            library: String::from("rdkafka"),
            version: String::from("1.0"),
            native: None,
        };
        let hello = Hello {
            protocol: PROTOCOL_VERSION,
            clients: BTreeMap::from([(BrokerKind::Kafka, client)]),
            capabilities: BTreeMap::from([(BrokerKind::Kafka, vec![String::from("transactions")])]),
        };
        let declared = BTreeSet::from([declared.to_owned()]);
        let planned = PlannedClient {
            broker: BrokerKind::Kafka,
            pin: pin.to_owned(),
            capabilities: Some(&declared),
        };
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("history.jsonl");
        let recorder = Recorder::create(&path, Instant::now()).expect("a recorder");
        let process = Process { worker: String::from("client"), incarnation: 1 };
        let mut errors = Vec::new();
        hello.check_and_record(&recorder, &process, &planned, |problem| {
            errors.push(problem.error.detail);
        });
        errors
    }

    #[test]
    fn each_difference_from_the_plan_is_reported() {
        assert!(errors("1.0", "transactions").is_empty());
        let found = errors("2.0", "auto_commit");
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(found[0].ends_with("for the kafka client: auto_commit, transactions"), "{found:?}");
        assert!(found[1].ends_with("loaded rdkafka 1.0, but the pin is 2.0"), "{found:?}");
    }
}
