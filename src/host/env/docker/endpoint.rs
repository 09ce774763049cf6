//! Finds the engine's address and TLS files with the precedence that the Docker CLI uses.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::{fmt, fs, io};

use serde_json::Value;

use super::connection_error;
use crate::evidence::hashing::sha256_of;
use crate::host::env::EnvError;
use crate::names::address::Address;

const DEFAULT_HOST: &str = "unix:///var/run/docker.sock";

static SELECTED: OnceLock<Result<Endpoint, EnvError>> = OnceLock::new();

/// Looks up an environment variable. Tests supply their own values through it.
type VariableLookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Where an engine listens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub(super) host: String,
    /// The directory with `ca.pem`, `cert.pem` and `key.pem`, if the engine uses TLS.
    pub(super) certificates: Option<PathBuf>,
    pub(super) context: Option<String>,
}

/// Selects the engine of the current Docker context for this process.
///
/// testcontainers reads only the environment. Before starting any thread, the caller must set the
/// returned variables and remove those without a value. Any error is reported on connecting.
#[doc(hidden)]
pub fn select_context() -> Vec<(&'static str, Option<OsString>)> {
    let selected = SELECTED.get_or_init(|| Endpoint::resolve(&variable));
    selected.as_ref().map(Endpoint::variables).unwrap_or_default()
}

/// The Docker CLI's `config.json`, or null if there is none.
pub(crate) fn cli_config() -> Result<Value, EnvError> {
    read_json(&config_folder(&variable).join("config.json"))
}

impl Endpoint {
    /// Ignores contexts unless `select_context` was called, because testcontainers then does too.
    pub(crate) fn current() -> Result<Self, EnvError> {
        SELECTED.get().cloned().unwrap_or_else(|| Ok(Self::from_variables(&variable)))
    }

    fn resolve(variable: VariableLookup<'_>) -> Result<Self, EnvError> {
        if variable("DOCKER_HOST").is_some() {
            return Ok(Self::from_variables(variable));
        }
        let folder = config_folder(variable);
        let name = variable("DOCKER_CONTEXT").or_else(|| {
            // The Docker CLI also uses the default context if it cannot read this file.
            let config = read_json(&folder.join("config.json")).ok()?;
            config["currentContext"].as_str().map(str::to_owned)
        });
        match name.as_deref() {
            None | Some("" | "default") => Ok(Self::from_variables(variable)),
            Some(name) => Self::from_context(&folder.join("contexts"), name),
        }
    }

    fn from_variables(variable: VariableLookup<'_>) -> Self {
        let host = variable("DOCKER_HOST").unwrap_or_else(|| DEFAULT_HOST.to_owned());
        let tls_requested = variable("DOCKER_TLS_VERIFY").is_some();
        let certificates = uses_tls(&host, tls_requested).then(|| {
            variable("DOCKER_CERT_PATH").map_or_else(|| config_folder(variable), PathBuf::from)
        });
        Self { host, certificates, context: None }
    }

    fn from_context(store: &Path, name: &str) -> Result<Self, EnvError> {
        let id = sha256_of(name.as_bytes());
        let metadata =
            read_json(&store.join("meta").join(&id).join("meta.json")).map_err(connection_error)?;
        let endpoint = &metadata["Endpoints"]["docker"];
        let Some(host) = endpoint["Host"].as_str() else {
            return Err(connection_error(format!(
                "unknown Docker context `{name}` in {}; select one from `docker context ls` with \
                 DOCKER_CONTEXT or `docker context use`",
                store.display()
            )));
        };
        let folder = store.join("tls").join(&id).join("docker");
        let tls_requested = folder.is_dir() || endpoint["SkipTLSVerify"].as_bool() == Some(true);
        let certificates = uses_tls(host, tls_requested).then_some(folder);
        Ok(Self { host: host.to_owned(), certificates, context: Some(name.to_owned()) })
    }

    fn variables(&self) -> Vec<(&'static str, Option<OsString>)> {
        vec![
            ("DOCKER_HOST", Some(OsString::from(&self.host))),
            ("DOCKER_TLS_VERIFY", self.certificates.as_ref().map(|_| OsString::from("1"))),
            ("DOCKER_CERT_PATH", self.certificates.clone().map(PathBuf::into_os_string)),
        ]
    }

