//! Released paths under `ackproof::cli`.

pub mod attempt {
    pub use crate::cli::try_command::{TryArguments as Arguments, run as attempt};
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

pub mod fail_fast {
    pub use crate::drivers::pipeline::fail_fast::{FirstFailure, after_unit};
}

pub(crate) mod hidden {
    pub use crate::drivers::planning::secrets::REDACTION_VARIABLE as HIDE;
}

pub mod interrupt {
    pub use crate::drivers::pipeline::interrupt::{on_signal, unless_interrupted};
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

pub mod programs {
    pub use crate::drivers::pipeline::programs::{
        check_command_and_schema as look_for, check_plan as refuse_missing,
    };
}

pub mod record {
    pub use crate::drivers::pipeline::record::{cpu_count as cpus, host, start as begun};
}

pub(crate) mod run {
    pub use crate::cli::run::{RunRequest as Options, run_plan as run_selected};
    pub use crate::drivers::pipeline::options::{
        KnownDeviations as Known, OnFailure, ProgressOutput as Shown, RunOptions as Manner,
    };
    pub use crate::drivers::pipeline::second_stage::SecondStage as Growth;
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
