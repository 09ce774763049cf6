//! Released names of the methods in `cli`.

mod client_list {
    use crate::cli::clients::ClientList;
    use crate::cli::list::Format;

    impl ClientList {
        pub fn text(&self, format: Format) -> serde_json::Result<String> {
            self.render(format)
        }
    }
}

mod format {
    use crate::cli::compare::Format;

    impl Format {
        pub fn here() -> Self {
            Self::for_stdout()
        }
    }
}

mod explanations {
    use crate::cli::explain::Explanations;
    use crate::suite::Problem;

    impl Explanations {
        pub fn of(&self, name: &str) -> Result<String, Problem> {
            self.explain(name)
        }
    }
}

mod contract_coverage {
    use crate::cli::list::{ContractCoverage, Format};

    impl ContractCoverage {
        pub fn text(&self, format: Format) -> serde_json::Result<String> {
            self.render(format)
        }
    }
}

mod scenario_list {
    use crate::cli::list::{Format, ScenarioList};

    impl ScenarioList {
        pub fn text(&self, format: Format) -> serde_json::Result<String> {
            self.render(format)
        }
    }
}

mod execution_arguments {
    use std::path::PathBuf;

    use crate::cli::run_options::ExecutionArguments;
    use crate::drivers::pipeline::options::RunOptions;

    impl ExecutionArguments {
        pub fn manner(self, out: PathBuf) -> RunOptions {
            self.into_run_options(out)
        }
    }
}

mod run_arguments {
    use std::path::PathBuf;

    use crate::cli::run_options::RunArguments;
    use crate::drivers::pipeline::options::RunOptions;

    impl RunArguments {
        pub fn manner(self, out: PathBuf) -> RunOptions {
            self.into_run_options(out)
        }
    }
}

mod arguments {
    use crate::cli::protocol_check::WorkerUnderTest;
    use crate::cli::validate::Arguments;

    impl Arguments {
        pub fn candidate(&self) -> Option<WorkerUnderTest> {
            self.worker_under_test()
        }
    }
}

mod ci_system {
    use crate::cli::validate::CiSystem;

    impl CiSystem {
        pub fn here() -> Self {
            Self::detect()
        }
    }
}

mod validation {
    use crate::cli::validate::{MessageFormat, Validation};

    impl Validation {
        pub fn shown(&self, format: MessageFormat) -> String {
            self.render(format)
        }
    }
}
