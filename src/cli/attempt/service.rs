//! The options of `try` that describe the service.

use std::collections::BTreeMap;
use std::num::{NonZeroU16, NonZeroUsize};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::Value;

use super::Arguments;
use crate::checks::state::StateSpec;
use crate::cli::programs;
use crate::evidence::secrets::externalize;
use crate::names::BrokerKind;
use crate::names::encoding::decode;
use crate::suite::program::{IDS, ProgramSpec, Sample, placeholders};

const SAMPLES_MAX: usize = 500;

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ServiceOptions {
    /// Migrate the database with this command before the service starts.
    #[arg(long, value_name = "COMMAND")]
    migrate: Option<String>,
    /// Leave these tables, columns or JSON fields out of the comparison.
    #[arg(long, value_name = "TABLE[.COLUMN]", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Create topics with these fixed names, and publish to the first (repeatable).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    topic: Vec<String>,
    /// Expect this fixed consumer group or subscription.
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// Serve the broker on this fixed port of localhost.
    #[arg(long, value_name = "PORT")]
    broker_port: Option<NonZeroU16>,
    /// Serve PostgreSQL on this fixed port of localhost.
    #[arg(long, value_name = "PORT")]
    database_port: Option<NonZeroU16>,
    /// Give the database this fixed name.
    #[arg(long, value_name = "NAME")]
    database_name: Option<String>,
    /// Create this database user, with the password from `--env PGPASSWORD=…`.
    #[arg(long, value_name = "NAME")]
    database_user: Option<String>,
    /// Build message keys from this template.
    #[arg(long, value_name = "TEXT")]
    key: Option<String>,
    /// Add a header or property from this template (repeatable).
    #[arg(long, value_name = "NAME=TEXT")]
    header: Vec<String>,
    /// Publish the messages in this JSON Lines file: `key`, `headers`, and `value` or `base64`.
    #[arg(long, value_name = "FILE")]
    samples: Option<PathBuf>,
    /// Run the service from this container image. Commands become arguments of its entrypoint.
    #[arg(long, value_name = "IMAGE")]
    image: Option<String>,
    /// Create this DLQ topic. `{topic}` and `{group}` are substituted.
    #[arg(long, value_name = "NAME")]
    dlq: Option<String>,
    /// Create this retry topic, and wait until the service's group has drained it.
    #[arg(long, value_name = "NAME")]
    retry_topic: Option<String>,
    /// Test a missing DLQ with a message from this template, which the service must dead-letter.
    #[arg(long, value_name = "TEXT", requires = "dlq")]
    poison: Option<String>,
    /// Keep a Kafka DLQ missing this long, to outlast the service's publish timeout [default: 70].
    #[arg(long, value_name = "SECONDS", requires = "poison")]
    publish_timeout: Option<NonZeroU16>,
    /// Interrupt this command while it moves messages from the DLQ to the topic.
    #[arg(long, value_name = "COMMAND", requires = "dlq")]
    redrive: Option<String>,
    /// Compare the events that the service publishes to this topic (repeatable).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    output: Vec<String>,
    /// Run and crash-test this outbox relay beside the consumer.
    #[arg(long, value_name = "COMMAND", requires = "output")]
    relay: Option<String>,
    /// Publish with this command, which reads one message per line from stdin and then exits.
    #[arg(long, value_name = "COMMAND")]
    producer: Option<String>,
    /// Never run two instances of the service at once.
    #[arg(long)]
    single_instance: bool,
    /// Count background work as finished after this long without a write [default: 6].
    #[arg(long, value_name = "SECONDS")]
    settle: Option<NonZeroU16>,
    /// Allow this long for each scenario, including start-up [default: 180].
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(10..=3600))]
    pub(crate) timeout: Option<u32>,
    /// Run only the scenarios whose names start with these.
    #[arg(long, value_name = "SCENARIO", value_delimiter = ',')]
    pub(super) only: Vec<String>,
    /// Override a server version, such as `kafka=4.1.2` (repeatable).
    #[arg(long = "pin", value_name = "NAME=VERSION", value_delimiter = ',')]
    pub(crate) pins: Vec<String>,
    /// Run this many units in parallel. Defaults to 4 per CPU core.
    #[arg(long)]
    pub(crate) jobs: Option<NonZeroUsize>,
}

