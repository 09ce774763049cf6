//! Reads the CA certificates of a cluster from PEM files or a JKS truststore.

use std::path::{Path, PathBuf};
use std::{fs, io};

use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::jks;
use crate::verdict::command::shell_quote;

pub(super) type Certificates = Vec<CertificateDer<'static>>;

#[derive(Debug, thiserror::Error)]
pub(super) enum TruststoreError {
    #[error("cannot read {}: {source}", .path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error(
        "no CA certificate found in {quoted_path}, as PEM or JKS. Convert a PKCS12 or other Java \
         store with `keytool -list -rfc -keystore {quoted_path} > ca.pem`, and set \
         `ssl.ca.location=ca.pem` in the properties, or `ca_file` in a YAML cluster file"
    )]
    Format { quoted_path: String },
}

/// The path can also be a directory, as for librdkafka.
pub(super) fn read(path: &Path) -> Result<Certificates, TruststoreError> {
    let unreadable = |source: io::Error| TruststoreError::Unreadable { path: path.into(), source };
    let certificates: Certificates = match fs::read_dir(path) {
        Ok(entries) => {
            let files = entries.filter_map(|entry| fs::read(entry.ok()?.path()).ok());
            files.flat_map(|bytes| parse(&bytes)).collect()
        }
        Err(_) => parse(&fs::read(path).map_err(unreadable)?),
    };
    if certificates.is_empty() {
        return Err(TruststoreError::Format { quoted_path: shell_quote(&path.to_string_lossy()) });
    }
    Ok(certificates)
}

/// Empty if the content is invalid. The error of the PEM parser could quote a private key.
pub(super) fn parse(bytes: &[u8]) -> Certificates {
    if let Some(certificates) = jks::certificates(bytes) {
        return certificates.into_iter().map(CertificateDer::from).collect();
    }
    let pem = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    let parsed: Result<Certificates, _> = CertificateDer::pem_slice_iter(pem).collect();
    parsed.unwrap_or_default()
}
