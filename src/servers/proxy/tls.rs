//! The self-signed certificate with which the proxies accept TLS, so that they can read inside it.

use std::sync::{Arc, LazyLock};

use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{Error, ServerConfig};

use crate::host::env::tls::crypto_provider;

#[derive(Clone)]
pub(crate) struct Identity {
    pub acceptor: TlsAcceptor,
    /// The one that the acceptor presents.
    pub certificate: CertificateDer<'static>,
}

/// The proxy's TLS identity, which is generated at its first use.
pub(crate) fn identity() -> Result<Identity, Error> {
    static IDENTITY: LazyLock<Result<Identity, Error>> = LazyLock::new(generate);
    IDENTITY.clone()
}

fn generate() -> Result<Identity, Error> {
    let generated = rcgen::generate_simple_self_signed([String::from("localhost")])
        .map_err(|error| Error::General(error.to_string()))?;
    let certificate = generated.cert.der().clone();
    let key = PrivateKeyDer::Pkcs8(generated.signing_key.serialize_der().into());
    let mut config = ServerConfig::builder_with_provider(crypto_provider())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![certificate.clone()], key)?;
    config.send_tls13_tickets = 0;
    Ok(Identity { acceptor: TlsAcceptor::from(Arc::new(config)), certificate })
}
