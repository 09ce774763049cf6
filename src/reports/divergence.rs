//! Clients side by side: what each showed in the same scenario, and in what they differ.
//! Rows of facts come in; a document for programs and a page of Markdown come out.
//! It must never call a difference a fault: a client is asked for what its cell's checks say.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use serde::Serialize;

use super::markdown::words;
use super::text::{LINE, line};
use crate::names::Outcome;
use crate::verdict::shown::Shown;

/// Version of the document.
pub const DIVERGENCE_VERSION: u32 = 1;

/// All scenarios that were run, with the facts of every cell.
#[derive(Debug, Serialize)]
pub struct Divergence {
    pub version: u32,
    pub scenarios: Vec<Scenario>,
}

/// One scenario on one broker.
#[derive(Debug, Serialize)]
pub struct Scenario {
    pub scenario: String,
    pub broker: String,
    /// Names of the facts that are not the same in all rows; times never are, and do not count.
    pub differs_in: Vec<&'static str>,
    pub rows: Vec<Row>,
}

/// One cell.
#[derive(Debug, Clone, Serialize)]
pub struct Row {
    pub cell: String,
    /// `rdkafka@0.39.0`
    pub client: String,
    /// `kafka@4.3.1`
    pub server: String,
    /// Output directory of its run, as it was given.
    pub run: String,
    pub outcome: Outcome,
    pub shown: Shown,
}

impl Row {
    fn run(&self) -> &str {
        &self.run
    }

    /// What stands in the cell's id behind its scenario: all pins, and which repetition it is.
    fn place(&self) -> &str {
        self.cell.split_once('@').map_or(self.cell.as_str(), |(_, place)| place)
    }
}

/// A heading for each row: client and server, and where that is not enough what else is another.
fn headings(rows: &[Row]) -> Vec<String> {
    let mut headings: Vec<String> =
        rows.iter().map(|row| format!("{} on {}", row.client, row.server)).collect();
    for more in [Row::place, Row::run] {
        let same = headings.clone();
        for (index, heading) in headings.iter_mut().enumerate() {
            let mut twins = rows.iter().zip(&same).filter(|(_, other)| **other == same[index]);
            if twins.any(|(row, _)| more(row) != more(&rows[index])) {
                heading.push_str(&format!(" ({})", more(&rows[index])));
            }
        }
    }
    headings
}

/// Facts that are measured, and so differ from run to run.
const MEASURED: [&str; 1] = ["first gap, ms"];

impl Divergence {
    /// Groups the rows of a run; each comes with the scenario and the broker that it is of.
    pub fn of(rows: impl IntoIterator<Item = (String, String, Row)>) -> Self {
        let mut groups: BTreeMap<(String, String), Vec<Row>> = BTreeMap::new();
        for (scenario, broker, row) in rows {
            groups.entry((scenario, broker)).or_default().push(row);
        }
        let scenario = |((scenario, broker), rows): ((String, String), Vec<Row>)| Scenario {
            differs_in: differs_in(&rows),
            scenario,
            broker,
            rows,
        };
        Self { version: DIVERGENCE_VERSION, scenarios: groups.into_iter().map(scenario).collect() }
    }

    /// As a page of Markdown: facts in rows, clients in columns, what differs in bold.
    pub fn markdown(&self) -> String {
        let mut page = format!("# Client comparison\n\n{}\n", self.sum());
        for scenario in &self.scenarios {
            scenario.write(&mut page);
        }
        page
    }

    /// For a terminal: each fact once with all who showed it, and a star where they differ.
    pub fn text(&self) -> String {
        let mut page = self.sum() + "\n";
        for scenario in &self.scenarios {
            scenario.write_text(&mut page);
        }
        page
    }

    fn sum(&self) -> String {
        let shared = self.scenarios.iter().filter(|scenario| scenario.rows.len() > 1).count();
        let differ = self.scenarios.iter().filter(|s| !s.differs_in.is_empty()).count();
        let begin = format!("Scenarios compared: {shared}");
        match (shared, differ) {
            (0, _) => "Nothing to compare: no scenario has more than one cell. Run with \
                       several workers, or pass the output directories of several runs."
                .to_owned(),
            (_, 0) => format!("{begin}; no differences."),
            _ => format!("{begin}; cells differ in {differ} of them."),
        }
    }
}