    pub(crate) fn address(&self) -> Option<Address> {
        Address::of_url(&self.host)
    }

    /// `HOST:PORT`, if the engine listens on TCP.
    pub(crate) fn tcp_address(&self) -> Option<&str> {
        let (scheme, rest) = self.host.split_once("://")?;
        rest.split('/').next().filter(|_| matches!(scheme, "tcp" | "http" | "https"))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.host)?;
        if self.certificates.is_some() {
            f.write_str(" with TLS")?;
        }
        self.context.as_ref().map_or(Ok(()), |name| write!(f, " (context `{name}`)"))
    }
}

fn uses_tls(host: &str, requested: bool) -> bool {
    host.starts_with("https://") || (requested && !host.starts_with("unix://"))
}

/// An empty variable counts as unset, as it does for the Docker CLI.
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn config_folder(variable: VariableLookup<'_>) -> PathBuf {
    let in_home = || std::env::home_dir().unwrap_or_else(|| PathBuf::from("/")).join(".docker");
    variable("DOCKER_CONFIG").map_or_else(in_home, PathBuf::from)
}

fn read_json(path: &Path) -> Result<Value, EnvError> {
    let context = format!("cannot read {}", path.display());
    match fs::read(path) {
        Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| EnvError::new(context, error)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Value::Null),
        Err(error) => Err(EnvError::new(context, error)),
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    /// The directory name of the context `build`.
    const BUILD: &str = "44575cf5b28512d75644bf54a517dcef304ff809fd511747621b4d64f19aac66";

    fn config() -> TempDir {
        let folder = TempDir::new().expect("a folder");
        let context = folder.path().join("contexts/meta").join(BUILD);
        fs::create_dir_all(&context).expect("created");
        let metadata = r#"{"Endpoints":{"docker":{"Host":"tcp://build:2376"}}}"#;
        fs::write(context.join("meta.json"), metadata).expect("written");
        let current = r#"{"currentContext":"build"}"#;
        fs::write(folder.path().join("config.json"), current).expect("written");
        folder
    }

    fn resolve(config: &TempDir, set: &[(&str, &str)]) -> Result<Endpoint, EnvError> {
        Endpoint::resolve(&|name: &str| match name {
            "DOCKER_CONFIG" => Some(config.path().display().to_string()),
            _ => set.iter().find(|pair| pair.0 == name).map(|pair| pair.1.to_owned()),
        })
    }

    #[test]
    fn the_host_overrides_the_named_context_which_overrides_the_current_one() {
        let config = config();
        let host = |set: &[(&str, &str)]| resolve(&config, set).expect("resolved").host;
        assert_eq!(host(&[]), "tcp://build:2376");
        assert_eq!(host(&[("DOCKER_CONTEXT", "default")]), DEFAULT_HOST);
        assert_eq!(host(&[("DOCKER_CONTEXT", "build"), ("DOCKER_HOST", "unix:///a")]), "unix:///a");
    }

    #[test]
    fn an_unknown_context_does_not_fall_back_to_another_engine() {
        let error =
            resolve(&config(), &[("DOCKER_CONTEXT", "gone")]).expect_err("unknown").to_string();
        assert!(error.contains("unknown Docker context `gone`"), "{error}");
    }

    #[test]
    fn a_context_uses_only_its_own_tls_files() {
        let config = config();
        let set = [("DOCKER_TLS_VERIFY", "1"), ("DOCKER_CERT_PATH", "/other")];
        let plain = resolve(&config, &set).expect("resolved");
        assert!(plain.variables().contains(&("DOCKER_TLS_VERIFY", None)));
        let folder = config.path().join("contexts/tls").join(BUILD).join("docker");
        fs::create_dir_all(&folder).expect("created");
        assert_eq!(resolve(&config, &set).expect("resolved").certificates, Some(folder));
    }

    #[test]
    fn tls_variables_take_the_form_that_testcontainers_requires() {
        let config = config();
        let set = [("DOCKER_HOST", "tcp://a:2376"), ("DOCKER_TLS_VERIFY", "true")];
        let variables = resolve(&config, &set).expect("resolved").variables();
        assert!(variables.contains(&("DOCKER_TLS_VERIFY", Some("1".into()))));
        assert!(variables.contains(&("DOCKER_CERT_PATH", Some(config.path().into()))));
    }
}
