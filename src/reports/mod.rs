//! Renders a `RunReport` as JUnit, JSON, Markdown, HTML and console text, and writes the files.
//! Renderers only present verdicts: they run no checks and change no outcome.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use self::service::rehearsal::Rehearsal;
use self::service::result::ServiceResult;
use crate::verdict::RunReport;
use crate::verdict::series::TimeSeries;

mod acceptance;
pub(crate) mod audit;
mod broker_errors;
pub(crate) mod cell_progress;
pub(crate) mod checksum;
pub(crate) mod ci_log;
pub(crate) mod client_comparison;
pub(crate) mod command_result;
pub(crate) mod conformance;
pub(crate) mod console;
mod control_kinds;
mod crash_map;
pub(crate) mod diff;
pub(crate) mod html;
pub(crate) mod json;
pub(crate) mod junit;
pub(crate) mod logs;
mod long_runs;
pub(crate) mod markdown;
mod notices;
pub(crate) mod progress;
pub(crate) mod server_config;
pub(crate) mod service;
mod service_details;
pub(crate) mod status;
pub(crate) mod text;
pub(crate) mod time_left;
mod timeline;
mod upgrade_steps;
mod wording;

pub(crate) use wording::early_end_reason;

pub(crate) const JUNIT_FILE: &str = "junit.xml";
pub(crate) const JSON_FILE: &str = "report.json";
pub(crate) const SUMMARY_FILE: &str = "summary.md";
pub(crate) const HTML_FILE: &str = "index.html";

/// Diagnostics from the output directory. They are shown beside the verdicts and change none.
#[derive(Debug, Default)]
pub struct Diagnostics {
    /// Set if every cell tests a service.
    service: Option<ServiceResult>,
    logs: html::Logs,
    series: BTreeMap<String, TimeSeries>,
    services: BTreeMap<String, service_details::Service>,
    broker_errors: broker_errors::BrokerErrors,
}

impl Diagnostics {
    pub fn with_logs(logs: html::Logs) -> Self {
        Self { logs, ..Self::default() }
    }

    fn rehearsal(&self) -> Option<&Rehearsal> {
        self.service.as_ref()?.rehearsal.as_ref()
    }
}

type Renderer = fn(&RunReport, &Diagnostics, junit::TestNaming) -> io::Result<String>;

/// The name and renderer of each report file. A new format needs one module and one line here.
const FORMATS: [(&str, Renderer); 4] = [
    (JUNIT_FILE, junit::render),
    (JSON_FILE, |report, diagnostics, _| json::render(report, diagnostics.service.as_ref())),
    (SUMMARY_FILE, |report, diagnostics, _| Ok(markdown::render(report, diagnostics))),
    (HTML_FILE, |report, diagnostics, _| Ok(html::render(report, diagnostics))),
];

/// The names of the report files in the output directory.
pub(crate) fn file_names() -> impl Iterator<Item = &'static str> {
    FORMATS.iter().map(|(name, _)| *name)
}

/// Writes every report file atomically into `dir`, and creates `dir` if it is missing. `may_write`
/// can refuse each file.
///
/// # Errors
/// Returns the first error, with the file's name in its message. The other files are still written.
pub fn write_all(
    dir: &Path,
    report: &RunReport,
    service: Option<&ServiceResult>,
    naming: junit::TestNaming,
    may_write: fn(&Path, &str) -> io::Result<()>,
) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    let diagnostics = Diagnostics {
        service: service.cloned(),
        logs: logs::tails(dir, report),
        series: long_runs::read_series(dir, report),
        services: service_details::read_all(dir, report),
        broker_errors: broker_errors::BrokerErrors::read(dir, report),
    };
    let mut first_error = None;
    for (name, render) in FORMATS {
        let result = may_write(dir, name)
            .and_then(|()| render(report, &diagnostics, naming))
            .map(|text| match name {
                JSON_FILE => text,
                _ => checksum::append(text, &report.run.root_hash),
            })
            .and_then(|text| write_atomically(dir, name, &text));
        if let Err(error) = result {
            let message = format!("cannot write {name}: {error}");
            first_error.get_or_insert(io::Error::new(error.kind(), message));
        }
    }
    first_error.map_or(Ok(()), Err)
}

/// Writes `dir/name` through a temporary file and a rename, so that it is never half written, even
/// after a crash. On an error, the temporary file is removed.
pub(crate) fn write_atomically(dir: &Path, name: impl AsRef<Path>, text: &str) -> io::Result<()> {
    // `tempfile_in` would make the file private, and add its random name to errors.
    let mut partial = tempfile::Builder::new()
        .prefix(".")
        .suffix(".partial")
        .make_in(dir, |path| File::create_new(path))?;
    partial.as_file_mut().write_all(text.as_bytes())?;
    partial.as_file().sync_all()?;
    partial.persist(dir.join(name))?;
    // The rename is stored in the directory. Without this sync, a power failure could undo it.
    File::open(dir)?.sync_all()
}
