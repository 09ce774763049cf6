//! `ackproof report`: writes or compares conformance documents, or merges runs. A new document
//! contains only verdicts that were recomputed from the evidence.

pub(crate) mod merge;

use std::io;
use std::path::{Path, PathBuf};

use clap::Subcommand;

use super::{exit, output};
use crate::checks::format_count;
use crate::commands::runner::directory_lock::DirectoryLock;
use crate::commands::runner::output_files;
use crate::dependencies::bundled_with;
use crate::names::user_file::{self, FileKind, ReadError};
use crate::names::{Outcome, serialized_name};
use crate::plan::Plan;
use crate::reports::conformance::coverage::Coverage;
use crate::reports::conformance::file::{ParseError, comparison_table};
use crate::reports::conformance::profile_result::ProfileResult;
use crate::reports::conformance::standings::{Assessment, Standing};
use crate::reports::conformance::{
    CONFORMANCE_FILE, Conformance, Implementation, ImplementationError, LevelCounts, known_defects,
};
use crate::reports::html::conformance::{CONFORMANCE_PAGE, ConformancePage};
use crate::reports::text::escape_line;
use crate::reports::{checksum, write_atomically};
use crate::saved::EvidenceError;
use crate::saved::parts::SavedRun;
use crate::suite::loading::parse::{DocumentError, SerializeError, parse_document, to_yaml};
use crate::verdict::RunReport;

#[derive(Debug, Subcommand)]
pub(crate) enum ReportCommand {
    /// Write `conformance.yaml`, a verifiable statement of an implementation's results, and
    /// `conformance.html` for its readers.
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

#[derive(Debug, thiserror::Error)]
enum ReportError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("{}: {}", .0.display(), .1)]
    MalformedImplementation(PathBuf, DocumentError),
    #[error("{}: {}", .0.display(), .1)]
    InvalidImplementation(PathBuf, ImplementationError),
    #[error("{}: {}", .0.display(), .1)]
    InvalidDocument(PathBuf, ParseError),
    #[error("cannot judge: {0}")]
    Judge(#[from] EvidenceError),
    #[error(
        "cannot judge: {}",
        output::format_list("damaged evidence; rerun these cells and merge the results", .cells)
    )]
    DamagedEvidence { cells: Vec<String> },
    #[error(transparent)]
    Serialize(#[from] SerializeError),
    #[error("cannot write {name}: {error}")]
    Write { name: &'static str, error: io::Error },
}

/// Runs the subcommand and returns the exit code.
pub(crate) fn report(command: &ReportCommand) -> u8 {
    let result = match command {
        ReportCommand::Conformance { dir, implementation } => {
            write_conformance(dir, implementation)
        }
        ReportCommand::Compare { documents } => compare_documents(documents),
        ReportCommand::Merge { dirs, out } => return merge::merge(dirs, out),
    };
    match result {
        Ok(text) => output::print_result(&text, exit::OK),
        Err(error) => output::fail(exit::USAGE, error),
    }
}

/// Writes `conformance.yaml` into the run's directory, and returns a summary.
fn write_conformance(dir: &Path, implementation_file: &Path) -> Result<String, ReportError> {
    let text = user_file::read_text(implementation_file, FileKind::CONFORMANCE)?;
    let implementation: Implementation = parse_document(&text)
        .map_err(|error| ReportError::MalformedImplementation(implementation_file.into(), error))?;
    implementation
        .validate()
        .map_err(|error| ReportError::InvalidImplementation(implementation_file.into(), error))?;
    let _lock = DirectoryLock::acquire(dir)?;
    let run = SavedRun::load(dir)?;
    let damaged = run.damaged_cells();
    if !damaged.is_empty() {
        return Err(ReportError::DamagedEvidence { cells: damaged });
    }
    let file = conformance_file(&run, &run.report, implementation);
    let page = conformance_page(&file, &run);
    let page_text = checksum::append(page.render(), &run.report.run.root_hash);
    let documents = [(CONFORMANCE_FILE, to_yaml(&file)?), (CONFORMANCE_PAGE, page_text)];
    for (name, text) in &documents {
        output_files::check_writable(dir, name)
            .and_then(|()| write_atomically(dir, name, text))
            .map_err(|error| ReportError::Write { name, error })?;
    }
    let mut lines = if file.profile_results.is_empty() { level_summary(&file) } else { Vec::new() };
    for (subject, result) in &file.profile_results {
        lines.extend(profile_summary(&file.run.profile, subject, result));
    }
    for (step, report) in &file.durability {
        lines.push(format!("durability, {step}: {}", escape_line(&report.to_string())));
    }
    for feature in file.defective_features() {
        for defect in file.defects_of(feature) {
            lines.push(format!("known in {feature}: {} ({})", defect.id, defect.describe_harm()));
        }
    }
    lines.extend(failures(&run.report, &page.assessment));
    lines.extend(documents.map(|(name, _)| format!("wrote {}", dir.join(name).display())));
    Ok(lines.join("\n"))
}

/// The failed features, clauses and cells.
fn failures(report: &RunReport, assessment: &Assessment) -> Vec<String> {
    let mut lines = Vec::new();
    for (kind, all) in [("features", &assessment.features), ("clauses", &assessment.clauses)] {
        let failed = all.iter().filter(|(_, grounds)| grounds.standing == Standing::Failed);
        let names = Vec::from_iter(failed.map(|(name, _)| one_line(name)));
        lines.extend((!names.is_empty()).then(|| format!("failed {kind}: {}", names.join(", "))));
    }
    let failed = report.cells.iter().filter(|cell| cell.outcome == Outcome::Fail);
    lines.extend(failed.map(|cell| format!("failed: {}", one_line(&cell.id))));
    lines
}

fn profile_summary(profile: &str, subject: &str, result: &ProfileResult) -> Vec<String> {
    let mut lines = vec![format!("{profile}, {}", one_line(subject))];
    for (name, value) in result.rows() {
        lines.push(format!("  {name}: {}", one_line(&value)));
    }
    for reason in &result.partial {
        lines.push(format!("  partial: {}", one_line(reason)));
    }
    lines
}

/// Names come from the run's plan, and could contain control characters.
fn one_line(text: &str) -> String {
    text.escape_debug().to_string()
}

fn level_summary(file: &Conformance) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, level) in &file.levels {
        let LevelCounts { passed, failed, skipped, unsupported } = level.counts;
        let cells = format_count((passed + failed + skipped + unsupported) as u64, "cell");
        let result = serialized_name(&level.result);
        lines.push(format!("{name}: {result}, {passed} of {cells} passed"));
    }
    lines.extend(file.run.partial.iter().map(|reason| format!("partial: {reason}")));
    lines.extend(file.coverage.iter().flat_map(coverage_gaps));
    lines
}

