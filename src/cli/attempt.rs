//! `ackproof try`: a consumer of your own, killed where that hurts, without a suite to write first.
//! Its command and a few choices come in; a suite for next time and plain sentences come out.
//! It must never write over anything, nor guess what it can ask for.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufRead, IsTerminal, Write, stderr, stdin};
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use serde_json::to_string as quoted;

use super::run::{Known, Manner, OnFailure, Shown, run_selected};
use super::{evidence, exit, output, programs, select};
use crate::checks::named;
use crate::env::image::ImageChoice;
use crate::env::run_lock::Keep;
use crate::names::{BrokerKind, Outcome};
use crate::plan::Request;
use crate::suite::program::IDS;
use crate::verdict::CellReport;
use crate::verdict::command::shell_line;

const SUITE: &str = include_str!("../../fixtures/init/try.yaml");
const PINS: &str = include_str!("../../suites/pins.yaml");

/// Lines of the suite that a choice changes.
const BROKERS: &str = "brokers: &brokers [kafka]\n";
const COMMAND: &str = "          command: [python3, consumer.py]\n";
const SCHEMA: &str = "          schema: schema.sql\n";
const EFFECTS: &str = "          effects: {table: column}\n";

/// Options of `ackproof try`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Use this broker: kafka or pulsar.
    #[arg(long, value_name = "BROKER")]
    pub broker: Option<String>,
    /// Create the consumer's tables from this SQL file.
    #[arg(long, value_name = "FILE")]
    pub schema: Option<String>,
    /// Expect one row per event in this table, with the event id in this column, such as
    /// `payments.order_id`.
    #[arg(long, value_name = "TABLE.COLUMN")]
    pub effects: Option<String>,
    /// Build messages from this template. `{event}` is the event id (`e-0007`); use `{integer}` or
    /// `{uuid}` for a non-text column. `{key}` and `{amount}` are also available.
    #[arg(long, value_name = "TEXT")]
    pub message: Option<String>,
    /// Set an environment variable for the consumer (repeatable). `{broker}`, `{topic}`, `{group}`
    /// and `{database}` are substituted. `BROKER`, `TOPIC`, `GROUP` and `DATABASE_URL` are always
    /// set.
    #[arg(long, value_name = "NAME=VALUE")]
    pub env: Vec<String>,
    /// Write the suite to this new directory, and the results to its `out` subdirectory.
    #[arg(long, default_value = "ackproof-try")]
    pub dir: PathBuf,
    /// Use the worker in this directory as the producer and for negative controls.
    #[arg(long, env = select::WORKERS_VARIABLE, default_value = "fixtures/workers/rust")]
    #[arg(value_parser = select::in_checkout())]
    pub workers: PathBuf,
    /// Choose the source of server images.
    #[arg(long, value_enum, default_value = "auto")]
    pub images: ImageChoice,
    /// Print only the result, without progress.
    #[arg(long)]
    pub quiet: bool,
    /// Start the consumer with this command, in the current directory.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub command: Vec<String>,
}

/// Everything that the suite needs.
struct Answers {
    broker: BrokerKind,
    schema: String,
    table: String,
    column: String,
    message: Option<String>,
}

/// Writes the suite, runs it, and says what would go wrong.
pub async fn attempt(arguments: &Arguments) -> u8 {
    // Nothing is written before it is clear that it can be run.
    if let Err(problems) = select::manifests(&arguments.workers, "--workers") {
        return select::report(&problems);
    }
    let written = answers(arguments).and_then(|answers| {
        refuse_missing(arguments, &answers)?;
        write(arguments, &answers)
    });
    if let Err(why) = written {
        output::message(&why);
        return exit::USAGE;
    }
    let selected = match select::select(
        std::slice::from_ref(&arguments.dir),
        &arguments.workers,
        Request::default(),
    ) {
        Ok(selected) => selected,
        Err(problems) => return select::report(&problems),
    };
    let manner = Manner {
        out: arguments.dir.join("out"),
        images: arguments.images,
        keep: Keep::Nothing,
        jobs: None,
        on_failure: OnFailure::GoOn,
        known: Known::Tolerated,
        progress: if arguments.quiet { Shown::Nothing } else { Shown::Everything },
        lock: None,
        baseline: None,
    };
    let code = run_selected(&manner, next_time(arguments), &selected, None).await;
    match evidence::judge(&manner.out) {
        Ok(report) => output::result(&told(&report.cells, &arguments.dir), code),
        // Why there is none has been said.
        Err(_) => code,
    }
}

