//! Fills in the `clauses` (delivery contract ids such as `ACK-3`), `checks` and `controls` that a
//! scenario omits, based on its faults. Where none apply, the default is an empty list, which
//! validation rejects.

use serde_json::{Value, json};

use super::{
    consumers, entries, faults, faults_mut, has_check, has_service, has_share_group, insert, items,
    merge_into_consumers, pattern_change, starts_midway, text,
};
use crate::suite::definition::vocabulary::{PATTERN_WITHOUT_DATABASE, PATTERNS};

/// The failpoints before the consumer commits its database transaction.
const BEFORE_COMMIT: [&str; 3] = ["received", "before_effect", "in_transaction"];
/// The failpoints between that commit and the ACK.
const BEFORE_ACK: [&str; 2] = ["effect_committed", "before_ack"];

/// Adds the omitted keys. `events` is the number of events in the workload.
pub(super) fn complete(scenario: &mut Value, events: u32) {
    let clause = faults(scenario).next().map_or("INB-1", |(kind, spec)| clause(kind, spec));
    insert(scenario, "clauses", &json!([clause]));
    if has_service(scenario) {
        let control = json!({
            "id": "event-withheld", "defect": "wrong_worker",
            "change": {"withhold_event": events}, "caught_by": "state",
        });
        insert(scenario, "checks", &json!([{"state": {}}, {"drained": {}}]));
        insert_controls(scenario, vec![control]);
    } else if !expects_one_effect(scenario) {
        insert(scenario, "checks", &json!([]));
        insert_controls(scenario, Vec::new());
    } else {
        let checks = checks(scenario);
        insert(scenario, "checks", &checks);
        if scenario.get("controls").is_none() {
            let controls = controls(scenario);
            insert_controls(scenario, controls);
            add_control_settings(scenario);
        }
    }
}

fn clause(kind: &str, spec: &Value) -> &'static str {
    match kind {
        "kill" if BEFORE_ACK.contains(&failpoint_of(spec)) => "ACK-3",
        "frame" if loses_ack(spec) => "ACK-3",
        "terminate" => "LIFE-3",
        "stall" | "freeze" | "handover" => "LIFE-2",
        "barrier" => "INB-2",
        "cut" | "restart" | "frame" | "outage" | "http" | "interaction" => "LIFE-1",
        "swap" => "VER-1",
        _ => "INB-1",
    }
}

/// Whether a correct run gives every event exactly one effect.
fn expects_one_effect(scenario: &Value) -> bool {
    let is_plain = |worker: &Value| {
        PATTERNS.iter().any(|(name, _)| worker["pattern"] == *name)
            && worker.get("dead_letter").is_none()
            && items(&worker["handler"]).all(|rule| rule["does"].get("slow").is_some())
    };
    scenario["hazard"] != "true"
        && scenario["workload"].get("bytes").is_none()
        && items(&scenario["workload"]["again"]).all(|again| again["payload"] == "same")
        && entries(&scenario["workers"]).all(|(_, worker)| {
            let publishes_all = worker["role"] == "producer" && worker.get("publishes").is_none();
            publishes_all || worker["role"] == "consumer" && is_plain(worker)
        })
}

fn checks(scenario: &Value) -> Value {
    let effects = json!({"effects": {"of": "all", "count": {"exactly": 1}}});
    // Without a fault, nothing could make the other checks fail.
    if faults(scenario).next().is_none() {
        return json!([effects]);
    }
    let mut checks = vec![effects, json!({"conserved": {}}), json!({"drained": {}})];
    if faults(scenario).all(|(kind, spec)| redelivers(kind, spec)) {
        checks.push(json!({"deliveries": {"of": "struck", "count": {"at_least": 2}}}));
    }
    Value::Array(checks)
}

fn redelivers(kind: &str, spec: &Value) -> bool {
    match kind {
        "kill" => {
            BEFORE_COMMIT.contains(&failpoint_of(spec)) || BEFORE_ACK.contains(&failpoint_of(spec))
        }
        "frame" => loses_ack(spec),
        _ => spec["until"] == "received_elsewhere",
    }
}

fn loses_ack(spec: &Value) -> bool {
    spec["action"] == "drop"
        && spec.get("then").is_some()
        && spec["which"].get("event").is_some()
        && entries(&spec["frame"]).all(|(_, name)| name == "Ack" || name == "OffsetCommitRequest")
}