/// Lists the missing scenarios and the cells that do not count.
fn coverage_gaps(coverage: &Coverage) -> Vec<String> {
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

/// The conformance results of a report that was judged from the evidence in `dir`.
pub fn conformance_results(
    dir: &Path,
    report: &RunReport,
    implementation: Implementation,
) -> Result<Conformance, EvidenceError> {
    let run = SavedRun::load(dir)?;
    Ok(conformance_file(&run, report, implementation))
}

pub(crate) fn conformance_file(
    run: &SavedRun,
    report: &RunReport,
    implementation: Implementation,
) -> Conformance {
    let plans = plans_of(run);
    let revision = run.oldest_revision();
    let file =
        Conformance::from_report(report, &plans, &run.plan_sha256(), revision, implementation);
    Conformance { known_defects: known_defects::find(&file, &plans, bundled_with), ..file }
}

pub(crate) fn conformance_page<'a>(
    file: &'a Conformance,
    run: &'a SavedRun,
) -> ConformancePage<'a> {
    let unofficial = file.coverage.clone().unwrap_or_default().unofficial;
    let assessment = Assessment::of(&run.report, &unofficial, run.oldest_revision());
    ConformancePage { file, report: &run.report, assessment, plans: plans_of(run) }
}

fn plans_of(run: &SavedRun) -> Vec<&Plan> {
    run.parts.iter().map(|part| &part.evidence.plan).collect()
}

fn compare_documents(paths: &[PathBuf]) -> Result<String, ReportError> {
    let mut documents = Vec::new();
    for path in paths {
        let text = user_file::read_text(path, FileKind::CONFORMANCE)?;
        let file = Conformance::parse(&text)
            .map_err(|error| ReportError::InvalidDocument(path.clone(), error))?;
        documents.push(file);
    }
    Ok(comparison_table(&documents))
}
