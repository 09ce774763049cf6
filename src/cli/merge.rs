//! `ackproof report merge`: the parts of a run that was spread over several machines as one report.
//! Output directories of the parts come in; one set of reports, judged from all of them, comes out.
//! It must never pass over a part that is missing, nor take the same cell from two of them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use super::{evidence, exit, output};
use crate::evidence::seal::root_hash;
use crate::plan::LeftOut;
use crate::verdict::{RunReport, Summary};

/// Names that a complaint lists.
const NAMED: usize = 5;

/// Merges the parts and writes the reports into `out`.
pub fn merge(dirs: &[PathBuf], out: &Path) -> u8 {
    match merged(dirs, out) {
        Ok((report, missing)) => {
            let code = output::report(&report, out);
            if missing.is_empty() {
                return code;
            }
            output::message(&format!("incomplete run, missing: {}", missing.join(", ")));
            if code == exit::OK { exit::INCONCLUSIVE } else { code }
        }
        Err(why) => {
            output::message(&format!("cannot merge: {why}"));
            exit::USAGE
        }
    }
}

fn merged(dirs: &[PathBuf], out: &Path) -> Result<(RunReport, Vec<String>), String> {
    if out.join(evidence::PLAN).exists() {
        return Err(format!("{} already contains a run; use a different --out", out.display()));
    }
    std::fs::create_dir_all(out).map_err(|e| format!("{}: {e}", out.display()))?;
    let mut parts = Vec::new();
    for dir in dirs {
        let mut report = evidence::judge(dir).map_err(|e| e.to_string())?;
        let way = way(out, dir).map_err(|e| format!("{}: {e}", dir.display()))?;
        for cell in &mut report.cells {
            let own = cell.histories.iter_mut().map(|history| &mut history.path);
            let controls = cell.controls.iter_mut().map(|control| &mut control.history);
            for path in own.chain(controls).filter(|path| !path.is_empty()) {
                *path = format!("{way}/{path}");
            }
        }
        parts.push((way, report));
    }
    of_one_run(&parts)?;
    without_overlap(&parts)?;
    let missing = missing(&parts);
    let hashes: Vec<(String, String)> =
        parts.iter().map(|(way, report)| (way.clone(), report.run.root_hash.clone())).collect();
    let mut reports = parts.into_iter().map(|(_, report)| report);
    let mut report = reports.next().ok_or("there is nothing to merge")?;
    reports.for_each(|part| add(&mut report, part));
    let absent = missing.iter().map(|part| LeftOut { word: part.clone(), cells: Vec::new() });
    report.run.left_out.extend(absent);
    report.run.root_hash = root_hash(&hashes);
    output::write_reports(out, &report).map_err(|e| format!("cannot write reports: {e}"))?;
    Ok((report, missing))
}

/// The way from one folder to another, as links in a page take it.
fn way(from: &Path, to: &Path) -> std::io::Result<String> {
    let (from, to) = (from.canonicalize()?, to.canonicalize()?);
    let shared = from.components().zip(to.components()).take_while(|(a, b)| a == b).count();
    let up = from.components().skip(shared).map(|_| "..".to_owned());
    let down = to
        .components()
        .skip(shared)
        .map(|own: Component<'_>| own.as_os_str().to_string_lossy().into_owned());
    Ok(up.chain(down).collect::<Vec<_>>().join("/"))
}

/// Parts of different runs would make a whole that nobody has run.
fn of_one_run(parts: &[(String, RunReport)]) -> Result<(), String> {
    let Some((first_way, RunReport { run: first, .. })) = parts.first() else { return Ok(()) };
    for (way, RunReport { run, .. }) in parts {
        let seeds = (first.seed.to_string(), run.seed.to_string());
        for (what, one, other) in [
            ("suites", &first.suite_hash, &run.suite_hash),
            ("profile", &first.profile, &run.profile),
            ("ackproof", &first.ackproof, &run.ackproof),
            ("seed", &seeds.0, &seeds.1),
        ] {
            if one != other {
                return Err(format!("{first_way} and {way} differ in {what}: {one}, {other}"));
            }
        }
    }
    Ok(())
}

fn without_overlap(parts: &[(String, RunReport)]) -> Result<(), String> {
    let mut seen: BTreeMap<&str, &str> = BTreeMap::new();
    let mut twice = Vec::new();
    for (way, report) in parts {
        for cell in &report.cells {
            if let Some(first) = seen.insert(&cell.id, way) {
                twice.push(format!("{} is in both {first} and {way}", cell.id));
            }
        }
    }
    match twice.len() {
        0 => Ok(()),
        n if n > NAMED => {
            Err(format!("{}; and {} more", twice[..NAMED].join("; "), twice.len() - NAMED))
        }
        _ => Err(twice.join("; ")),
    }
}

/// `2/5`, as the command line of a part had it.
fn shard(command: &[String]) -> Option<(u32, u32)> {
    const OPTION: &str = "--shard";
    let at = command.iter().position(|word| word.split('=').next() == Some(OPTION))?;
    let value = command[at].split_once('=').map(|(_, value)| value);
    let (index, of) = value.or_else(|| Some(command.get(at + 1)?.as_str()))?.split_once('/')?;
    Some((index.parse().ok()?, of.parse().ok()?))
}

/// Shards that the given ones speak of, and that are not there.
fn missing(parts: &[(String, RunReport)]) -> Vec<String> {
    let given: BTreeSet<(u32, u32)> =
        parts.iter().filter_map(|(_, report)| shard(&report.run.command)).collect();
    let numbers: BTreeSet<u32> = given.iter().map(|(_, of)| *of).collect();
    let all = numbers.into_iter().flat_map(|of| (1..=of).map(move |index| (index, of)));
    let missing = all.filter(|own| !given.contains(own));
    missing.map(|(index, of)| format!("shard {index}/{of}")).collect()
}

/// Adds another part to what is there.
fn add(whole: &mut RunReport, part: RunReport) {
    whole.cells.extend(part.cells);
    sum(&mut whole.summary, &part.summary);
    let (run, own) = (&mut whole.run, part.run);
    run.id = format!("{}, {}", run.id, own.id);
    run.started = run.started.clone().min(own.started);
    run.duration_ms = run.duration_ms.max(own.duration_ms);
    run.cancelled |= own.cancelled;
    run.strict |= own.strict;
    run.stopped_after = run.stopped_after.take().or(own.stopped_after);
    run.left_out.extend(own.left_out);
    for server in own.servers {
        if !run.servers.iter().any(|known| known.digest == server.digest) {
            run.servers.push(server);
        }
    }
    run.workers.extend(own.workers);
}

/// Cells are in one part only; a control that several parts needed was run, and counts, in each.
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
