//! Renders `conformance.html`, for a reader who chooses a product: the result, what failed, and
//! each feature and clause with links to its timelines in `index.html`.

use std::collections::BTreeSet;

use maud::{Html, html};

use super::{STYLE, badge, document, problem_summary, start_time};
use crate::checks::format_count;
use crate::names::{Outcome, serialized_name};
use crate::plan::external::EXTERNAL_SOURCE;
use crate::plan::{Plan, Unit};
use crate::reports::HTML_FILE;
use crate::reports::conformance::profile_result::ProfileResult;
use crate::reports::conformance::standings::{Assessment, DURABILITY, Grounds, Standing};
use crate::reports::conformance::{CONFORMANCE_FILE, Conformance, Implementation};
use crate::reports::text::{escape_line, escape_short};
use crate::suite::reference::clause_sources::origin_of;
use crate::suite::reference::descriptions::{CAPABILITIES, CLAUSES};
use crate::verdict::RunReport;

pub(crate) const CONFORMANCE_PAGE: &str = "conformance.html";
const TERMS: &str = "A cell is one scenario with one client and one server. A success has no \
    failed cell, but optional features can be absent. A partial result has a gap, which is named \
    above. Untested means that a scenario did not run, or could not be judged.";
const CLUSTER_NOTE: &str = "The publisher ran this server, and supplied any commands that restart \
    it. ackproof confirms only that the server stopped responding and came back.";

pub(crate) struct ConformancePage<'a> {
    pub(crate) file: &'a Conformance,
    pub(crate) report: &'a RunReport,
    pub(crate) assessment: &'a Assessment,
    /// One for each merged run.
    pub(crate) plans: Vec<&'a Plan>,
}

