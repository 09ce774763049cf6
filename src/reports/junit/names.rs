//! JUnit test names: cell ids, or names without versions that keep their history across pins.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::str::FromStr;

use crate::names::identity::{CellId, TargetPin};
use crate::verdict::CellReport;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TestNaming {
    /// The cell id.
    Versioned,
    /// The cell id without versions.
    Stable,
}

impl FromStr for TestNaming {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "versioned" => Ok(Self::Versioned),
            "stable" => Ok(Self::Stable),
            _ => Err("expected `versioned` or `stable`"),
        }
    }
}

impl TestNaming {
    /// One unique name for each cell, in the same order.
    pub(super) fn test_names(self, cells: &[&CellReport]) -> Vec<String> {
        match self {
            Self::Versioned => cells.iter().map(|cell| cell.id.clone()).collect(),
            Self::Stable => stable_names(cells),
        }
    }
}

/// Cells that differ only in versions are numbered from the newest. Their order in the report
/// would not do: after a merge it depends on the shards, which change with the pins.
fn stable_names(cells: &[&CellReport]) -> Vec<String> {
    let mut order: Vec<usize> = (0..cells.len()).collect();
    order.sort_by_cached_key(|&index| {
        let cell = cells[index];
        let pins = [&cell.server_pin, &cell.database_pin, &cell.client.version, &cell.id];
        (Reverse(pins.map(String::as_str).map(version_numbers)), cell.id.clone())
    });
    let mut names = vec![String::new(); cells.len()];
    let mut counts_by_name: BTreeMap<String, usize> = BTreeMap::new();
    for index in order {
        let name = without_versions(&cells[index].id);
        let count = counts_by_name.entry(name.clone()).or_default();
        *count += 1;
        names[index] = if *count == 1 { name } else { format!("{name} ({count})") };
    }
    names
}

fn version_numbers(text: &str) -> Vec<u64> {
    text.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse().ok()).collect()
}

fn without_versions(id: &str) -> String {
    let id = CellId::parse(id);
    // An id names the database only while two sets have the same broker version.
    let names: Vec<String> = id.pins().map(pin_name).filter(|name| name != "postgres").collect();
    CellId { target: &names.join("+"), ..id }.to_string()
}

/// `kafka` for `kafka-4.3.1`, and `kafka-upgrade` for `kafka-4.1.2-to-4.3.1`.
fn pin_name(pin: TargetPin<'_>) -> String {
    if pin.is_upgrade() { format!("{}-upgrade", pin.name) } else { pin.name.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reports::junit;
    use crate::verdict::RunReport;

    fn report(pins: &[&str]) -> RunReport {
        let sample = include_str!("../../../fixtures/testdata/reports/known.json");
        let mut report: RunReport = serde_json::from_str(sample).expect("a valid report");
        let template = report.cells.remove(0);
        for pin in pins {
            let mut cell = template.clone();
            cell.id = format!("a/b@kafka-{pin}+rdkafka-0.39.0");
            cell.server_pin = String::from(*pin);
            report.cells.push(cell);
        }
        report
    }

    fn names(pins: &[&str]) -> Vec<String> {
        let report = report(pins);
        let cells: Vec<&CellReport> = report.cells.iter().collect();
        TestNaming::Stable.test_names(&cells)
    }

    #[test]
    fn only_versions_are_removed() {
        for (id, expected) in [
            ("a/b-3@kafka-4.4.0-rc1+franz-go-1.22.4", "a/b-3@kafka+franz-go"),
            ("a/b@kafka-4+postgres-15+rdkafka-0.39.0#2", "a/b@kafka+rdkafka#2"),
            ("a/b@kafka-4+x-2.2.4+by-franz-go-1.2~try-2#3", "a/b@kafka+x+by-franz-go~try-2#3"),
            ("a/b@kafka-4.1.2-to-4.3.1+x-1", "a/b@kafka-upgrade+x"),
            ("a/b@kafka-4+postgres-15-to-17+x-1-to-2", "a/b@kafka+postgres-upgrade+x-upgrade"),
            ("a/b@kafka-4+program", "a/b@kafka+program"),
        ] {
            assert_eq!(without_versions(id), expected);
        }
    }

    #[test]
    fn names_are_unique_and_survive_new_pins_and_reordering() {
        let newer = "a/b@kafka+rdkafka";
        let older = "a/b@kafka+rdkafka (2)";
        assert_eq!(names(&["4.3.1", "4.1.2"]), [newer, older]);
        assert_eq!(names(&["4.9.0", "4.10.0"]), [older, newer]);
    }

    #[test]
    fn a_renamed_test_case_keeps_its_cell_id_as_a_property() {
        let names: TestNaming = "stable".parse().expect("a valid value");
        let xml =
            junit::render(&report(&["4.3.1"]), &Default::default(), names).expect("valid XML");
        assert!(xml.contains(r#"<testcase name="a/b@kafka+rdkafka" "#), "{xml}");
        assert!(xml.contains(r#"name="id" value="a/b@kafka-4.3.1+rdkafka-0.39.0""#), "{xml}");
    }
}