/// The command that runs the suite again: this one would write a new suite.
fn next_time(arguments: &Arguments) -> Vec<String> {
    let (dir, workers) = (arguments.dir.display(), select::worker_argument(&arguments.workers));
    let words = ["ackproof", "run", &dir.to_string(), "--workers", &workers];
    let mut command = Vec::from(words.map(str::to_owned));
    if arguments.images != ImageChoice::Auto
        && let Some(images) = arguments.images.to_possible_value()
    {
        command.extend(["--images", images.get_name()].map(str::to_owned));
    }
    command
}

/// A typing mistake is told before servers are started for it.
fn refuse_missing(arguments: &Arguments, answers: &Answers) -> Result<(), String> {
    let effects = BTreeMap::from([(answers.table.clone(), answers.column.clone())]);
    programs::look_for(&arguments.command, &answers.schema, &effects)?;
    let ids = IDS.map(|name| format!("{{{name}}}"));
    let has_id = |text: &String| ids.iter().any(|id| text.contains(id));
    match answers.message.as_ref().is_none_or(has_id) {
        true => Ok(()),
        false => Err(format!("--message has no event id placeholder: add {}", ids.join(" or "))),
    }
}

/// What was given, and on a terminal what is asked for.
fn answers(arguments: &Arguments) -> Result<Answers, String> {
    let broker = given(
        &arguments.broker,
        "--broker",
        "Which broker does the consumer use (kafka or pulsar)?",
    )?;
    let broker = match broker.as_str() {
        "kafka" => BrokerKind::Kafka,
        "pulsar" => BrokerKind::Pulsar,
        other => return Err(format!("invalid broker `{other}`: expected kafka or pulsar")),
    };
    let schema =
        given(&arguments.schema, "--schema", "Which SQL file creates the consumer's tables?")?;
    let question = "Which TABLE.COLUMN stores the event id, with one row per event?";
    let effects = given(&arguments.effects, "--effects", question)?;
    let Some((table, column)) = effects.split_once('.') else {
        return Err(format!(
            "invalid --effects `{effects}`: expected TABLE.COLUMN, such as `payments.order_id`"
        ));
    };
    let question = "Message template, with {event} for the id (default: {\"event_id\": …}):";
    let message = arguments.message.clone().or_else(|| asked(question));
    let (table, column) = (table.to_owned(), column.to_owned());
    Ok(Answers { broker, schema, table, column, message })
}

fn given(value: &Option<String>, option: &str, question: &str) -> Result<String, String> {
    let answer = value.clone().or_else(|| asked(question));
    answer.ok_or_else(|| format!("{option} is missing: {question}"))
}

/// What somebody answers; none if nobody is there, or nothing is said.
fn asked(question: &str) -> Option<String> {
    if !stdin().is_terminal() {
        return None;
    }
    let _ = write!(stderr(), "{question} ");
    let mut answer = String::new();
    stdin().lock().read_line(&mut answer).ok()?;
    let answer = answer.trim();
    (!answer.is_empty()).then(|| answer.to_owned())
}

/// A text as YAML has it; variables of suites are none of it.
fn text(value: &str) -> String {
    quoted(value).unwrap_or_default().replace("${", "$${")
}

