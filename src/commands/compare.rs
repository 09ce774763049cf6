//! `ackproof compare`: shows how client libraries behaved in the same scenarios, according to the
//! histories of saved runs. A difference between clients is not a failure.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::PathBuf;

use super::error::Error;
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

/// Prints the comparison of the runs in `dirs`, and returns the exit code.
pub(crate) fn compare(dirs: &[PathBuf], as_json: bool) -> Result<u8, Error> {
    let mut rows = Vec::new();
    let mut code = exit::OK;
    let mut seen = BTreeSet::new();
    for dir in dirs {
        if !seen.insert(real_path(dir)) {
            return Err(Error::Usage(format!(
                "cannot compare: {} is specified twice",
                dir.display()
            )));
        }
        let run = SavedRun::load(dir)
            .map_err(|error| Error::Usage(format!("cannot compare: {error}")))?;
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
        return Err(Error::inconclusive("nothing to compare: no cell has a history"));
    }
    let comparison = ClientComparison::from_rows(rows);
    let (syntax, text) = if as_json {
        (Syntax::Json, json::to_pretty_string(&comparison))
    } else if std::io::stdout().is_terminal() {
        (Syntax::Text, Ok(comparison.text()))
    } else {
        (Syntax::Text, Ok(comparison.markdown()))
    };
    Ok(output::print_comparison(syntax, text, code))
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
