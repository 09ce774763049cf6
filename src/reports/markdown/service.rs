//! Lays out the result of a service in Markdown.

use std::collections::BTreeMap;

use super::{escape, escape_markup, table_row, table_rule};
use crate::names::Outcome;
use crate::reports::service::result::{ServiceResult, scenario_names};
use crate::reports::service::sections::{Content, Detail, Section, UNLIMITED};
use crate::reports::text::{MAX_BLOCK_CHARS, escape_line, escape_line_max};

/// The sections that replace the table and the explanations of the cells.
pub(super) fn sections(result: &ServiceResult) -> Vec<String> {
    let mut parts = Vec::from_iter(result.comparison_section().iter().map(lay_out));
    parts.extend(result.problem_sections(Detail::Full).iter().map(lay_out));
    let coverage = result.coverage_section(Detail::Full, UNLIMITED);
    parts.push(format!("## Coverage\n\n{}", lay_out(&coverage)));
    parts.extend(super::section("Fault matrix", matrix(result)));
    parts.extend(super::section("Scenarios", scenarios(result)));
    parts
}

fn lay_out(section: &Section) -> String {
    let heading = section.heading.iter().map(|(_, text)| format!("## {}", escape(text)));
    let mut blocks = Vec::from_iter(heading);
    for (label, content) in &section.fields {
        let (separator, body) = match content {
            Content::Text { text, .. } if text.contains('\n') => {
                let items = text.lines().map(|line| format!("- {}", inline(line.trim())));
                ("\n\n", Vec::from_iter(items).join("\n"))
            }
            Content::Text { text, .. } | Content::Unwrapped(text) => (" ", inline(text)),
            Content::Scenarios(all, suffix) => {
                (" ", inline(&(scenario_names(all) + suffix.as_str())))
            }
            Content::Diff(lines) => ("\n\n", code_block("diff", lines)),
            Content::Preformatted(lines) => ("\n\n", code_block("text", lines)),
        };
        blocks.push(if label.is_empty() { body } else { format!("**{label}:**{separator}{body}") });
    }
    blocks.join("\n\n")
}

/// Keeps code spans, in which nothing is markup. Unless they are all well-formed, it has none.
pub(super) fn inline(text: &str) -> String {
    let line = escape_line_max(text, MAX_BLOCK_CHARS);
    // A bare URL could take in a backtick, and so expose the content of a span.
    let has_link = line.contains("://") || line.contains("www.");
    if has_link || line.contains("``") || line.matches('`').count() % 2 == 1 {
        return escape_markup(&line);
    }
    let pieces = line.split('`').enumerate().map(|(index, piece)| match index % 2 {
        0 => escape_markup(piece),
        _ => format!("`{piece}`"),
    });
    pieces.collect()
}

/// The fence is longer than any run of backticks in the lines, so that they cannot close it.
pub(super) fn code_block(language: &str, lines: &[String]) -> String {
    let body = Vec::from_iter(lines.iter().map(|line| escape_line(line))).join("\n");
    let longest_run = body.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest_run.max(2) + 1);
    format!("{fence}{language}\n{body}\n{fence}")
}

/// One row for each interaction, with its actions under their worst outcomes. A column for each
/// action would be wider than a job's summary page.
fn matrix(result: &ServiceResult) -> Vec<String> {
    let mut interactions: Vec<&str> = Vec::new();
    let mut outcomes: BTreeMap<&str, BTreeMap<&str, Outcome>> = BTreeMap::new();
    for entry in &result.matrix {
        let interaction = entry.combination.interaction.as_str();
        if !interactions.contains(&interaction) {
            interactions.push(interaction);
        }
        if let Some(scenario) = entry.scenario.as_ref().filter(|one| !one.is_not_run) {
            let by_action = outcomes.entry(interaction).or_default();
            let worst = by_action.entry(&entry.combination.action).or_insert(scenario.outcome);
            *worst = scenario.outcome.min(*worst);
        }
    }
    if outcomes.is_empty() {
        return Vec::new();
    }
    let mut lines =
        vec![String::from("| interaction | fail | inconclusive | pass |"), table_rule(4)];
    for interaction in interactions {
        let Some(by_action) = outcomes.get(interaction) else { continue };
        let mut values = vec![escape(interaction)];
        for column in [Outcome::Fail, Outcome::Inconclusive, Outcome::Pass] {
            let actions = by_action.iter().filter(|(_, outcome)| **outcome == column);
            values.push(Vec::from_iter(actions.map(|(action, _)| escape(action))).join("; "));
        }
        lines.push(table_row(&values));
    }
    lines
}

fn scenarios(result: &ServiceResult) -> Vec<String> {
    let mut scenarios = Vec::from_iter(&result.scenarios);
    scenarios.sort_by_key(|scenario| scenario.outcome);
    let mut lines = vec![String::from("| outcome | scenario | description |"), table_rule(3)];
    for scenario in scenarios {
        let outcome = scenario.status();
        lines.push(table_row(&[outcome, escape(&scenario.full_name), escape(&scenario.title)]));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_from_a_service_cannot_become_markup() {
        assert_eq!(inline("pass `--ignore a_b` <b>"), "pass `--ignore a_b` &lt;b&gt;");
        assert_eq!(inline("`<b>"), "\\`&lt;b&gt;");
        assert_eq!(inline("`a``<b>`"), "\\`a\\`\\`&lt;b&gt;\\`");
        assert_eq!(code_block("diff", &[String::from("```")]), "````diff\n```\n````");
    }
}
