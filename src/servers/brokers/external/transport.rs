//! TCP and TLS connections to a cluster, and the length-prefixed frames of both protocols.

use std::fmt;
use std::io::{Error, Result};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::certificates::{self, AnyHostName};
use super::error::ClusterError;
use super::truststore::Certificates;
use crate::host::env::tls::crypto_provider;

/// Time limit of a connection attempt, and of each of the gateway's own requests.
const TIMEOUT: Duration = Duration::from_secs(8);
/// Above Kafka's default request limit of 100 MiB, and below a TLS alert read as a length.
const MAX_FRAME: u32 = 256 << 20;

pub(crate) trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}
pub(crate) type Stream = Box<dyn Duplex>;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Address {
    host: String,
    port: u16,
}

impl Address {
    pub(crate) fn parse(text: &str) -> std::result::Result<Self, ClusterError> {
        let parsed = text.rsplit_once(':').and_then(|(host, port)| {
            let host = host.trim_matches(['[', ']']);
            ServerName::try_from(host).ok()?;
            let port = port.parse::<u16>().ok().filter(|port| *port != 0)?;
            Some(Self { host: host.to_owned(), port })
        });
        parsed.ok_or_else(|| {
            if text.contains('@') {
                ClusterError::AddressWithLogin
            } else {
                ClusterError::Address(text.to_owned())
            }
        })
    }

    /// An address from a response.
    pub(crate) fn advertised(host: &str, port: i32) -> Result<Self> {
        Self::parse(&format!("{host}:{port}")).map_err(Error::other)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

pub(super) fn tls_connector(
    trusted: Certificates,
    checks_host_name: bool,
) -> std::result::Result<TlsConnector, ClusterError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(trusted);
    if roots.is_empty() {
        return Err(ClusterError::NoCertificate);
    }
    let provider = crypto_provider();
    let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider.clone());
    let verifier = verifier.build().map_err(|_| ClusterError::NoCertificate)?;
    let builder =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    let builder = if checks_host_name {
        builder.with_webpki_verifier(verifier)
    } else {
        builder.dangerous().with_custom_certificate_verifier(Arc::new(AnyHostName(verifier)))
    };
    let config = builder.with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

pub(crate) async fn connect(tls: Option<&TlsConnector>, address: &Address) -> Result<Stream> {
    let socket = with_timeout(TcpStream::connect((address.host.as_str(), address.port)))
        .await
        .map_err(|error| Error::other(format!("cannot connect to {address}: {error}")))?;
    socket.set_nodelay(true)?;
    let Some(tls) = tls else { return Ok(Box::new(socket)) };
    let name = ServerName::try_from(address.host.clone()).map_err(Error::other)?;
    match with_timeout(tls.connect(name, socket)).await {
        Ok(stream) => Ok(Box::new(stream)),
        Err(error) => {
            let advice = certificates::advice(&error);
            Err(Error::other(format!("TLS handshake with {address} failed: {error}; {advice}")))
        }
    }
}

async fn with_timeout<T>(operation: impl Future<Output = Result<T>>) -> Result<T> {
    let timed_out = |_| Error::other(format!("timed out after {} s", TIMEOUT.as_secs()));
    tokio::time::timeout(TIMEOUT, operation).await.map_err(timed_out)?
}

/// Sends a frame and returns the next one.
pub(super) async fn exchange(stream: &mut Stream, request: &[u8]) -> Result<Bytes> {
    let response = with_timeout(async {
        write_frame(stream, request).await?;
        read_frame(stream).await
    });
    response.await.map_err(|error| {
        Error::other(format!(
            "no valid response from the broker ({error}); check the address, and that the TLS and \
             authentication settings match its listener"
        ))
    })
}

/// Returns a frame without its length.
pub(crate) async fn read_frame(reader: &mut (impl AsyncRead + Unpin)) -> Result<Bytes> {
    let length = reader.read_u32().await?;
    if length > MAX_FRAME {
        return Err(Error::other(format!("invalid frame length {length}")));
    }
    let mut frame = vec![0_u8; length as usize];
    reader.read_exact(&mut frame).await?;
    Ok(frame.into())
}

pub(crate) async fn write_frame(
    writer: &mut (impl AsyncWrite + Unpin),
    frame: &[u8],
) -> Result<()> {
    let length = u32::try_from(frame.len()).map_err(Error::other)?.to_be_bytes();
    let prefixed = [length.as_slice(), frame].concat();
    writer.write_all(&prefixed).await?;
    writer.flush().await
}
