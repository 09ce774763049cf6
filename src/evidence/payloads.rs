//! The queries that give the payload of every record of one kind, in the order of the history.

use super::History;
use super::event::decision::Decision;
use super::event::http::HttpCall;
use super::event::interaction::{MisdirectedRequests, ObservedInteraction};
use super::event::names::{Consumed, UsedNames};
use super::event::query::QueryResult;
use super::event::refusal::RefusedAddress;
use super::event::script::ScriptRecord;
use super::event::setting::UsedSetting;
use super::event::trace::TracedRequest;
use super::event::{
    AttestedVersion, CommittedWrite, Event, FaultProbe, FaultStep, PlannedEvent, TracedStep,
};
use crate::names::client_setting::ClientSetting;
use crate::names::client_software::Library;

/// Each entry has a query's name, the records that it searches, and its variant of [`Event`].
macro_rules! payload_queries {
    ($($name:ident: $records:ident, $variant:ident($payload:ty);)+) => {
        impl History {
            $(pub(crate) fn $name(&self) -> impl Iterator<Item = &$payload> {
                self.$records().filter_map(|event| match event {
                    Event::$variant(payload) => Some(payload),
                    _ => None,
                })
            })+
        }
    };
}

// `global_events` is faster, but lacks the kinds that belong to one event of the workload.
payload_queries! {
    planned_events: events, Planned(PlannedEvent);
    traced_steps: events, Traced(TracedStep);
    committed_writes: events, Committed(CommittedWrite);
    attested_versions: global_events, Attested(AttestedVersion);
    consumed_inputs: global_events, Consumed(Consumed);
    decisions: global_events, Decided(Decision);
    all_fault_steps: global_events, Fault(FaultStep);
    fault_probes: global_events, Probe(FaultProbe);
    http_calls: global_events, HttpCall(HttpCall);
    interactions: global_events, Interacted(ObservedInteraction);
    misdirected_requests: global_events, Misdirected(MisdirectedRequests);
    query_results: global_events, Queried(QueryResult);
    refused_addresses: global_events, Refused(RefusedAddress);
    script_records: global_events, Script(ScriptRecord);
    traced_requests: global_events, Requested(TracedRequest);
    used_names: global_events, UsedNames(UsedNames);
    used_settings: global_events, UsedSetting(UsedSetting);
}

impl History {
    /// The name of each service with each of its client libraries. Only fault-free runs have them.
    pub(crate) fn client_libraries(&self) -> impl Iterator<Item = (&str, Library)> {
        self.used_settings().filter_map(|used| match &used.setting {
            ClientSetting::Software(software) => Some((used.worker.as_str(), software.library())),
            _ => None,
        })
    }
}
