//! Tells which command checks a dependency's health, and when it may first run.

use std::collections::BTreeSet;
use std::time::Duration;

use bollard::models::HealthConfig;

use super::project::{Service, parse_duration};

/// Docker's defaults.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(30);
const DEFAULT_START_INTERVAL: Duration = Duration::from_secs(5);
/// Every unit waits this long for a dependency without a port.
const MAX_FIRST_DELAY: Duration = Duration::from_secs(30);
/// A project's timeout is meant for a machine that runs one copy of it.
const MIN_TIMEOUT: Duration = Duration::from_secs(30);

/// A container's health check. It has no `Debug`, because the command can hold a password.
pub(crate) struct HealthProbe {
    pub(super) command: Vec<String>,
    pub(super) timeout: Duration,
    interval: Duration,
    first_delay: Duration,
    /// The ports that the project declares or uses.
    ports: BTreeSet<u16>,
}

impl HealthProbe {
    /// Each setting is that of the Compose file, or else that of the image.
    pub(super) fn of(
        service: &Service,
        image: &HealthConfig,
        ports: BTreeSet<u16>,
    ) -> Option<Self> {
        let declared = service.healthcheck.clone().unwrap_or_default();
        if declared.disable {
            return None;
        }
        let test = if declared.test.is_empty() { image.test.as_ref()? } else { &declared.test };
        let interval = setting(declared.interval.as_deref(), image.interval);
        let interval = interval.unwrap_or(DEFAULT_INTERVAL);
        let start_interval = setting(declared.start_interval.as_deref(), image.start_interval);
        let first_delay = match setting(declared.start_period.as_deref(), image.start_period) {
            Some(_) => start_interval.unwrap_or(DEFAULT_START_INTERVAL),
            None => interval,
        };
        let timeout = setting(declared.timeout.as_deref(), image.timeout).unwrap_or_default();
        Some(Self {
            command: command_of(test)?,
            timeout: timeout.max(MIN_TIMEOUT),
            interval,
            first_delay: first_delay.min(MAX_FIRST_DELAY),
            ports,
        })
    }

    /// Docker first waits for one interval, and an earlier check can crash a server such as
    /// RabbitMQ. A server that listens is past that stage. `age` is that of its container.
    pub(super) fn is_due(&self, age: Duration, open_ports: &BTreeSet<u16>) -> bool {
        let is_expected = |port: &u16| self.ports.is_empty() || self.ports.contains(port);
        age >= self.first_delay || open_ports.iter().any(is_expected)
    }

    /// A check that can never pass must cost little, so the pause grows to its own interval.
    pub(super) fn pause_after(&self, failing_for: Duration) -> Duration {
        (failing_for / 2).min(self.interval)
    }
}

fn command_of(test: &[String]) -> Option<Vec<String>> {
    let (form, words) = test.split_first()?;
    match form.as_str() {
        "CMD" => Some(words.to_vec()),
        "CMD-SHELL" => Some(vec![String::from("/bin/sh"), String::from("-c"), words.join(" ")]),
        _ => None,
    }
}

/// For Docker, a duration of zero is not set.
fn setting(declared: Option<&str>, image_nanos: Option<i64>) -> Option<Duration> {
    let declared = declared.and_then(parse_duration);
    let of_image = image_nanos.and_then(|nanos| u64::try_from(nanos).ok());
    let mut durations = declared.into_iter().chain(of_image.map(Duration::from_nanos));
    durations.find(|duration| !duration.is_zero())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The image has the check `ping`, every 10 s.
    fn probe(healthcheck: Value, ports: &[u16]) -> Option<HealthProbe> {
        let definition = json!({"healthcheck": healthcheck});
        let service: Service = serde_json::from_value(definition).expect("a service");
        let image = HealthConfig {
            test: Some(["CMD", "ping"].map(String::from).into()),
            interval: Some(10_000_000_000),
            start_period: Some(0),
            ..HealthConfig::default()
        };
        HealthProbe::of(&service, &image, ports.iter().copied().collect())
    }

    #[test]
    fn the_compose_file_overrides_the_command_of_the_image() {
        let command = |healthcheck| probe(healthcheck, &[]).map(|probe| probe.command.join("|"));
        assert_eq!(command(Value::Null).as_deref(), Some("ping"));
        let with_shell = json!({"test": ["CMD-SHELL", "a && b"]});
        assert_eq!(command(with_shell).as_deref(), Some("/bin/sh|-c|a && b"));
        assert_eq!(command(json!({"test": ["NONE"]})), None);
        assert_eq!(command(json!({"disable": true})), None);
    }

    #[test]
    fn without_a_port_the_first_check_waits_for_one_interval() {
        for (healthcheck, seconds) in [
            (Value::Null, 10),
            (json!({"interval": "8s"}), 8),
            (json!({"interval": "5m0s"}), 30),
            (json!({"start_period": "1m0s"}), 5),
            (json!({"start_period": "1m0s", "start_interval": "2s"}), 2),
        ] {
            let probe = probe(healthcheck, &[]).expect("a check");
            assert!(!probe.is_due(Duration::from_secs(seconds - 1), &BTreeSet::new()), "{seconds}");
            assert!(probe.is_due(Duration::from_secs(seconds), &BTreeSet::new()), "{seconds}");
        }
    }

    #[test]
    fn the_pause_grows_to_the_interval() {
        let probe = probe(Value::Null, &[]).expect("a check");
        let pauses = [2, 60].map(|seconds| probe.pause_after(Duration::from_secs(seconds)));
        assert_eq!(pauses, [1, 10].map(Duration::from_secs));
    }

    #[test]
    fn a_port_of_the_project_ends_that_wait() {
        let is_due = |ports: &[u16], open_port: u16| {
            let probe = probe(Value::Null, ports).expect("a check");
            probe.is_due(Duration::ZERO, &BTreeSet::from([open_port]))
        };
        assert!(is_due(&[5672], 5672));
        assert!(!is_due(&[5672], 4369));
        assert!(is_due(&[], 4369));
    }
}
