//! Starts a connection so that the proxy can read it. If the client asks for TLS, each side gets
//! its own TLS session, because `caching_sha2_password` works only if both agree on being secure.

use std::io::{Error, Result};
use std::sync::{Arc, LazyLock};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::rustls::client::Resumption;
use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::{self, ClientConfig, DigitallySignedStruct, SignatureScheme};
use tokio_rustls::{TlsConnector, TlsStream};

use super::certificate_proof::CertificateProof;
use crate::host::env::tls::crypto_provider;
use crate::servers::proxy::tls::{Identity, identity};
use crate::servers::proxy::transport::OpenConnection;
use crate::servers::stores::mysql::dissector::MysqlDissector;
use crate::servers::stores::mysql::login::{Capabilities, Greeting, Login};
use crate::servers::stores::mysql::packet::{self, HEADER_BYTES};
use crate::wire::Direction;

type TlsResult<T> = std::result::Result<T, rustls::Error>;

const AUTH_SWITCH: u8 = 0xfe;

static CONNECTOR: LazyLock<TlsResult<TlsConnector>> = LazyLock::new(connector);

/// `passwords` are those of the server's known accounts.
pub(super) async fn open(
    mut client: TcpStream,
    mut server: TcpStream,
    mut dissector: MysqlDissector,
    passwords: &[&str],
) -> Result<OpenConnection> {
    let mut greeting = read_packet(&mut server).await?;
    let mut mariadb_nonce = None;
    if let Some(parsed) = Greeting::parse(&greeting) {
        parsed.withdraw(unsupported_capabilities(&parsed.version), &mut greeting);
        mariadb_nonce = parsed.nonce(&greeting).filter(|_| parsed.version.contains("MariaDB"));
    }
    dissector.read(Direction::ToWorker, &greeting);
    client.write_all(&greeting).await?;
    let login = read_packet(&mut client).await?;
    server.write_all(&login).await?;
    if !matches!(Login::parse(&packet::payload(&login)), Some(Login::TlsRequest)) {
        dissector.read(Direction::ToServer, &login);
        return Ok(OpenConnection::plain(client, server, Box::new(dissector)));
    }
    let Identity { acceptor, certificate } = identity().map_err(Error::other)?;
    let connector = CONNECTOR.clone().map_err(Error::other)?;
    let name = ServerName::from(server.peer_addr()?.ip());
    let (client, server) =
        tokio::try_join!(acceptor.accept(client), connector.connect(name, server))?;
    let server_certificate =
        server.get_ref().1.peer_certificates().and_then(|chain| chain.first()).cloned();
    let mut client = TlsStream::Server(client);
    let mut server = TlsStream::Client(server);
    if let (Some(nonce), Some(server_certificate)) = (&mariadb_nonce, &server_certificate) {
        let proof = CertificateProof {
            nonce,
            passwords,
            server_certificate,
            proxy_certificate: &certificate,
        };
        forward_login(&mut client, &mut server, &mut dissector, &proof).await?;
    }
    Ok(OpenConnection {
        client: Box::new(client),
        server: Box::new(server),
        dissector: Box::new(dissector),
    })
}

/// Forwards the credentials and the server's response, and once more if that names another plugin.
/// The proxy forwards any further exchange as usual.
async fn forward_login(
    client: &mut TlsStream<TcpStream>,
    server: &mut TlsStream<TcpStream>,
    dissector: &mut MysqlDissector,
    proof: &CertificateProof<'_>,
) -> Result<()> {
    loop {
        let request = read_packet(client).await?;
        dissector.read(Direction::ToServer, &request);
        server.write_all(&request).await?;
        server.flush().await?;
        let mut response = read_packet(server).await?;
        proof.replace_in(&mut response);
        dissector.read(Direction::ToWorker, &response);
        client.write_all(&response).await?;
        client.flush().await?;
        if response.get(HEADER_BYTES) != Some(&AUTH_SWITCH) {
            return Ok(());
        }
    }
}

/// Many builds of MySQL 5 share no cipher with rustls. Its default authentication needs no TLS.
fn unsupported_capabilities(version: &str) -> u32 {
    let is_mysql_5 = version.starts_with("5.") && !version.contains("MariaDB");
    Capabilities::COMPRESSION | if is_mysql_5 { Capabilities::TLS } else { 0 }
}

/// Reads no further, because a TLS handshake may follow at once.
async fn read_packet(stream: &mut (impl AsyncRead + Unpin)) -> Result<Vec<u8>> {
    let mut header = [0; HEADER_BYTES];
    stream.read_exact(&mut header).await?;
    let mut frame = header.to_vec();
    frame.resize(HEADER_BYTES + packet::payload_length(header), 0);
    stream.read_exact(&mut frame[HEADER_BYTES..]).await?;
    Ok(frame)
}

fn connector() -> TlsResult<TlsConnector> {
    let mut config = ClientConfig::builder_with_provider(crypto_provider())
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyCertificate))
        .with_no_client_auth();
    // The servers of successive units have the same address.
    config.resumption = Resumption::disabled();
    Ok(TlsConnector::from(Arc::new(config)))
}

/// The server is a container that the runner has started, and it signs its own certificate.
#[derive(Debug)]
struct AnyCertificate;

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> TlsResult<ServerCertVerified> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> TlsResult<HandshakeSignatureValid> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> TlsResult<HandshakeSignatureValid> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        crypto_provider().signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::servers::proxy::transport::socket_pair;

    #[test]
    fn the_nonce_has_two_parts() {
        let before = b"\x0a11.4.2-MariaDB\0\x07\0\0\0".as_slice();
        let between = [0xff_u8; 1 + 2 + 3 + 2 + 1 + 10];
        let payload =
            [before, b"01234567", &between, b"890123456789\0mysql_native_password\0"].concat();
        let frame = packet::encode(0, &payload);
        let greeting = Greeting::parse(&frame).expect("a greeting");
        assert_eq!(greeting.nonce(&frame), Some(b"01234567890123456789".to_vec()));
    }

    #[tokio::test]
    async fn the_proxy_reads_inside_tls_and_offers_no_compression() -> Result<()> {
        let (mut client, from_client) = socket_pair().await?;
        let (to_server, mut server) = socket_pair().await?;
        let Identity { acceptor, .. } = identity().map_err(Error::other)?;
        let connector = CONNECTOR.clone().map_err(Error::other)?;
        let client_side = async {
            let greeting = Greeting::parse(&read_packet(&mut client).await?).expect("a greeting");
            assert_eq!(greeting.capabilities.0, !Capabilities::COMPRESSION);
            let request = [&Capabilities::TLS.to_le_bytes()[..], &[0; 28]].concat();
            client.write_all(&packet::encode(1, &request)).await?;
            connector.connect(ServerName::from(client.peer_addr()?.ip()), client).await
        };
        let server_side = async {
            let greeting = [&b"\x0a9.6.0\0"[..], &[0xff; 20]].concat();
            server.write_all(&packet::encode(0, &greeting)).await?;
            read_packet(&mut server).await?;
            acceptor.accept(server).await
        };
        let proxy = open(from_client, to_server, MysqlDissector::default(), &[]);
        let (mut client, mut server, mut opened) =
            tokio::try_join!(client_side, server_side, proxy)?;
        client.write_u8(1).await?;
        server.write_u8(2).await?;
        tokio::try_join!(client.flush(), server.flush())?;
        assert_eq!([opened.client.read_u8().await?, opened.server.read_u8().await?], [1, 2]);
        Ok(())
    }
}
