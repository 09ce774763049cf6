//! Reads what the HTML report shows of a service besides its verdicts: its name from the plan, and
//! the last lines of its output.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use super::service::evidence::subject_of;
use super::text::{escape_line, escape_line_max};
use super::{logs, wording};
use crate::evidence::event::Process;
use crate::evidence::limits::MAX_DOCUMENT_MIB;
use crate::evidence::secrets::redact;
use crate::names::Role;
use crate::names::erased;
use crate::plan::{Plan, Unit};
use crate::suite::definition::program_arguments::is_withheld;
use crate::verdict::command::shell_line;
use crate::verdict::{CellReport, RunReport};

/// Enough to reach back beyond a Java stack trace.
const TAIL_BYTES: u64 = 32 * 1024;
const LINES_PER_STREAM: usize = 8;
const MAX_LINE_CHARS: usize = 240;
/// Of more processes, the first and the last ones are shown.
const MAX_PROCESSES: usize = 6;
const MAX_NAME_CHARS: usize = 60;

/// The service that a cell tested.
#[derive(Debug)]
pub(super) struct Service {
    /// Its image and command.
    pub name: String,
    /// Empty unless the cell failed or is inconclusive.
    pub output: Vec<ProcessOutput>,
}

impl Service {
    /// The name, escaped and shortened for a heading.
    pub(super) fn title(&self) -> String {
        escape_line_max(&self.name, MAX_NAME_CHARS)
    }
}

#[derive(Debug)]
pub(super) struct ProcessOutput {
    pub process: String,
    /// `stdout` or `stderr`.
    pub stream: &'static str,
    /// Escaped and shortened.
    pub lines: Vec<String>,
}

/// By cell id. A cell without a service has no entry.
pub(super) fn read_all(dir: &Path, report: &RunReport) -> BTreeMap<String, Service> {
    let mut plans_by_shard = BTreeMap::new();
    let mut services = BTreeMap::new();
    for cell in &report.cells {
        let shard = logs::shard_prefix(cell);
        let plan = plans_by_shard.entry(shard).or_insert_with(|| plan_with_services(dir, shard));
        let Some(unit) = plan.as_ref().and_then(|plan| subject_of(plan, cell)) else { continue };
        let Some(name) = service_name(unit) else { continue };
        let needs_output = wording::is_problem(cell) && !wording::was_interrupted(cell);
        let output = if needs_output { read_output(dir, cell, unit) } else { Vec::new() };
        services.insert(cell.id.clone(), Service { name, output });
    }
    services
}

fn plan_with_services(dir: &Path, shard: &str) -> Option<Plan> {
    let path = logs::file_inside(dir, &format!("{shard}plan.json"))?;
    // `shard` comes from a path in `run.json`, so this need not be the plan that was judged.
    if path.metadata().ok()?.len() > MAX_DOCUMENT_MIB * 1024 * 1024 {
        return None;
    }
    let text = fs::read_to_string(path).ok()?;
    // Most large plans have no service, and need not be parsed again.
    if !text.contains("\"program\"") {
        return None;
    }
    erased::from_json(&text).ok()
}

/// The image and the command of the consumer, or else of another service.
pub(super) fn service_name(unit: &Unit) -> Option<String> {
    let services = unit.workers.values().filter(|worker| worker.program.is_some());
    let program = services.min_by_key(|worker| worker.role != Role::Consumer)?.program.as_ref()?;
    let compose_service = program.compose.iter().map(|compose| &compose.service);
    let command = program.command.iter().filter(|word| !is_withheld(word));
    let words = compose_service.chain(&program.image).chain(command);
    let words: Vec<String> = words.map(|word| without_directory(word).to_owned()).collect();
    Some(redact(&shell_line(&words)).into_owned())
}

/// An absolute path would fill a heading before the name of the program begins.
fn without_directory(word: &str) -> &str {
    let is_absolute_path = word.starts_with('/') && !word.contains(char::is_whitespace);
    match word.rsplit_once('/') {
        Some((_, file_name)) if is_absolute_path && !file_name.is_empty() => file_name,
        _ => word,
    }
}