/// The failpoint that triggers the fault. Empty if there is none.
fn failpoint_of(spec: &Value) -> &str {
    text(&spec.get("when").unwrap_or(&spec["begins"]["at"])["point"])
}

/// A faulty consumer pattern, the check that catches it, and the failpoint that exposes it.
type Defect = (&'static str, &'static str, Option<&'static str>);

const NO_INBOX: Defect = ("no-inbox", "effects", None);
const NO_EFFECT: Defect = (PATTERN_WITHOUT_DATABASE, "effects", None);

fn defects(kind: &str, spec: &Value) -> Vec<Defect> {
    // The consumer of `NO_EFFECT` has no database connection that could trigger such a fault.
    let needs_database = spec["link"] == "database"
        || spec["until"] == "another_at_work"
        || spec["frame"].get("postgres").or(spec["at"]["frame"].get("postgres")).is_some();
    match kind {
        "kill" if BEFORE_ACK.contains(&failpoint_of(spec)) => {
            vec![NO_INBOX, ("ack-then-effect", "conserved", Some("ack_visible"))]
        }
        "kill" => vec![
            ("inbox-before", "effects", Some("in_transaction")),
            ("inbox-after", "effects", Some("effect_committed")),
        ],
        "stall" | "freeze" if redelivers(kind, spec) => vec![("unguarded", "effects", None)],
        "barrier" => vec![NO_INBOX],
        "frame" if loses_ack(spec) => vec![NO_INBOX],
        "withhold" | "admin" | "skew" => Vec::new(),
        _ if needs_database => Vec::new(),
        _ if failpoint_of(spec).is_empty() => vec![NO_EFFECT],
        _ => vec![(PATTERN_WITHOUT_DATABASE, "effects", Some("received"))],
    }
}

/// The controls that all faults of the scenario have in common.
fn controls(scenario: &Value) -> Vec<Value> {
    let mut defects_by_fault = faults(scenario).map(|(kind, spec)| defects(kind, spec));
    let mut common = defects_by_fault.next().unwrap_or_else(|| vec![NO_EFFECT]);
    for fault_defects in defects_by_fault {
        common.retain(|defect| fault_defects.contains(defect));
    }
    common.retain(|(pattern, ..)| consumers(scenario).any(|worker| worker["pattern"] != *pattern));
    let control = |(pattern, check, failpoint): Defect| {
        let mut change = pattern_change(scenario, pattern);
        for (_, spec) in faults(scenario).filter(|_| failpoint.is_some()) {
            change["faults"][text(&spec["id"])] = json!({"at": failpoint});
        }
        let affected = if pattern == PATTERN_WITHOUT_DATABASE { "all" } else { "struck" };
        json!({
            "id": pattern, "defect": "wrong_worker",
            "change": change, "caught_by": check, "strikes": affected,
        })
    };
    common.into_iter().map(control).collect()
}

/// Keeps the controls that the scenario's checks can catch.
fn insert_controls(scenario: &mut Value, mut controls: Vec<Value>) {
    controls.retain(|control| has_check(scenario, text(&control["caught_by"])));
    insert(scenario, "controls", &Value::Array(controls));
}

/// Adds the settings that the standard controls rely on.
fn add_control_settings(scenario: &mut Value) {
    // Otherwise a kill also loses batched ACKs, and the control fails on unaffected events.
    for (_, spec) in faults_mut(scenario).filter(|(kind, _)| *kind == "kill") {
        insert(spec, "earlier_acks", &json!("visible"));
    }
    // The consumer must still be working when the fault starts.
    if faults(scenario).any(|(_, spec)| starts_midway(spec)) {
        let slow = json!({"handler": [{"of": "all", "does": {"slow": "30 ms"}}]});
        merge_into_consumers(scenario, &slow);
    }
    // The group rebalances only when the session of a killed member times out.
    let has_options =
        |worker: &Value| worker["options"].get("kafka").or(worker.get("client_options")).is_some();
    if faults(scenario).any(|(_, spec)| spec.get("then").is_some())
        && items(&scenario["brokers"]).any(|broker| broker == "kafka")
        && !consumers(scenario).any(has_options)
        && !has_share_group(scenario)
    {
        let short_session = json!({"options": {"kafka": {"session.timeout.ms": 6000}}});
        merge_into_consumers(scenario, &short_session);
    }
}
