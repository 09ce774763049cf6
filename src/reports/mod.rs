//! Reports: a `RunReport` becomes files for machines and people, one renderer a file.
//! Verdicts come in, complete and final; JUnit, JSON, Markdown, HTML, console text come out.
//! A renderer must never judge, reorder outcomes, read a history, or leave a half-written file.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use crate::verdict::RunReport;
use crate::verdict::series::Series;

mod broker_errors;
mod cell_progress;
pub mod conformance;
pub mod console;
mod control_kinds;
mod crash_map;
pub mod diff;
pub mod divergence;
pub mod html;
pub mod json;
pub mod junit;
pub mod logs;
mod long_runs;
pub mod markdown;
pub mod progress;
pub(crate) mod status;
mod story;
mod text;

#[cfg(feature = "servers")]
pub(crate) use story::early_end;

/// Name of the JUnit report below the output directory.
pub const JUNIT: &str = "junit.xml";
/// Name of the report document below the output directory.
pub const JSON: &str = "report.json";
/// Name of the summary for people below the output directory.
pub const SUMMARY: &str = "summary.md";
/// Name of the page for people below the output directory.
pub const PAGE: &str = "index.html";

/// Diagnostics from the output directory. They are shown beside the verdicts and change none.
#[derive(Debug, Default)]
struct Diagnostics {
    logs: html::Logs,
    series: BTreeMap<String, Series>,
    errors: broker_errors::BrokerErrors,
}

/// A renderer: the whole report and its diagnostics in, the text of one file out.
type Renderer = fn(&RunReport, &Diagnostics, junit::Names) -> io::Result<String>;

/// Every report file. Adding a format is one file and one line here.
const FORMATS: [(&str, Renderer); 4] = [
    (JUNIT, |report, _, names| junit::render_named(report, names)),
    (JSON, |report, _, _| json::render(report)),
    (SUMMARY, |report, more, _| Ok(markdown::render_with(report, more))),
    (PAGE, |report, more, _| Ok(html::render_with(report, more))),
];

/// Names of all report files.
pub fn files() -> impl Iterator<Item = &'static str> {
    FORMATS.iter().map(|(name, _)| *name)
}

/// Writes every report file into `dir`, which is created where it is missing.
///
/// A file appears complete or not at all (temporary file in the same directory, then a rename), and
/// one that cannot be written does not keep the others from being written.
///
/// # Errors
/// The first one met, with the file's name in its message.
pub fn write_all(dir: &Path, report: &RunReport) -> io::Result<()> {
    write_named(dir, report, junit::Names::Versioned, |_, _| Ok(()))
}

/// Like [`write_all`], with a choice of JUnit test names and a check before each file.
pub(crate) fn write_named(
    dir: &Path,
    report: &RunReport,
    names: junit::Names,
    may_write: fn(&Path, &str) -> io::Result<()>,
) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    let diagnostics = Diagnostics {
        logs: logs::tails(dir, report),
        series: long_runs::series(dir, report),
        errors: broker_errors::BrokerErrors::read(dir, report),
    };
    let mut first_error = None;
    for (name, render) in FORMATS {
        let written = may_write(dir, name)
            .and_then(|()| render(report, &diagnostics, names))
            .and_then(|text| write_atomically(dir, name, &text));
        if let Err(error) = written {
            let named = io::Error::new(error.kind(), format!("cannot write {name}: {error}"));
            first_error.get_or_insert(named);
        }
    }
    first_error.map_or(Ok(()), Err)
}

/// Puts `text` under `dir/name` in one step, for every reader and for every crash.
///
/// # Errors
/// When it cannot be written; nothing is left behind then.
pub fn write_atomically(dir: &Path, name: &str, text: &str) -> io::Result<()> {
    let partial = dir.join(format!(".{name}.partial"));
    let done = fill(&partial, text).and_then(|()| fs::rename(&partial, dir.join(name)));
    if done.is_err() {
        // The first cause counts: a leftover that cannot be removed either must not hide it.
        let _ = fs::remove_file(&partial);
        return done;
    }
    // The rename itself is in the directory; without this a power cut could undo it.
    File::open(dir)?.sync_all()
}

fn fill(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::create(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}