fn read_output(dir: &Path, cell: &CellReport, unit: &Unit) -> Vec<ProcessOutput> {
    let Some(folder) = logs::unit_folder(cell) else { return Vec::new() };
    let mut output = Vec::new();
    for process in processes_with_logs(&dir.join(&folder), unit) {
        for stream in ["stdout", "stderr"] {
            let path = format!("{folder}/{}-{}.{stream}", process.worker, process.incarnation);
            if let Some(tail) = logs::read_tail(dir, path, TAIL_BYTES) {
                let lines = last_lines(&tail.text);
                output.push(ProcessOutput { process: process.to_string(), stream, lines });
            }
        }
    }
    output
}

/// The processes of services that have a log in this folder, by worker and then by age.
fn processes_with_logs(folder: &Path, unit: &Unit) -> Vec<Process> {
    let is_service = |process: &Process| {
        unit.workers.iter().any(|(name, spec)| spec.program.is_some() && process.belongs_to(name))
    };
    let file_names = logs::sorted_file_names(folder);
    let mut processes: Vec<Process> =
        file_names.iter().filter_map(|name| process_of_log(name)).filter(is_service).collect();
    processes.sort();
    processes.dedup();
    let count = processes.len();
    if count > MAX_PROCESSES {
        processes.drain(MAX_PROCESSES / 2..count - MAX_PROCESSES / 2);
    }
    processes
}

fn process_of_log(file_name: &str) -> Option<Process> {
    let (stem, _) = file_name.rsplit_once('.')?;
    let (worker, incarnation) = stem.rsplit_once('-')?;
    Some(Process { worker: worker.to_owned(), incarnation: incarnation.parse().ok()? })
}

/// The last lines, without the frames of a stack trace, which would displace its message.
fn last_lines(text: &str) -> Vec<String> {
    let lines: Vec<&str> =
        text.lines().filter(|line| !line.trim().is_empty() && !is_stack_frame(line)).collect();
    let last = &lines[lines.len().saturating_sub(LINES_PER_STREAM)..];
    last.iter().map(|line| shown_line(line)).collect()
}

pub(super) fn is_stack_frame(line: &str) -> bool {
    line.starts_with([' ', '\t']) && line.trim_start().starts_with("at ")
}

/// A log line, escaped and shortened.
pub(super) fn shown_line(line: &str) -> String {
    escape_line(&without_middle(&line.replace('\t', "    ")))
}

/// Shortens a long line. Its end can be the last output before a crash.
fn without_middle(line: &str) -> String {
    let chars: Vec<char> = line.chars().collect();
    if chars.len() <= MAX_LINE_CHARS {
        return line.to_owned();
    }
    let start: String = chars[..MAX_LINE_CHARS / 2].iter().collect();
    let end: String = chars[chars.len() - MAX_LINE_CHARS / 2..].iter().collect();
    format!("{start} … {end}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stack_trace_does_not_displace_its_message() {
        let earlier = "polling\n".repeat(20);
        let frames = "\tat com.example.Billing.handle(Billing.java:7)\n".repeat(50);
        let lines = last_lines(&format!("{earlier}SQLException: deadlock\n{frames}\nexiting"));
        assert_eq!(lines.len(), LINES_PER_STREAM);
        assert_eq!(lines[5..], ["polling", "SQLException: deadlock", "exiting"]);
    }

    #[test]
    fn a_long_last_line_keeps_its_end() {
        let lines = last_lines(&format!("ERROR {} out of memory", "é".repeat(5000)));
        assert!(lines[0].starts_with("ERROR é") && lines[0].ends_with("é out of memory"));
        assert_eq!(lines[0].chars().count(), MAX_LINE_CHARS + " … ".chars().count());
    }

    #[test]
    fn only_absolute_paths_lose_their_directory() {
        assert_eq!(without_directory("/opt/venv/bin/python"), "python");
        for word in ["target/app.jar", "example/billing:1.2", "/data/", "/bin/a | /bin/b"] {
            assert_eq!(without_directory(word), word);
        }
    }
}
