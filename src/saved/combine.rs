//! Combines the verdicts of shards and reruns into one report, regardless of their order.

use std::collections::{BTreeMap, BTreeSet};

use super::parts::RunPart;
use super::shards;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::Outcome;
use crate::plan::ExcludedCells;
use crate::verdict::clients::RunClients;
use crate::verdict::{self, CellReport, RunInfo, RunReport, Summary};

const SHARD: &str = "--shard";
/// Options that select a subset of a profile.
const SUBSET: [&str; 3] = ["--filter", "--without", "--only-controls"];
/// Options that select versions and repetitions.
const MATRIX: [&str; 5] = ["--set", "--clients", "--producer", "--pin", "--repeat"];

#[derive(Debug, thiserror::Error)]
pub(crate) enum MergeError {
    #[error("there is nothing to merge")]
    NoParts,
    #[error("{} differ in {setting}: {}", .dirs.join(" and "), .values.join(", "))]
    OtherRun { dirs: [String; 2], setting: &'static str, values: [String; 2] },
    #[error("the parts define {0} differently; rerun each folder in parts/ separately")]
    ConflictingUnit(String),
}

pub(crate) fn sort_by_start(parts: &mut [RunPart]) {
    parts.sort_by_cached_key(|part| (part.report.run.started.clone(), part.name.clone()));
}

/// By cell id, the result that counts and the index of its part. A later result replaces only an
/// inconclusive one, unless it is the first failure: a rerun must not hide a failure.
pub(crate) fn effective_results(parts: &[RunPart]) -> BTreeMap<&str, (usize, &CellReport)> {
    let mut results = BTreeMap::new();
    for (index, part) in parts.iter().enumerate() {
        for cell in &part.report.cells {
            let current = results.entry(cell.id.as_str()).or_insert((index, cell));
            let earlier = current.1.outcome;
            let is_new_failure = cell.outcome == Outcome::Fail && earlier != Outcome::Fail;
            if is_new_failure || earlier == Outcome::Inconclusive {
                *current = (index, cell);
            }
        }
    }
    results
}

pub(super) fn merged_report(parts: &[RunPart], root_hash: String) -> Result<RunReport, MergeError> {
    require_same_run(parts)?;
    let (first, rest) = parts.split_first().ok_or(MergeError::NoParts)?;
    let mut run = RunInfo { root_hash, ..first.report.run.clone() };
    for part in rest {
        add_run_info(&mut run, &part.report.run);
    }
    run.command = merged_command(parts);
    run.left_out.extend(
        missing_shards(parts).into_iter().map(|word| ExcludedCells { word, cells: Vec::new() }),
    );
    inherit_early_ends(&mut run, parts);
    let mut cells = Vec::new();
    for (index, cell) in effective_results(parts).into_values() {
        let mut cell = cell.clone();
        let histories = cell.histories.iter_mut().map(|history| &mut history.path);
        let controls = cell.controls.iter_mut().map(|control| &mut control.history);
        for path in histories.chain(controls).filter(|path| !path.is_empty()) {
            *path = format!("{}/{path}", parts[index].folder());
        }
        cells.push(cell);
    }
    let summary = summary(parts, &cells);
    let crash_map = first.report.crash_map.clone().filter(|_| rest.is_empty());
    let clients = RunClients::merge(parts.iter().map(|part| &part.report.clients));
    Ok(RunReport { version: first.report.version, run, cells, summary, crash_map, clients })
}

/// Sets `cancelled` and `stopped_after` from the parts whose early end no rerun has made up for.
fn inherit_early_ends(run: &mut RunInfo, parts: &[RunPart]) {
    run.cancelled = false;
    run.stopped_after = None;
    for (index, cell) in effective_results(parts).into_values() {
        let part = &parts[index];
        let RunInfo { cancelled, stopped_after, .. } = &part.report.run;
        if (*cancelled || stopped_after.is_some()) && keeps_early_end(part, cell) {
            run.cancelled |= *cancelled;
            run.stopped_after = run.stopped_after.take().or_else(|| stopped_after.clone());
        }
    }
}

/// Only a rerun of the inconclusive cells makes up for an early end. It cannot if there were none,
/// or if a cell got its verdict from an incomplete chaos schedule.
fn keeps_early_end(part: &RunPart, cell: &CellReport) -> bool {
    cell.outcome == Outcome::Inconclusive
        || part.report.summary.inconclusive == 0
        || was_interrupted(part, cell)
}

fn was_interrupted(part: &RunPart, cell: &CellReport) -> bool {
    let planned = part.evidence.plan.cells.iter().find(|planned| planned.id == cell.id);
    let Some(planned) = planned else { return false };
    planned.subject_ids().any(|unit| {
        let Some(Ok(path)) = part.evidence.files.get(unit) else { return false };
        let Ok(history) = History::read_global(path) else { return false };
        history.events().any(|event| matches!(event, Event::Interrupted {}))
    })
}

/// The totals of these results. A control that several parts needed ran, and counts, in each.
pub(crate) fn summary(parts: &[RunPart], cells: &[CellReport]) -> Summary {
    let sources = effective_results(parts);
    let cells_by_id: BTreeMap<_, _> = cells.iter().map(|cell| (&cell.id, cell)).collect();
    let mut total = Summary::default();
    for (index, part) in parts.iter().enumerate() {
        let is_from_part = |id: &str| sources.get(id).is_some_and(|(source, _)| *source == index);
        let mut planned = part.evidence.plan.cells.clone();
        planned.retain(|cell| is_from_part(&cell.id));
        let results = planned.iter().filter_map(|cell| cells_by_id.get(&cell.id).copied());
        add_summary(&mut total, &verdict::summarize(&planned, &Vec::from_iter(results.cloned())));
    }
    total
}

/// Rejects parts of different runs, whose merged report would describe a run that never happened.
pub(crate) fn require_same_run(parts: &[RunPart]) -> Result<(), MergeError> {
    for (previous, part) in parts.iter().zip(parts.iter().skip(1)) {
        let left = &previous.report.run;
        let right = &part.report.run;
        for (setting, left_value, right_value) in [
            (
                "suites",
                shards::suite_identity(previous, parts),
                shards::suite_identity(part, parts),
            ),
            ("profile", &left.profile, &right.profile),
            ("ackproof", &left.ackproof, &right.ackproof),
            ("seed", &left.seed.to_string(), &right.seed.to_string()),
        ] {
            if left_value != right_value {
                let dirs = [previous, part].map(|one| one.dir.display().to_string());
                let values = [left_value.clone(), right_value.clone()];
                return Err(MergeError::OtherRun { dirs, setting, values });
            }
        }
    }
    Ok(())
}

/// The commands of the parts that are not reruns.
fn original_commands(parts: &[RunPart]) -> Vec<&[String]> {
    let mut cell_ids: BTreeSet<&String> = BTreeSet::new();
    let mut commands = Vec::new();
    for part in parts {
        let report = &part.report;
        let count_before = cell_ids.len();
        cell_ids.extend(report.cells.iter().map(|cell| &cell.id));
        if cell_ids.len() > count_before || shards::options_hash(part).is_some() {
            commands.push(report.run.command.as_slice());
        }
    }
    commands
}

/// Splits a command into these options, with their values, and the other arguments.
fn extract_options<'a>(
    command: &'a [String],
    names: &[&str],
) -> (BTreeSet<(&'a str, &'a str)>, Vec<String>) {
    let mut options = BTreeSet::new();
    let mut rest = Vec::new();
    let mut args = command.iter().map(String::as_str);
    while let Some(arg) = args.next() {
        let (name, mut value) = arg.split_once('=').unwrap_or((arg, ""));
        if !names.contains(&name) {
            rest.push(arg.to_owned());
            continue;
        }
        if name == arg && name != "--only-controls" {
            value = args.next().unwrap_or_default();
        }
        options.insert((name, value));
    }
    (options, rest)
}

