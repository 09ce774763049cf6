//! `ackproof validate --worker`: checks that a worker follows the worker protocol. Probes that need
//! no server come first. Scenarios on real servers then confirm what the worker self-reports.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};

use super::Arguments;
use crate::checks::format_count;
use crate::commands::arguments::command_line;
use crate::commands::planning::{self, worker_dirs};
use crate::commands::runner::interrupt;
use crate::commands::runner::options::RunOptions;
use crate::commands::{exit, output, run, stderr};
use crate::defects::deviations::{self, Suites};
use crate::host::env::EnvError;
use crate::host::env::checkout::embedded;
use crate::host::env::run_lock::{Keep, RunLock, state_folder};
use crate::host::process::spawner::Spawner;
use crate::plan::Request;
use crate::reports::write_atomically;
use crate::run::worker::build;
use crate::run::worker::probe::{ProbeResult, ProtocolProbe, run_probe};
use crate::suite;
use crate::suite::definition::manifest::WorkerManifest;

/// The scenarios and their pins, each as a file name and the path of its built-in source.
const SUITE_FILES: [(&str, &str); 3] = [
    ("worker.yaml", "fixtures/conformance/worker.yaml"),
    ("capabilities.yaml", "fixtures/conformance/capabilities.yaml"),
    ("pins.yaml", "suites/pins.yaml"),
];

/// The files of the scenarios, and the workers and cells that are to run.
struct Scenarios {
    paths: Vec<PathBuf>,
    workers: PathBuf,
    request: Request,
}

/// Probes the worker, and runs the scenarios if every probe passed. Returns the exit code.
pub(crate) async fn check_worker(worker: &Path, arguments: &Arguments) -> u8 {
    let mut manifests = match worker_dirs::manifests(worker, "--worker") {
        Ok(manifests) => manifests,
        Err(problems) => return output::report_problems(&problems),
    };
    // Probes only the default client version. Every other version is a separate build, which is
    // tested by the runs that pin it.
    manifests.retain(|(manifest, _)| manifest.is_usual);
    let mut failed_probes = 0;
    for (manifest, dir) in &manifests {
        let results = match interrupt::unless_interrupted(build_and_probe(manifest, dir)).await {
            Some(Ok(results)) => results,
            Some(Err(error)) => return output::fail(exit::INCONCLUSIVE, error),
            None => return exit::INTERRUPTED,
        };
        let lines: Vec<String> = results.iter().map(ProbeResult::to_string).collect();
        output::print_result(&format!("worker {}\n{}", manifest.name, lines.join("\n")), exit::OK);
        failed_probes += results.iter().filter(|result| result.wrong.is_some()).count();
    }
    if failed_probes > 0 {
        let probes = format_count(failed_probes as u64, "probe");
        let help = "fix them before the scenarios can run on real servers";
        return output::fail(exit::FAILED, format!("{probes} failed; {help}"));
    }
    let prepared = prepare_scenarios(worker, arguments.producer.as_deref(), &manifests);
    let Scenarios { paths, workers, request } = match prepared {
        Ok(scenarios) => scenarios,
        Err(error) => {
            let message = format!("cannot prepare the conformance scenarios: {error}");
            return output::fail(exit::INCONCLUSIVE, message);
        }
    };
    if arguments.producer.is_none() {
        stderr::message(
            "this worker is also used as the producer; if it cannot publish, select another \
             worker with --producer",
        );
    }
    let tested = required_capabilities(&paths);
    let command = equivalent_command(&paths, &workers, &request);
    let options = RunOptions::new(arguments.out.clone());
    let code = match planning::plan_files(&paths, &workers, request) {
        Ok(runnable) => {
            run::run_plan(&options, command, &runnable).await.unwrap_or_else(output::report_error)
        }
        Err(problems) => output::report_problems(&problems),
    };
    for (manifest, _) in &manifests {
        print_untested_capabilities(manifest, &tested);
    }
    code
}

/// Runs every probe for each broker that the worker has a client for.
async fn build_and_probe(
    manifest: &WorkerManifest,
    dir: &Path,
) -> Result<Vec<ProbeResult>, EnvError> {
    let lock = RunLock::acquire(Keep::Nothing)?;
    stderr::message(&format!("building worker {}", manifest.name));
    let dir = dir.canonicalize().map_err(|e| EnvError::new(dir.display().to_string(), e))?;
    let program = build::build(manifest, &dir).await?;
    let spawner = Spawner::start()?.with_labels(lock.labels());
    let tag = format!("ap-{}-probe", lock.id());
    let mut results = Vec::new();
    for broker in manifest.clients.keys() {
        for probe in ProtocolProbe::ALL {
            let result = run_probe(&spawner, &program, manifest, (probe, *broker), &tag).await?;
            let hello_failed = probe == ProtocolProbe::Hello && result.wrong.is_some();
            results.push(result);
            // Each remaining probe would wait for the same `hello`.
            if hello_failed {
                break;
            }
        }
    }
    Ok(results)
}

