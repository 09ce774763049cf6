//! The released types and signatures of `cli`.

use std::collections::BTreeMap;
use std::future::Ready;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use ackproof::checks::{AlwaysOn, FindingResult};
use ackproof::cli;
use ackproof::cli::attempt::Arguments as AttemptArguments;
use ackproof::cli::clients::{Client, Clients};
use ackproof::cli::command::Broker;
use ackproof::cli::compare::Form as CompareForm;
use ackproof::cli::conform::Candidate;
use ackproof::cli::diff::{Arguments as DiffArguments, Baseline, Format};
use ackproof::cli::evidence::OutputDirectory;
use ackproof::cli::explain::Explanations;
use ackproof::cli::fail_fast::FirstFailure;
use ackproof::cli::init::Choice;
use ackproof::cli::list::{
    Arguments as ListArguments, Clause, Contract, Entry, Form as ListForm, Listing,
};
use ackproof::cli::lock::{Lock, WorkerLock};
use ackproof::cli::manner::{Conduct, MannerArguments};
use ackproof::cli::report::Wanted;
use ackproof::cli::report_words::{
    CallResult, Cell, Finding, ProtocolWords, ReportWords, Term, Texts,
};
use ackproof::cli::run::{Growth, Known, Manner, OnFailure, Options, Shown};
use ackproof::cli::schema::Kind;
use ackproof::cli::select::Selected;
use ackproof::cli::sweep::Arguments as SweepArguments;
use ackproof::cli::validate::{
    Arguments as ValidateArguments, MessageFormat, Surroundings, Validation,
};
use ackproof::cli::verify::RootHash;
use ackproof::env::EnvError;
use ackproof::env::engine::Engine;
use ackproof::env::image::ImageChoice;
use ackproof::env::run_lock::{Keep, RunLock};
use ackproof::env::sweep::SweepScope;
use ackproof::names::{BrokerKind, CallOutcome, Cause, Grade, Level, Operation, Outcome};
use ackproof::plan::{Plan, Request};
use ackproof::reports::conformance::{Conformance, Implementation};
use ackproof::run::execute::{AfterUnit, Next, Onward};
use ackproof::saved::EvidenceError;
use ackproof::suite::manifest::Manifest;
use ackproof::suite::schema::FileKind;
use ackproof::suite::words::Words;
use ackproof::suite::{Loaded, Problem};
use ackproof::verdict::{Host, RunRecord, RunReport};
use clap::Command;
use clap_complete::Shell;
use tokio::sync::watch::Receiver;

structs! {
    AttemptArguments {
        broker: Option<String>, schema: Option<String>, effects: Option<String>,
        message: Option<String>, env: Vec<String>, dir: PathBuf, workers: PathBuf,
        images: ImageChoice, quiet: bool, command: Vec<String>
    };
    Client {
        client: String, broker: BrokerKind, version: String, others: Vec<String>, language: String,
        worker: String, capabilities: Vec<String>
    };
    Clients { clients: Vec<Client> };
    Candidate { worker: PathBuf, producer: Option<PathBuf>, out: PathBuf };
    Choice { broker: BrokerKind, partitions: u16 };
    Clause { clause: String, says: String, scenarios: Vec<String> };
    Contract { clauses: Vec<Clause> };
    Entry {
        id: String, title: String, brokers: Vec<BrokerKind>, level: Level, clauses: Vec<String>,
        hazard: bool, controls: Vec<String>
    };
    Listing { scenarios: Vec<Entry> };
    Lock { version: u32, servers: BTreeMap<String, String>, workers: BTreeMap<String, WorkerLock> };
    WorkerLock { clients: BTreeMap<String, String>, lock_files: String };
    CallResult { operation: Operation, outcome: CallOutcome };
    Cell { outcome: Outcome, cause: Option<Cause>, findings: Vec<Finding> };
    Finding { check: AlwaysOn, outcome: FindingResult, examined: u64, grade: Grade };
    ProtocolWords { result: CallResult };
    ReportWords { cells: Vec<Cell> };
    Texts { term: Term };
    Growth { next: Next, plan_sha256: Arc<OnceLock<String>> };
    Manner {
        out: PathBuf, images: ImageChoice, keep: Keep, jobs: Option<usize>, on_failure: OnFailure,
        known: Known, progress: Shown, lock: Option<PathBuf>, baseline: Option<Baseline>
    };
    Options {
        paths: Vec<PathBuf>, workers: PathBuf, request: Request, manner: Manner,
        command: Vec<String>
    };
    Selected { plan: Plan, manifests: Vec<(Manifest, PathBuf)> };
    Validation { files: usize, suites: usize, scenarios: usize, problems: Vec<Problem> };
}

