//! Generates the manual's list of rules.

use super::RULES;
use crate::names::manual;

const SOURCE: &str = "src/checks/service/rules/table.rs";

#[test]
fn the_reference_has_every_rule_with_its_example() {
    let mut list = String::from("| Rule | Ruling | Differences | Example |\n|---|---|---|---|\n");
    for rule in RULES {
        let ruling = rule.ruling_name();
        list += &format!("| `{}` | {ruling} | {} | {} |\n", rule.name, rule.meaning, rule.example);
    }
    manual::assert_generated("docs/reference/comparison.md", SOURCE, &list);
}
