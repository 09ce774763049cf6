//! Accepts a service's request for TLS in place of PostgreSQL. The server's side stays plain, so
//! parsers and faults get the same bytes as without TLS.

use std::io::{Error, ErrorKind, Result};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsStream;

use super::tls;
use super::transport::Transport;
use super::unit_connections::ConnectionControl;
use crate::env::round::PerRound;
use crate::wire::Direction;

const SSL_REQUEST: [u8; 8] = *b"\0\0\0\x08\x04\xd2\x16\x2f";
const ACCEPTED: u8 = b'S';

/// Whether the first handshake of the run succeeded. Some clients that only prefer TLS verify the
/// certificate, and connect only to a server without TLS.
static IS_ACCEPTED: PerRound<Option<bool>> = PerRound::new(None);

/// The client's side of a new connection. Any other first message is left for the server.
pub(super) async fn offer(
    mut client: TcpStream,
    control: Option<&ConnectionControl>,
) -> Result<Box<dyn Transport>> {
    let mut request = [0; SSL_REQUEST.len()];
    client.peek(&mut request).await?;
    let is_refused = *IS_ACCEPTED.lock() == Some(false);
    if request != SSL_REQUEST || is_refused {
        return Ok(Box::new(client));
    }
    client.read_exact(&mut request).await?;
    // The real server could not respond during a network fault either.
    if let Some(control) = control {
        control.wait_until_open(Direction::ToServer).await;
        control.wait_until_open(Direction::ToWorker).await;
    }
    let acceptor = tls::identity().map_err(Error::other)?.acceptor;
    client.write_u8(ACCEPTED).await?;
    let handshake = acceptor.accept(client).await;
    note_first_handshake(handshake.as_ref().err());
    Ok(Box::new(TlsStream::Server(handshake?)))
}

fn note_first_handshake(error: Option<&Error>) {
    let mut is_accepted = IS_ACCEPTED.lock();
    match error {
        _ if is_accepted.is_some() => {}
        None => *is_accepted = Some(true),
        Some(error) if error.kind() == ErrorKind::InvalidData => {
            *is_accepted = Some(false);
            tracing::warn!(
                "the service refused TLS with the self-signed certificate of PostgreSQL's proxy \
                 ({error}), so TLS is no longer offered; turn off TLS or its verification"
            );
        }
        // A client that was killed has not decided.
        Some(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::net::TcpListener;
    use tokio_rustls::TlsConnector;
    use tokio_rustls::rustls::crypto::ring::default_provider;
    use tokio_rustls::rustls::pki_types::ServerName;
    use tokio_rustls::rustls::{ClientConfig, RootCertStore};

    use super::*;
    use crate::proxy::login::LoginFilter;

    const STARTUP: &[u8] = b"\0\0\0\x12\0\x03\0\0user\0app\0\0";

    async fn socket_pair() -> Result<(TcpStream, TcpStream)> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let near = TcpStream::connect(listener.local_addr()?).await?;
        Ok((near, listener.accept().await?.0))
    }

    fn connector() -> TlsConnector {
        let mut roots = RootCertStore::empty();
        roots.add(tls::identity().expect("an identity").certificate).expect("a certificate");
        let config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()
            .expect("protocol versions")
            .with_root_certificates(roots)
            .with_no_client_auth();
        TlsConnector::from(Arc::new(config))
    }

    #[tokio::test]
    async fn a_client_with_tls_is_read_in_plain_text_and_its_crash_is_an_eof() -> Result<()> {
        let (mut client, accepted) = socket_pair().await?;
        let client_side = async move {
            client.write_all(&SSL_REQUEST).await?;
            assert_eq!(client.read_u8().await?, ACCEPTED);
            let name = ServerName::try_from("localhost").expect("a name");
            let mut client = connector().connect(name, client).await?;
            client.write_all(STARTUP).await?;
            client.flush().await
        };
        let ((), mut opened) = tokio::try_join!(client_side, offer(accepted, None))?;
        let mut received = [0_u8; STARTUP.len()];
        opened.read_exact(&mut received).await?;
        assert_eq!(received.as_slice(), STARTUP);
        assert_eq!(LoginFilter::default().read(&mut opened, &mut received).await?, 0);
        Ok(())
    }

    #[tokio::test]
    async fn a_client_without_tls_loses_no_byte() -> Result<()> {
        let (mut client, accepted) = socket_pair().await?;
        client.write_all(STARTUP).await?;
        let mut opened = offer(accepted, None).await?;
        let mut received = [0_u8; STARTUP.len()];
        opened.read_exact(&mut received).await?;
        assert_eq!(received.as_slice(), STARTUP);
        Ok(())
    }
}
