//! Builds the command line and environment of a service's process.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::pipeline::is_fed_by_services;
use super::{compose, launches, network, state_dir};
use crate::evidence::event::Process;
use crate::evidence::secrets::resolve_references;
use crate::host::env::EnvError;
use crate::host::env::ports::PortAllocator;
use crate::host::process::spawner::ProcessSpec;
use crate::names::{BrokerKind, Role};
use crate::run::unit::context::UnitContext;
use crate::servers::effects::topics;
use crate::suite::definition::model::WorkerSpec;
use crate::suite::definition::program::{ServiceSpec, fill_placeholders};
use crate::suite::definition::template::COMMAND_PLACEHOLDERS;

const ESCAPED_IN_URL: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
const NAME_VARIABLES: [&str; 3] = ["TOPIC", "GROUP", "DLQ"];

fn resolve(text: &str) -> Result<String, EnvError> {
    resolve_references(text).map_err(|error| EnvError::new("environment", error))
}

/// The command and environment of one process, with a database login of its own.
pub(super) async fn build(
    context: &UnitContext,
    spec: &WorkerSpec,
    service: &ServiceSpec,
    process: &Process,
) -> Result<ProcessSpec, EnvError> {
    let values = placeholder_values(context, spec, service, process).await?;
    super::api::note_values(context, process, &values);
    let values: Vec<_> =
        COMMAND_PLACEHOLDERS.into_iter().zip(values.iter().map(String::as_str)).collect();
    let endpoints = &context.progress().http;
    let fill = |text: &String| resolve(&fill_placeholders(&endpoints.fill_urls(text), &values));
    let mut env = default_env(context, service, process);
    env.extend(service.env.clone());
    for value in env.values_mut() {
        *value = fill(value)?;
    }
    let mut command = Vec::new();
    if service.runs_on_host() {
        command.extend(launcher(service));
    }
    for argument in &service.command {
        command.push(fill(&compose::fill_containers(context, argument))?);
    }
    let folder = std::env::current_dir()
        .map_err(|error| EnvError::new("cannot read the current directory", error))?;
    let folder = service.directory.as_ref().map_or(folder.clone(), |path| folder.join(path));
    let image = service.image.clone();
    let network = network::of_process(context.services(), service, process, &env);
    let built = ProcessSpec { command, folder, env, image, network };
    let built = compose::place(context, service, process, built).await?;
    launches::add(context.supervisor(), &context.tag, process, service, &built);
    Ok(built)
}

/// The shell also runs a script that has no `#!` line. It removes a variable that is turned off,
/// because the runner's own `DATABASE_URL` could lead to a real server.
fn launcher(service: &ServiceSpec) -> [String; 4] {
    let unset = service.unset_variables().map(|name| format!("unset {name}; "));
    let script = String::from_iter(unset) + "exec \"$@\"";
    ["sh", "-c", script.as_str(), "sh"].map(String::from)
}

/// Creates what the values name: a login, a port and a directory. The order is that of
/// `COMMAND_PLACEHOLDERS`.
async fn placeholder_values(
    context: &UnitContext,
    spec: &WorkerSpec,
    program: &ServiceSpec,
    process: &Process,
) -> Result<[String; COMMAND_PLACEHOLDERS.len()], EnvError> {
    let login = context.postgres().create_login(process).await?;
    if let Some(user) = &program.database_user {
        let password = program.env.get("PGPASSWORD").map_or(login.password, String::as_str);
        context.postgres().allow_login(user, &resolve(password)?).await?;
    }
    let database_port = context.database.first_node().link.port();
    let database = context.postgres().database_name();
    let address =
        format!("127.0.0.1:{database_port}/{}", utf8_percent_encode(database, ESCAPED_IN_URL));
    let user = utf8_percent_encode(&login.user, ESCAPED_IN_URL);
    let password = login.password;
    let [topic, group, dlq] = input_names(context, spec, program);
    let any_output = context.unit.services().find_map(|service| service.outputs.first());
    let output = program.outputs.first().or(any_output);
    let output = output.map(|topic| topics::resolve(&context.unit, &context.names, topic));
    let port = PortAllocator::new(None).allocate()?;
    super::api::note_port(context, process, port);
    network::note_own_port(context.supervisor(), port);
    // The text stays in a container, and as the variable of a script, as in `${state_dir}`.
    let state_dir = if program.uses_state_dir() {
        state_dir::create(context, process)?
    } else {
        String::from("{state_dir}")
    };
    Ok([
        context.broker_url(),
        String::from("127.0.0.1"),
        context.server.entry_proxy().port().to_string(),
        topic,
        group,
        dlq,
        output.unwrap_or_default(),
        process.worker.clone(),
        port.to_string(),
        format!("postgresql://{user}:{password}@{address}"),
        // The driver prefers TLS and ignores `PGSSLMODE`. Handshakes slow the start of a JVM.
        format!("jdbc:postgresql://{address}?sslmode=disable&user={user}&password={password}"),
        String::from("127.0.0.1"),
        database_port.to_string(),
        database.to_owned(),
        login.user.clone(),
        password.to_owned(),
        state_dir,
    ])
}

/// The values of `{topic}`, `{group}` and `{dlq}`.
fn input_names(context: &UnitContext, spec: &WorkerSpec, service: &ServiceSpec) -> [String; 3] {
    let UnitContext { unit, names, .. } = context;
    let group = match spec.role {
        Role::Redriver => names.redriver.clone(),
        _ => names.given_group(unit, spec.destination.as_deref()).to_owned(),
    };
    let Some(first) = service.subscriptions.first().filter(|_| spec.is_downstream()) else {
        return [names.source.clone(), group, names.dead_letter.clone()];
    };
    let topic = topics::resolve(unit, names, &first.topic);
    let group = first.group.as_deref().map_or(group, |own_group| names.fill(unit, own_group));
    let dlq = match (&service.dlq, unit.broker) {
        (Some(dlq), _) => topics::resolve(unit, names, dlq),
        (None, BrokerKind::Kafka) => format!("{topic}.DLT"),
        (None, BrokerKind::Pulsar) => format!("{topic}-{group}-DLQ"),
    };
    [topic, group, dlq]
}

fn default_env(
    context: &UnitContext,
    service: &ServiceSpec,
    process: &Process,
) -> BTreeMap<String, String> {
    let mut env = service.default_variables();
    // Stops Python's setproctitle from overwriting the environment, which has the process tag.
    env.insert(String::from("SPT_NOENV"), String::from("1"));
    // They would override the defaults in the code of every service, and give all the same topic.
    let has_own_names = context.unit.has_several_compose_services()
        && is_fed_by_services(&context.unit, context.worker_name(process))
        && service.group.is_none();
    env.retain(|name: &String, _| !has_own_names || !NAME_VARIABLES.contains(&name.as_str()));
    env
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_that_is_turned_off_is_not_inherited() {
        let unset_env = vec![String::from("TOPIC")];
        let [shell, arguments @ ..] =
            launcher(&ServiceSpec { unset_env, ..ServiceSpec::default() });
        let output = std::process::Command::new(shell)
            .args(arguments)
            .args(["sh", "-c", "echo ${TOPIC-unset} $GROUP"])
            .envs([("TOPIC", "inherited"), ("GROUP", "kept")])
            .output();
        assert_eq!(output.expect("a shell").stdout, b"unset kept\n");
    }
}
