//! Compares the behaviour of clients in the same scenario, for `ackproof compare`, as JSON,
//! Markdown or console text. A difference is not a failure: only a cell's checks decide that.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::Serialize;

use super::markdown;
use super::text::escape_line;
use crate::names::identity::CellId;
use crate::names::{Outcome, serialized_name};
use crate::verdict::client_behaviour::ClientBehaviour;

/// Version of the JSON format.
pub(crate) const COMPARISON_VERSION: u32 = 1;
/// Facts that vary from run to run, and therefore never count as a difference.
const TIMING_FACTS: [&str; 1] = ["first gap, ms"];

/// All scenarios that were run, with the client behaviour in each cell.
#[derive(Debug, Serialize)]
pub struct ClientComparison {
    pub version: u32,
    pub scenarios: Vec<ScenarioComparison>,
}

/// One scenario on one broker.
#[derive(Debug, Serialize)]
pub struct ScenarioComparison {
    pub scenario: String,
    pub broker: String,
    /// The names of the facts that differ between the rows, apart from timings.
    pub differs_in: Vec<&'static str>,
    pub rows: Vec<ComparisonRow>,
}

/// One cell.
#[derive(Debug, Clone, Serialize)]
pub struct ComparisonRow {
    pub cell: String,
    /// `rdkafka@0.39.0`
    pub client: String,
    /// `kafka@4.3.1`
    pub server: String,
    /// The output directory of the cell's run, as the user gave it.
    pub run: String,
    pub outcome: Outcome,
    /// Facts about the client's behaviour: deliveries, dead letters and errors.
    pub shown: ClientBehaviour,
}

impl ComparisonRow {
    fn output_dir(&self) -> &str {
        &self.run
    }

    /// The cell id without the scenario: the pins and the repetition.
    fn id_suffix(&self) -> &str {
        CellId::without_scenario(&self.cell)
    }
}

impl ClientComparison {
    /// Groups `(scenario, broker, row)` entries by scenario and broker.
    pub fn from_rows(rows: impl IntoIterator<Item = (String, String, ComparisonRow)>) -> Self {
        let mut groups: BTreeMap<(String, String), Vec<ComparisonRow>> = BTreeMap::new();
        for (scenario, broker, row) in rows {
            groups.entry((scenario, broker)).or_default().push(row);
        }
        let mut scenarios = Vec::new();
        for ((scenario, broker), rows) in groups {
            let differs_in = differing_facts(&rows);
            scenarios.push(ScenarioComparison { differs_in, scenario, broker, rows });
        }
        Self { version: COMPARISON_VERSION, scenarios }
    }

    /// One table per scenario, with a row per fact and a column per client. Differences are bold.
    pub fn markdown(&self) -> String {
        let mut output = format!("# Client comparison\n\n{}\n", self.summary_line());
        for scenario in &self.scenarios {
            scenario.write_markdown(&mut output);
        }
        output
    }

    /// Console text, with one line per value of a fact. Differences have a star.
    pub fn text(&self) -> String {
        let mut output = self.summary_line() + "\n";
        for scenario in &self.scenarios {
            scenario.write_text(&mut output);
        }
        output
    }

    fn summary_line(&self) -> String {
        let compared = self.scenarios.iter().filter(|scenario| scenario.rows.len() > 1).count();
        if compared == 0 {
            return "Nothing to compare: no scenario has more than one cell. Run with several \
                    workers, or pass the output directories of several runs."
                .to_owned();
        }
        match self.scenarios.iter().filter(|scenario| !scenario.differs_in.is_empty()).count() {
            0 => format!("Scenarios compared: {compared}; no differences."),
            count => format!("Scenarios compared: {compared}; cells differ in {count} of them."),
        }
    }
}

impl ScenarioComparison {
    fn outcomes(&self) -> Vec<String> {
        self.rows.iter().map(|row| serialized_name(&row.outcome)).collect()
    }