/// Writes the scenarios as an ordinary suite. The files are kept, so that the commands in the
/// report work.
fn prepare_scenarios(
    worker: &Path,
    producer: Option<&Path>,
    manifests: &[(WorkerManifest, PathBuf)],
) -> io::Result<Scenarios> {
    let dir = state_folder().join("conformance");
    fs::create_dir_all(&dir)?;
    let mut paths = Vec::new();
    for (name, source) in SUITE_FILES {
        write_atomically(&dir, name, embedded::text(source))?;
        paths.push(dir.join(name));
    }
    // Only this worker's libraries, because a deviation of an unknown library is invalid.
    let libraries = manifests.iter().flat_map(|(manifest, _)| manifest.libraries());
    for library in BTreeSet::from_iter(libraries) {
        let Some(text) = accepted_deviations(library) else { continue };
        let name = format!("{library}.yaml");
        write_atomically(&dir, &name, &text)?;
        paths.push(dir.join(name));
    }
    let (workers, request) = match producer {
        None => {
            let filters = broker_filters(manifests);
            (worker.to_owned(), Request { filters, ..Request::default() })
        }
        Some(producer) => pair_with_producer(&dir, manifests, producer)?,
    };
    Ok(Scenarios { paths, workers, request })
}

/// A deviations file that accepts the library's known defects for a year from today, if it has any.
/// This command tests a worker, so a defect of its client library must not fail it on any date.
fn accepted_deviations(library: &str) -> Option<String> {
    let today = TimeZone::UTC.to_datetime(Timestamp::now()).date();
    let expires = today.saturating_add(1_i32.years());
    let mut entries = deviations::in_suites(Suites::WorkerProtocol);
    entries.retain(|entry| entry.versions_of.client.as_deref() == Some(library));
    for entry in &mut entries {
        entry.expires = Some(expires.to_string());
    }
    (!entries.is_empty()).then(|| deviations::yaml_lines(&entries).join("\n") + "\n")
}

/// Selects only the brokers that the workers have a client for.
fn broker_filters(manifests: &[(WorkerManifest, PathBuf)]) -> Vec<String> {
    let brokers: BTreeSet<_> =
        manifests.iter().flat_map(|(manifest, _)| manifest.clients.keys()).collect();
    brokers.into_iter().map(|broker| format!("broker({broker})")).collect()
}

/// Creates a workers directory with links to the worker and the producer. Returns it with a request
/// that selects the worker's cells.
fn pair_with_producer(
    suite_dir: &Path,
    manifests: &[(WorkerManifest, PathBuf)],
    producer_dir: &Path,
) -> io::Result<(PathBuf, Request)> {
    let invalid = |reason: &str| io::Error::new(io::ErrorKind::InvalidInput, reason.to_owned());
    let [(manifest, worker_dir)] = manifests else {
        return Err(invalid("--producer requires a single worker; pass its directory to --worker"));
    };
    let clients: Vec<_> = manifest.clients.iter().collect();
    let [(broker, client)] = clients.as_slice() else {
        return Err(invalid("--producer requires a worker that supports exactly one broker"));
    };
    let producers = worker_dirs::manifests(producer_dir, "--producer").unwrap_or_default();
    let producer_client = producers.first().and_then(|(producer, _)| producer.clients.get(*broker));
    let Some(producer_client) = producer_client else {
        return Err(invalid("the --producer worker has no client for the broker under test"));
    };
    let library = producer_client.library.clone();
    if library == client.library {
        return Err(invalid("--producer and --worker must use different client libraries"));
    }
    let workers = suite_dir.join(format!("{}-with-{library}", manifest.name));
    fs::create_dir_all(&workers)?;
    for (name, dir) in [("worker", worker_dir.as_path()), ("producer", producer_dir)] {
        let temporary = workers.join(format!(".{name}"));
        let _ = fs::remove_file(&temporary);
        std::os::unix::fs::symlink(dir.canonicalize()?, &temporary)?;
        fs::rename(&temporary, workers.join(name))?;
    }
    let filters = vec![format!("client({})", client.library)];
    Ok((workers, Request { filters, producer: Some(library), ..Request::default() }))
}

/// The `ackproof run` command for the same scenarios, which the reports show.
fn equivalent_command(paths: &[PathBuf], workers: &Path, request: &Request) -> Vec<String> {
    let program = command_line().into_iter().next().unwrap_or_else(|| "ackproof".into());
    let mut words = vec![program, "run".into()];
    words.extend(paths.iter().map(|path| path.display().to_string()));
    words.extend(["--workers".into(), workers.display().to_string()]);
    if let Some(library) = &request.producer {
        words.extend(["--producer".to_owned(), library.clone()]);
    }
    words
}

/// The capabilities that any scenario in these files needs.
fn required_capabilities(paths: &[PathBuf]) -> BTreeSet<String> {
    let loaded = suite::load(paths);
    let needs = loaded.scenarios().flat_map(|(_, _, scenario)| &scenario.needs);
    needs.map(|capability| capability.value.clone()).collect()
}

fn print_untested_capabilities(manifest: &WorkerManifest, tested: &BTreeSet<String>) {
    for (broker, client) in &manifest.clients {
        let mut untested = client.capabilities.clone();
        untested.retain(|capability| !tested.contains(capability));
        if !untested.is_empty() {
            stderr::message(&format!(
                "{} on {broker}: capabilities declared but not tested: {}",
                client.library,
                untested.join(", ")
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_deviations_of_a_library_do_not_fail_its_worker() {
        let text = accepted_deviations("kafkajs").unwrap();
        let loaded = suite::load_texts(&[("kafkajs.yaml", text.as_str())]);
        let [entry] = loaded.deviations[0].file.deviations.as_slice() else { panic!("{text}") };
        assert_eq!(entry.scenarios, ["conformance/held-longer-than-keep-alive"]);
        assert!(entry.expires.is_some(), "{text}");
        assert_eq!(accepted_deviations("rdkafka"), None);
    }
}
