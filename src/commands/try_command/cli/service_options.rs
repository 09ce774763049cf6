//! The options of `try` and `chaos` that describe the service, and their validation.

use std::collections::{BTreeMap, BTreeSet};
use std::num::{NonZeroU16, NonZeroUsize};
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::{NonEmptyStringValueParser, PossibleValuesParser};

use super::TryArguments;
use super::compose_options::ComposeOptions;
use super::http_options::{self, HttpOptions};
use super::input_options::InputOptions;
use super::network_options::NetworkOptions;
use super::probe_options::ProbeOptions;
use super::request_options::RequestOptions;
use super::values::{parse_pairs, parse_query, split_command};
use super::verdict_options::VerdictOptions;
use crate::checks::service::StateSpec;
use crate::checks::service::expectations::query_warning;
use crate::commands::generated::scenario::CONSUMER;
use crate::commands::messages::export::Format;
use crate::commands::messages::export::event_id::IdLocation;
use crate::commands::messages::{MessageOptions, Messages};
use crate::commands::option_error::OptionError;
use crate::commands::planning::cluster::ExistingCluster;
use crate::commands::planning::worker_dirs;
use crate::commands::runner::programs;
use crate::commands::selection::ServerConfigArguments;
use crate::commands::stderr;
use crate::commands::try_command::against::Checkout;
use crate::commands::try_command::description::Service;
use crate::commands::try_command::samples::Samples;
use crate::evidence::secrets::externalize;
use crate::names::BrokerKind;
use crate::run::unit::feed::inputs;
use crate::run::worker::protocol::{CHOSEN_PARTITION, STREAMED_WORKLOAD};
use crate::suite::definition::program::ServiceSpec;

