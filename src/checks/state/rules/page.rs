//! Generates the manual's lists of rules.

use super::RULES;
use crate::manual;

const SOURCE: &str = "src/checks/state/rules/table.rs";

#[test]
fn the_reference_has_every_rule_with_its_example() {
    let mut list = String::from("| Rule | Ruling | Differences | Example |\n|---|---|---|---|\n");
    for rule in RULES {
        let ruling = rule.ruling_name();
        list += &format!("| `{}` | {ruling} | {} | {} |\n", rule.name, rule.meaning, rule.example);
    }
    manual::assert_generated("docs/reference/comparison.md", SOURCE, &list);
}

#[test]
fn the_architecture_page_has_the_rules_in_their_order() {
    let mut list = String::new();
    for (number, rule) in (1..).zip(RULES) {
        let summary = rule.meaning.split_inclusive(". ").next().unwrap_or_default().trim_end();
        list += &format!("{number}. `{}` ({}). {summary}\n", rule.name, rule.ruling_name());
    }
    manual::assert_generated("docs/architecture.md", SOURCE, &list);
}
