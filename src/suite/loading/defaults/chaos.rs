//! The defaults of a scenario with a `chaos` fault.

use serde_json::{Value, json};

use super::{
    consumers, entries, entries_mut, faults, has_check, has_service, has_share_group, insert,
    items, merge, pattern_change, text,
};
use crate::checks::spec::chaos::{DEFAULT_OUTAGE_S, DEFAULT_STEPS};
use crate::checks::spec::duration::DurationSpec;
use crate::suite::definition::vocabulary::PATTERN_WITHOUT_DATABASE;

pub(super) fn complete(scenario: &mut Value, events: u32) {
    let Some((_, spec)) = faults(scenario).find(|(kind, _)| *kind == "chaos") else { return };
    let limits = limits(spec, events.into());
    merge(scenario, &json!({"limits": limits, "clauses": ["LIFE-1"]}));
    if items(&scenario["brokers"]).any(|broker| broker == "kafka") {
        tune_kafka(scenario);
    }
    let has_poison = items(&scenario["workload"]["poison"]).next().is_some();
    let processed = if has_poison { "healthy" } else { "all" };
    let mut checks = vec![json!({"drained": {}}), json!({"offsets": {}})];
    if has_service(scenario) {
        checks.insert(0, json!({"state": {}}));
    } else {
        checks.insert(0, json!({"effects": {"of": processed, "count": {"exactly": 1}}}));
        checks.extend([json!({"conserved": {}}), json!({"reads": {}})]);
        if keeps_order(scenario, events) {
            checks.push(json!({"order": {"by": "first_effect"}}));
        }
        if has_poison && scenario["topology"].get("dead_letter").is_some() {
            let spec = json!({"of": "poison", "copies": {"at_least": 1}, "fidelity": "id"});
            checks.push(json!({"dead_letters": spec}));
        }
    }
    insert(scenario, "checks", &Value::Array(checks));
    // `state` has its standard control.
    if !has_check(scenario, "state")
        && let Some(check) = ["effects", "sums"].into_iter().find(|name| has_check(scenario, name))
    {
        let change = pattern_change(scenario, PATTERN_WITHOUT_DATABASE);
        let control = json!({
            "id": PATTERN_WITHOUT_DATABASE, "defect": "wrong_worker",
            "change": change, "caught_by": check, "strikes": processed,
        });
        insert(scenario, "controls", &json!([control]));
    }
}

/// Whether a key has several events, and a correct consumer processes them in order.
fn keeps_order(scenario: &Value, events: u32) -> bool {
    let keys = &scenario["workload"]["keys"];
    let key_count = keys.as_u64().or_else(|| text(keys).parse().ok());
    key_count.is_some_and(|count| count < u64::from(events))
        && items(&scenario["brokers"]).all(|broker| broker == "kafka")
        && !has_share_group(scenario)
        && consumers(scenario).all(|worker| {
            let threads = worker["options"]["kafka"].get("handler_threads");
            threads.or(worker.get("handler")).or(worker.get("client_options")).is_none()
        })
}

fn limits(spec: &Value, events: u64) -> Value {
    let seconds = |time: &Value| match text(time).parse() {
        Ok(DurationSpec::Ms(ms)) => ms / 1000,
        _ => 0,
    };
    let steps = match items(&spec["steps"]).len() {
        0 => u64::from(text(&spec["count"]).parse::<u32>().unwrap_or(DEFAULT_STEPS)),
        listed => listed as u64,
    };
    let times = items(&spec["steps"]).flat_map(|step| [&step["lasts"], &step["delay"]]);
    let mut planned_s: u64 = times.chain([&spec["duration"]]).map(seconds).sum();
    if items(&spec["faults"]).any(|kind| kind == "outage") {
        let outages = steps.div_ceil(items(&spec["faults"]).len() as u64);
        planned_s += outages * spec.get("outage").map_or(DEFAULT_OUTAGE_S, seconds);
    }
    // Each fault can cause a few redeliveries of the whole backlog, and retries while it lasts.
    let deliveries = (events + 1000).saturating_mul(10 + 4 * steps);
    json!({
        "deadline_s": (120 + planned_s + 5 * steps + events / 200).min(86_400),
        "deliveries": deliveries.min(1_000_000_000),
    })
}

fn tune_kafka(scenario: &mut Value) {
    // With one in-sync replica, Kafka may lose acknowledged writes when the leader fails.
    if text(&scenario["topology"]["nodes"]).parse().is_ok_and(|nodes: u32| nodes >= 3) {
        merge(scenario, &json!({"topology": {"server": {"kafka": {"min.insync.replicas": 2}}}}));
    }
    let uses_share_group = has_share_group(scenario);
    // The group rebalances only when the session of a killed member times out.
    let timers = json!({"session.timeout.ms": 3000, "heartbeat.interval.ms": 500});
    for (_, worker) in entries_mut(scenario.get_mut("workers")) {
        let is_set = |name: &str| worker["options"]["kafka"].get(name).is_some();
        let is_custom = worker.get("program").or(worker.get("client_options")).is_some()
            || is_set("group.protocol")
            || entries(&timers).any(|(name, _)| is_set(name));
        if worker["role"] == "consumer" && !is_custom && !uses_share_group {
            merge(worker, &json!({"options": {"kafka": timers}}));
        }
    }
}
