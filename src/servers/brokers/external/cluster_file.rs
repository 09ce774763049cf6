//! Reads the file given to `--cluster`, and the credentials and certificates that it names.

use std::fmt;
use std::num::NonZeroU8;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use tokio_rustls::TlsConnector;

use super::client_properties::{ClientProperties, PropertiesError, is_properties};
use super::cluster_spelling::respell;
use super::commands::Commands;
use super::error::ClusterError;
use super::scram::KeyCache;
use super::transport::{self, Address};
use super::truststore::{self, Certificates};
use crate::evidence::secrets;
use crate::names::BrokerKind;
use crate::names::user_file::{self, FileKind};
use crate::plan::external::BrokerSettings;
use crate::suite::definition::pins::is_pin;
use crate::suite::loading::parse::parse_document_with_line;

/// The tenant of a cluster file that names none, and of the runner's own Pulsar.
pub(crate) const DEFAULT_TENANT: &str = "public";
const DEFAULT_PREFIX: &str = "ap-";
/// Leaves room for the rest of a topic's name, which can have 249 bytes.
pub(super) const MAX_PREFIX_BYTES: usize = 100;
/// What a client's properties do not say about their cluster.
const ASSUMED_CLUSTER: &str = "{broker: kafka, vendor: unknown vendor, version: 4.3.1}";

/// The keys are described in `docs/running/external-clusters.md`, and listed in `cluster_spelling`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClusterFile {
    pub(crate) broker: BrokerKind,
    pub(crate) vendor: String,
    pub(crate) version: String,
    pub(crate) vendor_version: Option<String>,
    pub(crate) storage: Option<String>,
    pub(crate) started_with: Option<String>,
    pub(crate) commands: Option<Commands>,
    /// Whether the vendor and the version are those of `ASSUMED_CLUSTER`.
    #[serde(skip)]
    pub(crate) is_assumed: bool,
    #[serde(default)]
    address: String,
    properties_file: Option<PathBuf>,
    prefix: Option<String>,
    tls: Option<bool>,
    ca_file: Option<PathBuf>,
    #[serde(skip)]
    inline_certificates: Option<Certificates>,
    #[serde(skip)]
    ignores_host_name: bool,
    pub(super) sasl: Option<Sasl>,
    pub(crate) replication_factor: Option<NonZeroU8>,
    admin_address: Option<String>,
    tenant: Option<String>,
    token_env: Option<String>,
    token_file: Option<PathBuf>,
    #[serde(default)]
    pub(crate) settings: BrokerSettings,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Sasl {
    pub(super) mechanism: Mechanism,
    pub(super) username: String,
    password_env: Option<String>,
    password_file: Option<PathBuf>,
    #[serde(skip)]
    inline_password: Option<Password>,
}

/// From a client's properties.
struct Password(String);

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password")
    }
}

impl Sasl {
    fn from_properties(properties: &ClientProperties) -> Result<Self, PropertiesError> {
        let mechanism = match properties.mechanism().as_str() {
            "PLAIN" => Mechanism::Plain,
            "SCRAM-SHA-256" => Mechanism::ScramSha256,
            "SCRAM-SHA-512" => Mechanism::ScramSha512,
            _ => return Err(PropertiesError::Mechanism),
        };
        Ok(Self {
            mechanism,
            username: properties.login("username")?,
            password_env: None,
            password_file: None,
            inline_password: Some(Password(properties.login("password")?)),
        })
    }
}

#[derive(Debug, Clone, Copy, Deserialize, serde::Serialize)]
pub(super) enum Mechanism {
    #[serde(rename = "PLAIN")]
    Plain,
    #[serde(rename = "SCRAM-SHA-256")]
    ScramSha256,
    #[serde(rename = "SCRAM-SHA-512")]
    ScramSha512,
}

/// Everything needed to connect. It has no `Debug`, which would print the secret.
pub(crate) struct Cluster {
    pub(crate) file: ClusterFile,
    pub(super) bootstrap: Vec<Address>,
    pub(crate) tls: Option<TlsConnector>,
    /// The SASL password or the Pulsar token.
    pub(crate) secret: Option<String>,
    pub(super) scram_key: KeyCache,
    /// That of the cluster file.
    pub(super) directory: PathBuf,
}

