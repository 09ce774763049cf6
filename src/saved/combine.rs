//! Combines the verdicts of shards and reruns into one report, regardless of their order.

use std::collections::{BTreeMap, BTreeSet};

use super::parts::Part;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::Outcome;
use crate::plan::LeftOut;
use crate::verdict::{self, CellReport, RunInfo, RunReport, Summary};

const SHARD: &str = "--shard";
/// Options that select a subset of a profile.
const SUBSET: [&str; 3] = ["--filter", "--without", "--only-controls"];
/// Options that select versions and repetitions.
const MATRIX: [&str; 5] = ["--set", "--clients", "--producer", "--pin", "--repeat"];

pub(crate) fn sort(parts: &mut [Part]) {
    parts.sort_by_cached_key(|part| (part.report.run.started.clone(), part.name.clone()));
}

/// By cell id, the result that counts and the index of its part. A later result replaces only an
/// inconclusive one, unless it is the first failure: a rerun must not hide a failure.
pub(crate) fn chosen(parts: &[Part]) -> BTreeMap<&str, (usize, &CellReport)> {
    let mut chosen = BTreeMap::new();
    for (index, part) in parts.iter().enumerate() {
        for cell in &part.report.cells {
            let known = chosen.entry(cell.id.as_str()).or_insert((index, cell));
            let is_new_failure = cell.outcome == Outcome::Fail && known.1.outcome != Outcome::Fail;
            if is_new_failure || known.1.outcome == Outcome::Inconclusive {
                *known = (index, cell);
            }
        }
    }
    chosen
}

pub(super) fn report(parts: &[Part], root_hash: String) -> Result<RunReport, String> {
    of_one_run(parts)?;
    let (first, others) = parts.split_first().ok_or("there is nothing to merge")?;
    let mut run = RunInfo { root_hash, ..first.report.run.clone() };
    for part in others {
        add(&mut run, &part.report.run);
    }
    run.command = command(parts);
    run.left_out.extend(missing(parts).into_iter().map(|word| LeftOut { word, cells: Vec::new() }));
    inherit_early_ends(&mut run, parts, keeps_early_end);
    let mut cells = Vec::new();
    for (index, cell) in chosen(parts).into_values() {
        let (part, mut cell) = (&parts[index], cell.clone());
        let own = cell.histories.iter_mut().map(|history| &mut history.path);
        let controls = cell.controls.iter_mut().map(|control| &mut control.history);
        for path in own.chain(controls).filter(|path| !path.is_empty()) {
            *path = format!("{}/{path}", part.folder());
        }
        cells.push(cell);
    }
    let summary = summary(parts, &cells);
    let crash_map = first.report.crash_map.clone().filter(|_| others.is_empty());
    Ok(RunReport { version: first.report.version, run, cells, summary, crash_map })
}

/// Sets the early end of a merged run from the parts of the results that `counts` selects.
pub(super) fn inherit_early_ends(
    run: &mut RunInfo,
    parts: &[Part],
    counts: fn(&Part, &CellReport) -> bool,
) {
    run.cancelled = false;
    run.stopped_after = None;
    for (index, cell) in chosen(parts).into_values() {
        let part = &parts[index];
        let RunInfo { cancelled, stopped_after, .. } = &part.report.run;
        if (*cancelled || stopped_after.is_some()) && counts(part, cell) {
            run.cancelled |= *cancelled;
            run.stopped_after = run.stopped_after.take().or_else(|| stopped_after.clone());
        }
    }
}

/// Only a rerun of the inconclusive cells makes up for an early end. It cannot if there were none,
/// or if a cell got its verdict from an incomplete chaos schedule.
fn keeps_early_end(part: &Part, cell: &CellReport) -> bool {
    cell.outcome == Outcome::Inconclusive
        || part.report.summary.inconclusive == 0
        || was_cut_short(part, cell)
}

fn was_cut_short(part: &Part, cell: &CellReport) -> bool {
    let planned = part.evidence.plan.cells.iter().find(|planned| planned.id == cell.id);
    let Some(planned) = planned else { return false };
    let repetitions = planned.rate.iter().flat_map(|rate| &rate.others);
    std::iter::once(&planned.subject).chain(repetitions).any(|unit| {
        let Some(Ok(path)) = part.evidence.files.get(unit) else { return false };
        let Ok(history) = History::read_global(path) else { return false };
        history.events().any(|event| matches!(event, Event::Interrupted {}))
    })
}

