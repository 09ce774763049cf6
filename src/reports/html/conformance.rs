//! Renders `conformance.html`, for a reader who chooses a product: the result, what failed, and
//! each feature and clause with links to its timelines in `index.html`.

use std::collections::BTreeSet;

use maud::{Html, html};

use super::{STYLE, badge, document, problem_summary, scrolling_table, section, start_time};
use crate::checks::format_count;
use crate::names::{Outcome, serialized_name};
use crate::plan::external::EXTERNAL_SOURCE;
use crate::plan::{Plan, Unit};
use crate::reports::HTML_FILE;
use crate::reports::conformance::durability::Survival;
use crate::reports::conformance::known_defects::OTHER_FEATURES;
use crate::reports::conformance::profile_result::ProfileResult;
use crate::reports::conformance::standings::{Assessment, Grounds, Standing};
use crate::reports::conformance::{CONFORMANCE_FILE, Conformance, Implementation};
use crate::reports::text::{escape_line, escape_short};
use crate::suite::definition::vocabulary::is_url;
use crate::suite::reference::clause_sources::{is_advice, origin_of};
use crate::suite::reference::descriptions::{CAPABILITIES, CLAUSES};
use crate::verdict::RunReport;

pub(crate) const CONFORMANCE_PAGE: &str = "conformance.html";
const TERMS: &str = "A cell is one scenario with one client and one server. A success has no \
    failed cell, but optional features can be absent. A partial result has a gap, which is named \
    above. Untested means that a scenario did not run, or could not be judged. A known defect was \
    found apart from this run, and changes no result.";
const CLUSTER_NOTE: &str = "The publisher ran this server, and supplied any commands that restart \
    it. ackproof confirms only that the server stopped responding and came back.";