fn suite(arguments: &Arguments, answers: &Answers) -> Result<String, String> {
    let command: Vec<String> = arguments.command.iter().map(|word| text(word)).collect();
    let mut program = format!("          command: [{}]\n", command.join(", "));
    if !arguments.env.is_empty() {
        program.push_str("          env:\n");
    }
    for variable in &arguments.env {
        let Some((name, value)) = variable.split_once('=') else {
            return Err(format!("invalid --env `{variable}`: expected NAME=VALUE"));
        };
        let _ = writeln!(program, "            {}: {}", text(name), text(value));
    }
    let mut effects = format!("{}: {}", text(&answers.table), text(&answers.column));
    effects = format!("          effects: {{{effects}}}\n");
    if let Some(message) = &answers.message {
        let _ = writeln!(effects, "          message: {}", text(message));
    }
    Ok(without_schema(SUITE)
        .replace(BROKERS, &format!("brokers: &brokers [{}]\n", answers.broker))
        .replace(COMMAND, &program)
        .replace(SCHEMA, &format!("          schema: {}\n", text(&answers.schema)))
        .replace(EFFECTS, &effects))
}

/// A file without its first line, which names a schema that is not beside the new one.
fn without_schema(text: &'static str) -> &'static str {
    text.split_once('\n').map_or(text, |(_, rest)| rest)
}

fn write(arguments: &Arguments, answers: &Answers) -> Result<(), String> {
    let suite = suite(arguments, answers)?;
    let (dir, shown) = (&arguments.dir, arguments.dir.display());
    let is_there = std::fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_some());
    if is_there {
        return Err(format!(
            "{shown} is not empty: rerun its suite with `{}`, or choose a new directory with \
             --dir",
            shell_line(&next_time(arguments))
        ));
    }
    let error = |e: std::io::Error| format!("cannot write to {shown}: {e}");
    std::fs::create_dir_all(dir).map_err(error)?;
    std::fs::write(dir.join("pins.yaml"), without_schema(PINS)).map_err(error)?;
    std::fs::write(dir.join("try.yaml"), suite).map_err(error)
}

/// What would go wrong, a story each.
fn told(cells: &[CellReport], dir: &Path) -> String {
    let mut text = String::from("\n");
    for cell in cells {
        let _ = writeln!(text, "{}:\n  {}", cell.title, sentence(cell));
    }
    let _ = write!(text, "\nsuite saved to {}", dir.join("try.yaml").display());
    text
}

fn sentence(cell: &CellReport) -> String {
    let (lost, doubled) = (&cell.marks.lost, &cell.marks.doubled);
    let said = [
        (lost, "lost: acknowledged to the broker, but no row was written"),
        (doubled, "processed twice: delivered again and not deduplicated"),
    ];
    let said = said.into_iter().filter(|(events, _)| !events.is_empty());
    let said: Vec<String> =
        said.map(|(events, what)| format!("{} {what}", named(events))).collect();
    match cell.outcome {
        Outcome::Pass => String::from("passed: no event was lost or processed twice"),
        // The reason can name a failure that the marks do not show, such as a crash loop.
        Outcome::Fail if !said.is_empty() => {
            format!("FAILED: {}\n  {}", said.join("; "), cell.reason)
        }
        Outcome::Fail => format!("FAILED: {}", cell.reason),
        _ => format!("inconclusive: {}", cell.reason),
    }
}

#[cfg(test)]
mod tests {
    use clap::{Command, FromArgMatches};

    use super::*;

    #[test]
    fn the_rerun_command_names_the_worker_and_keeps_the_image_source() {
        let rerun = |images: &str| {
            let parser = Arguments::augment_args(Command::new("try"));
            let matches = parser
                .try_get_matches_from(["try", "--images", images, "--", "true"])
                .expect("valid options");
            next_time(&Arguments::from_arg_matches(&matches).expect("valid options")).join(" ")
        };
        assert_eq!(rerun("auto"), "ackproof run ackproof-try --workers rust");
        for images in ["local", "upstream"] {
            assert_eq!(rerun(images), format!("{} --images {images}", rerun("auto")));
        }
    }
}