    fn write_markdown(&self, output: &mut String) {
        let _ = writeln!(output, "\n## {} on {}\n", markdown::escape(&self.scenario), self.broker);
        let headings: Vec<_> =
            row_headings(&self.rows).iter().map(|heading| markdown::escape(heading)).collect();
        let _ = writeln!(output, "| | {} |", headings.join(" | "));
        let _ = writeln!(output, "{}", markdown::table_rule(1 + headings.len()));
        let _ = writeln!(output, "| outcome | {} |", self.outcomes().join(" | "));
        for (name, values) in values_by_fact(&self.rows) {
            if values.iter().all(String::is_empty) {
                continue;
            }
            let bold = if self.differs_in.contains(&name) { "**" } else { "" };
            let label = fact_label(name);
            let values: Vec<_> =
                values.iter().map(|value| markdown::escape(or_dash(value))).collect();
            let _ = writeln!(output, "| {bold}{label}{bold} | {} |", values.join(" | "));
        }
    }

    fn write_text(&self, output: &mut String) {
        let _ = writeln!(output, "\n{} on {}", escape_line(&self.scenario), self.broker);
        self.write_fact(output, "outcome", &self.outcomes());
        for (name, values) in values_by_fact(&self.rows) {
            self.write_fact(output, name, &values);
        }
    }

    /// Writes one line per distinct value, followed by the clients that have it unless all do.
    fn write_fact(&self, output: &mut String, name: &str, values: &[String]) {
        if values.iter().all(String::is_empty) {
            return;
        }
        let mut groups: Vec<(&String, Vec<String>)> = Vec::new();
        for (client, value) in row_headings(&self.rows).into_iter().zip(values) {
            match groups.iter_mut().find(|(group_value, _)| *group_value == value) {
                Some((_, clients)) => clients.push(client),
                None => groups.push((value, vec![client])),
            }
        }
        let display = |value: &str| escape_line(or_dash(value));
        let width = values.iter().map(|value| display(value).chars().count()).max().unwrap_or(0);
        let star = if self.differs_in.contains(&name) { '*' } else { ' ' };
        let mut label = format!("{star} {}", fact_label(name));
        for (value, clients) in &groups {
            let clients = if groups.len() > 1 { clients.join(", ") } else { String::new() };
            let line = format!("{label:<20}{:<width$}  {}", display(value), escape_line(&clients));
            let _ = writeln!(output, "{}", line.trim_end());
            // Only the first line has the label.
            label.clear();
        }
    }
}

/// `client on server` for each row. An ambiguous heading also gets the cell id, then the run.
fn row_headings(rows: &[ComparisonRow]) -> Vec<String> {
    let mut headings: Vec<String> =
        rows.iter().map(|row| format!("{} on {}", row.client, row.server)).collect();
    for qualifier in [ComparisonRow::id_suffix, ComparisonRow::output_dir] {
        let unqualified = headings.clone();
        for (row, heading) in rows.iter().zip(&mut headings) {
            let is_ambiguous = rows.iter().zip(&unqualified).any(|(peer, peer_heading)| {
                *peer_heading == *heading && qualifier(peer) != qualifier(row)
            });
            if is_ambiguous {
                heading.push_str(&format!(" ({})", qualifier(row)));
            }
        }
    }
    headings
}

/// The name of each fact, and its value in each row.
fn values_by_fact(rows: &[ComparisonRow]) -> Vec<(&'static str, Vec<String>)> {
    let mut facts = Vec::new();
    for (index, (name, _)) in ClientBehaviour::default().labelled_values().into_iter().enumerate() {
        facts.push((
            name,
            rows.iter().map(|row| row.shown.labelled_values()[index].1.clone()).collect(),
        ));
    }
    facts
}

fn differing_facts(rows: &[ComparisonRow]) -> Vec<&'static str> {
    let mut facts = values_by_fact(rows);
    facts.retain(|(_, values)| values.iter().any(|value| *value != values[0]));
    facts.into_iter().map(|(name, _)| name).filter(|name| !TIMING_FACTS.contains(name)).collect()
}

/// The printed name of a fact. The JSON document keeps the original names in `differs_in`.
fn fact_label(name: &str) -> &str {
    match name {
        "letters: added" => "added in DLQ",
        "letters: lost" => "lost in DLQ",
        _ => name,
    }
}

fn or_dash(value: &str) -> &str {
    if value.is_empty() { "–" } else { value }
}
