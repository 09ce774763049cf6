//! The types and signatures that 0.2.0 added to `plan` and `crash`.

use std::collections::BTreeSet;

use ackproof::checks::ExtraEvidence;
use ackproof::crash::{RoundTrip, SweepMode, SweepTarget};
use ackproof::evidence::History;
use ackproof::plan::{Cell, Plan, Request, Unit};
use ackproof::suite::model::WorkerSpec;
use ackproof::suite::{LoadedFiles, Problem};
use ackproof::{crash, plan};

functions! {
    Plan::keep_cells(Plan, &BTreeSet<String>) -> Plan;
    Unit::retry_topic_destination(&Unit) -> Option<&str>;
    Unit::needs_evidence(&Unit, ExtraEvidence) -> bool;
    Unit::may_exit_with(&Unit, &str, i32) -> bool;
    Unit::manifest_name_for(&Unit, &WorkerSpec) -> &String;
    crash::plan_crash_points(&Plan, &Plan, &SweepTarget, &[RoundTrip], SweepMode) -> Plan;
    crash::plan_recording(&Plan) -> Result<(Plan, SweepTarget), String>;
    crash::recorded_round_trips(&History, &str) -> Vec<RoundTrip>;
    plan::matching_cell_ids(&Plan, &[String]) -> Result<BTreeSet<String>, Vec<Problem>>;
    plan::profile_scenario_ids(
        &LoadedFiles, Option<&str>
    ) -> Result<BTreeSet<String>, Vec<Problem>>;
    plan::unused_pin_overrides(&Plan, &Request) -> Vec<&str>;
}

iterators! {
    Cell::subject_ids(&Cell) -> &String;
    Unit::manifest_names(&Unit) -> &String;
}
