//! The defaults of a scenario with `workload.script`.

use serde_json::{Value, json};

use super::{entries, insert, items, merge, text};
use crate::checks::spec::script::Action;
use crate::suite::definition::script::MAX_EVENTS;

/// The number of events that the steps send. `None` if the scenario has no script.
pub(super) fn sent_events(scenario: &Value) -> Option<u32> {
    let script = script_of(scenario)?;
    let is_send = |step: &&Value| {
        serde_json::from_value::<Action>(step["do"].clone()).is_ok_and(Action::sends)
    };
    let sends = items(&script["steps"]).filter(is_send);
    let counts = sends.map(|step| text(&step["count"]).parse::<u32>().unwrap_or(1));
    Some(counts.fold(0, u32::saturating_add).min(MAX_EVENTS))
}

/// Runs before the other defaults, which then find nothing to add for workers, checks or controls.
pub(super) fn complete(scenario: &mut Value) {
    let Some(script) = script_of(scenario) else { return };
    let has_dead_letter_policy = !text(&script["max_deliveries"]).is_empty();
    if has_dead_letter_policy {
        let dead_letter = json!({"topic": "created", "subscription": "created"});
        merge(scenario, &json!({"topology": {"dead_letter": dead_letter}}));
    }
    if scenario["topology"].get("destinations").is_none() {
        merge(scenario, &json!({"topology": {"destinations": {"work": {}}}}));
    }
    merge(scenario, &json!({"clauses": ["ACK-1"], "checks": [], "controls": []}));
    // These keys are mistakes. They keep their usual defaults, so that they parse and validation
    // can explain the mistake.
    let has_workers = entries(&scenario["workers"]).next().is_some();
    let has_items = |key: &str| items(&scenario[key]).next().is_some();
    if has_workers || has_items("phases") || has_items("faults") {
        return;
    }
    insert(scenario, "workers", &json!({}));
    insert(scenario, "phases", &json!([]));
}

fn script_of(scenario: &Value) -> Option<&Value> {
    scenario["workload"].get("script").filter(|script| script.is_object())
}
