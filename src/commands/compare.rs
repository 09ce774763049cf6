//! `ackproof compare`: shows how client libraries behaved in the same scenarios, according to the
//! histories of saved runs. A difference between clients is not a failure.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::PathBuf;

use super::report::merge;
use super::{exit, output};
use crate::evidence::source::HistorySource;
use crate::names::user_file::real_path;
use crate::reports::ci_log::Syntax;
use crate::reports::client_comparison::{ClientComparison, ComparisonRow};
use crate::reports::json;
use crate::saved::combine;
use crate::saved::parts::SavedRun;
use crate::verdict::CellReport;
use crate::verdict::client_behaviour::ClientBehaviour;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Text,
    Markdown,
    Json,
}

impl Format {
    /// Plain text on a terminal, and Markdown otherwise.
    pub(crate) fn for_stdout() -> Self {
        if std::io::stdout().is_terminal() { Self::Text } else { Self::Markdown }
    }
}

/// Prints the comparison of the runs in `dirs`, and returns the exit code.
pub(crate) fn compare(dirs: &[PathBuf], format: Format) -> u8 {
    let mut rows = Vec::new();
    let mut code = exit::OK;
    let mut seen = BTreeSet::new();
    for dir in dirs {
        if !seen.insert(real_path(dir)) {
            let message = format!("cannot compare: {} is specified twice", dir.display());
            return output::fail(exit::USAGE, message);
        }
        let run = match SavedRun::load(dir) {
            Ok(run) => run,
            Err(error) => return output::fail(exit::USAGE, format!("cannot compare: {error}")),
        };
        for files in run.parts.iter().map(|part| &part.evidence.files) {
            for unit in files.keys() {
                if let Some(Err(reason)) = HistorySource::Disk(files).load_whole(unit) {
                    code = output::fail(exit::INCONCLUSIVE, format!("skipped {unit}: {reason}"));
                }
            }
        }
        code = merge::require_complete(dir, &run, code);
        rows.extend(comparison_rows(&run, &dir.display().to_string()));
    }
    if rows.is_empty() {
        return output::fail(exit::INCONCLUSIVE, "nothing to compare: no cell has a history");
    }
    let comparison = ClientComparison::from_rows(rows);
    let (syntax, text) = match format {
        Format::Text => (Syntax::Text, Ok(comparison.text())),
        Format::Markdown => (Syntax::Text, Ok(comparison.markdown())),
        Format::Json => (Syntax::Json, json::to_pretty_string(&comparison)),
    };
    output::print_comparison(syntax, text, code)
}

/// The scenario, broker and row of each cell whose subject has a readable history.
fn comparison_rows(run: &SavedRun, dir: &str) -> Vec<(String, String, ComparisonRow)> {
    let results = combine::effective_results(&run.parts);
    let to_row = |result: &CellReport| {
        let &(part_index, _) = results.get(result.id.as_str())?;
        let evidence = &run.parts[part_index].evidence;
        let cell = evidence.plan.cells.iter().find(|cell| cell.id == result.id)?;
        let history = HistorySource::Disk(&evidence.files).load_whole(&cell.subject)?.ok()?;
        let row = ComparisonRow {
            cell: cell.id.clone(),
            client: format!("{}@{}", cell.client.library, cell.client.version),
            server: format!("{}@{}", cell.broker, cell.server_pin),
            run: dir.to_owned(),
            outcome: result.outcome,
            shown: ClientBehaviour::from_history(&history),
        };
        Some((cell.scenario.clone(), cell.broker.to_string(), row))
    };
    run.report.cells.iter().filter_map(to_row).collect()
}
