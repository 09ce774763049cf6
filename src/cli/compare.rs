//! `ackproof compare`: what each client showed in the same scenarios, and in what they differ.
//! Output directories of runs come in; a page of Markdown, or a document, comes out.
//! It must never use anything but the evidence, and never call a difference a fault.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::PathBuf;

use super::{exit, merge, output};
use crate::evidence::source::HistorySource;
use crate::reports::client_comparison::{ClientComparison, ComparisonRow};
use crate::reports::json;
use crate::saved::combine;
use crate::saved::parts::SavedRun;
use crate::verdict::client_behaviour::ClientBehaviour;

/// How the comparison is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// For a terminal.
    Text,
    Markdown,
    Json,
}

impl Form {
    /// What standard output takes best: people read no markup.
    pub fn here() -> Self {
        if std::io::stdout().is_terminal() { Self::Text } else { Self::Markdown }
    }
}

/// Compares the cells of all these runs.
pub fn compare(dirs: &[PathBuf], form: Form) -> u8 {
    let (mut rows, mut code) = (Vec::new(), exit::OK);
    let mut seen = BTreeSet::new();
    for dir in dirs {
        if !seen.insert(dir.canonicalize().unwrap_or_else(|_| dir.clone())) {
            output::message(&format!("cannot compare: {} is specified twice", dir.display()));
            return exit::USAGE;
        }
        match SavedRun::load(dir) {
            Ok(run) => {
                let all = run.parts.iter().map(|part| &part.evidence.files);
                for (unit, files) in
                    all.flat_map(|files| files.keys().map(move |unit| (unit, files)))
                {
                    if let Some(Err(why)) = HistorySource::Disk(files).load_whole(unit) {
                        output::message(&format!("skipped {unit}: {why}"));
                        code = exit::INCONCLUSIVE;
                    }
                }
                code = merge::require_complete(dir, &run, code);
                rows.extend(rows_of(&run, &dir.display().to_string()));
            }
            Err(error) => {
                output::message(&format!("cannot compare: {error}"));
                return exit::USAGE;
            }
        }
    }
    if rows.is_empty() {
        output::message("nothing to compare: no cell has a history");
        return exit::INCONCLUSIVE;
    }
    let divergence = ClientComparison::from_rows(rows);
    let text = match form {
        Form::Text => Ok(divergence.text()),
        Form::Markdown => Ok(divergence.markdown()),
        Form::Json => json::to_pretty_string(&divergence),
    };
    match text {
        Ok(text) => output::result(&text, code),
        Err(error) => {
            output::message(&format!("cannot write the comparison: {error}"));
            exit::INCONCLUSIVE
        }
    }
}

/// A row for each cell whose story was told and recorded.
fn rows_of(run: &SavedRun, dir: &str) -> Vec<(String, String, ComparisonRow)> {
    let chosen = combine::effective_results(&run.parts);
    let row = |result: &crate::verdict::CellReport| {
        let evidence = &run.parts[chosen.get(result.id.as_str())?.0].evidence;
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
    run.report.cells.iter().filter_map(row).collect()
}
