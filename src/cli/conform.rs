//! `ackproof validate --worker`: whether any worker keeps the protocol, with errors that teach.
//! The folder of a worker comes in; a line a probe, the stories that need servers, a code come out.
//! It must never judge a worker by its own word alone: the stories have receipts like any other.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use super::arguments::command_line;
use super::{exit, output, run};
use crate::checks::format_count;
use crate::drivers::pipeline::interrupt;
use crate::drivers::pipeline::options::RunOptions;
use crate::drivers::planning::worker_dirs;
use crate::env::EnvError;
use crate::env::checkout::embedded;
use crate::env::run_lock::{Keep, RunLock, state_folder};
use crate::plan::Request;
use crate::process::spawner::Spawner;
use crate::suite;
use crate::suite::manifest::WorkerManifest;
use crate::workers::build::{self, BuiltWorker};
use crate::workers::probe::{ProbeResult, ProtocolProbe, run_probe};

/// The stories and what they are run on, by the names under which they are kept.
const STORIES: [(&str, &str); 3] = [
    ("worker.yaml", "fixtures/conformance/worker.yaml"),
    ("capabilities.yaml", "fixtures/conformance/capabilities.yaml"),
    ("pins.yaml", "suites/pins.yaml"),
];

/// What is known of a client library in these stories, with the name of its file. A worker without
/// that library never sees it: suites may name no library that nobody has.
const KNOWN: [(&str, &str, &str); 1] =
    [("kafkajs", "kafkajs.yaml", "fixtures/conformance/kafkajs.yaml")];

/// A worker that is put to the test.
#[derive(Debug)]
pub struct Candidate {
    /// Its folder.
    pub worker: PathBuf,
    /// The folder of the worker that publishes for it, if it does not do so itself.
    pub producer: Option<PathBuf>,
    /// Where evidence and reports of its stories go.
    pub out: PathBuf,
}

/// Probes the worker, and runs its stories if it kept the protocol so far.
pub async fn conform(candidate: &Candidate) -> u8 {
    let mut manifests = match worker_dirs::manifests(&candidate.worker, "--worker") {
        Ok(manifests) => manifests,
        Err(problems) => return output::report_problems(&problems),
    };
    // Other versions are other programs; whoever pins one runs the stories of the suites with it.
    manifests.retain(|(manifest, _)| manifest.is_usual);
    let mut wrong = 0;
    for (manifest, folder) in &manifests {
        match interrupt::unless_interrupted(answers(manifest, folder)).await {
            Some(Ok(answers)) => wrong += told(manifest, &answers),
            Some(Err(error)) => {
                output::message(&error.to_string());
                return exit::INCONCLUSIVE;
            }
            None => return exit::INTERRUPTED,
        }
    }
    if wrong > 0 {
        let left = "fix them before the scenarios can run on real servers";
        output::message(&format!("{} failed; {left}", format_count(wrong as u64, "probe")));
        return exit::BROKEN;
    }
    let options = match stories(candidate, &manifests) {
        Ok(options) => options,
        Err(error) => {
            output::message(&format!("cannot prepare the conformance scenarios: {error}"));
            return exit::INCONCLUSIVE;
        }
    };
    if candidate.producer.is_none() {
        output::message(
            "this worker is also used as the producer; if it cannot publish, select another \
             worker with --producer",
        );
    }
    let shown = needs(&options.paths);
    let code = run::run(options).await;
    for (manifest, _) in &manifests {
        tell_unshown(manifest, &shown);
    }
    code
}

/// Builds the worker and makes every probe on every broker that it has a client for.
async fn answers(manifest: &WorkerManifest, folder: &Path) -> Result<Vec<ProbeResult>, EnvError> {
    let lock = RunLock::acquire(Keep::Nothing)?;
    let error = |e: io::Error| EnvError::new(folder.display().to_string(), e);
    output::message(&format!("building worker {}", manifest.name));
    let folder = folder.canonicalize().map_err(error)?;
    let BuiltWorker { program, .. } = build::build(manifest, &folder).await?;
    let spawner = Spawner::start()?.with_labels(lock.labels());
    let mark = format!("ap-{}-probe", lock.id());
    let mut answers = Vec::new();
    for broker in manifest.clients.keys() {
        for asked in ProtocolProbe::ALL {
            let answer = run_probe(&spawner, &program, manifest, (asked, *broker), &mark).await?;
            let is_mute = asked == ProtocolProbe::Hello && answer.wrong.is_some();
            answers.push(answer);
            // Each of the others would wait for the same `hello`.
            if is_mute {
                break;
            }
        }
    }
    Ok(answers)
}

/// Prints the answers; gives the number of those that are wrong.
fn told(manifest: &WorkerManifest, answers: &[ProbeResult]) -> usize {
    let lines: Vec<String> = answers.iter().map(ProbeResult::to_string).collect();
    output::result(&format!("worker {}\n{}", manifest.name, lines.join("\n")), exit::OK);
    answers.iter().filter(|answer| answer.wrong.is_some()).count()
}

