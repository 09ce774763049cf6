//! The two sides of a proxied connection, after any handshake.

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::wire::Dissector;

/// A TCP stream, or a layer on one, such as TLS.
pub(crate) trait Transport: AsyncRead + AsyncWrite + Unpin + Send {
    /// The proxy resets a connection through its socket.
    fn socket(&self) -> &TcpStream;
}

impl Transport for TcpStream {
    fn socket(&self) -> &TcpStream {
        self
    }
}

#[cfg(feature = "servers")]
impl Transport for tokio_rustls::TlsStream<TcpStream> {
    fn socket(&self) -> &TcpStream {
        self.get_ref().0
    }
}

pub(crate) struct OpenConnection {
    pub client: Box<dyn Transport>,
    pub server: Box<dyn Transport>,
    /// Parses the bytes that follow the handshake.
    pub dissector: Box<dyn Dissector>,
}

impl OpenConnection {
    pub(crate) fn plain(
        client: TcpStream,
        server: TcpStream,
        dissector: Box<dyn Dissector>,
    ) -> Self {
        Self { client: Box::new(client), server: Box::new(server), dissector }
    }
}

#[cfg(test)]
pub(crate) async fn socket_pair() -> std::io::Result<(TcpStream, TcpStream)> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let near = TcpStream::connect(listener.local_addr()?).await?;
    Ok((near, listener.accept().await?.0))
}