impl ClusterFile {
    /// Opens no file or variable of a credential, so that `plan` works without them.
    pub(crate) fn read(path: &Path) -> Result<Self, ClusterError> {
        let text = read_text(path)?;
        if is_properties(&text) {
            let mut file = Self { is_assumed: true, ..Self::parse(ASSUMED_CLUSTER)? };
            file.add_properties(&text, path)?;
            return Ok(file);
        }
        let mut file = Self::parse(&text)?;
        if let Some(name) = &file.properties_file {
            let path = path.with_file_name(name);
            let in_file = |error| ClusterError::InFile(path.clone(), Box::new(error));
            let text = read_text(&path).map_err(in_file)?;
            file.add_properties(&text, &path).map_err(|error| in_file(error.into()))?;
        }
        if file.address.is_empty() {
            return Err(ClusterError::NoAddress);
        }
        Ok(file)
    }

    /// Takes the connection settings that it lacks from the properties file at `path`.
    fn add_properties(&mut self, text: &str, path: &Path) -> Result<(), PropertiesError> {
        let properties = ClientProperties::parse(text)?;
        if self.address.is_empty() {
            self.address = properties.addresses();
            self.parse_bootstrap_addresses().map_err(|_| PropertiesError::Address)?;
        }
        let protocol = properties.security_protocol()?;
        // With these keys, the YAML file keeps its default, so no password loses its encryption.
        let expects_tls = self.ca_file.is_some() || self.sasl.is_some() && !protocol.has_sasl;
        let has_tls = *self.tls.get_or_insert(protocol.has_tls || expects_tls);
        if protocol.has_sasl && self.sasl.is_none() {
            self.sasl = Some(Sasl::from_properties(&properties)?);
        }
        if self.sasl.is_none() && properties.login("username").is_ok() {
            tracing::warn!(
                "the SASL login in {} is ignored; set `security.protocol` to SASL_SSL or \
                 SASL_PLAINTEXT",
                path.display()
            );
        }
        if !has_tls || self.ca_file.is_some() {
            return Ok(());
        }
        if let Some(location) = properties.truststore() {
            // Clients resolve it against their working directory.
            let candidates = [path.with_file_name(location), PathBuf::from(location)];
            let found = candidates.iter().find_map(|candidate| candidate.canonicalize().ok());
            self.ca_file = Some(found.ok_or(PropertiesError::MissingTruststore)?);
        }
        self.ignores_host_name = properties.ignores_host_name();
        let pem = properties.inline_certificates();
        self.inline_certificates = pem.map(|pem| truststore::parse(pem.as_bytes()));
        Ok(())
    }

    pub(super) fn parse(text: &str) -> Result<Self, ClusterError> {
        let file: Self = parse_document_with_line(&respell(text)).map_err(ClusterError::Syntax)?;
        if !file.address.is_empty() {
            file.parse_bootstrap_addresses()?;
        }
        file.check_broker_keys()?;
        if !is_pin(&file.version) {
            return Err(ClusterError::Version(file.version));
        }
        if file.vendor.trim().is_empty() {
            return Err(ClusterError::NoVendor);
        }
        if file.commands.as_ref().is_some_and(Commands::has_empty_one) {
            return Err(ClusterError::EmptyCommand);
        }
        if file.tls == Some(false) && file.ca_file.is_some() {
            return Err(ClusterError::UnusedCaFile);
        }
        if let Some(sasl) = &file.sasl
            && sasl.password_env.is_some() == sasl.password_file.is_some()
        {
            return Err(ClusterError::PasswordSources);
        }
        if file.token_env.is_some() && file.token_file.is_some() {
            return Err(ClusterError::TokenSources);
        }
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_=:.".contains(c);
        if let Some(tenant) = &file.tenant
            && (tenant.trim_matches('.').is_empty() || !tenant.chars().all(is_allowed))
        {
            return Err(ClusterError::Tenant(tenant.clone()));
        }
        let prefix = file.prefix();
        let is_name = prefix.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        if !is_name || !(1..=MAX_PREFIX_BYTES).contains(&prefix.len()) {
            return Err(ClusterError::Prefix(prefix.to_owned()));
        }
        if file.broker == BrokerKind::Pulsar {
            file.parse_admin_address()?;
        }
        Ok(file)
    }