/// The command of the whole run. A conformance document is partial if it selects a subset, so
/// `--shard` is dropped only if all shards of the same selection are present.
fn merged_command(parts: &[RunPart]) -> Vec<String> {
    let commands = original_commands(parts);
    let selectors = [SUBSET.as_slice(), MATRIX.as_slice()].concat();
    let selections: BTreeSet<_> =
        commands.iter().map(|command| extract_options(command, &selectors).0).collect();
    let is_complete = selections.len() == 1 && missing_shards(parts).is_empty();
    let selects_all = |command: &[String]| {
        extract_options(command, &SUBSET).0.is_empty() && shard_of(command).is_none()
    };
    let narrowest = commands.iter().min_by_key(|command| selects_all(command));
    let dropped: &[&str] = if is_complete { &["--out", SHARD] } else { &["--out"] };
    narrowest.map(|command| extract_options(command, dropped).1).unwrap_or_default()
}

/// The index and count in `--shard INDEX/COUNT`.
fn shard_of(command: &[String]) -> Option<(u32, u32)> {
    let (_, value) = extract_options(command, &[SHARD]).0.pop_first()?;
    let (index, count) = value.split_once('/')?;
    Some((index.trim().parse().ok()?, count.trim().parse().ok()?))
}

/// Whether both parts may have the same scenario, because they are different shards of `try`.
pub(crate) fn may_overlap(first: &RunPart, second: &RunPart) -> bool {
    [first, second].iter().all(|part| shards::options_hash(part).is_some())
        && shard_of(&first.report.run.command) != shard_of(&second.report.run.command)
}

/// The shards that are absent, according to the shard counts of those that are present. If there is
/// none, the scenarios that no shard has run.
pub(crate) fn missing_shards(parts: &[RunPart]) -> Vec<String> {
    let present: BTreeSet<_> = original_commands(parts).into_iter().filter_map(shard_of).collect();
    let counts: BTreeSet<u32> = present.iter().map(|(_, count)| *count).collect();
    let shards = counts.into_iter().flat_map(|count| (1..=count).map(move |index| (index, count)));
    let absent = shards.filter(|shard| !present.contains(shard));
    let missing: Vec<String> =
        absent.map(|(index, count)| format!("shard {index}/{count}")).collect();
    if !missing.is_empty() {
        return missing;
    }
    shards::lost_scenarios(parts).into_iter().map(|id| format!("`try --only {id}`")).collect()
}

fn add_run_info(run: &mut RunInfo, part: &RunInfo) {
    run.id = format!("{}, {}", run.id, part.id);
    run.duration_ms = run.duration_ms.max(part.duration_ms);
    run.strict |= part.strict;
    for entry in &part.left_out {
        if !run.left_out.contains(entry) {
            run.left_out.push(entry.clone());
        }
    }
    for server in &part.servers {
        if !run.servers.iter().any(|known| known.digest == server.digest) {
            run.servers.push(server.clone());
        }
    }
    run.workers.extend_from_slice(&part.workers);
}

fn add_summary(total: &mut Summary, part: &Summary) {
    let Summary { cells, pass, fail, inconclusive, known, unsupported, controls, controls_caught } =
        part;
    total.cells += cells;
    total.pass += pass;
    total.fail += fail;
    total.inconclusive += inconclusive;
    total.known += known;
    total.unsupported += unsupported;
    total.controls += controls;
    total.controls_caught += controls_caught;
}
