//! `ackproof try --watch`: runs in rounds on the same servers. Each round parses the command line
//! again, so that it sees the current service file.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use clap::{ArgMatches, Command, FromArgMatches};

use crate::commands::error::Error;
use crate::commands::run_reports::{self, RunReports};
use crate::commands::runner::interrupt;
use crate::commands::runner::server_keeper::ServerKeeper;
use crate::commands::try_command::cli::{self, LoopArguments, ServiceOptions, TryArguments};
use crate::commands::try_command::watch::{WatchedPaths, Watcher};
use crate::commands::{exit, output, service_file, stderr};
use crate::host::containers::compose::stack;
use crate::host::env::round;
use crate::servers::effects::postgres::migrations;

/// The options besides `--schema` whose values are files or folders that ackproof reads.
const INPUT_OPTIONS: [&str; 3] = ["file", "samples", "compose"];
const MAX_LISTED_FILES: usize = 3;

/// Ends at a signal, or at a mistake in the options of the first round.
pub(crate) async fn run(parser: &Command) -> Result<u8, Error> {
    cli::disable_prompts();
    let keeper = ServerKeeper::new()?;
    let code = run_rounds(parser, &keeper).await;
    keeper.shut_down().await;
    Ok(code)
}

async fn run_rounds(parser: &Command, keeper: &ServerKeeper) -> u8 {
    let mut watcher = Watcher::default();
    loop {
        let code = Box::pin(run_round(parser, keeper, &mut watcher)).await;
        if interrupt::is_interrupted() {
            return exit::INTERRUPTED;
        }
        if code == exit::USAGE && round::current() == 0 {
            return code;
        }
        let mut signal = interrupt::on_signal("removing servers");
        // If the output goes to a watched file, this line must be part of the round's changes.
        stderr::message("");
        let changes = watcher.end_round();
        if !changes.output.is_empty() {
            stderr::message(&format!("ignoring output of the run: {}", list(&changes.output)));
        }
        stderr::message("watching for changes (Ctrl-C to stop)");
        let edits = tokio::select! {
            edits = watcher.wait_for_edits(changes) => edits,
            _ = signal.wait_for(|is_received| *is_received) => return exit::INTERRUPTED,
        };
        stderr::message(&format!("changed: {}; running again", list(&edits)));
        round::start_next();
    }
}

/// Runs one round with reports of its own, and returns its exit code.
async fn run_round(parser: &Command, keeper: &ServerKeeper, watcher: &mut Watcher) -> u8 {
    let typed: Vec<OsString> = std::env::args_os().collect();
    let expanded = match service_file::expand(parser, &typed, Path::new("")) {
        Ok(expanded) => expanded,
        Err(problems) => return run_reports::reject_service_file(parser, &typed, problems.into()),
    };
    let words = expanded.as_ref().map_or(&typed, |expanded| &expanded.arguments);
    let reports = match RunReports::start(parser, words) {
        Ok(reports) => reports,
        Err(error) => return output::report_error(error),
    };
    let result = run_test(parser, words, keeper, watcher).await;
    reports.end(result, expanded.as_ref())
}

async fn run_test(
    parser: &Command,
    words: &[OsString],
    keeper: &ServerKeeper,
    watcher: &mut Watcher,
) -> Result<u8, Error> {
    let invalid = |error: clap::Error| Error::Usage(error.to_string());
    let parsed = parser.clone().try_get_matches_from(words).map_err(invalid)?;
    let matches = parsed.subcommand().map_or(&parsed, |(_, matches)| matches);
    let arguments = TryArguments::from_arg_matches(matches).map_err(invalid)?;
    let service = ServiceOptions::from_arg_matches(matches).map_err(invalid)?;
    let looping = LoopArguments::from_arg_matches(matches).map_err(invalid)?;

    watcher.paths.exclude(&arguments.dir);
    add_project(&mut watcher.paths, matches);
    add_named_files(&mut watcher.paths, &words[1..]);
    watcher.start_round();
    cli::run(&arguments, &service, &looping, Some(keeper)).await
}

fn add_project(paths: &mut WatchedPaths, matches: &ArgMatches) {
    let values = |id: &str| matches.get_raw(id).into_iter().flatten();
    for input in INPUT_OPTIONS.into_iter().flat_map(values) {
        paths.add_input(Path::new(input));
    }
    for list in values("schema").filter_map(OsStr::to_str) {
        for input in migrations::paths_in(Path::new(""), list) {
            paths.add_input(Path::new(input));
        }
    }
    for name in service_file::FILE_NAMES {
        paths.add_input(Path::new(name));
    }
    let compose_files: Vec<String> =
        values("compose").filter_map(OsStr::to_str).map(String::from).collect();
    let compose_folders = compose_files.iter().filter_map(|file| Path::new(file).parent());
    for folder in compose_folders.chain([Path::new(".")]) {
        paths.add(folder);
        paths.add(&folder.join(".env"));
    }
    // The round reports a project that cannot be read.
    if !compose_files.is_empty()
        && let Ok(project) = stack::load_project(&compose_files)
    {
        for build in project.services.values().filter_map(|service| service.build.as_ref()) {
            paths.add(Path::new(&build.context));
        }
    }
}

/// A command can name a script outside the project, or a binary that Git ignores.
fn add_named_files(paths: &mut WatchedPaths, words: &[OsString]) {
    let texts = words.iter().filter_map(|word| word.to_str());
    let parts = texts.flat_map(|text| text.split(['=', ' ', ':', '#', '@']).chain([text]));
    for file in parts.map(Path::new).filter(|path| path.is_file()) {
        paths.add(file);
    }
}

fn list(files: &BTreeSet<PathBuf>) -> String {
    let here = std::env::current_dir().unwrap_or_default();
    let name = |file: &PathBuf| file.strip_prefix(&here).unwrap_or(file).display().to_string();
    let mut text = Vec::from_iter(files.iter().take(MAX_LISTED_FILES).map(name)).join(", ");
    if files.len() > MAX_LISTED_FILES {
        text += &format!(" and {} more", files.len() - MAX_LISTED_FILES);
    }
    text
}
