//! Adapts a server's container to an image that the pins describe.

use std::collections::BTreeMap;

use crate::brokers::Attestation;
use crate::containers::engine::ServerContainer;
use crate::containers::spec::ServerSpec;
use crate::env::EnvError;
use crate::evidence::secrets;
use crate::names::{EvidenceSource, ServerKind};
use crate::plan::{ServerKey, images};
use crate::suite::pins::{ServerImage, is_pin};

/// Turns the container of the upstream image into that of `image`.
pub(super) fn adapt(mut spec: ServerSpec, image: &ServerImage) -> Result<ServerSpec, String> {
    spec.local_image.clone_from(&image.image);
    spec.upstream_image.clone_from(&image.image);
    relocate(&mut spec, image);
    let upstream = std::mem::take(&mut spec.env);
    if let Some(command) = &image.command {
        let words = command.iter().map(|word| expand(word, &upstream));
        let mut words = words.collect::<Result<Vec<_>, _>>()?;
        // PostgreSQL takes its settings as arguments.
        if spec.kind == ServerKind::Postgres {
            words.extend(spec.command.drain(1..));
        }
        spec.command = words;
    }
    let mut env: BTreeMap<String, String> =
        upstream.iter().map(|(name, value)| (renamed(name, image), value.clone())).collect();
    for (name, value) in &image.env {
        env.insert(name.clone(), expand(value, &upstream)?);
    }
    spec.env = env.into_iter().collect();
    Ok(spec)
}

/// Moves the ports and the data, including their mentions in the server's settings.
fn relocate(spec: &mut ServerSpec, image: &ServerImage) {
    let mut moves = Vec::new();
    let ports = image.ports.unwrap_or_default();
    let wanted = [("LINK", ports.client), ("OBSERVER", ports.observer)];
    for ((_, port), (listener, wanted)) in spec.ports.iter_mut().zip(wanted) {
        let Some(wanted) = wanted else { continue };
        moves.push((format!("{listener}://:{port}"), format!("{listener}://:{wanted}")));
        *port = wanted;
    }
    if let Some(path) = &image.data_path {
        moves.push((std::mem::replace(&mut spec.data_path, path.clone()), path.clone()));
    }
    for (_, value) in &mut spec.env {
        for (from, to) in &moves {
            *value = value.replace(from.as_str(), to);
        }
    }
}

fn renamed(name: &str, image: &ServerImage) -> String {
    let upstream = match image.server {
        ServerKind::Kafka => "KAFKA_",
        ServerKind::Pulsar => "PULSAR_PREFIX_",
        ServerKind::Postgres => "POSTGRES_",
    };
    match (name.strip_prefix(upstream), &image.env_prefix) {
        // JVM options are not settings.
        (Some(setting), Some(prefix)) if !name.ends_with("_OPTS") => format!("{prefix}{setting}"),
        _ => name.to_owned(),
    }
}

/// Substitutes `{name}` and `{env:NAME}`. `${name}` is left to the container's shell.
fn expand(text: &str, variables: &[(String, String)]) -> Result<String, String> {
    let (mut expanded, mut from) = (String::new(), 0);
    for (at, name) in ServerImage::placeholders(text) {
        let Some((_, value)) = variables.iter().find(|(own, _)| own.eq_ignore_ascii_case(name))
        else {
            let known: Vec<_> = variables.iter().map(|(own, _)| own.to_lowercase()).collect();
            return Err(format!("unknown placeholder `{{{name}}}`; use {}", known.join(", ")));
        };
        expanded.push_str(&text[from..at]);
        expanded.push_str(value);
        from = at + name.len() + 2;
    }
    secrets::resolve_references(&(expanded + &text[from..]))
}

/// Runs the `version_probe` of the container's image, if it has one.
pub(in crate::run) async fn probe_version(
    key: &ServerKey,
    container: &ServerContainer,
    limit: std::time::Duration,
) -> Result<Option<Attestation>, EnvError> {
    let error = |why: String| EnvError::new("version_probe", why);
    let key = ServerKey { pin: container.spec().pin.clone(), ..key.clone() };
    let image = images::image_of(&key).map_err(|e| error(e.to_string()))?;
    let Some(probe) = image.and_then(|image| image.version_probe) else { return Ok(None) };
    let command = probe.join(" ");
    let output = tokio::time::timeout(limit, container.exec(&probe)).await;
    let output = output.map_err(|_| error(format!("`{command}` did not exit in {limit:?}")))??;
    let line = output.trim().lines().next_back().unwrap_or_default();
    let version = version_in(line).ok_or_else(|| {
        error(format!("expected a version on the last line of `{command}`, got `{line}`"))
    })?;
    Ok(Some(Attestation {
        version: version.to_owned(),
        grade: EvidenceSource::Artifact,
        artifact: Some(format!("output of `{command}`")),
        plausibility: None,
    }))
}

fn version_in(line: &str) -> Option<&str> {
    let mut words = line.split_whitespace().map(|word| word.trim_start_matches('v'));
    words.find(|word| word.contains('.') && is_pin(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_can_print_more_than_the_version() {
        assert_eq!(version_in("4.3.1 (Commit:2ae524ed)"), Some("4.3.1"));
        assert_eq!(version_in("stream 2 v25.1.4"), Some("25.1.4"));
        assert_eq!(version_in("cannot open slf4j-1.7.36.jar"), None);
    }

    #[test]
    fn only_placeholders_are_expanded() {
        let variables = [(String::from("CLUSTER_ID"), String::from("a"))];
        let expanded = expand("{cluster_id} ${cluster_id} {} {x: {cluster_id}}", &variables);
        assert_eq!(expanded.as_deref(), Ok("a ${cluster_id} {} {x: a}"));
        assert!(expand("{cluster}", &variables).is_err_and(|why| why.contains("cluster_id")));
    }
}
