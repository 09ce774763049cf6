//! Adapts a server's container to a custom image from the pins file, which can have another
//! command, other ports and variables, and its own command for printing the version.

use std::collections::BTreeMap;

use crate::evidence::secrets;
use crate::host::containers::engine::ServerContainer;
use crate::host::containers::spec::ServerSpec;
use crate::host::env::EnvError;
use crate::names::{EvidenceSource, ServerKind};
use crate::plan::ServerKey;
use crate::servers::brokers::Attestation;
use crate::suite::definition::pins::{ServerImage, is_pin};

/// Why a placeholder in an image's command or variables cannot be filled in.
#[derive(Debug, thiserror::Error)]
pub(super) enum PlaceholderError {
    #[error("unknown placeholder `{{{name}}}`; use {}", known.join(", "))]
    Unknown { name: String, known: Vec<String> },
    #[error(transparent)]
    Unset(#[from] secrets::UnsetVariable),
}

/// Turns the container spec of the upstream image into that of `image`.
pub(super) fn adapt(
    mut spec: ServerSpec,
    image: &ServerImage,
) -> Result<ServerSpec, PlaceholderError> {
    spec.local_image.clone_from(&image.image);
    spec.upstream_image.clone_from(&image.image);
    move_ports_and_data(&mut spec, image);
    let upstream_env = std::mem::take(&mut spec.env);
    if let Some(command) = &image.command {
        let arguments = command.iter().map(|argument| expand(argument, &upstream_env));
        let mut arguments = arguments.collect::<Result<Vec<_>, _>>()?;
        // PostgreSQL takes its settings as arguments.
        if spec.kind == ServerKind::Postgres {
            arguments.extend(spec.command.drain(1..));
        }
        spec.command = arguments;
    }
    let mut env = BTreeMap::new();
    for (name, value) in &upstream_env {
        env.insert(variable_name(name, image), value.clone());
    }
    for (name, value) in &image.env {
        env.insert(name.clone(), expand(value, &upstream_env)?);
    }
    spec.env = env.into_iter().collect();
    Ok(spec)
}

/// Switches to the image's ports and data path, including their mentions in the server's settings.
fn move_ports_and_data(spec: &mut ServerSpec, image: &ServerImage) {
    let mut replacements = Vec::new();
    let image_ports = image.ports.unwrap_or_default();
    let listeners = [("LINK", image_ports.client), ("OBSERVER", image_ports.observer)];
    for ((_, port), (listener, new_port)) in spec.ports.iter_mut().zip(listeners) {
        let Some(new_port) = new_port else { continue };
        replacements.push((format!("{listener}://:{port}"), format!("{listener}://:{new_port}")));
        *port = new_port;
    }
    if let Some(path) = &image.data_path {
        replacements.push((std::mem::replace(&mut spec.data_path, path.clone()), path.clone()));
    }
    for (_, value) in &mut spec.env {
        for (from, to) in &replacements {
            *value = value.replace(from.as_str(), to);
        }
    }
}

/// The image's name for an environment variable of the upstream image.
fn variable_name(name: &str, image: &ServerImage) -> String {
    let upstream_prefix = match image.server {
        ServerKind::Kafka => "KAFKA_",
        ServerKind::Pulsar => "PULSAR_PREFIX_",
        ServerKind::Postgres => "POSTGRES_",
    };
    match (name.strip_prefix(upstream_prefix), &image.env_prefix) {
        // JVM options are not settings.
        (Some(setting), Some(prefix)) if !name.ends_with("_OPTS") => format!("{prefix}{setting}"),
        _ => name.to_owned(),
    }
}

/// Substitutes `{name}` and `{env:NAME}`. `${name}` is left to the container's shell.
fn expand(text: &str, variables: &[(String, String)]) -> Result<String, PlaceholderError> {
    let mut expanded = String::new();
    let mut copied_up_to = 0;
    for (offset, name) in ServerImage::placeholders(text) {
        let Some((_, value)) = variables.iter().find(|(key, _)| key.eq_ignore_ascii_case(name))
        else {
            let known = variables.iter().map(|(key, _)| key.to_lowercase()).collect();
            return Err(PlaceholderError::Unknown { name: name.to_owned(), known });
        };
        expanded.push_str(&text[copied_up_to..offset]);
        expanded.push_str(value);
        copied_up_to = offset + name.len() + 2;
    }
    Ok(secrets::resolve_references(&(expanded + &text[copied_up_to..]))?)
}

/// Runs the `version_probe` of the container's image, if it has one.
pub(crate) async fn probe_version(
    key: &ServerKey,
    container: &ServerContainer,
    timeout: std::time::Duration,
) -> Result<Option<Attestation>, EnvError> {
    let error = |detail: String| EnvError::new("version_probe", detail);
    let image = key.images.get(&container.spec().pin);
    let Some(probe) = image.and_then(|image| image.version_probe.clone()) else { return Ok(None) };
    let command = probe.join(" ");
    let output = tokio::time::timeout(timeout, container.exec(&probe)).await;
    let output =
        output.map_err(|_| error(format!("`{command}` did not exit in {timeout:?}")))??;
    let line = output.trim().lines().next_back().unwrap_or_default();
    let version = find_version(line).ok_or_else(|| {
        error(format!("expected a version on the last line of `{command}`, got `{line}`"))
    })?;
    let artifact = Some(format!("output of `{command}`"));
    Ok(Some(Attestation { artifact, ..Attestation::new(version, EvidenceSource::Artifact) }))
}

fn find_version(line: &str) -> Option<&str> {
    let mut words = line.split_whitespace().map(|word| word.trim_start_matches('v'));
    words.find(|word| word.contains('.') && is_pin(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_can_print_more_than_the_version() {
        assert_eq!(find_version("4.3.1 (Commit:2ae524ed)"), Some("4.3.1"));
        assert_eq!(find_version("stream 2 v25.1.4"), Some("25.1.4"));
        assert_eq!(find_version("cannot open slf4j-1.7.36.jar"), None);
    }

    #[test]
    fn only_placeholders_are_expanded() {
        let variables = [(String::from("CLUSTER_ID"), String::from("a"))];
        let expanded = expand("{cluster_id} ${cluster_id} {} {x: {cluster_id}}", &variables);
        assert_eq!(expanded.expect("known"), "a ${cluster_id} {} {x: a}");
        let error = expand("{cluster}", &variables).expect_err("unknown");
        assert!(error.to_string().contains("cluster_id"));
    }
}
