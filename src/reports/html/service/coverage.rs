//! Renders the limits of a run: what it did not test or compare, and its warnings.

use std::collections::BTreeSet;

use maud::{Markup, html};

use super::{Page, field, list, prose};
use crate::reports::wording;

impl Page<'_> {
    pub(super) fn coverage(&self) -> Markup {
        let (result, summary) = (self.result, &self.report.summary);
        let ignored = "they vary without faults, or are in `--ignore`";
        let cells = self.report.cells.iter();
        let servers =
            cells.flat_map(|cell| [wording::broker_version(cell), wording::database_version(cell)]);
        let servers = Vec::from_iter(BTreeSet::from_iter(servers));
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
                    (field("Ignored", columns(&result.ignored_columns, ignored)))
                    (field("Times", columns(&result.timed_columns, "compared with a tolerance")))
                    (field("Discovered", prose(&result.discovered.settings())))
                    (field("Servers", prose(&servers.join(", "))))
                    @if summary.controls > 0 {
                        dt { "Self-check" }
                        dd {
                            "The checks noticed " (summary.controls_caught) " of "
                            (summary.controls) " deliberately wrong runs (negative controls)."
                        }
                    }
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