/// Each of the five keys has two events.
const TEMPLATE_EVENTS: usize = 10;
const DEFAULT_OUTAGE_S: u16 = 10;

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ServiceOptions {
    #[command(flatten)]
    compose: ComposeOptions,
    /// Do not set these default variables, such as a `TOPIC` that hides a setting of the service.
    #[arg(long, value_name = "VARIABLE", value_delimiter = ',')]
    #[arg(value_parser = PossibleValuesParser::new(ServiceSpec::unset_env_keywords()))]
    unset_env: Vec<String>,
    /// Start a `java -jar` command faster, from a cached extracted jar with a class archive.
    #[arg(long)]
    fast_start: bool,
    /// Migrate the database with this command before the service starts.
    #[arg(long, value_name = "COMMAND")]
    migrate: Option<String>,
    /// Leave these tables, columns or JSON fields out of the comparison.
    #[arg(long, value_name = "TABLE[.COLUMN]", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Let these tables have further rows, such as attempts or duplicates. None may be missing.
    #[arg(long, value_name = "TABLE", value_delimiter = ',')]
    allow_extra: Vec<String>,
    /// Fail if this PostgreSQL or MySQL query returns rows at the end of a run (repeatable).
    #[arg(long, value_name = "SQL", value_parser = parse_query)]
    expect: Vec<String>,
    /// Create these input topics. A message goes to the first, unless its sample names another.
    /// By default they are discovered, like the group, the outputs and the DLQ.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    topic: Vec<String>,
    /// Expect this consumer group or subscription, such as `billing` or `{group}-server`.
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
    /// Publish the messages in this file: the output of `kcat -J`, `rpk topic consume`,
    /// `pulsar-client consume` or the console consumer, one value per line, or objects with `key`,
    /// `headers` and `value`.
    #[arg(long, value_name = "FILE")]
    pub(super) samples: Option<PathBuf>,
    /// Read the samples in this format, instead of detecting it.
    #[arg(long, value_name = "FORMAT", value_enum, requires = "samples")]
    samples_format: Option<Format>,
    /// Replace each sample's id with a traceable one. The id is at a JSON field such as `order.id`,
    /// at `header:NAME`, at `key` or at `key:FIELD` (repeatable).
    #[arg(long, value_name = "FIELD", value_delimiter = ',', requires = "samples")]
    event_id: Vec<IdLocation>,
    #[command(flatten)]
    inputs: InputOptions,
    #[command(flatten)]
    requests: RequestOptions,
    /// Run the service from this container image. Commands become arguments of its entrypoint.
    #[arg(long, value_name = "IMAGE")]
    image: Option<String>,
    #[command(flatten)]
    http: HttpOptions,
    /// Create this DLQ topic. `{topic}` and `{group}` are substituted.
    #[arg(long, value_name = "NAME")]
    dlq: Option<String>,
    /// Treat this table as a DLQ: an event that a fault sends there is redriven, not lost.
    #[arg(long, value_name = "TABLE", value_delimiter = ',')]
    dlq_table: Vec<String>,
    /// Create this retry topic, and wait until the service's group has drained it.
    #[arg(long, value_name = "NAME")]
    retry_topic: Option<String>,
    /// Test a missing DLQ with a message from this template, which the service must dead-letter.
    #[arg(long, value_name = "TEXT")]
    poison: Option<String>,
    /// Keep a Kafka DLQ missing this long, to outlast the service's publish timeout [default: 70].
    #[arg(long, value_name = "SECONDS", requires = "poison")]
    publish_timeout: Option<NonZeroU16>,
    /// Interrupt this command while it moves messages from the DLQ to the topic.
    #[arg(long, value_name = "COMMAND")]
    redrive: Option<String>,
    /// Create this output topic, and require that the service publishes to it (repeatable).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    output: Vec<String>,
    /// Like --output, but compare only the last value of each key (repeatable).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    table_topic: Vec<String>,
    #[command(flatten)]
    probes: ProbeOptions,
    #[command(flatten)]
    network: NetworkOptions,
    /// Run and crash-test this outbox relay beside the consumer.
    #[arg(long, value_name = "COMMAND")]
    relay: Option<String>,
    /// Publish with this command, which reads one message per line from stdin and then exits.
    #[arg(long, value_name = "COMMAND")]
    producer: Option<String>,
    /// Never run two instances of the service at once.
    #[arg(long)]
    single_instance: bool,
    /// Count background work as finished after this long without a write [default: 6].
    ///
    /// A lower value also declares that the service has no slow timer, so a loss fails without the
    /// wait for a late retry.
    #[arg(long, value_name = "SECONDS")]
    settle: Option<NonZeroU16>,
    /// Let each outage last this long, to outlast the service's retries [default: 10].
    #[arg(long, value_name = "SECONDS")]
    pub(crate) outage: Option<NonZeroU16>,
    /// Publish this many events in the test of a large volume, or none with 0 [default: 2000, or
    /// fewer for a slow service].
    #[arg(long, value_name = "EVENTS", value_parser = clap::value_parser!(u32).range(..=50_000))]
    volume: Option<u32>,
    /// Allow this long for each scenario, including start-up [default: 180].
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(10..=3600))]
    pub(crate) timeout: Option<u32>,
    #[command(flatten)]
    verdict: VerdictOptions,
    /// Run only the dozen or so scenarios that find most bugs. --only overrides this.
    #[arg(long, conflicts_with = "thorough")]
    pub(super) quick: bool,
    /// Run every combination of interaction and disruption, including equivalent ones.
    #[arg(long)]
    pub(super) thorough: bool,
    /// Start no more scenarios after the first failure.
    #[arg(long)]
    pub(super) fail_fast: bool,
    /// Run only the scenarios whose names start with these.
    #[arg(long, value_name = "SCENARIO", value_delimiter = ',')]
    pub(super) only: Vec<String>,
    /// Leave out the scenarios whose names start with these, and list them as not tested.
    #[arg(long, value_name = "SCENARIO", value_delimiter = ',')]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    pub(super) skip: Vec<String>,
    /// List the scenarios of a typical service without running anything. A run derives them from
    /// your service's requests.
    #[arg(long)]
    pub(super) list: bool,
    /// Use the existing Kafka or Pulsar cluster that this file describes, and start no broker. The
    /// service must read its topics and group from `TOPIC`, `DLQ` and `GROUP`.
    #[arg(long, value_name = "FILE")]
    pub(super) cluster: Option<String>,
    /// Override a server version, such as `kafka=4.1.2` (repeatable).
    #[arg(long = "pin", value_name = "NAME=VERSION", value_delimiter = ',')]
    pub(super) pins: Vec<String>,
    #[command(flatten)]
    server_config: ServerConfigArguments,
    /// Run this many units in parallel. Defaults to 4 per CPU core.
    #[arg(long)]
    pub(super) jobs: Option<NonZeroUsize>,
}