/// The totals of these results. A control that several parts needed ran, and counts, in each.
pub(crate) fn summary(parts: &[Part], cells: &[CellReport]) -> Summary {
    let chosen = chosen(parts);
    let results: BTreeMap<&String, &CellReport> = cells.iter().map(|c| (&c.id, c)).collect();
    let mut whole = Summary::default();
    for (index, part) in parts.iter().enumerate() {
        let mut plan = part.evidence.plan.clone();
        plan.cells.retain(|cell| chosen.get(cell.id.as_str()).is_some_and(|own| own.0 == index));
        let own = plan.cells.iter().filter_map(|cell| results.get(&cell.id).copied());
        sum(&mut whole, &verdict::summary(&plan, &own.cloned().collect::<Vec<_>>()));
    }
    whole
}

/// Parts of different runs would make a whole that was never run.
pub(crate) fn of_one_run(parts: &[Part]) -> Result<(), String> {
    for (before, part) in parts.iter().zip(parts.iter().skip(1)) {
        let (first, run) = (&before.report.run, &part.report.run);
        let seeds = (first.seed.to_string(), run.seed.to_string());
        for (what, one, other) in [
            ("suites", &first.suite_hash, &run.suite_hash),
            ("profile", &first.profile, &run.profile),
            ("ackproof", &first.ackproof, &run.ackproof),
            ("seed", &seeds.0, &seeds.1),
        ] {
            if one != other {
                let (before, part) = (before.dir.display(), part.dir.display());
                return Err(format!("{before} and {part} differ in {what}: {one}, {other}"));
            }
        }
    }
    Ok(())
}

/// The commands of the parts that are not reruns.
fn commands(parts: &[Part]) -> Vec<&[String]> {
    let mut seen: BTreeSet<&String> = BTreeSet::new();
    let mut commands = Vec::new();
    for Part { report, .. } in parts {
        let before = seen.len();
        seen.extend(report.cells.iter().map(|cell| &cell.id));
        if seen.len() > before {
            commands.push(report.run.command.as_slice());
        }
    }
    commands
}

/// Splits a command into these options, with their values, and the other words.
fn split<'a>(
    command: &'a [String],
    options: &[&str],
) -> (BTreeSet<(&'a str, &'a str)>, Vec<String>) {
    let (mut found, mut rest) = (BTreeSet::new(), Vec::new());
    let mut words = command.iter().map(String::as_str);
    while let Some(word) = words.next() {
        let (name, mut value) = word.split_once('=').unwrap_or((word, ""));
        if !options.contains(&name) {
            rest.push(word.to_owned());
            continue;
        }
        if name == word && name != "--only-controls" {
            value = words.next().unwrap_or_default();
        }
        found.insert((name, value));
    }
    (found, rest)
}

/// The command of the whole run. A conformance document is partial if it selects a subset, so
/// `--shard` is dropped only if all shards of the same selection are present.
fn command(parts: &[Part]) -> Vec<String> {
    let commands = commands(parts);
    let options = [SUBSET.as_slice(), MATRIX.as_slice()].concat();
    let selections: BTreeSet<_> = commands.iter().map(|own| split(own, &options).0).collect();
    let is_whole = selections.len() == 1 && missing(parts).is_empty();
    let narrowest =
        commands.iter().min_by_key(|own| split(own, &SUBSET).0.is_empty() && shard(own).is_none());
    let dropped: &[&str] = if is_whole { &["--out", SHARD] } else { &["--out"] };
    narrowest.map(|own| split(own, dropped).1).unwrap_or_default()
}

fn shard(command: &[String]) -> Option<(u32, u32)> {
    let (_, value) = split(command, &[SHARD]).0.pop_first()?;
    let (index, of) = value.split_once('/')?;
    Some((index.trim().parse().ok()?, of.trim().parse().ok()?))
}

/// The shards that the given ones imply and that are absent.
pub(crate) fn missing(parts: &[Part]) -> Vec<String> {
    let given: BTreeSet<(u32, u32)> = commands(parts).into_iter().filter_map(shard).collect();
    let numbers: BTreeSet<u32> = given.iter().map(|(_, of)| *of).collect();
    let all = numbers.into_iter().flat_map(|of| (1..=of).map(move |index| (index, of)));
    let missing = all.filter(|own| !given.contains(own));
    missing.map(|(index, of)| format!("shard {index}/{of}")).collect()
}

fn add(run: &mut RunInfo, part: &RunInfo) {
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

fn sum(whole: &mut Summary, part: &Summary) {
    let Summary { cells, pass, fail, inconclusive, known, unsupported, controls, controls_caught } =
        part;
    whole.cells += cells;
    whole.pass += pass;
    whole.fail += fail;
    whole.inconclusive += inconclusive;
    whole.known += known;
    whole.unsupported += unsupported;
    whole.controls += controls;
    whole.controls_caught += controls_caught;
}
