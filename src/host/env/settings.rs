//! Reads and validates the `ACKPROOF_*` environment variables, such as the servers' memory, disk,
//! boot deadline and ports. An empty variable counts as unset, and an invalid one is an error.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::EnvError;
use crate::names::syntax::is_image_reference;
use crate::reports::junit::TestNaming;

/// Variable with the memory limit of each server container in MiB. The default is no limit.
pub(crate) const MEMORY: &str = "ACKPROOF_SERVER_MEMORY_MB";
/// Variable with the size of each server's data volume in MiB. The default is no limit.
pub(crate) const DATA: &str = "ACKPROOF_DATA_SIZE_MB";
/// Variable with the time that a server may take to boot, in seconds.
pub(crate) const BOOT_DEADLINE: &str = "ACKPROOF_BOOT_DEADLINE_S";
/// Variable with the ports of servers and proxies: one (`20000`) or a range (`20000-20100`).
pub(crate) const PORTS: &str = "ACKPROOF_PORTS";
/// Variable with the path of a checkout to use instead of the embedded files.
pub(crate) const ROOT: &str = "ACKPROOF_ROOT";
/// Variable with a registry prefix for upstream images, for example `127.0.0.1:5000`.
pub(crate) const REGISTRY: &str = "ACKPROOF_REGISTRY";
/// Variable that selects the JUnit test names.
pub(crate) const JUNIT_NAMES: &str = "ACKPROOF_JUNIT_NAMES";
/// Variable with the directory for traffic captures. The proxy reads it; it is only validated here.
const WIRE: &str = "ACKPROOF_WIRE";
/// Variable that keeps the values of a service's rows readable in histories, if it is `1`.
const READABLE_ROWS: &str = "ACKPROOF_READABLE_ROWS";

/// The directory of the image recipes in a checkout.
pub(crate) const RECIPES: &str = "ci/images";
/// Generous, because a server boots several times more slowly on a busy machine.
pub(crate) const DEFAULT_BOOT_DEADLINE: Duration = Duration::from_secs(120);

/// The settings that apply to all servers of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ServerSettings {
    /// The memory limit of each container in MiB.
    pub(crate) memory_mb: Option<u32>,
    /// The size limit of each data volume in MiB.
    pub(crate) data_mb: Option<u32>,
    pub(crate) boot_deadline: Duration,
    /// The allowed ports, or `None` for any free ones.
    pub ports: Option<RangeInclusive<u16>>,
}

impl ServerSettings {
    /// # Errors
    /// One message for each invalid variable.
    pub(crate) fn from_environment() -> Result<Self, Vec<String>> {
        Self::read(|name| std::env::var_os(name).map(|value| value.to_string_lossy().into_owned()))
    }

