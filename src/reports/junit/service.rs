//! Adds the result of a service to its test cases. CI systems show one case at a time, so each
//! failure has its whole finding.

use crate::names::Outcome;
use crate::reports::Diagnostics;
use crate::reports::console::Style;
use crate::reports::service::result::{ResultKind, ServiceResult};
use crate::reports::service::sections::{Detail, Section, UNLIMITED};
use crate::reports::service::{clients, page};
use crate::verdict::CellReport;

/// The line that a CI system shows in its list of failed tests.
pub(super) fn message(result: &ServiceResult, cell: &CellReport) -> Option<String> {
    let finding = result.finding_of(&cell.id)?;
    let headline = &finding.headline;
    if cell.outcome != Outcome::Fail {
        let example = &finding.example.scenario.name;
        return Some(format!(
            "explained by the failure of {example} ({headline}): {}",
            cell.reason
        ));
    }
    let failure = finding.failures().find(|failure| failure.scenario.cell == cell.id);
    let stall = failure.filter(|failure| failure.kind == ResultKind::Stall);
    let detail = stall.map_or(&cell.reason, |failure| &failure.result);
    if let Some(defect) = failure.and_then(|failure| result.defect_behind(&failure.scenario)) {
        return Some(format!("{headline}. Likely cause: {}", defect.as_cause()));
    }
    Some(match &finding.cause {
        Some(cause) => format!("{headline}. Likely cause: {}", cause.description),
        None => format!("{headline}: {detail}"),
    })
}

/// The finding and the risks of a cell, and the service's last output. `None` if it has none.
pub(super) fn description(diagnostics: &Diagnostics, cell: &CellReport) -> Option<String> {
    let result = diagnostics.service.as_ref()?;
    let mut sections = Vec::new();
    if let Some(finding) = result.finding_of(&cell.id) {
        sections.push(result.finding_section(finding, Detail::Full));
        let cell_failure = finding.also_in.iter().find(|failure| failure.scenario.cell == cell.id);
        sections.extend(cell_failure.map(|failure| failure.section()));
    }
    sections.extend(result.risks_of(&cell.id).iter().map(|risk| risk.section(Detail::Full)));
    for output in diagnostics.services.get(&cell.id).iter().flat_map(|service| &service.output) {
        let mut lines = vec![format!("the end of {} of {}", output.stream, output.process)];
        lines.extend(output.lines.iter().map(|line| format!("| {line}")));
        let mut section = Section::default();
        section.preformatted("Log", lines);
        sections.push(section);
    }
    (!sections.is_empty()).then(|| plain_text(&sections))
}

/// The risks, the warnings and "Not tested", which also a run without failures has.
pub(super) fn overview(result: &ServiceResult) -> String {
    let mut sections = Vec::from_iter(result.comparison_section());
    sections.extend(result.risks.iter().map(|risk| risk.section(Detail::Full)));
    sections.push(result.coverage_section(Detail::Full, UNLIMITED));
    plain_text(&sections)
}

/// The name and value of a property for each service, and for each of the old version.
pub(super) fn client_properties(result: &ServiceResult) -> Vec<(String, String)> {
    let old = result.comparison.as_ref().map(|comparison| ("old_client", &comparison.old_clients));
    let mut properties = Vec::new();
    for (prefix, services) in [("client", &result.clients)].into_iter().chain(old) {
        for (service, libraries) in services {
            properties.push((format!("{prefix}.{service}"), clients::list(libraries)));
        }
    }
    properties
}

fn plain_text(sections: &[Section]) -> String {
    page::lay_out(sections, Detail::Full, Style::Plain).trim_start_matches('\n').to_owned()
}
