//! `ackproof chaos`: generates a suite of seeded fault schedules, runs it and shrinks failures.

mod options;
mod rounds;
mod shrink;
mod suite;
mod violation;

use std::collections::BTreeSet;
use std::path::PathBuf;

pub(super) use self::options::Options;
use self::rounds::Rounds;
use self::shrink::Case;
use self::suite::Generator;
use self::violation::Violation;
use super::run::{Known, Manner, OnFailure, Shown, run_and_judge};
use super::selection::image_words;
use super::{exit, generated, interrupt, output, select};
use crate::env::run_lock::Keep;
use crate::evidence::secrets::hide;
use crate::plan::{Plan, Request};
use crate::verdict::CellReport;

pub(super) async fn chaos(options: &Options) -> u8 {
    run(options).await.unwrap_or_else(|code| code)
}

async fn run(options: &Options) -> Result<u8, u8> {
    let usage = |why: String| {
        output::message(&why);
        exit::USAGE
    };
    let (dir, workers) = (&options.shared.dir, &options.shared.workers);
    let manifests = select::manifests(workers, "--workers").map_err(|all| select::report(&all))?;
    let manifests: Vec<_> = manifests.into_iter().map(|(manifest, _)| manifest).collect();
    let generator = Generator::new(options, &manifests).map_err(usage)?;
    if let Some(service) = generator.service.as_ref().filter(|own| !own.secrets.is_empty()) {
        output::message(&format!("to run the suite yourself, set {}", service.secrets.join(", ")));
    }
    if options.print {
        let text = generator.seeded();
        let files = [("chaos.yaml", text.as_str()), ("pins.yaml", generated::PINS)];
        select::validate_texts(&files, workers).map_err(|all| select::report(&all))?;
        return Ok(output::result(&text, exit::OK));
    }
    let files = generated::write(dir, "chaos", &generator.seeded()).map_err(usage)?;
    let (overrides, shard) = (options.service.pins.clone(), options.shard.clone());
    let request = Request { overrides, shard, ..Request::default() };
    let command = options.run_command(&files, &request);
    let selected = select::select(&files, workers, request).map_err(|all| select::report(&all))?;
    let progress = if options.shared.quiet { Shown::Nothing } else { Shown::Everything };
    let manner = options.manner(dir.join("out"), progress);
    let finished = run_and_judge(&manner, command, &selected, None, None).await?;
    let code = finished.print(None);
    if !options.no_shrink {
        shrink_failures(&generator, &selected.plan, &finished.report.cells).await;
    }
    Ok(if interrupt::has_come() { exit::INTERRUPTED } else { code })
}

/// Shrinks the first seed for each kind of violation. This cannot change a verdict.
async fn shrink_failures(generator: &Generator<'_>, plan: &Plan, cells: &[CellReport]) {
    let mut seen = BTreeSet::new();
    for cell in cells {
        let Some((violation, case)) = Violation::of(cell).zip(case_of(plan, cell)) else {
            continue;
        };
        if interrupt::has_come() || !seen.insert(violation.clone()) {
            continue;
        }
        let rounds = Rounds { generator, cell, violation: &violation };
        match rounds.shrink(case).await {
            Ok(summary) => {
                output::result(&format!("\n{}", hide(&summary)), exit::BROKEN);
            }
            Err(why) => output::message(&format!("cannot shrink {}: {why}", cell.id)),
        }
    }
}

fn case_of(plan: &Plan, report: &CellReport) -> Option<Case> {
    let cell = plan.cells.iter().find(|cell| cell.id == report.id)?;
    let unit = plan.units.iter().find(|unit| unit.id == cell.subject)?;
    Some(Case { events: unit.workload.events, steps: unit.chaos()?.steps.clone() })
}

impl Options {
    /// The `run` command for a generated suite, which `rerun` and `report merge` understand.
    fn run_command(&self, files: &[PathBuf], request: &Request) -> Vec<String> {
        let mut words = vec![String::from("ackproof"), String::from("run")];
        words.extend(files.iter().map(|file| file.display().to_string()));
        let repeat = (request.repeat.get() > 1).then(|| request.repeat.to_string());
        for (option, values) in [
            ("--workers", vec![select::worker_argument(&self.shared.workers)]),
            ("--pin", request.overrides.clone()),
            ("--filter", request.filters.clone()),
            ("--shard", Vec::from_iter(request.shard.clone())),
            ("--repeat", Vec::from_iter(repeat)),
        ] {
            words.extend(values.into_iter().flat_map(|value| [option.to_owned(), value]));
        }
        words.extend(image_words(self.shared.images));
        words
    }

    fn manner(&self, out: PathBuf, progress: Shown) -> Manner {
        Manner {
            out,
            images: self.shared.images,
            keep: Keep::Nothing,
            jobs: self.service.jobs.map(Into::into),
            on_failure: OnFailure::GoOn,
            known: Known::Tolerated,
            progress,
            lock: None,
            baseline: None,
        }
    }
}