/// The stories that need servers, to be run like any suite. They stay where they are written, so
/// that the commands in the report find them.
fn stories(
    candidate: &Candidate,
    own: &[(WorkerManifest, PathBuf)],
) -> io::Result<run::RunRequest> {
    let folder = state_folder().join("conformance");
    std::fs::create_dir_all(&folder)?;
    let has = |library| own.iter().any(|(manifest, _)| manifest.libraries().any(|l| l == library));
    let known = KNOWN.into_iter().filter(|(library, ..)| has(*library));
    let files: Vec<_> =
        STORIES.into_iter().chain(known.map(|(_, name, path)| (name, path))).collect();
    for (name, path) in &files {
        let partial = folder.join(format!(".{name}.{}", std::process::id()));
        std::fs::write(&partial, embedded::text(path))?;
        std::fs::rename(&partial, folder.join(name))?;
    }
    let paths: Vec<PathBuf> = files.iter().map(|(name, _)| folder.join(name)).collect();
    let (workers, request) = match &candidate.producer {
        None => {
            (candidate.worker.clone(), Request { filters: own_brokers(own), ..Request::default() })
        }
        Some(producer) => with_producer(&folder, own, producer)?,
    };
    let manner = RunOptions::new(candidate.out.clone());
    let command = command(&paths, &workers, &request);
    Ok(run::RunRequest { paths, workers, request, manner, command })
}

/// The brokers that a worker has a client for: nobody asks it for another one.
fn own_brokers(own: &[(WorkerManifest, PathBuf)]) -> Vec<String> {
    let brokers: BTreeSet<_> = own.iter().flat_map(|(worker, _)| worker.clients.keys()).collect();
    brokers.into_iter().map(|broker| format!("broker({broker})")).collect()
}

/// A folder that has the worker and the one that publishes for it, and the stories of the first.
fn with_producer(
    stories: &Path,
    own: &[(WorkerManifest, PathBuf)],
    producer: &Path,
) -> io::Result<(PathBuf, Request)> {
    let wrong = |why: &str| io::Error::new(io::ErrorKind::InvalidInput, why.to_owned());
    let [(manifest, folder)] = own else {
        return Err(wrong("--producer requires a single worker; pass its directory to --worker"));
    };
    let clients: Vec<_> = manifest.clients.iter().collect();
    let [(broker, client)] = clients.as_slice() else {
        return Err(wrong("--producer requires a worker that supports exactly one broker"));
    };
    let found = worker_dirs::manifests(producer, "--producer").unwrap_or_default();
    let publisher = found.into_iter().next();
    let library =
        publisher.and_then(|(manifest, _)| Some(manifest.clients.get(*broker)?.library.clone()));
    let library = library
        .ok_or_else(|| wrong("the --producer worker has no client for the broker under test"))?;
    if library == client.library {
        return Err(wrong("--producer and --worker must use different client libraries"));
    }
    let together = stories.join(format!("{}-with-{library}", manifest.name));
    std::fs::create_dir_all(&together)?;
    for (name, folder) in [("worker", folder.as_path()), ("producer", producer)] {
        let (link, partial) = (together.join(name), together.join(format!(".{name}")));
        let _ = std::fs::remove_file(&partial);
        std::os::unix::fs::symlink(folder.canonicalize()?, &partial)?;
        std::fs::rename(&partial, &link)?;
    }
    let filters = vec![format!("client({})", client.library)];
    let request = Request { filters, ..Request::default() };
    Ok((together, Request { producer: Some(library), ..request }))
}

/// The command that runs the same stories: reports name it.
fn command(stories: &[PathBuf], workers: &Path, request: &Request) -> Vec<String> {
    let program = command_line().into_iter().next().unwrap_or_else(|| "ackproof".into());
    let mut words = vec![program, "run".into()];
    words.extend(stories.iter().map(|path| path.display().to_string()));
    words.extend(["--workers".into(), workers.display().to_string()]);
    words.extend(request.producer.iter().flat_map(|own| ["--producer".into(), own.clone()]));
    words
}

/// Capabilities that some story asks for.
fn needs(stories: &[PathBuf]) -> BTreeSet<String> {
    let loaded = suite::load(stories);
    let needs = loaded.scenarios().flat_map(|(_, _, scenario)| &scenario.needs);
    needs.map(|need| need.value.clone()).collect()
}

/// Says which of its declared capabilities no story here has looked at.
fn tell_unshown(manifest: &WorkerManifest, shown: &BTreeSet<String>) {
    for (broker, client) in &manifest.clients {
        let mut unshown = client.capabilities.clone();
        unshown.retain(|capability| !shown.contains(capability));
        if !unshown.is_empty() {
            let (library, unshown) = (&client.library, unshown.join(", "));
            output::message(&format!(
                "{library} on {broker}: capabilities declared but not tested: {unshown}"
            ));
        }
    }
}
