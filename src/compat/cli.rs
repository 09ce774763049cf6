//! Released paths under `ackproof::cli`.

pub mod attempt {
    pub use crate::cli::try_command::{TryArguments as Arguments, run as attempt};
}

pub(crate) mod clients {
    pub use crate::cli::clients::{ClientEntry as Client, ClientList as Clients};
}

pub(crate) mod compare {
    pub use crate::cli::compare::Format as Form;
}

pub mod conform {
    pub use crate::cli::protocol_check::{WorkerUnderTest as Candidate, check_worker as conform};
}

pub(crate) mod diff {
    pub use crate::drivers::pipeline::baseline::BaselineReport as Baseline;
}

pub mod evidence {
    pub use crate::drivers::pipeline::output_dir::{OutputDirectory, claim, write};
    pub use crate::saved::{
        Evidence, EvidenceError, PLAN_FILE as PLAN, RUN_FILE as RUN, RUN_VERSION, judge,
        read_evidence as gather, read_plan as plan, read_run_record as record,
        read_versioned as versioned,
    };
}

pub(crate) mod exit {
    pub use crate::cli::exit::FAILED as BROKEN;
}

pub(crate) mod explain {
    pub use crate::cli::explain::keyword_index as vocabulary;
}

pub mod fail_fast {
    pub use crate::drivers::pipeline::fail_fast::{FirstFailure, after_unit};
}

pub mod hidden {
    pub use crate::cli::redaction::{
        capture_environment, load_redaction_patterns as hide_what_is_asked_for,
    };
    pub use crate::drivers::planning::secrets::REDACTION_VARIABLE as HIDE;
}

pub(crate) mod images {
    pub use crate::cli::images::{resolve_all as images, write_lock as lock};
}

pub(crate) mod init {
    pub use crate::cli::init::InitOptions as Choice;
}

pub mod interrupt {
    pub use crate::drivers::pipeline::interrupt::{on_signal, unless_interrupted};
}

pub(crate) mod list {
    pub use crate::cli::list::{
        ClauseCoverage as Clause, ContractCoverage as Contract, Format as Form,
        ScenarioEntry as Entry, ScenarioList as Listing,
    };
}

pub mod lock {
    pub use crate::drivers::pipeline::pins_lock::{
        FILE_NAME as NAME, Lock, WorkerLock, inspect as found, path_for as place,
        verify as refuse_others,
    };
}

pub mod manner {
    pub use crate::cli::arguments::one_or_more;
    pub use crate::cli::run_options::{
        ExecutionArguments as Conduct, RunArguments as MannerArguments,
    };
}

pub(crate) mod output {
    pub use crate::cli::output::{
        check_write as after, print_json as document, print_result as result,
        print_run_summary as report,
    };
}

pub mod programs {
    pub use crate::drivers::pipeline::programs::{
        check_command_and_schema as look_for, check_plan as refuse_missing,
    };
}

pub mod record {
    pub use crate::drivers::pipeline::record::{cpu_count as cpus, host, start as begun};
}

pub(crate) mod report {
    pub use crate::cli::report::{ReportCommand as Wanted, conformance_results as shown};
}

pub mod report_words {
    pub use crate::cli::keyword_schemas::{
        CallResult, Cell, Finding, Glossary as Texts, ProtocolKeywords as ProtocolWords,
        ReportKeywords as ReportWords, Term,
    };
}

pub(crate) mod run {
    pub use crate::cli::run::{RunRequest as Options, run_plan as run_selected};
    pub use crate::drivers::pipeline::options::{
        KnownDeviations as Known, OnFailure, ProgressOutput as Shown, RunOptions as Manner,
    };
    pub use crate::drivers::pipeline::stages::SecondStage as Growth;
}

pub mod select {
    pub use crate::cli::arguments::{
        WORKERS_VARIABLE, command_line as typed, path_or_built_in as in_checkout,
    };
    pub use crate::cli::output::{report_invalid_variables as refuse, report_problems as report};
    pub use crate::drivers::planning::worker_dirs::{
        WORKERS_DIR as WORKERS, all as usual_workers, find_built_in as of_this_project,
        manifest_paths, manifests,
    };
    pub use crate::drivers::planning::{
        RunnablePlan as Selected, load, plan_files as select, plan_loaded as select_from,
    };
}

pub(crate) mod sweep {
    pub use crate::cli::sweep::SweepArguments as Arguments;
}

pub(crate) mod validate {
    pub use crate::cli::validate::CiSystem as Surroundings;
}
