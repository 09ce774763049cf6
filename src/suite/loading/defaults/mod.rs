//! Default values for the keys that a scenario omits. The input is not validated yet, and its
//! scalars are strings. A scenario with all `DEFAULTED_KEYS` and valid workers is unchanged.

mod chaos;
mod script;
mod standard;

use serde_json::{Value, json};

use crate::names::Role;

/// Keys that have a default although their Rust fields are required, by schema definition.
pub(in crate::suite) const DEFAULTED_KEYS: &[(&str, &[&str])] = &[
    ("Scenario", &["title", "about", "clauses", "level", "topology", "workload"]),
    ("Scenario", &["workers", "phases", "checks", "limits", "controls"]),
    ("Topology", &["partitions", "destinations"]),
    ("Destination", &["subscription"]),
    ("Workload", &["events", "keys", "payload_bytes"]),
    ("Limits", &["deadline_s", "deliveries"]),
    ("WorkerSpec", &["role"]),
    ("PointTrigger", &["worker", "event"]),
    ("KillSpec", &["id", "then"]),
    ("TerminateSpec", &["id", "then"]),
    ("StallSpec", &["id"]),
    ("FreezeSpec", &["id"]),
    ("BarrierSpec", &["id"]),
    ("WithholdSpec", &["id"]),
    ("AdminSpec", &["id"]),
    ("CutSpec", &["id"]),
    ("FrameSpec", &["id", "worker", "which"]),
    ("FrameTrigger", &["worker", "which"]),
    ("HttpFaultSpec", &["id", "worker"]),
    ("OutageSpec", &["id"]),
    ("InteractionFault", &["id"]),
    ("HandoverSpec", &["id", "worker"]),
    ("RepublishSpec", &["id"]),
    ("RollingRestartSpec", &["id"]),
    ("RestartSpec", &["id", "in_phase"]),
    ("ChaosSpec", &["id", "worker", "in_phase"]),
    ("SwapSpec", &["id", "in_phase"]),
];

pub(super) fn apply(mut scenario: Value) -> Value {
    let written = |key: &str| scenario[key].as_str().filter(|text| !text.trim().is_empty());
    let title = json!(written("title").or(written("id")).unwrap_or("scenario"));
    let has_midway_fault = faults(&scenario).any(|(_, spec)| starts_midway(spec));
    let usual_events = if has_midway_fault { 60 } else { 20 };
    let default_events = script::sent_events(&scenario).unwrap_or(usual_events);
    let events = text(&scenario["workload"]["events"]).parse().unwrap_or(default_events).max(1);
    let workload = json!({"events": events, "keys": events.min(5), "payload_bytes": 256});
    let header = json!({"title": title, "about": title, "level": "core", "workload": workload});
    merge(&mut scenario, &header);
    script::complete(&mut scenario);
    complete_workers(&mut scenario);
    complete_topology(&mut scenario);
    complete_faults(&mut scenario, events);
    let has_checks = scenario.get("checks").is_some();
    chaos::complete(&mut scenario, events);
    let deliveries = events.saturating_mul(100).clamp(2000, 10_000_000);
    merge(&mut scenario, &json!({"limits": {"deadline_s": 120, "deliveries": deliveries}}));
    standard::complete(&mut scenario, events);
    // `drained` does not apply after a timed phase.
    let last_phase = items(&scenario["phases"]).next_back();
    let is_timed = last_phase.is_some_and(|phase| phase["until"].get("after_ms").is_some());
    if is_timed
        && !has_checks
        && let Some(Value::Array(checks)) = scenario.get_mut("checks")
    {
        checks.retain(|check| check.get("drained").is_none());
    }
    scenario
}

fn complete_workers(scenario: &mut Value) {
    if scenario.get("workers").is_none() {
        merge(scenario, &json!({"workers": {"consumer": {}}}));
    }
    for (name, worker) in entries_mut(scenario.get_mut("workers")) {
        let role = serde_json::from_value::<Role>(json!(name)).unwrap_or(Role::Consumer);
        merge(worker, &json!({"role": role}));
        if worker["role"] == "consumer" && worker.get("program").is_none() {
            merge(worker, &json!({"pattern": "inbox"}));
        }
    }
    // Phases that the author wrote must start the default producer by its name.
    let starts_producer = |phase: &Value| items(&phase["start"]).any(|name| name == "producer");
    if worker_names(scenario, "producer").is_empty()
        && worker_names(scenario, "application").is_empty()
        && scenario.get("phases").is_none_or(|phases| items(phases).any(starts_producer))
    {
        merge(scenario, &json!({"workers": {"producer": {"role": "producer"}}}));
    }
    let roles = ["consumer", "relay", "producer", "application"];
    let start = roles.map(|role| worker_names(scenario, role)).concat();
    merge(scenario, &json!({"phases": [{"name": "flow", "start": start, "until": "drained"}]}));
}

