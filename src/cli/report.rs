//! `ackproof report`: documents that are made of runs that are over.
//! Output directories or documents come in; a document, a table or one report of several comes out.
//! It must never use a verdict that was not recomputed from the evidence.

use std::path::{Path, PathBuf};

use clap::Subcommand;

use super::{exit, merge, output};
use crate::checks::format_count;
use crate::drivers::pipeline::output_files;
use crate::names::serialized_name;
use crate::reports::conformance::coverage::Coverage;
use crate::reports::conformance::file::ConformanceFile;
use crate::reports::conformance::{
    CONFORMANCE_FILE, Conformance, Implementation, LevelCounts, comparison_table,
};
use crate::reports::write_atomically;
use crate::saved::limit::SizeLimit;
use crate::saved::parts::{SavedRun, fingerprints};
use crate::suite::parse::parse_document;
use crate::verdict::RunReport;

/// What is to be made.
#[derive(Debug, Subcommand)]
pub enum Wanted {
    /// Write `conformance.yaml`, a verifiable statement of an implementation's results.
    Conformance {
        /// Output directory of the run.
        #[arg(default_value = "ackproof-out")]
        dir: PathBuf,
        /// A YAML file with `organization`, `project`, `url`, `version` and `contact`.
        #[arg(long, value_name = "FILE")]
        implementation: PathBuf,
    },
    /// Compare conformance documents in a Markdown table.
    Compare {
        /// The `conformance.yaml` files to compare.
        #[arg(required = true)]
        documents: Vec<PathBuf>,
    },
    /// Merge shards, or a run and its reruns, into one verifiable run.
    Merge {
        /// Output directories of the shards, reruns or earlier merges.
        #[arg(required = true)]
        dirs: Vec<PathBuf>,
        /// Write the merged reports and a copy of the evidence to this directory.
        #[arg(long, default_value = "ackproof-merged")]
        out: PathBuf,
    },
}

/// Makes it.
pub fn report(wanted: &Wanted) -> u8 {
    let made = match wanted {
        Wanted::Conformance { dir, implementation } => conformance(dir, implementation),
        Wanted::Compare { documents } => compare(documents),
        Wanted::Merge { dirs, out } => return merge::merge(dirs, out),
    };
    match made {
        Ok(text) => output::result(&text, exit::OK),
        Err(why) => {
            output::message(&why);
            exit::USAGE
        }
    }
}

fn conformance(dir: &Path, implementation: &Path) -> Result<String, String> {
    let named = |why: String| format!("{}: {why}", implementation.display());
    let text = SizeLimit::CONFORMANCE.read_text(implementation).map_err(|e| e.to_string())?;
    let own: Implementation = parse_document(&text).map_err(named)?;
    own.validate().map_err(named)?;
    let run = SavedRun::load(dir).map_err(|e| format!("cannot judge: {e}"))?;
    let file = measured(&run, &run.report, own);
    let (shown, text) = (&file.results, file.to_yaml()?);
    output_files::check_writable(dir, CONFORMANCE_FILE)
        .and_then(|()| write_atomically(dir, CONFORMANCE_FILE, &text))
        .map_err(|e| format!("cannot write {CONFORMANCE_FILE}: {e}"))?;
    let levels = shown.levels.iter().map(|(level, own)| {
        let LevelCounts { passed, failed, skipped, unsupported } = own.counts;
        let cells = format_count((passed + failed + skipped + unsupported) as u64, "cell");
        format!("{level}: {}, {passed} of {cells} passed", serialized_name(&own.result))
    });
    let partial = shown.run.partial.iter().map(|why| format!("partial: {why}"));
    let place = format!("wrote {}", dir.join(CONFORMANCE_FILE).display());
    let gaps = file.coverage.iter().flat_map(gaps);
    Ok(levels.chain(partial).chain(gaps).chain([place]).collect::<Vec<_>>().join("\n"))
}

/// Lists the missing scenarios and the cells that do not count.
fn gaps(coverage: &Coverage) -> Vec<String> {
    const LISTED: usize = 10;
    let missing = coverage.missing.iter();
    let missing = missing.map(|(level, ids)| (format!("missing official {level} scenarios"), ids));
    let unofficial = ("unofficial or modified cells".to_owned(), &coverage.unofficial);
    let mut lines = Vec::new();
    for (heading, ids) in missing.chain([unofficial]).filter(|(_, ids)| !ids.is_empty()) {
        lines.push(format!("{heading}: {}", ids.len()));
        lines.extend(ids.iter().take(LISTED).map(|id| format!("  {}", id.escape_debug())));
        if ids.len() > LISTED {
            lines.push(format!("  and {} more, listed under `coverage`", ids.len() - LISTED));
        }
    }
    lines
}

/// The document of a run that was judged from the evidence in this directory.
///
/// # Errors
/// When the run's own record cannot be read.
pub fn shown(dir: &Path, report: &RunReport, own: Implementation) -> Result<Conformance, String> {
    let run = SavedRun::load(dir).map_err(|e| e.to_string())?;
    Ok(measured(&run, report, own).results)
}

pub(super) fn measured(run: &SavedRun, report: &RunReport, own: Implementation) -> ConformanceFile {
    let ran = fingerprints(run.parts.iter().map(|part| &part.evidence.plan));
    // A rerun keeps the scenarios of the run that it repeats.
    let revision = run.parts.iter().map(|part| part.revision).min().unwrap_or(run.revision);
    ConformanceFile::from_report(report, &ran, &run.plan_sha256(), revision, own)
}

fn compare(paths: &[PathBuf]) -> Result<String, String> {
    let read = |path: &PathBuf| {
        let named = |why: String| format!("{}: {why}", path.display());
        let text = SizeLimit::CONFORMANCE.read_text(path).map_err(|e| e.to_string())?;
        ConformanceFile::parse(&text).map(|file| file.results).map_err(named)
    };
    let documents: Vec<Conformance> = paths.iter().map(read).collect::<Result<_, _>>()?;
    Ok(comparison_table(&documents))
}