/// Everything that the generated suite says about the service.
#[derive(Debug, Clone)]
pub(crate) struct Service {
    pub broker: BrokerKind,
    pub consumer: ProgramSpec,
    pub redriver: Option<ProgramSpec>,
    pub relay: Option<ProgramSpec>,
    pub producer: Option<ProgramSpec>,
    pub state: StateSpec,
    pub events: u32,
    /// Whether every message has an id placeholder, so that there can be any number of events.
    pub is_template: bool,
    pub deadline_s: u32,
    /// The variables from which the suite reads its secrets.
    pub secrets: Vec<String>,
}

impl Service {
    /// The suite's name for the service's group. Findings show it, so it is as close to `--group`
    /// as an id can be.
    pub(super) fn destination(&self) -> String {
        let group = self.consumer.group.as_deref().unwrap_or_default().to_ascii_lowercase();
        let group = group.trim_start_matches(|c: char| !c.is_ascii_lowercase());
        let in_id = |c: char| if c.is_ascii_alphanumeric() || c == '_' { c } else { '-' };
        match group {
            "" => String::from("work"),
            group => group.chars().map(in_id).take(60).collect(),
        }
    }
}

fn pairs(option: &str, given: &[String]) -> Result<BTreeMap<String, String>, String> {
    let pair = |text: &String| match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err(format!("invalid {option} `{text}`: expected NAME=VALUE")),
    };
    given.iter().map(pair).collect()
}

fn words(option: &str, command: Option<&String>) -> Result<Vec<String>, String> {
    let Some(command) = command else { return Ok(Vec::new()) };
    let words = shlex::split(command).filter(|words| !words.is_empty());
    words.ok_or_else(|| format!("invalid {option}: the command is empty or has an unclosed quote"))
}

fn read_samples(path: &Path) -> Result<Vec<Sample>, String> {
    let file = path.display();
    let text = std::fs::read(path).map_err(|e| e.to_string()).and_then(|bytes| decode(&bytes));
    let text = text.map_err(|e| format!("cannot read --samples `{file}`: {e}"))?;
    let mut samples = Vec::new();
    for document in serde_json::Deserializer::from_str(&text).into_iter::<Value>() {
        let document = document.map_err(|e| format!("{file}: invalid JSON: {e}"))?;
        for mut message in document.as_array().cloned().unwrap_or_else(|| vec![document]) {
            let error = |why: String| format!("{file}: message {}: {why}", samples.len() + 1);
            for (name, field) in message.as_object_mut().into_iter().flatten() {
                let texts = match field {
                    Value::Object(headers) if name == "headers" => headers.values_mut().collect(),
                    _ => vec![field],
                };
                let others = texts.into_iter().filter(|own| !own.is_string() && !own.is_null());
                others.for_each(|own| *own = own.to_string().into());
            }
            let sample: Sample =
                serde_json::from_value(message).map_err(|e| error(e.to_string()))?;
            sample.problem().map_or(Ok(()), |why| Err(error(why)))?;
            samples.push(sample);
        }
    }
    match samples.len() {
        1..=SAMPLES_MAX => Ok(samples),
        found => Err(format!("{file} has {found} messages: expected 1 to {SAMPLES_MAX}")),
    }
}

impl ServiceOptions {
    pub(super) fn has_samples(&self) -> bool {
        self.samples.is_some()
    }

    /// Whether any option describes a service, as opposed to how it is run.
    pub(crate) fn has_service(&self, arguments: &Arguments) -> bool {
        let (pins, jobs, timeout) = (self.pins.clone(), self.jobs, self.timeout);
        let Arguments { schema, effects, message, env, command, .. } = arguments;
        *self != Self { pins, jobs, timeout, ..Self::default() }
            || [schema, effects, message].into_iter().any(Option::is_some)
            || !env.is_empty()
            || !command.is_empty()
    }