pub(crate) struct ConformancePage<'a> {
    pub(crate) file: &'a Conformance,
    pub(crate) report: &'a RunReport,
    pub(crate) assessment: Assessment,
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
                (self.durability())
                (self.configuration())
                (self.features())
                (self.clauses())
            }
        };
        document(&format!("conformance of {product}"), STYLE, "", &body)
    }

    /// Whether a page of any release has the document's results, and as many passed and failed
    /// features and clauses. Saved pages have this markup, so it cannot change.
    pub(crate) fn agrees_with(&self, saved_page: &str) -> bool {
        let has_result = |(_, result): &(String, String)| {
            saved_page.contains(&format!("<p class=\"title\"><b>{result}</b>"))
        };
        let has_count = |standing: &Standing| {
            let Some(stated) = &self.file.standings else { return true };
            let all = stated.features.values().chain(stated.clauses.values());
            let label = format!(">{}</span>", serialized_name(standing));
            saved_page.matches(&label).count() == all.filter(|one| *one == standing).count()
        };
        saved_page.contains(&self.file.evidence.root_hash)
            && self.results().iter().all(has_result)
            && [Standing::Passed, Standing::Failed].iter().all(has_count)
    }

    /// The results of the report's conformance profile, or else of its levels.
    fn results(&self) -> Vec<(String, String)> {
        let Conformance { levels, run, profile_results, .. } = self.file;
        if profile_results.is_empty() {
            return levels
                .iter()
                .filter_map(|(name, one)| Some((name.to_string(), serialized_name(&one.result?))))
                .collect();
        }
        let describe = |(subject, result): (&String, &ProfileResult)| {
            (format!("profile {}, tested as {subject}", run.profile), result.summary())
        };
        profile_results.iter().map(describe).collect()
    }

    fn header(&self, product: &str) -> Html {
        let Implementation { organization, url, contact, .. } = &self.file.implementation;
        html! {
            header {
                p.brand { "ackproof conformance report" }
                h1.service { (product) }
                @for (name, result) in self.results() {
                    p.title { b { (result) } " " small { (escape_line(&name)) } }
                }
                @for (step, report) in &self.file.durability {
                    div { "Durability, " (step.to_string()) ": " (report.result.to_string()) }
                }
                @for gap in self.file.gaps() { p.note { "Not complete: " (escape_line(gap)) } }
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
        if cells.is_empty() {
            return html! {};
        }
        let body = html! {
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
        };
        section(id, title, &body)
    }

    fn durability(&self) -> Html {
        let rows = html! {
            @for (step, report) in &self.file.durability {
                @let colour = match report.result {
                    Survival::Survived => Outcome::Pass,
                    Survival::SurvivedOnlyWithSyncing => Outcome::Known,
                    Survival::Failed => Outcome::Fail,
                    Survival::NotRun => Outcome::Unsupported,
                };
                tr {
                    th scope="row" { (step.to_string()) }
                    td {
                        b class=(colour) { (report.result.to_string()) }
                        @if let Some(detail) = report.detail() {
                            small.special { (with_code(&escape_line(&detail))) }
                        }
                    }
                    td {
                        @for (index, cell) in self.report.cells.iter().enumerate() {
                            @if report.cells.contains(&cell.id) { (self.scenario_link(index)) }
                        }
                    }
                }
            }
        };
        html! {
            @if !self.file.durability.is_empty() {
                (table("durability", "Durability", &["Failure", "Data", "Scenarios"], &rows))
            }
        }
    }

    fn known_defects(&self, feature: &str) -> Html {
        html! {
            @for defect in self.file.defects_of(feature) {
                small.special {
                    b { "Known " (defect.describe_harm()) " in " (escape_short(&defect.release)) }
                    ": " (with_code(&escape_line(&defect.title))) " "
                    @if is_url(&defect.source) {
                        a href=(defect.source) rel="noreferrer" { (escape_short(&defect.id)) }
                    }
                }
            }
        }
    }

    fn features(&self) -> Html {
        let meaning = |name: &str| match name {
            OTHER_FEATURES => "The basic functions, and features that this run does not test.",
            "share_group_dlq" => "The broker writes a share group's rejected records to a DLQ.",
            "share_group_limits" => "A share group can have its own delivery limit.",
            _ => CAPABILITIES.iter().find(|(one, _)| *one == name).map_or("", |(_, text)| text),
        };
        let rows = html! {
            @for (name, grounds) in &self.assessment.features {
                tr {
                    th scope="row" { (escape_short(name)) }
                    td { (with_code(meaning(name))) (self.known_defects(name)) }
                    (self.result_cells(grounds))
                }
            }
            @if !self.file.defects_of(OTHER_FEATURES).is_empty() {
                tr {
                    th scope="row" { (OTHER_FEATURES) }
                    td colspan="3" {
                        (meaning(OTHER_FEATURES)) (self.known_defects(OTHER_FEATURES))
                    }
                }
            }
        };
        table("features", "Features", &["Feature", "Meaning", "Result", "Scenarios"], &rows)
    }

    fn clauses(&self) -> Html {
        let has_profile = !self.file.profile_results.is_empty();
        let binding = CLAUSES.iter().filter(|(clause, _)| !(has_profile && is_advice(clause)));
        let (named, others): (Vec<&(&str, &str)>, Vec<_>) =
            binding.partition(|(clause, _)| self.assessment.clauses.contains_key(*clause));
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
            td { @for index in &grounds.cells { (self.scenario_link(*index)) } }
        }
    }

    fn scenario_link(&self, cell_index: usize) -> Html {
        let cell = &self.report.cells[cell_index];
        html! {
            span.special {
                (badge(cell.outcome, "")) " "
                a href=(timeline(cell_index)) { (escape_short(&cell.scenario)) }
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
        let body = html! {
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
                "To check this page and " (CONFORMANCE_FILE)
                " against the evidence in this directory, run "
                code { "ackproof verify " (CONFORMANCE_FILE) " --expect " (root_hash) }
                "."
            }
        };
        section("tested", "Tested configuration", &body)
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
    section(id, title, &scrolling_table(id, headings, rows))
}
