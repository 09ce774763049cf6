//! Tests the proxy of a store against an echo server.

use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};

use super::*;
use crate::evidence::event::Process;
use crate::servers::proxy::transport::socket_pair;
use crate::servers::proxy::{ConnectionScope, FrameInjection, NetworkCondition, ProxyAction};
use crate::wire::{Direction, Dissector, EventIndex, FrameLength, ParsedFrame};

/// Each byte is a frame, and each connection has open work.
struct Echo;

impl Dissector for Echo {
    fn frame_length(&self, _: Direction, _: &[u8]) -> FrameLength {
        FrameLength::Bytes(1)
    }

    fn parse(&mut self, _: Direction, _: &[u8], _: &mut EventIndex) -> Option<ParsedFrame> {
        None
    }

    fn has_open_work(&self) -> bool {
        true
    }
}

#[async_trait]
impl Upstream for Echo {
    async fn open(&self, client: TcpStream, _: u16) -> io::Result<(&'static str, OpenConnection)> {
        let (server, accepted) = socket_pair().await?;
        let (mut reader, mut writer) = accepted.into_split();
        tokio::spawn(async move { copy(&mut reader, &mut writer).await });
        Ok(("echo", OpenConnection::plain(client, server, Box::new(Self))))
    }
}

impl ProxyHooks for Echo {
    fn process_of(&self, owner: &SocketOwner) -> Option<Process> {
        Some(Process { worker: owner.tag.clone()?, incarnation: 1 })
    }
}

/// A proxy that resets a connection at the byte `!`.
fn proxy() -> Arc<StoreProxy> {
    let on_frame: StoreHook = Box::new(|_, frame, _| {
        let injection = FrameInjection { fault: String::from("f"), does: ProxyAction::SeverBefore };
        (frame.bytes == b"!").then_some(injection)
    });
    Arc::new(StoreProxy::new(Box::new(Echo), on_frame))
}

async fn connect(proxy: &Arc<StoreProxy>, worker: Option<&str>) -> TcpStream {
    let (client, accepted) = socket_pair().await.expect("connected");
    let owner = worker.map(|name| SocketOwner::tagged(name.to_owned()));
    let proxy = Arc::clone(proxy);
    tokio::spawn(async move { proxy.serve(accepted, owner, &Echo, 0).await });
    client
}

async fn is_echoed(client: &mut TcpStream, byte: u8) -> bool {
    client.write_u8(byte).await.is_ok() && client.read_u8().await.ok() == Some(byte)
}

#[tokio::test]
async fn only_a_worker_gets_faults_and_has_open_work() {
    let proxy = proxy();
    let mut worker = connect(&proxy, Some("consumer")).await;
    let mut probe = connect(&proxy, None).await;
    assert!(is_echoed(&mut worker, b'a').await);
    assert!(is_echoed(&mut probe, b'!').await);
    assert_eq!(proxy.count_open_work(), 1);
    assert!(!is_echoed(&mut worker, b'!').await);
    assert_eq!(proxy.count_open_work(), 0);
}

#[tokio::test]
async fn an_outage_ends_old_and_new_connections_but_spares_a_probe() {
    let proxy = proxy();
    let mut old = connect(&proxy, Some("consumer")).await;
    assert!(is_echoed(&mut old, b'a').await);
    proxy.connections.set_condition(ConnectionScope::All, NetworkCondition::Refused);
    assert!(old.read_u8().await.is_err());
    assert!(!is_echoed(&mut connect(&proxy, Some("consumer")).await, b'a').await);
    assert!(is_echoed(&mut connect(&proxy, None).await, b'a').await);
    proxy.connections.set_condition(ConnectionScope::All, NetworkCondition::Whole);
    assert!(is_echoed(&mut connect(&proxy, Some("consumer")).await, b'a').await);
}
