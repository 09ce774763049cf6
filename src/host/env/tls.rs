//! The cryptography of every TLS connection that the runner configures itself.

use std::sync::Arc;

use tokio_rustls::rustls::crypto::{CryptoProvider, ring};

/// rustls prefers aws-lc-rs for its post-quantum key exchange, but that is a second large C
/// library to build. The Docker, database and Pulsar clients already use ring.
#[expect(deprecated)]
pub(crate) fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}
