//! Why a cluster file, or an address, credential or certificate in it, cannot be used.

use std::path::PathBuf;

use super::client_properties::PropertiesError;
use super::cluster_file::MAX_PREFIX_BYTES;
use crate::names::BrokerKind;
use crate::names::user_file::{ReadError, ReadProblem};
use crate::suite::loading::parse::DocumentError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ClusterError {
    /// For the cluster file or its properties, which the caller names.
    #[error(transparent)]
    Unreadable(#[from] ReadProblem),
    /// For a credential or a certificate.
    #[error(transparent)]
    UnreadableReference(#[from] ReadError),
    #[error(transparent)]
    Syntax(DocumentError),
    #[error(transparent)]
    Properties(#[from] PropertiesError),
    #[error("{0}: {1}")]
    InFile(PathBuf, Box<ClusterError>),
    #[error("`address` is missing; set it to HOST:PORT of a broker")]
    NoAddress,
    #[error("`admin_address` is missing; set it to HOST:PORT of the admin REST API")]
    NoAdminAddress,
    #[error("invalid address `{0}`: expected HOST:PORT without a scheme")]
    Address(String),
    #[error("invalid address: expected HOST:PORT without credentials")]
    AddressWithLogin,
    #[error("invalid version `{0}`: expected a release, such as 4.3.1")]
    Version(String),
    #[error("`vendor` is empty; name the product, such as Apache Kafka")]
    NoVendor,
    #[error("an entry of `commands` is empty; give its program and arguments")]
    EmptyCommand,
    #[error(
        "the program of `commands.{0}` was not found; check PATH or its path from the cluster \
         file, and separate the words of a list with commas"
    )]
    MissingProgram(String),
    #[error("invalid tenant `{0}`: use letters, digits and -_=:.")]
    Tenant(String),
    #[error("invalid prefix `{0}`: use 1 to {MAX_PREFIX_BYTES} letters, digits and -_.")]
    Prefix(String),
    #[error("`{key}` applies only to {broker}; remove it")]
    OtherBroker { key: &'static str, broker: BrokerKind },
    #[error("`sasl` needs exactly one of `password_env` and `password_file`")]
    PasswordSources,
    #[error("set only one of `token_env` and `token_file`")]
    TokenSources,
    #[error("no valid credential in {0}; set it to one line of text")]
    Credential(String),
    #[error("`ca_file` has no effect with `tls: false`; remove one of them")]
    UnusedCaFile,
    #[error("no CA certificate found; set `ca_file` to a PEM file that has one")]
    NoCertificate,
    #[error(
        "no CA certificate found in {quoted_path}, as PEM or JKS. Convert a PKCS12 or other Java \
         store with `keytool -list -rfc -keystore {quoted_path} > ca.pem`, and set \
         `ssl.ca.location=ca.pem` in the properties, or `ca_file` in a YAML cluster file"
    )]
    Truststore { quoted_path: String },
    #[error(transparent)]
    Tls(#[from] tokio_rustls::rustls::Error),
}
