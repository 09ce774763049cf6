//! Renders the limits of a run: what it did not test or compare, and its warnings.

use std::collections::BTreeSet;

use maud::{Markup, html};

use super::{Page, field, list, prose};

impl Page<'_> {
    pub(super) fn coverage(&self) -> Markup {
        let (result, summary) = (self.result, &self.report.summary);
        html! {
            section aria-labelledby="coverage" {
                h2 id="coverage" { "Coverage" }
                dl {
                    (field("Not tested", list(&result.not_tested)))
                    (field("Warning", list(&result.warnings)))
                    @for group in &result.skipped {
                        dt { "Skipped" }
                        dd { (self.links(&group.scenarios)) ": " (prose(&group.reason)) }
                    }
                    (field("One event", prose(result.footprint.as_deref().unwrap_or_default())))
                    (field("Ignored", list(&result.ignored_lines())))
                    (field("Times", columns(&result.timed_columns, "compared with a tolerance")))
                    (field("Discovered", prose(&result.discovered.settings())))
                    @if summary.controls > 0 {
                        dt { "Self-check" }
                        dd {
                            "Deliberately wrong runs that the checks caught: "
                            (summary.controls_caught) " of " (summary.controls)
                        }
                    }
                    (field("Logs", prose("The output directory has the full logs in `logs`")))
                    (field("Suite", prose(result.suite.as_deref().unwrap_or_default())))
                    (field("Suite variables", prose(&result.suite_variables.join(", "))))
                }
            }
        }
    }
}

fn columns(names: &BTreeSet<String>, note: &str) -> Markup {
    let names = Vec::from_iter(names.iter().map(String::as_str)).join(", ");
    html! { @if !names.is_empty() { (prose(&format!("{names} ({note})"))) } }
}