fn complete_topology(scenario: &mut Value) {
    if scenario["topology"].get("destinations").is_none() {
        let mut topology = json!({"destinations": {}});
        for worker in consumers(scenario) {
            topology["destinations"][worker["destination"].as_str().unwrap_or("work")] = json!({});
            if worker.get("dead_letter").or(worker["program"].get("dlq")).is_some() {
                topology["dead_letter"] = json!({"topic": "created", "subscription": "created"});
            }
        }
        merge(scenario, &json!({"topology": topology}));
    }
    merge(scenario, &json!({"topology": {"partitions": 1}}));
    let mut destinations = Vec::new();
    for (name, destination) in entries_mut(scenario.pointer_mut("/topology/destinations")) {
        merge(destination, &json!({"subscription": "shared"}));
        destinations.push(name.clone());
    }
    if let [only] = destinations.as_slice() {
        for (_, worker) in entries_mut(scenario.get_mut("workers")) {
            if worker["role"] == "consumer" && worker["program"].get("subscriptions").is_none() {
                merge(worker, &json!({"destination": only}));
            }
        }
    }
}

fn complete_faults(scenario: &mut Value, events: u32) {
    let worker = match worker_names(scenario, "consumer").as_slice() {
        [only] => json!({"worker": only}),
        _ => json!({}),
    };
    let phase = match items(&scenario["phases"]).as_slice() {
        [only] => json!({"in_phase": only["name"]}),
        _ => json!({}),
    };
    let event = events.min(7);
    for (index, (kind, spec)) in faults_mut(scenario).enumerate() {
        let id = if index == 0 { kind.clone() } else { format!("{kind}-{}", index + 1) };
        merge(spec, &json!({"id": id}));
        match kind.as_str() {
            "kill" | "terminate" => merge(spec, &json!({"then": "restart"})),
            "restart" | "swap" => merge(spec, &phase),
            "chaos" => {
                merge(spec, &worker);
                merge(spec, &phase);
            }
            "frame" => {
                merge(spec, &worker);
                insert(spec, "which", &json!({"event": event}));
            }
            "handover" | "http" => merge(spec, &worker),
            _ => {}
        }
        if let Some(trigger) = spec.get_mut("at").filter(|trigger| trigger.is_object()) {
            merge(trigger, &worker);
            if kind.as_str() != "interaction" {
                insert(trigger, "which", &json!({"event": event}));
            }
        }
        for pointer in ["/when", "/begins/at"] {
            let Some(trigger) = spec.pointer_mut(pointer) else { continue };
            merge(trigger, &worker);
            insert(trigger, "event", &json!({"ordinal": event}));
        }
    }
}

/// Whether a server or network fault starts midway through a phase.
fn starts_midway(spec: &Value) -> bool {
    let is_outage = spec.get("target").is_some() && spec.get("at").is_none();
    is_outage || spec["begins"].get("in_phase").is_some()
}

/// Adds a key to a mapping that lacks it.
fn insert(target: &mut Value, key: &str, value: &Value) {
    if let Some(map) = target.as_object_mut() {
        map.entry(key).or_insert_with(|| value.clone());
    }
}

/// Adds the missing keys to a mapping and to the mappings inside it.
fn merge(target: &mut Value, defaults: &Value) {
    for (key, value) in entries(defaults) {
        match target.get_mut(key) {
            Some(existing) => merge(existing, value),
            None => insert(target, key, value),
        }
    }
}

fn merge_into_consumers(scenario: &mut Value, defaults: &Value) {
    for (_, worker) in entries_mut(scenario.get_mut("workers")) {
        if worker["role"] == "consumer" {
            merge(worker, defaults);
        }
    }
}

fn worker_names(scenario: &Value, role: &str) -> Vec<String> {
    let workers = entries(&scenario["workers"]).filter(|(_, worker)| worker["role"] == role);
    workers.map(|(name, _)| name.clone()).collect()
}

fn consumers(scenario: &Value) -> impl Iterator<Item = &Value> {
    let workers = entries(&scenario["workers"]).map(|(_, worker)| worker);
    workers.filter(|worker| worker["role"] == "consumer")
}

fn has_service(scenario: &Value) -> bool {
    consumers(scenario).any(|worker| worker.get("program").is_some())
}

fn has_share_group(scenario: &Value) -> bool {
    entries(&scenario["topology"]["destinations"])
        .any(|(_, destination)| destination["subscription"] == "share_group")
}

fn has_check(scenario: &Value, name: &str) -> bool {
    items(&scenario["checks"]).any(|check| check.get(name).is_some())
}

/// A negative control's change that gives every consumer a faulty pattern.
fn pattern_change(scenario: &Value, pattern: &str) -> Value {
    let mut change = json!({});
    for name in worker_names(scenario, "consumer") {
        change["workers"][name] = json!({"pattern": pattern});
    }
    change
}

/// The kind and the settings of each fault.
fn faults(scenario: &Value) -> impl Iterator<Item = (&String, &Value)> {
    items(&scenario["faults"]).flat_map(entries)
}

fn faults_mut(scenario: &mut Value) -> impl Iterator<Item = (&String, &mut Value)> {
    let list = scenario.get_mut("faults").and_then(Value::as_array_mut);
    list.into_iter().flatten().filter_map(Value::as_object_mut).flatten()
}

fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn entries_mut(value: Option<&mut Value>) -> impl Iterator<Item = (&String, &mut Value)> {
    value.and_then(Value::as_object_mut).into_iter().flatten()
}

fn items(value: &Value) -> std::slice::Iter<'_, Value> {
    value.as_array().map(Vec::as_slice).unwrap_or_default().iter()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
