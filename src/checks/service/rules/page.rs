//! Generates the manual's lists of rules.

use super::{RULES, Test};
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

#[test]
fn the_architecture_page_has_the_rules_in_their_order() {
    let mut list = String::new();
    for (number, rule) in (1..).zip(RULES) {
        let summary = rule.meaning.split_inclusive(". ").next().unwrap_or_default().trim_end();
        let is_for_table = matches!(
            rule.test,
            Test::ExcuseTable(_) | Test::AskAboutTable(_) | Test::UndecidedTable(_)
        );
        let scope = if is_for_table { ", whole table" } else { "" };
        list += &format!("{number}. `{}` ({}{scope}). {summary}\n", rule.name, rule.ruling_name());
    }
    manual::assert_generated("docs/architecture.md", SOURCE, &list);
}