    fn check_broker_keys(&self) -> Result<(), ClusterError> {
        let keys = [
            ("properties_file", BrokerKind::Kafka, self.properties_file.is_some()),
            ("sasl", BrokerKind::Kafka, self.sasl.is_some()),
            ("replication_factor", BrokerKind::Kafka, self.replication_factor.is_some()),
            ("admin_address", BrokerKind::Pulsar, self.admin_address.is_some()),
            ("tenant", BrokerKind::Pulsar, self.tenant.is_some()),
            ("token_env", BrokerKind::Pulsar, self.token_env.is_some()),
            ("token_file", BrokerKind::Pulsar, self.token_file.is_some()),
        ];
        match keys.into_iter().find(|(_, broker, is_set)| *is_set && *broker != self.broker) {
            Some((key, broker, _)) => Err(ClusterError::OtherBroker { key, broker }),
            None => Ok(()),
        }
    }

    /// The vendor's name, with its own version if that is given.
    pub(crate) fn product(&self) -> String {
        let parts = [Some(&self.vendor), self.vendor_version.as_ref()];
        Vec::from_iter(parts.into_iter().flatten().map(String::as_str)).join(" ")
    }

    /// Such as `26.1.1`, or `0.7.0` for a server that needs the requests of Kafka 0.11.
    pub(crate) fn has_vendors_number(&self) -> bool {
        let major = self.version.split('.').next().and_then(|major| major.parse::<u32>().ok());
        major.is_some_and(|major| !(1..=9).contains(&major))
    }

    /// Starts the names of every run, so ACLs can refer to it.
    pub(crate) fn prefix(&self) -> &str {
        self.prefix.as_deref().unwrap_or(DEFAULT_PREFIX)
    }

    pub(crate) fn tenant(&self) -> &str {
        self.tenant.as_deref().unwrap_or(DEFAULT_TENANT)
    }

    fn parse_bootstrap_addresses(&self) -> Result<Vec<Address>, ClusterError> {
        self.address.split(',').map(|address| Address::parse(address.trim())).collect()
    }

    pub(crate) fn parse_admin_address(&self) -> Result<Address, ClusterError> {
        Address::parse(self.admin_address.as_deref().ok_or(ClusterError::NoAdminAddress)?)
    }

    /// The system's certificates count only if the user names none.
    fn trusted_certificates(&self, directory: &Path) -> Result<Certificates, ClusterError> {
        match (&self.ca_file, &self.inline_certificates) {
            (Some(path), _) => truststore::read(&directory.join(path)),
            (None, Some(certificates)) => Ok(certificates.clone()),
            (None, None) => Ok(rustls_native_certs::load_native_certs().certs),
        }
    }

    /// Loads the files, relative to `directory`, and registers the secret for redaction.
    pub(crate) fn load(self, directory: &Path) -> Result<Cluster, ClusterError> {
        if let Some(commands) = &self.commands {
            commands.check_programs(directory)?;
        }
        let source = match &self.sasl {
            Some(sasl) => (&sasl.password_env, &sasl.password_file),
            None => (&self.token_env, &self.token_file),
        };
        let secret = match source {
            // The error of `var` can contain the value.
            (Some(name), _) => Some(credential(name, std::env::var(name).unwrap_or_default())?),
            (None, Some(path)) => {
                let path = directory.join(path);
                let text = user_file::read_text(&path, FileKind::CREDENTIAL)?;
                Some(credential(&path.to_string_lossy(), text)?)
            }
            (None, None) => match self.sasl.as_ref().and_then(|sasl| sasl.inline_password.as_ref())
            {
                Some(Password(text)) => Some(credential("the properties file", text.clone())?),
                None => None,
            },
        };
        let tls = if self.tls.unwrap_or(true) {
            let trusted = self.trusted_certificates(directory)?;
            Some(transport::tls_connector(trusted, !self.ignores_host_name)?)
        } else {
            None
        };
        Ok(Cluster {
            bootstrap: self.parse_bootstrap_addresses()?,
            tls,
            secret,
            scram_key: KeyCache::default(),
            directory: directory.to_owned(),
            file: self,
        })
    }
}

fn read_text(path: &Path) -> Result<String, ClusterError> {
    user_file::read_text(path, FileKind::CLUSTER).map_err(|error| error.problem.into())
}

fn credential(source: &str, text: String) -> Result<String, ClusterError> {
    let secret = text.trim_end_matches(['\r', '\n']);
    if secret.is_empty() || secret.contains(char::is_control) {
        return Err(ClusterError::Credential(source.to_owned()));
    }
    secrets::register(secret);
    Ok(secret.to_owned())
}