impl Scenario {
    fn write(&self, page: &mut String) {
        let _ = writeln!(page, "\n## {} on {}\n", words(&self.scenario), self.broker);
        let heads: Vec<String> = headings(&self.rows).iter().map(|head| words(head)).collect();
        let _ = writeln!(page, "| | {} |", heads.join(" | "));
        let _ = writeln!(page, "|---|{}", "---|".repeat(heads.len()));
        let outcomes = self.rows.iter().map(|row| crate::names::wire_name(&row.outcome));
        let _ = writeln!(page, "| outcome | {} |", outcomes.collect::<Vec<_>>().join(" | "));
        let columns: Vec<_> = self.rows.iter().map(|row| row.shown.texts()).collect();
        for (index, (name, _)) in Shown::default().texts().iter().enumerate() {
            let cells: Vec<&str> = columns.iter().map(|texts| texts[index].1.as_str()).collect();
            if cells.iter().all(|cell| cell.is_empty()) {
                continue;
            }
            let is_other = self.differs_in.contains(name);
            let name = label(name);
            let name = if is_other { format!("**{name}**") } else { name.to_owned() };
            let cells = cells.iter().map(|cell| match cell.is_empty() {
                true => "–".to_owned(),
                false => words(cell),
            });
            let _ = writeln!(page, "| {name} | {} |", cells.collect::<Vec<_>>().join(" | "));
        }
    }
}

impl Scenario {
    fn write_text(&self, page: &mut String) {
        // Writing into a String cannot fail.
        let _ = writeln!(page, "\n{} on {}", line(&self.scenario, LINE), self.broker);
        let outcomes = self.rows.iter().map(|row| crate::names::wire_name(&row.outcome)).collect();
        self.write_fact(page, "outcome", outcomes);
        for (index, (name, _)) in Shown::default().texts().iter().enumerate() {
            let texts = self.rows.iter().map(|row| row.shown.texts()[index].1.clone());
            self.write_fact(page, name, texts.collect());
        }
    }

    /// One line for each value, with the cells that have it unless all do.
    fn write_fact(&self, page: &mut String, name: &str, values: Vec<String>) {
        let mut distinct: Vec<(&String, Vec<String>)> = Vec::new();
        for (who, value) in headings(&self.rows).into_iter().zip(&values) {
            match distinct.iter_mut().find(|(known, _)| *known == value) {
                Some((_, all)) => all.push(who),
                None => distinct.push((value, vec![who])),
            }
        }
        if values.iter().all(String::is_empty) {
            return;
        }
        let shown = |value: &str| if value.is_empty() { "–".into() } else { line(value, LINE) };
        let width = distinct.iter().map(|(v, _)| shown(v).chars().count()).max().unwrap_or(0);
        let star = if self.differs_in.contains(&name) { '*' } else { ' ' };
        for (index, (value, who)) in distinct.iter().enumerate() {
            let head = if index == 0 { format!("{star} {}", label(name)) } else { String::new() };
            let who = if distinct.len() > 1 { line(&who.join(", "), LINE) } else { String::new() };
            let text = format!("{head:<20}{:<width$}  {who}", shown(value));
            let _ = writeln!(page, "{}", text.trim_end());
        }
    }
}

/// The printed name of a fact. The JSON document keeps the original names in `differs_in`.
fn label(name: &str) -> &str {
    match name {
        "letters: added" => "added in DLQ",
        "letters: lost" => "lost in DLQ",
        other => other,
    }
}

fn differs_in(rows: &[Row]) -> Vec<&'static str> {
    let names = Shown::default().texts().map(|(name, _)| name);
    let distinct = |index: usize| {
        let texts: BTreeSet<String> =
            rows.iter().map(|row| row.shown.texts()[index].1.clone()).collect();
        texts.len()
    };
    let differs = names.iter().enumerate().filter(|(index, _)| distinct(*index) > 1);
    differs.map(|(_, name)| *name).filter(|name| !MEASURED.contains(name)).collect()
}