public_fields! {
    OutputDirectory { path: PathBuf };
}

enums! {
    Broker { Kafka, Pulsar }
    CompareForm { Text, Markdown, Json }
    Format { Text, Markdown, Json, Junit }
    ListForm { Table, Json }
    Wanted {
        Conformance { dir: PathBuf, implementation: PathBuf }, Compare { documents: Vec<PathBuf> },
        Merge { dirs: Vec<PathBuf>, out: PathBuf }
    }
    Term {
        Suite, Scenario, Cell, Unit, Subject, Baseline, Control, Receipt, Evidence, History,
        Disposition, Finding, Rate, Pins, Partial, Link, Ledger, Observer, Plan, Story, Verdict,
        Landed, Healed, Caught, Attested, Letter, Attempt, Backlog, InFlight, Doubled, Reordered,
        Wait, RootHash, Manifest, Contract
    }
    Known { Tolerated, Failure }
    OnFailure { GoOn, StartNoMore }
    Shown { Everything, Nothing }
    Kind { Suite, Pins, Profile, Deviations, Fragments, Worker }
    MessageFormat { Human, Json, Github }
    Surroundings { GithubActions, Other }
}

constants! {
    cli::exit::BROKEN: u8;
    cli::exit::INCONCLUSIVE: u8;
    cli::exit::INTERRUPTED: u8;
    cli::exit::OK: u8;
    cli::exit::USAGE: u8;
    cli::hidden::HIDE: &str;
    cli::lock::NAME: &str;
    cli::select::WORKERS: &str;
    cli::select::WORKERS_VARIABLE: &str;
}

