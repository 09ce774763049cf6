//! Accepts a service's request for TLS in place of PostgreSQL. The server's side stays plain, so
//! parsers and faults get the same bytes as without TLS.

use std::io::{Error, ErrorKind, Result};
use std::sync::atomic::Ordering;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsStream;

use super::login::Launch;
use super::tls;
use super::tls_choice::{self, Reaction};
use super::transport::Transport;
use super::unit_connections::ConnectionControl;
use crate::host::process::command_name;
use crate::wire::Direction;

const SSL_REQUEST: [u8; 8] = *b"\0\0\0\x08\x04\xd2\x16\x2f";
const ACCEPTED: u8 = b'S';
const DECLINED: u8 = b'N';

/// The client's side of a new connection. Any other first message is left for the server.
pub(super) async fn offer(
    mut client: TcpStream,
    launch: &Launch,
    control: Option<&ConnectionControl>,
) -> Result<Box<dyn Transport>> {
    let mut request = [0; SSL_REQUEST.len()];
    client.peek(&mut request).await?;
    if request != SSL_REQUEST {
        return Ok(Box::new(client));
    }
    client.read_exact(&mut request).await?;
    let command = launch.tag.as_deref().and_then(|tag| command_name::of_peer(&client, tag));
    let program = format!("{} {}", launch.program, command.unwrap_or_default());
    // The real server could not respond during a network fault either.
    if let Some(control) = control {
        control.wait_until_open(Direction::ToServer).await;
        control.wait_until_open(Direction::ToWorker).await;
    }
    launch.unfinished_tls.fetch_add(1, Ordering::SeqCst);
    let is_offered = tls_choice::is_offered(&program);
    let opened = if is_offered { accept(client).await } else { decline(client).await };
    let reaction = match (is_offered, opened.as_ref().err().map(Error::kind)) {
        (true, None) => Reaction::UsedTls,
        (true, Some(ErrorKind::InvalidData)) => Reaction::FailedHandshake,
        (true, Some(_)) => Reaction::LeftTls,
        (false, None) => Reaction::UsedPlainText,
        (false, Some(_)) => Reaction::LeftPlainText,
    };
    if tls_choice::learn(&program, reaction) {
        tracing::warn!(
            "`{}` refused TLS with the self-signed certificate of PostgreSQL's proxy, so it is no \
             longer offered TLS; turn off TLS or its verification",
            launch.name
        );
    }
    if opened.is_ok() {
        launch.unfinished_tls.fetch_sub(1, Ordering::SeqCst);
    }
    opened
}

/// Returns once the client goes on, because it may verify the certificate after the handshake.
async fn accept(mut client: TcpStream) -> Result<Box<dyn Transport>> {
    let acceptor = tls::identity().map_err(Error::other)?.acceptor;
    client.write_u8(ACCEPTED).await?;
    let mut stream = acceptor.accept(client).await?;
    if stream.fill_buf().await?.is_empty() {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(Box::new(TlsStream::Server(stream)))
}

/// Fails for a client that requires TLS.
async fn decline(mut client: TcpStream) -> Result<Box<dyn Transport>> {
    client.write_u8(DECLINED).await?;
    // A start-up message begins with a small length. Some clients send `Terminate` as they leave.
    let mut first = [0_u8];
    if client.peek(&mut first).await? == 0 || first != [0] {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(Box::new(client))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio_rustls::TlsConnector;
    use tokio_rustls::rustls::pki_types::ServerName;
    use tokio_rustls::rustls::{ClientConfig, RootCertStore};

    use super::*;
    use crate::host::env::tls::crypto_provider;
    use crate::servers::proxy::login::LoginFilter;
    use crate::servers::proxy::transport::socket_pair;

    const STARTUP: &[u8] = b"\0\0\0\x12\0\x03\0\0user\0app\0\0";

    fn connector() -> TlsConnector {
        let mut roots = RootCertStore::empty();
        roots.add(tls::identity().expect("an identity").certificate).expect("a certificate");
        let config = ClientConfig::builder_with_provider(crypto_provider())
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
        let launch = Launch::default();
        let ((), mut opened) = tokio::try_join!(client_side, offer(accepted, &launch, None))?;
        let mut received = [0_u8; STARTUP.len()];
        opened.read_exact(&mut received).await?;
        assert_eq!(received.as_slice(), STARTUP);
        assert_eq!(LoginFilter::default().read(&mut opened, &mut received).await?, 0);
        Ok(())
    }

    #[tokio::test]
    async fn a_program_that_has_refused_the_certificate_is_declined() -> Result<()> {
        const UNKNOWN_CA_ALERT: &[u8] = b"\x15\x03\x03\0\x02\x02\x30";
        let launch = Launch { program: String::from("refuses"), ..Launch::default() };
        for (reaction, response) in [(UNKNOWN_CA_ALERT, ACCEPTED), (STARTUP, DECLINED)] {
            let (mut client, accepted) = socket_pair().await?;
            client.write_all(&[SSL_REQUEST.as_slice(), reaction].concat()).await?;
            let opened = offer(accepted, &launch, None).await;
            assert_eq!(client.read_u8().await?, response);
            assert_eq!(opened.is_ok(), response == DECLINED);
            assert_eq!(launch.unfinished_tls.load(Ordering::SeqCst), 1);
        }
        Ok(())
    }

    #[tokio::test]
    async fn a_client_without_tls_loses_no_byte() -> Result<()> {
        let (mut client, accepted) = socket_pair().await?;
        client.write_all(STARTUP).await?;
        let mut opened = offer(accepted, &Launch::default(), None).await?;
        let mut received = [0_u8; STARTUP.len()];
        opened.read_exact(&mut received).await?;
        assert_eq!(received.as_slice(), STARTUP);
        Ok(())
    }
}