impl ConformancePage<'_> {
    pub(crate) fn render(&self) -> String {
        let Implementation { project, version, .. } = &self.file.implementation;
        let product = escape_short(&format!("{project} {version}"));
        let body = html! {
            (self.header(&product))
            main {
                (self.problems("failed", "What failed", &[Outcome::Fail, Outcome::Known]))
                (self.problems("unjudged", "What could not be judged", &[Outcome::Inconclusive]))
                (self.configuration())
                (self.features())
                (self.clauses())
            }
        };
        document(&format!("conformance of {product}"), STYLE, "", &body)
    }

    /// The results of the report's conformance profile, or else of its levels.
    fn results(&self) -> Vec<(String, String)> {
        let Conformance { levels, run, profile_results, .. } = self.file;
        if profile_results.is_empty() {
            return levels
                .iter()
                .map(|(name, one)| (name.to_string(), serialized_name(&one.result)))
                .collect();
        }
        let describe = |(subject, result): (&String, &ProfileResult)| {
            (format!("profile {}, tested as {subject}", run.profile), result.summary())
        };
        profile_results.iter().map(describe).collect()
    }

    fn header(&self, product: &str) -> Html {
        let Implementation { organization, url, contact, .. } = &self.file.implementation;
        let of_profiles = self.file.profile_results.values().flat_map(|result| &result.partial);
        let gaps: BTreeSet<&String> = of_profiles.chain(&self.file.run.partial).collect();
        html! {
            header {
                p.brand { "ackproof conformance report" }
                h1.service { (product) }
                @for (name, result) in self.results() {
                    p.title { b { (result) } " " small { (escape_line(&name)) } }
                }
                @if let Some(durability) = self.assessment.describe_durability(self.report) {
                    p { (durability) }
                }
                @for gap in gaps { p.note { "Not complete: " (escape_line(gap)) } }
                p.soft {
                    "Published by: " (escape_short(organization)) ". Contact: "
                    (escape_line(contact)) ". Product: " (escape_line(url))
                    br; "These details are the publisher's own statement."
                }
                p.soft { (TERMS) }
            }
        }
    }

    fn problems(&self, id: &str, title: &str, outcomes: &[Outcome]) -> Html {
        let all = self.report.cells.iter().enumerate();
        let cells = Vec::from_iter(all.filter(|(_, cell)| outcomes.contains(&cell.outcome)));
        html! {
            @if !cells.is_empty() {
                section aria-labelledby=(id) {
                    h2 id=(id) { (title) }
                    ul.wrong {
                        @for (index, cell) in cells {
                            li {
                                (badge(cell.outcome, "")) " in the scenario "
                                a href=(timeline(index)) { (escape_line(&cell.title)) }
                                p { (with_code(&escape_line(&cell.about))) }
                                p { b { (problem_summary(cell)) } }
                                details {
                                    summary { "Full reason" }
                                    p { (escape_line(&cell.reason)) }
                                }
                            }
                        }
                    }
                }
            }
        }
    }

    fn features(&self) -> Html {
        let meaning = |name: &str| match name {
            DURABILITY => "Messages and acknowledgments survive a restart of the server.",
            "share_group_dlq" => "The broker writes a share group's rejected records to a DLQ.",
            "share_group_limits" => "A share group can have its own delivery limit.",
            _ => CAPABILITIES.iter().find(|(one, _)| *one == name).map_or("", |(_, text)| text),
        };
        let rows = html! {
            @for (name, grounds) in &self.assessment.features {
                tr {
                    th scope="row" { (escape_short(name)) }
                    td { (with_code(meaning(name))) }
                    (self.result_cells(grounds))
                }
            }
        };
        table("features", "Features", &["Feature", "Meaning", "Result", "Scenarios"], &rows)
    }

    fn clauses(&self) -> Html {
        let (named, others): (Vec<&(&str, &str)>, Vec<_>) =
            CLAUSES.iter().partition(|(clause, _)| self.assessment.clauses.contains_key(*clause));
        let headings = ["Clause", "Statement", "Result", "Scenarios"];
        html! {
            (table("clauses", "Clauses", &headings, &self.clause_rows(&named)))
            @if !others.is_empty() {
                details {
                    summary { "Clauses that no scenario of this run tests" }
                    (table("other-clauses", "Other clauses", &headings, &self.clause_rows(&others)))
                }
            }
        }
    }

    fn clause_rows(&self, clauses: &[&(&str, &str)]) -> Html {
        let untested = Grounds { standing: Standing::Untested, cells: Vec::new() };
        html! {
            @for &&(clause, statement) in clauses {
                @let origin = origin_of(clause);
                tr {
                    th scope="row" { (clause) }
                    td {
                        (with_code(statement))
                        small.special {
                            (origin.kind) "."
                            @for source in &origin.documents {
                                " " a href=(source.url) rel="noreferrer" { (source.title) } "."
                            }
                        }
                    }
                    (self.result_cells(self.assessment.clauses.get(clause).unwrap_or(&untested)))
                }
            }
        }
    }

    fn result_cells(&self, grounds: &Grounds) -> Html {
        let colour = match grounds.standing {
            Standing::Passed => Outcome::Pass,
            Standing::Failed => Outcome::Fail,
            Standing::Absent | Standing::Untested => Outcome::Unsupported,
        };
        html! {
            td { span class={ "badge " (colour) } { (serialized_name(&grounds.standing)) } }
            td {
                @for index in &grounds.cells {
                    @let cell = &self.report.cells[*index];
                    span.special {
                        (badge(cell.outcome, "")) " "
                        a href=(timeline(*index)) { (escape_short(&cell.scenario)) }
                    }
                }
            }
        }
    }

    fn configuration(&self) -> Html {
        let Conformance { run, evidence, versions, .. } = self.file;
        let release = escape_short(&run.ackproof);
        let root_hash = escape_line(&evidence.root_hash);
        let units = self.plans.iter().flat_map(|plan| &plan.units);
        let servers: BTreeSet<String> = units.filter_map(describe_own_server).collect();
        let has_cluster = self.report.run.servers.iter().any(|one| one.source == EXTERNAL_SOURCE);
        html! {
            section aria-labelledby="tested" {
                h2 id="tested" { "Tested configuration" }
                dl.facts {
                    @for (name, tested) in versions {
                        dt { (escape_short(name)) }
                        dd { @for version in tested { div { (escape_line(version)) } } }
                    }
                    @if !servers.is_empty() {
                        dt { "containers" }
                        dd { @for server in &servers { div { (escape_line(server)) } } }
                    }
                    dt { "run" }
                    dd { (start_time(self.report)) " UTC, by ackproof " (release) }
                    dt { "command" } dd { code { (escape_line(&run.reproduce)) } }
                }
                @if has_cluster { p { (CLUSTER_NOTE) } }
                p {
                    "This page is not verified. To check the same results in " (CONFORMANCE_FILE)
                    " against the evidence in this directory, run "
                    code { "ackproof verify " (CONFORMANCE_FILE) " --expect " (root_hash) }
                    "."
                }
            }
        }
    }
}

/// `None` for an existing cluster, which its cluster file describes.
fn describe_own_server(unit: &Unit) -> Option<String> {
    let server = Some(&unit.server).filter(|server| server.cluster_file.is_none())?;
    let nodes = format_count(server.nodes.into(), "node");
    let settings = server.configured_settings().into_iter();
    let changes: String = settings.map(|(name, value)| format!(", {name}={value}")).collect();
    Some(format!(
        "{} {}: {nodes} on local volumes, ackproof's test settings{changes}",
        server.kind, server.pin
    ))
}

/// Shows the parts between backticks as code.
fn with_code(text: &str) -> Html {
    html! {
        @for (index, part) in text.split('`').enumerate() {
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

fn timeline(cell_index: usize) -> String {
    format!("{HTML_FILE}#c{cell_index}")
}

fn table(id: &str, title: &str, headings: &[&str], rows: &Html) -> Html {
    html! {
        section aria-labelledby=(id) {
            h2 id=(id) { (title) }
            div.scroll role="group" aria-labelledby=(id) tabindex="0" {
                table.grid {
                    thead { tr { @for heading in headings { th scope="col" { (heading) } } } }
                    tbody { (rows) }
                }
            }
        }
    }
}
