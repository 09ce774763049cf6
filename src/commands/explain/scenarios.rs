//! Explains the scenarios of `try` and of suites.

use crate::commands::try_command::glossary;
use crate::names::identity::{CellId, ScenarioId, TRY_PROPERTY};
use crate::reports::text::escape_line;
use crate::suite::{self, LoadedFiles};

/// Reports show a scenario as a cell id, which ends with its servers and its client.
fn without_cell_suffix(name: &str) -> &str {
    CellId::parse(name).scenario
}

pub(super) fn of_service(name: &str) -> Option<String> {
    let lower = without_cell_suffix(name).to_lowercase();
    let name = ScenarioId::parse(&lower).name_in(TRY_PROPERTY).unwrap_or(&lower);
    if !name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c)) {
        return None;
    }
    let mut text = format!("{name}  (scenario of `try`)\n");
    for (label, sentence) in glossary::explain(name)? {
        text += &format!("  {label}: {sentence}\n");
    }
    // The fault-free runs are part of every run, and cannot be selected.
    if name != "fault-free" {
        text += "  expected: The same final rows, messages and calls as without the fault.\n";
        text += &format!("  run: ackproof try --only {name}\n");
    }
    Some(text)
}

pub(super) fn ids(loaded: &LoadedFiles) -> Vec<String> {
    loaded
        .scenarios()
        .map(|(parsed, _, scenario)| suite::scenario_id(&parsed.file, scenario))
        .collect()
}

/// One section for each scenario with this id, which may lack its property.
pub(super) fn of_suites(name: &str, loaded: &LoadedFiles) -> Vec<String> {
    let name = without_cell_suffix(name);
    let mut sections = Vec::new();
    for (parsed, _, scenario) in loaded.scenarios() {
        let id = suite::scenario_id(&parsed.file, scenario);
        if id != name && scenario.id.value != name {
            continue;
        }
        let brokers: Vec<String> = scenario.brokers.iter().map(ToString::to_string).collect();
        let clauses: Vec<&str> = scenario.clauses.iter().map(|one| one.value.as_str()).collect();
        let lines = [
            format!("{id}  (scenario in {})", parsed.source.display),
            scenario.title.clone(),
            scenario.about.trim().replace('\n', " "),
            format!("brokers: {}", brokers.join(", ")),
            format!("clauses: {}", clauses.join(", ")),
            format!("select: --filter 'id({id})'"),
        ];
        sections.push(lines.map(|line| escape_line(&line)).join("\n  ") + "\n");
    }
    sections
}
