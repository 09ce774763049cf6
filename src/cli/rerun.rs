//! `ackproof rerun`: what failed or was inconclusive in an earlier run, once more.
//! An earlier output directory comes in; its plan, cut down to those cells, is run to a new one.
//! It must never plan anew: versions, seeds and stories are the ones of the earlier run.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::run::{Known, Manner, run_selected};
use super::select::{self, Selected};
use super::{client_pins, exit, merge, output};
use crate::checks::counted;
use crate::names::Outcome;
use crate::plan::{Plan, Unit, ignored_options};
use crate::saved::parts::SavedRun;
use crate::suite::Problem;
use crate::suite::manifest::Manifest;
use crate::suite::problem::Words;
use crate::suite::rule::Rule;
use crate::verdict::command::{quoted, unchosen};

/// Runs again what is not decided or broken in `dir`.
pub async fn rerun(dir: &Path, workers: &Path, manner: Manner) -> u8 {
    if same(dir, &manner.out) {
        output::message("--out would overwrite the earlier run; use a different directory");
        return exit::USAGE;
    }
    let earlier = match SavedRun::load(dir) {
        Ok(earlier) => earlier,
        Err(error) => return refuse(&error.to_string()),
    };
    let report = &earlier.report;
    let wanted: BTreeSet<String> = report
        .cells
        .iter()
        .filter(|cell| matches!(cell.outcome, Outcome::Fail | Outcome::Inconclusive))
        .map(|cell| cell.id.clone())
        .collect();
    if wanted.is_empty() {
        let all = counted(report.cells.len() as u64, "cell");
        let shown = dir.display();
        output::message(&format!("nothing failed or was inconclusive in {shown} ({all})"));
        return merge::require_complete(dir, &earlier, exit::OK);
    }
    let mut plan = match earlier.plan_for(&wanted) {
        Ok(plan) => super::plan_secrets::externalized(plan),
        Err(why) => return refuse(&why),
    };
    let mut manifests = match select::manifests(workers, "--workers") {
        Ok(manifests) => manifests,
        Err(problems) => return select::report(&problems),
    };
    if let Err(problems) = client_pins::for_rerun(&plan, &report.run.command, &mut manifests) {
        return select::report(&problems);
    }
    let problems = add_producers(&plan, &mut manifests);
    if !problems.is_empty() {
        return select::report(&problems);
    }
    let available: Vec<&Manifest> = manifests.iter().map(|(manifest, _)| manifest).collect();
    for warning in ignored_options::remove(&mut plan, &available) {
        output::message(&warning);
    }
    let command = command(&report.run.command, &wanted, &manner);
    let words: Vec<String> = command.iter().map(|word| quoted(word)).collect();
    output::message(&format!(
        "rerunning {} of {}; equivalent command: {}",
        wanted.len(),
        counted(report.cells.len() as u64, "cell"),
        words.join(" ")
    ));
    drop(earlier);
    let code = run_selected(&manner, command, &Selected { plan, manifests }, None).await;
    if matches!(code, exit::OK | exit::BROKEN) {
        let dirs = [dir, manner.out.as_path()].map(|dir| quoted(&dir.to_string_lossy())).join(" ");
        output::message(&format!("for one result of all cells: ackproof report merge {dirs}"));
    }
    code
}

/// Adds the built-in workers that only publish. Returns a problem for each other missing worker.
fn add_producers(plan: &Plan, manifests: &mut Vec<(Manifest, PathBuf)>) -> Vec<Problem> {
    let mut problems = Vec::new();
    let needed: BTreeSet<&String> = plan.units.iter().flat_map(Unit::manifests).collect();
    for worker in needed {
        if manifests.iter().any(|(manifest, _)| manifest.name == *worker) {
            continue;
        }
        // The earlier run added its producer without --workers, so this one does too.
        let publishes = plan.units.iter().all(|unit| unit.worker_manifest != *worker);
        let is_hired = |manifest: &Manifest| publishes && manifest.name == *worker;
        if let Some(found) = select::of_this_project(is_hired) {
            manifests.push(found);
        } else {
            let message = format!("worker `{worker}` from the earlier run was not found");
            let help = "specify its directory with --workers".to_owned();
            problems.push(Problem::of_request(Rule::NoWorker, Words::new(message).help(help)));
        }
    }
    problems
}

fn refuse(why: &str) -> u8 {
    output::message(&format!("cannot rerun: {why}"));
    exit::USAGE
}

/// The command that plans exactly these cells: reports name it, so that each can be repeated.
fn command(earlier: &[String], cells: &BTreeSet<String>, manner: &Manner) -> Vec<String> {
    const STRICT: &str = "--strict";
    let ids: Vec<String> = cells.iter().map(|cell| format!("id({cell})")).collect();
    let mut words: Vec<String> = earlier.iter().take(1).cloned().collect();
    words.extend(unchosen(earlier).into_iter().filter(|word| word != STRICT));
    if manner.known == Known::Failure {
        words.push(STRICT.to_owned());
    }
    words.extend(["--filter".to_owned(), ids.join(" or ")]);
    words.extend(["--out".to_owned(), manner.out.display().to_string()]);
    words
}

fn same(one: &Path, other: &Path) -> bool {
    let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| PathBuf::from(path));
    real(one) == real(other)
}
