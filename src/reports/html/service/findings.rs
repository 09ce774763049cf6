//! Lays out the sections of a result: a card for each bug, risk and reason for an inconclusive
//! result, the comparison with an old version, and the coverage.

use maud::{Html, html};

use super::{Page, badge, field, list, prose, risk_badge};
use crate::names::Outcome;
use crate::reports::html::section;
use crate::reports::service::result::{Scenario, ServiceResult};
use crate::reports::service::sections::{Content, Detail, Section, UNLIMITED, group_size};
use crate::reports::text::{escape_line, escape_short};

/// For each kind. The sections of the scenarios have the rest.
const MAX_CARDS: usize = 20;

impl Page<'_> {
    pub(super) fn findings(&self) -> Html {
        let ServiceResult { findings, risks, inconclusive, .. } = self.result;
        let [failed, undecided] = [Outcome::Fail, Outcome::Inconclusive].map(|one| badge(one, ""));
        if findings.len() + risks.len() + inconclusive.len() == 0 {
            return html! {};
        }
        let body = html! {
            @for finding in findings.iter().take(MAX_CARDS) {
                article.card {
                    (heading(&failed, &finding.headline, finding.also_in.len()))
                    @let section = self.result.finding_section(finding, Detail::Full);
                    dl {
                        (self.fields(&section, prose))
                        (self.timeline_field(&finding.example.scenario))
                    }
                }
            }
            @for risk in risks {
                article.card.risk[!risk.is_denied] {
                    @let badge = if risk.is_denied { failed.clone() } else { risk_badge() };
                    (heading(&badge, &risk.headline, risk.also_in.len()))
                    dl { (self.fields(&risk.section(Detail::Full), prose)) }
                }
            }
            @for group in inconclusive.iter().take(MAX_CARDS) {
                article.card.open {
                    (heading(&undecided, group.explanation.headline, group.also_in.len()))
                    dl { (self.fields(&group.section(Detail::Full), prose)) }
                }
            }
            @if findings.len().max(inconclusive.len()) > MAX_CARDS {
                p { "The " a href="#scenarios" { "scenarios" } " have further findings." }
            }
        };
        section("findings", "Findings", &body)
    }

    pub(super) fn comparison(&self) -> Option<Html> {
        let section = self.result.comparison_section()?;
        Some(self.overview("comparison", &section.heading.as_ref()?.1, &section))
    }

    pub(super) fn coverage(&self) -> Html {
        let mut section = self.result.coverage_section(Detail::Full, UNLIMITED);
        let (caught, controls) =
            (self.report.summary.controls_caught, self.report.summary.controls);
        if controls > 0 {
            let text = format!("The checks caught {caught} of {controls} deliberately wrong runs");
            section.text("Self-check", &text);
        }
        section.text("Logs", "The output directory has the full logs in `logs`");
        section.fields.extend(self.result.suite_field());
        self.overview("coverage", "Coverage", &section)
    }

    fn overview(&self, id: &str, title: &str, content: &Section) -> Html {
        let as_list = |text: &str| list(&Vec::from_iter(text.lines().map(String::from)));
        let body = html! { dl { (self.fields(content, as_list)) } };
        section(id, &escape_line(title), &body)
    }

    pub(super) fn fields(&self, section: &Section, format_text: fn(&str) -> Html) -> Html {
        let lay_out = |content: &Content| match content {
            Content::Text { text, .. } | Content::Unwrapped(text) => format_text(text),
            Content::Scenarios(all, suffix) => html! { (self.links(all)) (escape_line(suffix)) },
            Content::Diff(lines) => html! {
                pre.diff {
                    @for line in lines {
                        span.fail[line.starts_with('-')].pass[line.starts_with('+')] {
                            (escape_line(line)) "\n"
                        }
                    }
                }
            },
            // The section of the scenario has the timeline as a table.
            Content::Preformatted(_) => html! {},
        };
        html! { @for (label, content) in &section.fields { (field(label, lay_out(content))) } }
    }

    fn timeline_field(&self, scenario: &Scenario) -> Html {
        let Some(timeline) = self.result.timelines.get(&scenario.cell) else { return html! {} };
        let link = html! {
            a.timeline-link href=[self.address(scenario)] {
                "The steps of " (escape_short(&timeline.event))
                @if timeline.has_fault_free_run() { ", beside those without faults" }
            }
        };
        field("Timeline", link)
    }
}

fn heading(badge: &Html, headline: &str, other_scenarios: usize) -> Html {
    html! {
        h3 {
            (badge) " " span.headline { (escape_line(headline)) } " "
            small { (group_size(other_scenarios)) }
        }
    }
}
