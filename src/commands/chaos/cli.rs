//! `ackproof chaos`: prints the results of the seeds and each shrunk failure.

mod options;

pub(crate) use self::options::ChaosArguments;
use crate::commands::chaos::ChaosResults;
use crate::commands::chaos::vary::Search;
use crate::commands::error::Error;
use crate::commands::planning::worker_dirs::{self, WorkerManifests};
use crate::commands::runner::interrupt::is_interrupted;
use crate::commands::{exit, output, run_reports, stderr};
use crate::evidence::secrets::redact;
use crate::reports::ci_log::Syntax;

pub(crate) async fn run(arguments: &ChaosArguments) -> Result<u8, Error> {
    let manifests = worker_dirs::manifests(&arguments.shared.workers, "--workers")?;
    if arguments.is_vary() {
        return vary(arguments, &manifests).await;
    }
    let mut test = arguments.to_test(&manifests)?;
    if let Some(service) = test.suite.service().filter(|service| !service.secrets.is_empty()) {
        stderr::message(&format!("to run the suite yourself, set {}", service.secrets.join(", ")));
    }
    if arguments.print {
        return Ok(output::print_as(Syntax::Json, &test.preview()?, exit::OK));
    }
    let _lock = test.workspace.lock()?;
    let ChaosResults { plan, run: finished } = test.run().await?;
    let code = output::print_run(&finished);
    for seed in test.failed_seeds(&plan, &finished.report.cells) {
        if arguments.no_shrink || is_interrupted() {
            break;
        }
        match seed.shrink().await {
            Ok(summary) => {
                output::print_result(&format!("\n{}", redact(&summary)), exit::FAILED);
            }
            Err(reason) => stderr::message(&format!("cannot shrink {}: {reason}", seed.cell.id)),
        }
    }
    Ok(if is_interrupted() { exit::INTERRUPTED } else { code })
}

async fn vary(arguments: &ChaosArguments, manifests: &WorkerManifests) -> Result<u8, Error> {
    let request = arguments.to_vary_request(manifests)?;
    let search = Search::new(&request, manifests)?;
    if arguments.print {
        return Ok(output::print_as(Syntax::Json, &search.preview()?, exit::OK));
    }
    let summary = search.run().await?;
    let code = if is_interrupted() {
        exit::INTERRUPTED
    } else if summary.has_failure() {
        exit::FAILED
    } else if summary.is_inconclusive() {
        exit::INCONCLUSIVE
    } else {
        exit::OK
    };
    let text = summary.to_text();
    run_reports::write_outcome(&request.workspace.dir, code, &text);
    Ok(output::print_result(&redact(&text), code))
}