    /// A given option that only the scenarios of `try` use.
    pub(crate) fn only_for_try(&self) -> Option<&'static str> {
        let given = [
            ("--only", !self.only.is_empty()),
            ("--redrive", self.redrive.is_some()),
            ("--producer", self.producer.is_some()),
            ("--publish-timeout", self.publish_timeout.is_some()),
        ];
        given.into_iter().find_map(|(option, is_given)| is_given.then_some(option))
    }

    /// The sample messages, and whether they are templates.
    fn workload(&self, message: Option<&String>) -> Result<(Vec<Sample>, bool), String> {
        let read = self.samples.as_deref().map(read_samples).transpose()?;
        let mut samples = read.unwrap_or_else(|| vec![Sample::default()]);
        for sample in &mut samples {
            sample.key = sample.key.take().or_else(|| self.key.clone());
            sample.headers.extend(pairs("--header", &self.header)?);
        }
        let has_id = |sample: &Sample| {
            let inherits = sample.value.is_none() && sample.base64.is_none();
            let texts = sample.templates().chain(message.filter(|_| inherits));
            inherits && message.is_none()
                || texts.flat_map(|text| placeholders(text)).any(|name| IDS.contains(&name))
        };
        let is_template = samples.iter().all(has_id);
        if !is_template && !self.has_samples() {
            return Err(String::from(
                "--message has no event id placeholder: add {event}, {integer} or {uuid} to it, \
                 to --key or to a --header",
            ));
        }
        if samples == [Sample::default()] {
            samples.clear();
        }
        Ok((samples, is_template))
    }

    /// Finds mistakes before any server is started.
    pub(crate) fn describe(
        &self,
        arguments: &Arguments,
        broker: BrokerKind,
        message: Option<String>,
    ) -> Result<Service, String> {
        let (mut env, mut secrets) = (pairs("--env", &arguments.env)?, Vec::new());
        let mut commands = [
            arguments.command.clone(),
            words("--migrate", self.migrate.as_ref())?,
            words("--redrive", self.redrive.as_ref())?,
            words("--relay", self.relay.as_ref())?,
            words("--producer", self.producer.as_ref())?,
        ];
        commands.iter_mut().for_each(|command| secrets.extend(externalize(command, &mut env)));
        secrets.sort();
        secrets.dedup();
        let [command, migrate, others @ ..] = commands;
        if command.is_empty() && self.image.is_none() {
            return Err(String::from("no service given: add `-- COMMAND` or `--image IMAGE`"));
        }
        let (image, database_user) = (self.image.clone(), self.database_user.clone());
        let shared = ProgramSpec { env, image, database_user, ..ProgramSpec::default() };
        let [redriver, relay, producer] = others.map(|command| {
            (!command.is_empty()).then(|| ProgramSpec { command, ..shared.clone() })
        });
        let (samples, is_template) = self.workload(message.as_ref())?;
        let events = samples.len().max(if is_template { 10 } else { 1 }) as u32;
        let schema = arguments.schema.clone().unwrap_or_default();
        let consumer =
            self.named(ProgramSpec { command, migrate, schema, message, samples, ..shared });
        let tables = arguments.effects.iter().flat_map(|list| list.split(','));
        let tables: Vec<String> = tables.map(|name| name.trim().to_owned()).collect();
        let names = tables.iter().flat_map(|name| name.split('.')).filter(|own| *own != "public");
        let effects = names.map(|name| (name.to_owned(), String::new())).collect();
        for program in [&consumer].into_iter().chain(&redriver).chain(&relay).chain(&producer) {
            program.problem(true).map_or(Ok(()), Err)?;
            programs::check(program, &effects)?;
        }
        let (ignore, settle_s) = (self.ignore.clone(), self.settle.map(Into::into));
        let state = StateSpec { tables, ignore, settle_s, ..StateSpec::default() };
        let waits = u32::from(consumer.publish_timeout_s.max(settle_s).unwrap_or(0));
        let deadline_s = self.timeout.unwrap_or((waits * 3).clamp(180, 3600));
        Ok(Service {
            broker,
            consumer,
            redriver,
            relay,
            producer,
            state,
            events,
            is_template,
            deadline_s,
            secrets,
        })
    }

    fn named(&self, program: ProgramSpec) -> ProgramSpec {
        ProgramSpec {
            poison: self.poison.clone(),
            topics: self.topic.clone(),
            group: self.group.clone(),
            dlq: self.dlq.clone(),
            retry_topic: self.retry_topic.clone(),
            outputs: self.output.clone(),
            broker_port: self.broker_port.map(Into::into),
            database_port: self.database_port.map(Into::into),
            database_name: self.database_name.clone(),
            single_instance: self.single_instance,
            publish_timeout_s: self.publish_timeout.map(Into::into),
            ..program
        }
    }
}
