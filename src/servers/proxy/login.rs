//! Holds the start-up message of a PostgreSQL connection until its unit has chosen the user and the
//! database, so that no write precedes the auditing of that database.

use std::io::{ErrorKind, Result};
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};

use tokio::io::{AsyncRead, AsyncReadExt};

use crate::evidence::event::Process;
use crate::wire::postgres::startup::{Login, MAX_STARTUP_BYTES, StartupMessage};

/// The login with which a connection proceeds. `None` closes the connection.
pub(crate) type AdmittedLogin = Pin<Box<dyn Future<Output = Option<Login>> + Send>>;
/// Takes the login that one connection asks for.
pub(crate) type Admit = Box<dyn FnOnce(Login) -> AdmittedLogin + Send>;
/// Takes the unit's worker that owns a connection, or else the owner's process tag and address.
/// Returns `None` for a connection of another unit.
pub(crate) type LoginHook = Box<
    dyn Fn(Option<&Process>, Option<&str>, Option<IpAddr>) -> Option<PendingLogin> + Send + Sync,
>;

pub(crate) struct PendingLogin {
    pub admit: Admit,
    pub launch: Arc<Launch>,
}

/// One start of a program, and what the proxy has seen of its connections.
#[derive(Debug, Default)]
pub(crate) struct Launch {
    /// For messages.
    pub name: String,
    /// A digest that is the same for each start of the program, in any unit.
    pub program: String,
    /// The tag of its processes. A Compose dependency has none.
    pub tag: Option<String>,
    pub has_connected: AtomicBool,
    /// Requests for TLS that no login has followed. Each counts before the client gets its
    /// response, so the number is complete when the program has exited.
    pub unfinished_tls: AtomicUsize,
}

const LENGTH_BYTES: usize = 4;

/// Reads the client's side of a connection. It is empty once the start-up message has passed.
#[derive(Default)]
pub(super) struct LoginFilter(pub Option<Admit>);

impl LoginFilter {
    /// Like a plain read, but returns whole messages during start-up. They must fit in `buffer`.
    pub(super) async fn read(
        &mut self,
        client: &mut (impl AsyncRead + Unpin),
        buffer: &mut [u8],
    ) -> Result<usize> {
        let Some(admit) = self.0.take() else {
            return match client.read(buffer).await {
                // A killed peer does not close its TLS session. Faults treat that like any EOF.
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(0),
                outcome => outcome,
            };
        };
        let declared_length = client.read_u32().await?;
        buffer[..LENGTH_BYTES].copy_from_slice(&declared_length.to_be_bytes());
        let length = declared_length as usize;
        // This is a TLS handshake or another protocol, to which the server responds itself.
        if !(LENGTH_BYTES..=MAX_STARTUP_BYTES).contains(&length) {
            return Ok(LENGTH_BYTES);
        }
        client.read_exact(&mut buffer[LENGTH_BYTES..length]).await?;
        let Some(message) = StartupMessage::parse(&buffer[..length]) else {
            // The start-up message follows a refused request for encryption.
            self.0 = Some(admit);
            return Ok(length);
        };
        let Some(requested) = message.login() else { return Ok(length) };
        let admitted = admit(requested.clone()).await.ok_or(ErrorKind::PermissionDenied)?;
        if admitted == requested {
            return Ok(length);
        }
        let frame = message.with_login(&admitted);
        buffer[..frame.len()].copy_from_slice(&frame);
        Ok(frame.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SSL_REQUEST: &[u8] = b"\0\0\0\x08\x04\xd2\x16\x2f";
    const STARTUP: &[u8] = b"\0\0\0\x12\0\x03\0\0user\0app\0\0";

    async fn forwarded(mut sent: &[u8], admitted: Option<Login>) -> Result<Vec<u8>> {
        let admit: Admit = Box::new(move |_| Box::pin(std::future::ready(admitted)));
        let mut filter = LoginFilter(Some(admit));
        let mut buffer = [0; 100];
        let mut received = Vec::new();
        while !sent.is_empty() {
            let size = filter.read(&mut sent, &mut buffer).await?;
            received.extend_from_slice(&buffer[..size]);
        }
        Ok(received)
    }

    #[tokio::test]
    async fn only_the_first_start_up_message_is_changed() {
        let login = Login { user: String::from("u"), database: String::from("d") };
        let changed: &[u8] = b"\0\0\0\x1b\0\x03\0\0user\0u\0database\0d\0\0";
        let received = forwarded(&[SSL_REQUEST, STARTUP, STARTUP].concat(), Some(login)).await;
        assert_eq!(received.expect("forwarded"), [SSL_REQUEST, changed, STARTUP].concat());
    }

    #[tokio::test]
    async fn a_refused_login_ends_the_connection_but_tls_passes() {
        assert!(forwarded(STARTUP, None).await.is_err());
        let handshake = b"\x16\x03\x01\x02\0hello";
        assert_eq!(forwarded(handshake, None).await.expect("forwarded"), handshake);
    }
}
