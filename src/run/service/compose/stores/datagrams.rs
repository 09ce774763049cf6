//! Forwards UDP to a dependency, whose host names lead to its proxy. Datagrams get no faults.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use tokio::net::UdpSocket;
use tokio::task::JoinSet;

const MAX_DATAGRAM_BYTES: usize = 1 << 16;
/// A client can use a new port for each datagram, and nothing shows when it has closed one.
const MAX_FLOWS: usize = 64;

/// The datagrams between one port of a client and the server.
struct Flow {
    to_server: Arc<UdpSocket>,
    last_used: Instant,
    /// Dropping it ends the task.
    _responses: JoinSet<()>,
}

impl Flow {
    fn start(to_server: UdpSocket, listener: Arc<UdpSocket>, client: SocketAddr) -> Self {
        let to_server = Arc::new(to_server);
        let mut responses = JoinSet::new();
        responses.spawn(return_responses(Arc::clone(&to_server), listener, client));
        Self { to_server, last_used: Instant::now(), _responses: responses }
    }
}

/// Runs until it is cancelled or a socket cannot be opened. `connect` opens one to the server.
pub(super) async fn forward<F>(listener: UdpSocket, connect: impl Fn() -> F) -> io::Result<()>
where
    F: Future<Output = io::Result<UdpSocket>>,
{
    let listener = Arc::new(listener);
    let mut flows: BTreeMap<SocketAddr, Flow> = BTreeMap::new();
    let mut buffer = vec![0; MAX_DATAGRAM_BYTES];
    loop {
        let (length, client) = listener.recv_from(&mut buffer).await?;
        let mut flow = match flows.remove(&client) {
            Some(flow) => flow,
            None => Flow::start(connect().await?, Arc::clone(&listener), client),
        };
        // If the server has closed its port, the datagram would be lost without a proxy too.
        let _ = flow.to_server.send(&buffer[..length]).await;
        flow.last_used = Instant::now();
        if flows.len() == MAX_FLOWS {
            let oldest = flows.values().map(|flow| flow.last_used).min();
            flows.retain(|_, flow| Some(flow.last_used) != oldest);
        }
        flows.insert(client, flow);
    }
}

async fn return_responses(to_server: Arc<UdpSocket>, listener: Arc<UdpSocket>, client: SocketAddr) {
    let mut buffer = vec![0; MAX_DATAGRAM_BYTES];
    loop {
        // An error is only about an earlier datagram.
        if let Ok(length) = to_server.recv(&mut buffer).await {
            let _ = listener.send_to(&buffer[..length], client).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn connected(address: SocketAddr) -> io::Result<UdpSocket> {
        let socket = UdpSocket::bind("127.0.0.1:0").await?;
        socket.connect(address).await.map(|()| socket)
    }

    #[tokio::test]
    async fn a_client_keeps_its_flow_while_many_others_come_and_go() -> io::Result<()> {
        let server = UdpSocket::bind("127.0.0.1:0").await?;
        let listener = UdpSocket::bind("127.0.0.1:0").await?;
        let (server_address, proxy_address) = (server.local_addr()?, listener.local_addr()?);
        tokio::spawn(forward(listener, move || connected(server_address)));
        let exchange = async |client: &UdpSocket, request: u8| {
            let mut datagram = [0];
            client.send(&[request]).await?;
            let (_, source) = server.recv_from(&mut datagram).await?;
            server.send_to(&[!datagram[0]], source).await?;
            client.recv(&mut datagram).await?;
            assert_eq!(datagram, [!request]);
            io::Result::Ok(source)
        };
        let steady = connected(proxy_address).await?;
        let steady_source = exchange(&steady, 0).await?;
        for request in 1..=u8::MAX {
            assert_ne!(exchange(&connected(proxy_address).await?, request).await?, steady_source);
            assert_eq!(exchange(&steady, request).await?, steady_source);
        }
        Ok(())
    }
}
