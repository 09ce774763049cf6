//! Reads the CA certificates of a cluster from PEM files or a JKS truststore.

use std::fs;
use std::path::Path;

use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::error::ClusterError;
use super::jks;
use crate::names::user_file::{self, FileKind};
use crate::verdict::command::shell_quote;

pub(super) type Certificates = Vec<CertificateDer<'static>>;

/// The path can also be a directory, as for librdkafka.
pub(super) fn read(path: &Path) -> Result<Certificates, ClusterError> {
    let read_file = |file: &Path| user_file::read_bytes(file, FileKind::CERTIFICATES);
    let certificates: Certificates = match fs::read_dir(path) {
        Ok(entries) => {
            let files = entries.filter_map(|entry| read_file(&entry.ok()?.path()).ok());
            files.flat_map(|bytes| parse(&bytes)).collect()
        }
        Err(_) => parse(&read_file(path)?),
    };
    if certificates.is_empty() {
        return Err(ClusterError::Truststore { quoted_path: shell_quote(&path.to_string_lossy()) });
    }
    Ok(certificates)
}

/// Empty if the content is invalid. The error of the PEM parser could quote a private key.
pub(super) fn parse(bytes: &[u8]) -> Certificates {
    if let Some(certificates) = jks::certificates(bytes) {
        return certificates.into_iter().map(CertificateDer::from).collect();
    }
    let pem = user_file::decode(bytes).unwrap_or_default();
    let parsed: Result<Certificates, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    parsed.unwrap_or_default()
}