impl ServiceOptions {
    /// Without `--broker`, a cluster file or a Compose file decides.
    pub(crate) fn broker_kind(&self, arguments: &TryArguments) -> Result<BrokerKind, OptionError> {
        if let (None, Some(path)) = (&arguments.broker, &self.cluster) {
            return Ok(ExistingCluster::read(path)?.broker);
        }
        if arguments.broker.is_none()
            && let Some(broker) = self.compose.broker()?
        {
            return Ok(broker);
        }
        arguments.broker_kind()
    }

    pub(super) fn server_configs(&self) -> Vec<String> {
        self.server_config.server_config.clone()
    }

    /// Whether any option describes a service, as opposed to how it is run.
    pub(crate) fn describes_service(&self, arguments: &TryArguments) -> bool {
        let without_service = Self {
            pins: self.pins.clone(),
            server_config: self.server_config.clone(),
            jobs: self.jobs,
            timeout: self.timeout,
            outage: self.outage,
            fail_fast: self.fail_fast,
            ..Self::default()
        };
        let TryArguments { schema, effects, message, env, command, .. } = arguments;
        *self != without_service
            || [schema, effects, message].into_iter().any(Option::is_some)
            || !env.is_empty()
            || !command.is_empty()
    }

    /// The first given option that only the scenarios of `try` use.
    pub(crate) fn first_only_for_try(&self) -> Option<&'static str> {
        let options = [
            ("--only", !self.only.is_empty()),
            ("--skip", !self.skip.is_empty()),
            ("--list", self.list),
            ("a second --service", self.compose.service.len() > 1),
            ("--quick", self.quick),
            ("--thorough", self.thorough),
            ("--cluster", self.cluster.is_some()),
            ("--volume", self.volume.is_some()),
            ("--fail-fast", self.fail_fast),
            ("--redrive", self.redrive.is_some()),
            ("--producer", self.producer.is_some()),
            ("--request", self.requests.request.is_some()),
            ("--publish-timeout", self.publish_timeout.is_some()),
        ];
        options.into_iter().find_map(|(option, is_given)| is_given.then_some(option))
    }

    /// Builds the service's description, and finds mistakes before any server is started.
    pub(crate) fn to_service(
        &self,
        arguments: &TryArguments,
        broker: BrokerKind,
        message: Option<String>,
    ) -> Result<Service, OptionError> {
        let mut env = parse_pairs("--env", &arguments.env)?;
        let mut commands = self.commands(arguments)?;
        let mut secrets = BTreeSet::new();
        for command in &mut commands {
            secrets.extend(externalize(command, &mut env));
        }
        let [command, migrate, other_commands @ ..] = commands;
        let services = self.compose.services(self.requests.host()?)?;
        let compose = self.compose.to_spec(services.first());
        self.require_service(&command)?;
        let shared = ServiceSpec { env, compose, ..self.shared_settings() };
        let [redriver, relay, producer] = other_commands.map(|command| {
            (!command.is_empty()).then(|| ServiceSpec { command, ..shared.clone() })
        });
        let Messages { samples, setup, is_template, .. } =
            self.messages(arguments, broker, message.as_ref())?;
        let events = samples.len().max(if is_template { TEMPLATE_EVENTS } else { 1 }) as u32;
        let schema = arguments.schema.clone().unwrap_or_default();
        let mut program = ServiceSpec { command, migrate, schema, message, ..shared.clone() };
        program.http = self.http.endpoints()?;
        let mut samples = Samples::new(samples, events);
        samples.setup = setup;
        samples.attach_to(&mut program, &arguments.dir);
        self.probes.attach_to(&mut program, &mut secrets)?;
        self.requests.attach_to(&mut program, &services, &self.header, &mut secrets)?;
        let consumer = self.with_consumer_settings(program);
        inputs::check(&consumer, &samples.with_setup())?;
        let state = self.state_check(arguments);
        self.expect.iter().filter_map(|query| query_warning(query)).for_each(stderr::warn_once);
        for program in [&consumer].into_iter().chain(&redriver).chain(&relay).chain(&producer) {
            http_options::check_placeholders(program, &consumer.http)?;
            check_service(program, &state.tables)?;
        }
        let outage_s = self.outage.map_or(DEFAULT_OUTAGE_S, Into::into);
        let waits_s = [consumer.publish_timeout_s, state.settle_s, Some(outage_s)];
        let service = Service {
            broker,
            entry: CONSUMER,
            others: Vec::new(),
            can_hold_back: consumer.request.is_some()
                || producer.is_none() && producer_has(arguments, broker, STREAMED_WORKLOAD),
            can_choose_partition: producer.is_none()
                && producer_has(arguments, broker, CHOSEN_PARTITION),
            has_default_producer: producer.is_none() && is_rust_worker(arguments),
            volume: self.volume,
            old_version: None,
            upgrade: None,
            load: Default::default(),
            nodes: 1,
            is_share_consumer: false,
            consumer,
            redriver,
            relay,
            producer,
            state,
            events,
            samples,
            is_template,
            deadline_s: self.deadline_s(waits_s),
            outage_s,
            secrets: secrets.into_iter().collect(),
        };
        Ok(service.with_others(services.get(1..).unwrap_or_default(), &shared))
    }

    /// The programs of the checkout in `directory`, which has these options.
    pub(super) fn to_checkout(
        &self,
        arguments: &TryArguments,
        directory: &Path,
    ) -> Result<Checkout, OptionError> {
        self.require_service(&arguments.command)?;
        let mut env = parse_pairs("--env", &arguments.env)?;
        let mut commands = self.commands(arguments)?;
        for command in &mut commands {
            externalize(command, &mut env);
        }
        Ok(Checkout {
            directory: directory.to_owned(),
            commands,
            env,
            schema: arguments.schema.clone(),
            image: self.image.clone(),
            compose_files: self.compose.compose.clone(),
        })
    }

    /// The commands of the service, its migration, redriver, relay and producer.
    fn commands(&self, arguments: &TryArguments) -> Result<[Vec<String>; 5], OptionError> {
        Ok([
            arguments.command.clone(),
            split_command("--migrate", self.migrate.as_deref())?,
            split_command("--redrive", self.redrive.as_deref())?,
            split_command("--relay", self.relay.as_deref())?,
            split_command("--producer", self.producer.as_deref())?,
        ])
    }

    fn require_service(&self, command: &[String]) -> Result<(), OptionError> {
        if self.compose.service.len() > 1 && (!command.is_empty() || self.relay.is_some()) {
            return Err(OptionError::CommandForSeveralServices);
        }
        if !command.is_empty() || self.image.is_some() || !self.compose.service.is_empty() {
            return Ok(());
        }
        let option =
            if self.compose.compose.is_empty() { "--image IMAGE" } else { "--service NAME" };
        Err(OptionError::MissingService { option })
    }

    /// Without `--timeout`, the deadline grows with the longest wait of a scenario.
    fn deadline_s(&self, waits_s: [Option<u16>; 3]) -> u32 {
        let longest_wait_s = u32::from(waits_s.into_iter().flatten().max().unwrap_or(0));
        self.timeout.unwrap_or((longest_wait_s * 3).clamp(180, 3600))
    }

    /// Reads the samples, and prints how they are understood.
    fn messages(
        &self,
        arguments: &TryArguments,
        broker: BrokerKind,
        message: Option<&String>,
    ) -> Result<Messages, OptionError> {
        let has_capability = |capability: &str| producer_has(arguments, broker, capability);
        let are_requests = self.requests.request.is_some();
        let options = MessageOptions {
            file: self.samples.as_deref(),
            format: self.samples_format,
            event_id: &self.event_id,
            entity_id: &self.inputs.entity_id,
            message,
            key: self.key.as_ref(),
            poison: self.poison.as_ref(),
            headers: if are_requests {
                BTreeMap::new()
            } else {
                parse_pairs("--header", &self.header)?
            },
            are_requests,
            broker,
            topics: &self.topic,
            setup: self.inputs.setup.as_deref(),
            setup_format: self.inputs.setup_format,
            message_schemas: &self.inputs.message_schema,
            avro_decimals: self.inputs.avro_decimals,
            has_registry: self.inputs.registry.is_some(),
            has_own_producer: self.producer.is_some(),
            has_redriver: self.redrive.is_some(),
            has_capability: &has_capability,
        };
        let messages = options.build()?;
        messages.notes.iter().for_each(|note| stderr::message(note));
        Ok(messages)
    }

    fn state_check(&self, arguments: &TryArguments) -> StateSpec {
        let tables = arguments.effects.iter().flat_map(|list| list.split(','));
        StateSpec {
            tables: tables.map(|table| table.trim().to_owned()).collect(),
            ignore: self.ignore.clone(),
            allow_extra: self.allow_extra.clone(),
            dead_letter_tables: self.dlq_table.clone(),
            table_topics: self.table_topic.clone(),
            expect: self.expect.clone(),
            settle_s: self.settle.map(Into::into),
            allow: self.verdict.allowed(),
            deny: self.verdict.denied(),
            ..StateSpec::default()
        }
    }

    /// The settings of every program of the service.
    fn shared_settings(&self) -> ServiceSpec {
        ServiceSpec {
            unset_env: self.unset_env.clone(),
            fast_start: self.fast_start,
            image: self.image.clone(),
            database_user: self.database_user.clone(),
            registry: self.inputs.registry.clone(),
            registry_subjects: self.inputs.registry_subject.clone(),
            reach: self.network.reach.clone(),
            ignore_addresses: self.network.ignore_address.clone(),
            ..ServiceSpec::default()
        }
    }

    fn with_consumer_settings(&self, program: ServiceSpec) -> ServiceSpec {
        let table_topics = self.table_topic.iter().filter(|topic| !self.output.contains(topic));
        ServiceSpec {
            poison: self.poison.clone(),
            topics: self.topic.clone(),
            message_schemas: self.inputs.message_schema.clone(),
            group: self.group.clone(),
            dlq: self.dlq.clone(),
            retry_topic: self.retry_topic.clone(),
            outputs: self.output.iter().chain(table_topics).cloned().collect(),
            broker_port: self.broker_port.map(Into::into),
            database_port: self.database_port.map(Into::into),
            database_name: self.database_name.clone(),
            single_instance: self.single_instance,
            publish_timeout_s: self.publish_timeout.map(Into::into),
            ..program
        }
    }
}

/// An invalid `--workers` is reported elsewhere.
fn producer_has(arguments: &TryArguments, broker: BrokerKind, capability: &str) -> bool {
    let manifests = worker_dirs::manifests(&arguments.workers, "--workers").unwrap_or_default();
    worker_dirs::all_clients_have(&manifests, broker, capability)
}

fn is_rust_worker(arguments: &TryArguments) -> bool {
    let manifests = worker_dirs::manifests(&arguments.workers, "--workers").unwrap_or_default();
    manifests.iter().all(|(manifest, _)| manifest.language == "rust")
}

/// The schema must define every table and column that `--effects` names.
fn check_service(service: &ServiceSpec, effects: &[String]) -> Result<(), OptionError> {
    if let Some(problem) = service.validation_error(true) {
        return Err(OptionError::Program(problem));
    }
    let names = effects.iter().flat_map(|name| name.split('.')).filter(|name| *name != "public");
    let required = names.map(|name| (name.to_owned(), String::new())).collect();
    programs::check(service, &required).map_err(|error| OptionError::Program(error.to_string()))?;
    service.placeholder_warnings(true).iter().for_each(|text| stderr::warn_once(text));
    Ok(())
}
