//! `ackproof sweep`: its options, which choose the scenario, the worker and the crash points.

use std::path::PathBuf;

use clap::Args;

use crate::commands::arguments::path_or_built_in;
use crate::commands::command::Broker;
use crate::commands::error::Error;
use crate::commands::output;
use crate::commands::run_options::ExecutionArguments;
use crate::commands::sweep::Sweep;
use crate::names::BrokerKind;
use crate::plan::Request;
use crate::plan::crash::SweepMode;

const DEFAULT_SUITE: &str = "suites/at-least-once/any-frame.yaml";
const DEFAULT_WORKER: &str = "fixtures/workers/rust";

/// Options of `ackproof sweep`.
#[derive(Debug, Args)]
pub(crate) struct SweepArguments {
    /// Use this broker.
    #[arg(long, value_enum, default_value = "kafka")]
    broker: Broker,
    /// Test the worker in this directory, which must contain a worker.yaml.
    #[arg(long, default_value = DEFAULT_WORKER, value_parser = path_or_built_in())]
    worker: PathBuf,
    /// Use this suite. It must have one scenario, whose only fault is a `frame` fault on the
    /// worker.
    #[arg(long, default_value = DEFAULT_SUITE, value_parser = path_or_built_in())]
    suite: PathBuf,
    /// Override the worker's processing pattern.
    #[arg(long, value_name = "NAME")]
    pattern: Option<String>,
    /// Close the connection at each crash point instead of killing the worker.
    #[arg(long)]
    cut: bool,
    /// Use this version set from pins.yaml.
    #[arg(long, value_name = "NAME")]
    set: Option<String>,
    /// Override a server or client library version, such as `kafka=4.4.0` (repeatable for different
    /// names).
    #[arg(long = "pin", value_name = "NAME=VERSION", value_delimiter = ',')]
    pins: Vec<String>,
    /// Run only matching crash points, such as `id(*commit*)` (repeatable; same syntax as `run`).
    #[arg(long, value_name = "EXPRESSION")]
    filter: Vec<String>,
    /// Write evidence and reports to this directory.
    #[arg(long, default_value = "ackproof-sweep")]
    out: PathBuf,
    #[command(flatten)]
    execution: ExecutionArguments,
}

/// Runs the sweep, prints the results and returns the exit code. Reports show `command`.
pub(crate) async fn sweep(arguments: SweepArguments, command: Vec<String>) -> Result<u8, Error> {
    let sweep = Sweep {
        suite: arguments.suite,
        worker: arguments.worker,
        pattern: arguments.pattern,
        request: Request {
            sets: arguments.set.into_iter().collect(),
            overrides: arguments.pins,
            filters: vec![format!("broker({})", BrokerKind::from(arguments.broker))],
            ..Request::default()
        },
        fault: if arguments.cut { SweepMode::Cut } else { SweepMode::Kill },
        filters: arguments.filter,
    };
    let options = arguments.execution.into_run_options(arguments.out);
    Ok(output::print_run(&sweep.run(&options, command).await?))
}
