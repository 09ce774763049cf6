//! The types and signatures that 0.2.0 added to `cli` and `drivers`.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ackproof::cli::clients::ClientList;
use ackproof::cli::compare::Format;
use ackproof::cli::diff::Baseline;
use ackproof::cli::explain::Explanations;
use ackproof::cli::list::{ContractCoverage, Format as ListFormat, ScenarioList};
use ackproof::cli::protocol_check::WorkerUnderTest;
use ackproof::cli::run::{Growth, Manner, OnFailure};
use ackproof::cli::run_options::{ExecutionArguments, RunArguments};
use ackproof::cli::try_command::TryArguments;
use ackproof::cli::validate::{Arguments, CiSystem, MessageFormat, Validation};
use ackproof::containers::engine::DockerEngine;
use ackproof::containers::image::ImageChoice;
use ackproof::drivers::pipeline::fail_fast::FirstFailure;
use ackproof::drivers::pipeline::output_dir::OutputDirectory;
use ackproof::drivers::pipeline::pins_lock::Lock;
use ackproof::drivers::planning::RunnablePlan;
use ackproof::env::EnvError;
use ackproof::plan::{Plan, Request};
use ackproof::reports::conformance::{Conformance, Implementation};
use ackproof::run::execute::UnitEndedHook;
use ackproof::saved::{Evidence, EvidenceError};
use ackproof::suite::keywords::KeywordIndex;
use ackproof::suite::manifest::WorkerManifest;
use ackproof::suite::{LoadedFiles, Problem};
use ackproof::verdict::{RunRecord, RunReport};
use ackproof::{cli, drivers};
use clap::builder::TypedValueParser;

constants! {
    cli::arguments::WORKERS_VARIABLE: &str;
    cli::evidence::PLAN: &str;
    cli::evidence::RUN: &str;
    cli::evidence::RUN_VERSION: u32;
    cli::exit::FAILED: u8;
    drivers::pipeline::pins_lock::FILE_NAME: &str;
    drivers::planning::worker_dirs::WORKERS_DIR: &str;
}

functions! {
    ClientList::render(&ClientList, ListFormat) -> serde_json::Result<String>;
    Format::for_stdout() -> Format;
    Baseline::check_comparable(&Baseline, &Plan) -> Result<(), String>;
    Explanations::explain(&Explanations, &str) -> Result<String, Problem>;
    ContractCoverage::render(&ContractCoverage, ListFormat) -> serde_json::Result<String>;
    ScenarioList::render(&ScenarioList, ListFormat) -> serde_json::Result<String>;
    ExecutionArguments::into_run_options(ExecutionArguments, PathBuf) -> Manner;
    RunArguments::into_run_options(RunArguments, PathBuf) -> Manner;
    Arguments::worker_under_test(&Arguments) -> Option<WorkerUnderTest>;
    CiSystem::detect() -> CiSystem;
    Validation::render(&Validation, MessageFormat) -> String;
    FirstFailure::new(&Plan, &Path, RunRecord) -> FirstFailure;
    FirstFailure::failed_cell(&FirstFailure) -> Option<String>;
    Lock::merge_into(Lock, &Path) -> Result<(), String>;
    Lock::differences(&Lock, &Lock) -> Vec<String>;
    cli::arguments::command_line() -> Vec<String>;
    cli::arguments::one_or_more(&str) -> Result<u8, &'static str>;
    cli::arguments::path_or_built_in() -> _;
    cli::evidence::gather(&Path) -> Result<Evidence, EvidenceError>;
    cli::evidence::judge(&Path) -> Result<RunReport, EvidenceError>;
    cli::evidence::plan(&Path) -> Result<Plan, EvidenceError>;
    cli::evidence::record(&Path) -> Result<RunRecord, EvidenceError>;
    cli::evidence::versioned(&Path, u32) -> Result<u8, EvidenceError>;
    cli::explain::keyword_index() -> KeywordIndex;
    cli::output::check_write(io::Result<()>, u8) -> u8;
    cli::output::print_json(&str, serde_json::Result<String>) -> u8;
    cli::output::print_result(&str, u8) -> u8;
    cli::output::print_run_summary(&RunReport, &Path) -> u8;
    cli::output::report_invalid_variables(&[String]) -> u8;
    cli::output::report_problems(&[Problem]) -> u8;
    cli::redaction::capture_environment();
    cli::redaction::load_redaction_patterns() -> Result<(), Vec<String>>;
    cli::report::conformance_results(
        &Path, &RunReport, Implementation
    ) -> Result<Conformance, String>;
    drivers::pipeline::fail_fast::after_unit(&Arc<FirstFailure>, OnFailure) -> UnitEndedHook;
    drivers::pipeline::output_dir::claim(&Path) -> Result<OutputDirectory, EvidenceError>;
    drivers::pipeline::output_dir::write(&Path, &str, &u8) -> Result<String, EvidenceError>;
    drivers::pipeline::pins_lock::path_for(&[PathBuf]) -> PathBuf;
    drivers::pipeline::programs::check_command_and_schema(
        &[String], &str, &BTreeMap<String, String>
    ) -> Result<(), String>;
    drivers::pipeline::programs::check_plan(&Plan) -> Result<(), String>;
    drivers::planning::load(&[&str], &Path) -> LoadedFiles;
    drivers::planning::plan_files(&[PathBuf], &Path, Request) -> Result<RunnablePlan, Vec<Problem>>;
    drivers::planning::plan_loaded(
        &LoadedFiles, &Path, Request
    ) -> Result<RunnablePlan, Vec<Problem>>;
    drivers::planning::worker_dirs::all() -> PathBuf;
    drivers::planning::worker_dirs::find_built_in(
        fn(&WorkerManifest) -> bool
    ) -> Option<(WorkerManifest, PathBuf)>;
    drivers::planning::worker_dirs::manifest_paths(&Path) -> Vec<PathBuf>;
    drivers::planning::worker_dirs::manifests(
        &Path, &str
    ) -> Result<Vec<(WorkerManifest, PathBuf)>, Vec<Problem>>;
}

async_functions! {
    cli::images::resolve_all(&Plan, ImageChoice) -> u8;
    cli::images::write_lock(&RunnablePlan, ImageChoice, &Path) -> u8;
    cli::protocol_check::check_worker(&WorkerUnderTest) -> u8;
    cli::run::run_plan(&Manner, Vec<String>, &RunnablePlan, Option<Growth>) -> u8;
    cli::try_command::run(&TryArguments) -> u8;
    drivers::pipeline::pins_lock::inspect(
        &DockerEngine, &RunnablePlan, ImageChoice, &BTreeMap<String, String>
    ) -> Result<Lock, EnvError>;
    drivers::pipeline::pins_lock::verify(
        &DockerEngine, &RunnablePlan, ImageChoice, &BTreeMap<String, String>, &Path
    ) -> Result<(), String>;
}

// `functions!` cannot spell an `impl Trait` result.
type_check! {
    fn parses_path(_: impl TypedValueParser<Value = PathBuf>) {}
    parses_path(cli::arguments::path_or_built_in());
}
