//! Explains the rules that decide what a difference in a service's state means.

use crate::checks::service::rules::RULES;
use crate::suite::loading::notation::is_same_keyword;

pub(super) fn names() -> Vec<&'static str> {
    RULES.iter().map(|rule| rule.name).collect()
}

pub(super) fn explain(name: &str) -> Option<String> {
    let index = RULES.iter().position(|rule| is_same_keyword(rule.name, name))?;
    let rule = &RULES[index];
    let lines = [
        format!("{}  (comparison rule {} of {})", rule.name, index + 1, RULES.len()),
        rule.meaning.to_owned(),
        format!("ruling: {}", rule.ruling_name()),
        format!("example: {}", rule.example),
        String::from("The first rule that matches a difference decides it. Without one, it fails."),
    ];
    Some(lines.join("\n  ") + "\n")
}