    /// Like [`Self::from_environment`], with a function that supplies the variables.
    pub(crate) fn read(look_up: impl Fn(&str) -> Option<String>) -> Result<Self, Vec<String>> {
        let mut problems = Vec::new();
        let value_of = |name: &str| look_up(name).filter(|value| !value.is_empty());
        let mut positive_number = |name: &str, unit: &str| {
            let text = value_of(name)?;
            let number = text.parse::<u32>().ok().filter(|number| *number > 0);
            if number.is_none() {
                problems.push(format!("{name}={text:?}: expected {unit}, 1 or more"));
            }
            number
        };
        let memory_mb = positive_number(MEMORY, "a number of MiB");
        let data_mb = positive_number(DATA, "a number of MiB");
        let boot_s = positive_number(BOOT_DEADLINE, "a number of seconds");
        let mut ports = None;
        if let Some(text) = value_of(PORTS) {
            ports = parse_port_range(&text);
            if ports.is_none() {
                problems.push(format!(
                    "{PORTS}={text:?}: expected a port (20000) or an ascending range \
                     (20000-20100) between 1 and 65535"
                ));
            }
        }
        let mut require_directory = |name: &str, subdirectory: &str, expected: &str| {
            if let Some(text) = value_of(name)
                && !Path::new(&text).join(subdirectory).is_dir()
            {
                problems.push(format!("{name}={text:?}: expected {expected}"));
            }
        };
        require_directory(WIRE, "", "an existing directory");
        require_directory(ROOT, RECIPES, "a checkout that contains ci/images");
        if let Some(text) = value_of(REGISTRY)
            && !is_image_reference(&with_registry(&text, "name"))
        {
            problems
                .push(format!("{REGISTRY}={text:?}: expected a registry, such as 127.0.0.1:5000"));
        }
        problems.extend(parse_junit_names(value_of(JUNIT_NAMES)).err().map(|e| e.to_string()));
        if let Some(text) = value_of(READABLE_ROWS).filter(|text| text != "0" && text != "1") {
            problems.push(format!("{READABLE_ROWS}={text:?}: expected 0 or 1"));
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        let boot_deadline =
            boot_s.map_or(DEFAULT_BOOT_DEADLINE, |seconds| Duration::from_secs(seconds.into()));
        Ok(Self { memory_mb, data_mb, boot_deadline, ports })
    }
}

/// Parses the value of [`JUNIT_NAMES`].
pub(crate) fn parse_junit_names(value: Option<String>) -> Result<TestNaming, EnvError> {
    let Some(text) = value.filter(|text| !text.is_empty()) else {
        return Ok(TestNaming::Versioned);
    };
    let invalid = |expected| EnvError::new(format!("{JUNIT_NAMES}={text:?}"), expected);
    text.parse::<TestNaming>().map_err(invalid)
}

/// Whether histories store the values of a service's rows instead of their digests.
pub(crate) fn keeps_rows_readable() -> bool {
    std::env::var_os(READABLE_ROWS).is_some_and(|value| value == "1")
}

/// The directory in a variable. It is made absolute, because child processes have other working
/// directories.
pub(crate) fn folder_from_variable(variable: &str) -> Option<PathBuf> {
    let value = std::env::var_os(variable).filter(|value| !value.is_empty())?;
    let path = PathBuf::from(value);
    Some(std::path::absolute(&path).unwrap_or(path))
}

/// `ackproof` in the XDG base directory that `variable` names, or else in `~/<default_in_home>`.
pub(crate) fn xdg_folder(variable: &str, default_in_home: &str) -> Option<PathBuf> {
    // `docker run --user` sets HOME to `/` for a user that the image does not know.
    let home = folder_from_variable("HOME")
        .filter(|home| home.parent().is_some() || nix::unistd::getuid().is_root());
    let base = folder_from_variable(variable).or_else(|| Some(home?.join(default_in_home)))?;
    Some(base.join("ackproof"))
}

/// Prefixes an image name with a registry, unless that is empty.
pub(crate) fn with_registry(registry: &str, image: &str) -> String {
    match registry.trim_end_matches('/') {
        "" => image.to_owned(),
        prefix => format!("{prefix}/{image}"),
    }
}

fn parse_port_range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let first = parse_port(first)?;
    let last = parse_port(last)?;
    (first <= last).then_some(first..=last)
}

fn parse_port(text: &str) -> Option<u16> {
    // `parse` alone would accept a leading `+`.
    if !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    text.parse::<u16>().ok().filter(|port| *port > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ports(text: &str) -> Result<ServerSettings, Vec<String>> {
        ServerSettings::read(|name| (name == PORTS).then(|| text.to_owned()))
    }

    #[test]
    fn a_port_and_a_range_are_read() {
        assert_eq!(ports("20000").expect("read").ports, Some(20000..=20000));
        assert_eq!(ports("20000-20100").expect("read").ports, Some(20000..=20100));
        assert_eq!(ports("").expect("read").ports, None);
        assert_eq!(
            ServerSettings::read(|_| None).expect("read").boot_deadline,
            DEFAULT_BOOT_DEADLINE
        );
    }

    #[test]
    fn an_invalid_range_is_rejected_and_quoted() {
        for text in ["x", "0", "0-5", "2-1", "65536", "1-65536", "1-2-3", "+1", " 1", "1,2", "-"] {
            let problems = ports(text).expect_err(text);
            let [problem] = problems.as_slice() else { panic!("{problems:?}") };
            assert!(problem.contains(PORTS) && problem.contains(text), "{problem}");
        }
    }

    #[test]
    fn a_registry_prefix_goes_in_front_of_the_upstream_name() {
        let image = "apache/kafka:4.3.1";
        assert_eq!(with_registry("", image), image);
        assert_eq!(with_registry("127.0.0.1:5000/", image), "127.0.0.1:5000/apache/kafka:4.3.1");
    }

    #[test]
    fn all_invalid_variables_are_reported_together() {
        let problems =
            ServerSettings::read(|_| Some(String::from("no such"))).expect_err("unreadable");
        let names =
            [MEMORY, DATA, BOOT_DEADLINE, PORTS, WIRE, ROOT, REGISTRY, JUNIT_NAMES, READABLE_ROWS];
        for (name, problem) in names.iter().zip(&problems) {
            assert!(problem.starts_with(name), "{problem}");
        }
        assert_eq!(problems.len(), names.len());
        let zero = ServerSettings::read(|name| (name == DATA).then(|| String::from("0")));
        assert_eq!(zero.expect_err("nothing fits").len(), 1);
    }
}