functions! {
    Clients::text(&Clients, ListForm) -> serde_json::Result<String>;
    CompareForm::here() -> CompareForm;
    Baseline::fits(&Baseline, &Plan) -> Result<(), String>;
    Baseline::compare(&Baseline, &RunReport, u8) -> u8;
    OutputDirectory::clear(&OutputDirectory) -> Result<(), EvidenceError>;
    Explanations::open(&Path) -> Explanations;
    Explanations::of(&Explanations, &str) -> Result<String, Problem>;
    FirstFailure::of(&Plan, &Path, RunRecord) -> FirstFailure;
    FirstFailure::cell(&FirstFailure) -> Option<String>;
    FirstFailure::unit_ended(&FirstFailure, &str) -> Onward;
    Contract::text(&Contract, ListForm) -> serde_json::Result<String>;
    Listing::contract(&Listing) -> Contract;
    Listing::text(&Listing, ListForm) -> serde_json::Result<String>;
    Lock::read(&Path) -> Result<Lock, String>;
    Lock::add_to(Lock, &Path) -> Result<(), String>;
    Lock::differs_from(&Lock, &Lock) -> Vec<String>;
    Conduct::manner(Conduct, PathBuf) -> Manner;
    MannerArguments::manner(MannerArguments, PathBuf) -> Manner;
    ValidateArguments::candidate(&ValidateArguments) -> Option<Candidate>;
    Surroundings::here() -> Surroundings;
    Validation::shown(&Validation, MessageFormat) -> String;
    Validation::text(&Validation) -> String;
    cli::clients::clients(&Path) -> Result<Clients, Vec<Problem>>;
    cli::command::definition() -> Command;
    cli::command::main() -> u8;
    cli::compare::compare(&[PathBuf], CompareForm) -> u8;
    cli::completions::completions(Shell) -> String;
    cli::diff::diff(&DiffArguments) -> u8;
    cli::evidence::claim(&Path) -> Result<OutputDirectory, EvidenceError>;
    cli::evidence::write(&Path, &str, &u8) -> Result<String, EvidenceError>;
    cli::explain::list() -> String;
    cli::explain::vocabulary() -> Words;
    cli::fail_fast::after_unit(&Arc<FirstFailure>, OnFailure) -> AfterUnit;
    cli::hidden::capture_environment();
    cli::hidden::hide_what_is_asked_for() -> Result<(), Vec<String>>;
    cli::init::files(Choice) -> Vec<(&'static str, String)>;
    cli::init::init(&Path, Choice) -> Result<String, Problem>;
    cli::interrupt::on_signal(&'static str) -> Receiver<bool>;
    cli::judge::judge(&Path) -> u8;
    cli::list::list(&[&str], Option<&str>) -> Result<Listing, Vec<Problem>>;
    cli::list::run(&ListArguments) -> u8;
    cli::lock::place(&[PathBuf]) -> PathBuf;
    cli::manner::one_or_more(&str) -> Result<u32, &'static str>;
    cli::merge::merge(&[PathBuf], &Path) -> u8;
    cli::output::after(io::Result<()>, u8) -> u8;
    cli::output::document(&str, serde_json::Result<String>) -> u8;
    cli::output::message(&str);
    cli::output::report(&RunReport, &Path) -> u8;
    cli::output::result(&str, u8) -> u8;
    cli::plan::json(&Plan) -> serde_json::Result<String>;
    cli::plan::plan(&[&str], Request) -> Result<Plan, Vec<Problem>>;
    cli::plan::table(&Plan) -> String;
    cli::programs::look_for(&[String], &str, &BTreeMap<String, String>) -> Result<(), String>;
    cli::programs::refuse_missing(&Plan) -> Result<(), String>;
    cli::record::begun(&RunLock, Vec<String>, Known) -> RunRecord;
    cli::record::cpus() -> usize;
    cli::record::host(Option<&Engine>) -> Host;
    cli::report::report(&Wanted) -> u8;
    cli::report::shown(&Path, &RunReport, Implementation) -> Result<Conformance, String>;
    cli::schema::text(FileKind) -> String;
    cli::select::in_checkout() -> _;
    cli::select::load(&[&str], &Path) -> Loaded;
    cli::select::manifest_paths(&Path) -> Vec<PathBuf>;
    cli::select::manifests(&Path, &str) -> Result<Vec<(Manifest, PathBuf)>, Vec<Problem>>;
    cli::select::of_this_project(fn(&Manifest) -> bool) -> Option<(Manifest, PathBuf)>;
    cli::select::refuse(&[String]) -> u8;
    cli::select::report(&[Problem]) -> u8;
    cli::select::select(&[PathBuf], &Path, Request) -> Result<Selected, Vec<Problem>>;
    cli::select::select_from(&Loaded, &Path, Request) -> Result<Selected, Vec<Problem>>;
    cli::select::typed() -> Vec<String>;
    cli::select::usual_workers() -> PathBuf;
    cli::validate::rules() -> String;
    cli::validate::run(&ValidateArguments, Surroundings) -> u8;
    cli::validate::validate(&[&str]) -> Validation;
    cli::verify::verify(&Path, Option<&RootHash>) -> u8;
}

async_functions! {
    cli::attempt::attempt(&AttemptArguments) -> u8;
    cli::clean::clean(SweepScope) -> u8;
    cli::conform::conform(&Candidate) -> u8;
    cli::doctor::doctor(&Path) -> u8;
    cli::images::boot(&Plan, ImageChoice) -> u8;
    cli::images::images(&Plan, ImageChoice) -> u8;
    cli::images::lock(&Selected, ImageChoice, &Path) -> u8;
    cli::interrupt::unless_interrupted(Ready<u8>) -> Option<u8>;
    cli::lock::found(
        &Engine, &Selected, ImageChoice, &BTreeMap<String, String>
    ) -> Result<Lock, EnvError>;
    cli::lock::refuse_others(
        &Engine, &Selected, ImageChoice, &BTreeMap<String, String>, &Path
    ) -> Result<(), String>;
    cli::rerun::rerun(&Path, &Path, Manner) -> u8;
    cli::run::run(Options) -> u8;
    cli::run::run_selected(&Manner, Vec<String>, &Selected, Option<Growth>) -> u8;
    cli::sweep::sweep(SweepArguments, Vec<String>) -> u8;
}
