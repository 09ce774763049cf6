//! Tests the proxy and its faults against small in-process servers. The tests wait for bytes or for
//! the end of a connection, and never sleep.

use std::collections::BTreeSet;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Semaphore;

use super::*;
use crate::evidence::event::Process;
use crate::host::process::sockets::SocketOwner;
use crate::wire::{BrokerError, ConnectionParser, Direction, EventIndex, Frame};

/// Pulsar's Ping and Pong: the frame's length, the command's length, its type and an empty body.
const PING: [u8; 13] = [0, 0, 0, 9, 0, 0, 0, 5, 8, 18, 146, 1, 0];
const PONG: [u8; 13] = [0, 0, 0, 9, 0, 0, 0, 5, 8, 19, 154, 1, 0];
/// Pulsar's Send without metadata, from producer 1 with sequence id 5.
const SEND: [u8; 18] = [0, 0, 0, 14, 0, 0, 0, 10, 8, 6, 50, 6, 8, 1, 16, 5, 24, 1];

/// Attributes every connection to one consumer, and applies an action to every frame of one kind.
struct FakeHooks {
    frame_kind: &'static str,
    action: ProxyAction,
    /// A permit releases held frames.
    release: Semaphore,
    /// The number of forwarded copies in each receipt.
    receipts: Mutex<Vec<u32>>,
}

impl FakeHooks {
    fn receipts(&self) -> Vec<u32> {
        self.receipts.lock().clone()
    }
}

#[async_trait::async_trait]
impl ProxyHooks for Arc<FakeHooks> {
    fn process_of(&self, _: &SocketOwner) -> Option<Process> {
        Some(Process { worker: String::from("consumer"), incarnation: 1 })
    }

    fn wants(&self, _: ServerKind) -> BTreeSet<String> {
        [self.frame_kind].into_iter().filter(|kind| !kind.is_empty()).map(String::from).collect()
    }

    fn injection_for(&self, _: ServerKind, _: &Process, frame: &Frame) -> Option<FrameInjection> {
        let injection = || FrameInjection { fault: String::from("f"), does: self.action };
        (frame.kind == self.frame_kind).then(injection)
    }

    async fn hold(&self, _: &FrameInjection, _: &Process, _: &Frame) {
        let _ = self.release.acquire().await;
    }

    fn injected(&self, _: FrameInjection, _: &Process, _: &Frame, copies: u32) {
        self.receipts.lock().push(copies);
    }
}

fn register_fault(
    proxy: &TcpProxy,
    frame_kind: &'static str,
    action: ProxyAction,
) -> (Arc<UnitConnections>, Arc<FakeHooks>) {
    let release = Semaphore::new(0);
    let hooks = Arc::new(FakeHooks { frame_kind, action, release, receipts: Mutex::default() });
    (proxy.register_unit(Box::new(Arc::clone(&hooks))), hooks)
}

fn register_without_frame_fault(proxy: &TcpProxy) -> Arc<UnitConnections> {
    register_fault(proxy, "", ProxyAction::Drop).0
}

async fn proxied_server(kind: ServerKind) -> (TcpListener, TcpProxy) {
    let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("bound");
    let port = server.local_addr().expect("address").port();
    (server, proxy_to(kind, port).await)
}

/// The server echoes only after EOF, so a test hangs unless the proxy forwards the half-close.
async fn proxied_echo_server() -> TcpProxy {
    let (server, proxy) = proxied_server(ServerKind::Pulsar).await;
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = server.accept().await {
            let mut received = Vec::new();
            if stream.read_to_end(&mut received).await.is_ok() {
                let _ = stream.write_all(&received).await;
            }
        }
    });
    proxy
}

async fn proxy_to(server: ServerKind, port: u16) -> TcpProxy {
    ProxyListener::bind(0).await.expect("bound").start(server, port)
}

async fn connect(proxy: &TcpProxy) -> TcpStream {
    TcpStream::connect((Ipv4Addr::LOCALHOST, proxy.port())).await.expect("connected")
}

async fn round_trip(proxy: &TcpProxy, sent: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut worker = connect(proxy).await;
    worker.write_all(sent).await?;
    worker.shutdown().await?;
    let mut received = Vec::new();
    worker.read_to_end(&mut received).await?;
    Ok(received)
}

#[tokio::test]
async fn bytes_and_half_closes_are_forwarded_unchanged() {
    let proxy = proxied_echo_server().await;
    let sent: Vec<u8> = (0..=255).cycle().take(300_000).collect();
    assert!(round_trip(&proxy, &sent).await.expect("echoed") == sent);
    // Now the proxy parses the traffic, which is not valid frames.
    let (unit, _) = register_fault(&proxy, "Ping", ProxyAction::Drop);
    assert!(round_trip(&proxy, &sent).await.expect("echoed") == sent);
    assert_eq!(unit.traffic().to_workers, sent.len() as u64);
}

#[tokio::test]
async fn connection_is_closed_if_the_server_is_down() {
    let port = crate::host::env::ports::PortAllocator::new(None).allocate().expect("a port");
    let proxy = proxy_to(ServerKind::Pulsar, port).await;
    let mut buffer = [0; 1];
    assert!(matches!(connect(&proxy).await.read(&mut buffer).await, Ok(0) | Err(_)));
}

#[tokio::test]
async fn action_applies_only_to_its_frame() {
    let sent = [PONG, PING, PONG].concat();
    // The action applies again to each Ping that the server echoes.
    let cases = [
        (ProxyAction::Drop, [PONG, PONG].concat(), vec![0]),
        (ProxyAction::Duplicate, [PONG, PING, PING, PING, PING, PONG].concat(), vec![2, 2, 2]),
        (ProxyAction::Delay(Duration::from_millis(1)), sent.clone(), vec![1, 1]),
    ];
    for (action, expected_bytes, expected_receipts) in cases {
        let proxy = proxied_echo_server().await;
        let (_unit, hooks) = register_fault(&proxy, "Ping", action);
        let received = round_trip(&proxy, &sent).await.expect("echoed");
        assert_eq!(received, expected_bytes, "{action:?}");
        assert_eq!(hooks.receipts(), expected_receipts, "{action:?}");
    }
}

#[tokio::test]
async fn action_applies_to_each_of_ten_thousand_frames() {
    let proxy = proxied_echo_server().await;
    let (_unit, hooks) = register_fault(&proxy, "Ping", ProxyAction::Drop);
    let sent = [PING, PONG].concat().repeat(10_000);
    let received = round_trip(&proxy, &sent).await.expect("echoed");
    assert!(received == PONG.repeat(10_000), "received {} bytes", received.len());
    assert_eq!(hooks.receipts(), vec![0; 10_000]);
}

#[tokio::test]
async fn sever_ends_only_the_connection_of_its_frame() {
    for action in [ProxyAction::SeverBefore, ProxyAction::SeverAfter] {
        let proxy = proxied_echo_server().await;
        let (_unit, _) = register_fault(&proxy, "Ping", action);
        let closed_normally = round_trip(&proxy, &PING).await.is_ok_and(|echo| echo.is_empty());
        assert!(closed_normally || action == ProxyAction::SeverBefore);
        assert_eq!(round_trip(&proxy, &PONG).await.expect("the next connection works"), PONG);
    }
}

#[tokio::test]
async fn held_frame_reaches_the_server_after_the_worker_dies() {
    let (server, proxy) = proxied_server(ServerKind::Pulsar).await;
    let (_unit, hooks) = register_fault(&proxy, "Ping", ProxyAction::Hold);
    let mut worker = connect(&proxy).await;
    let (mut accepted, _) = server.accept().await.expect("accepted");
    worker.write_all(&[PONG, PING].concat()).await.expect("written");
    let mut first = [0; PONG.len()];
    accepted.read_exact(&mut first).await.expect("the frame before the held one");
    worker.set_zero_linger().expect("a reset");
    drop(worker);
    // The proxy notices the reset when it cannot write to the worker.
    for _ in 0..3 {
        accepted.write_all(&PONG).await.expect("the server's connection stays open");
    }
    hooks.release.add_permits(1);
    let mut last = [0; PING.len()];
    accepted.read_exact(&mut last).await.expect("the held frame");
    assert_eq!((first, last), (PONG, PING));
}

#[tokio::test]
async fn hold_and_sever_loses_the_frame_and_the_traffic_behind_it() {
    let (server, proxy) = proxied_server(ServerKind::Pulsar).await;
    let (_unit, hooks) = register_fault(&proxy, "Pong", ProxyAction::HoldAndSever);
    let mut worker = connect(&proxy).await;
    let (mut accepted, _) = server.accept().await.expect("accepted");
    accepted.write_all(&[PING, PONG, PING].concat()).await.expect("written");
    let mut first = [0; PING.len()];
    worker.read_exact(&mut first).await.expect("the frame before the held one");
    drop(accepted);
    hooks.release.add_permits(1);
    let mut rest = Vec::new();
    // The connection may be reset or closed.
    let _ = worker.read_to_end(&mut rest).await;
    assert_eq!((first, rest), (PING, Vec::new()));
}

#[tokio::test]
async fn forgotten_request_gets_a_success_response() {
    let proxy = proxied_echo_server().await;
    let (_unit, hooks) = register_fault(&proxy, "Send", ProxyAction::Forget);
    let received = round_trip(&proxy, &SEND).await.expect("a response");
    let mut parser =
        ConnectionParser::new(ServerKind::Pulsar, [String::from("SendReceipt")].into());
    parser.feed(Direction::ToWorker, &received);
    let frames = parser.parse_frames(Direction::ToWorker, &mut EventIndex::default());
    let responses: Vec<_> = frames.iter().map(|frame| (frame.kind.as_str(), frame.id)).collect();
    assert_eq!(responses, vec![("SendReceipt", Some(5))]);
    assert_eq!(hooks.receipts(), [0]);
}

#[tokio::test]
async fn throttled_connection_is_slow_but_loses_nothing() {
    let proxy = proxied_echo_server().await;
    let unit = register_without_frame_fault(&proxy);
    unit.set_condition(
        ConnectionScope::All,
        NetworkCondition::Slow(RateLimit { bytes: 20_000, piece: 100 }),
    );
    let sent: Vec<u8> = (0..=255).cycle().take(1000).collect();
    let started = Instant::now();
    assert_eq!(round_trip(&proxy, &sent).await.expect("echoed"), sent);
    // Both directions, at 20 bytes per millisecond.
    assert!(started.elapsed() >= Duration::from_millis(100), "{:?}", started.elapsed());
    assert_eq!((unit.traffic().slowed, unit.traffic().met), (2000, 1));
}

#[tokio::test]
async fn refused_resets_existing_and_new_connections() {
    let proxy = proxied_echo_server().await;
    let unit = register_without_frame_fault(&proxy);
    let mut existing = connect(&proxy).await;
    existing.write_all(&PING).await.expect("written");
    unit.set_condition(ConnectionScope::All, NetworkCondition::Refused);
    let mut buffer = [0; 1];
    assert!(existing.read(&mut buffer).await.is_err(), "the existing connection was not reset");
    assert!(connect(&proxy).await.read(&mut buffer).await.is_err(), "a new one was not reset");
    assert_eq!(unit.traffic().met, 2);
    unit.set_condition(ConnectionScope::All, NetworkCondition::Whole);
    assert_eq!(round_trip(&proxy, &PING).await.expect("healed"), PING);
}

#[tokio::test]
async fn network_faults_of_two_processes_are_independent() {
    let proxy = proxied_echo_server().await;
    let unit = register_without_frame_fault(&proxy);
    let scope =
        |worker: &str| ConnectionScope::Of(Process { worker: worker.to_owned(), incarnation: 1 });
    unit.set_condition(scope("producer"), NetworkCondition::Refused);
    assert_eq!(round_trip(&proxy, &PING).await.expect("the consumer is unaffected"), PING);
    unit.set_condition(scope("consumer"), NetworkCondition::Refused);
    unit.set_condition(scope("producer"), NetworkCondition::Whole);
    assert!(round_trip(&proxy, &PING).await.is_err(), "healing the producer healed the consumer");
    unit.set_condition(scope("consumer"), NetworkCondition::Whole);
    assert_eq!(round_trip(&proxy, &PING).await.expect("healed"), PING);
}

#[tokio::test]
async fn silent_network_delivers_everything_once_healed() {
    for condition in [NetworkCondition::Silent, NetworkCondition::SilentTo(Direction::ToWorker)] {
        let proxy = proxied_echo_server().await;
        let unit = register_without_frame_fault(&proxy);
        unit.set_condition(ConnectionScope::All, condition);
        let heal_once_blocked = async {
            while unit.traffic().met == 0 {
                tokio::task::yield_now().await;
            }
            assert_eq!(unit.traffic().to_workers, 0);
            unit.set_condition(ConnectionScope::All, NetworkCondition::Whole);
        };
        let (received, ()) = tokio::join!(round_trip(&proxy, &PING), heal_once_blocked);
        assert_eq!(received.expect("echoed"), PING);
    }
}

#[tokio::test]
async fn half_open_connection_ends_only_for_the_server() {
    let (server, proxy) = proxied_server(ServerKind::Pulsar).await;
    let unit = register_without_frame_fault(&proxy);
    let mut worker = connect(&proxy).await;
    let (mut accepted, _) = server.accept().await.expect("accepted");
    unit.set_condition(ConnectionScope::All, NetworkCondition::HalfOpen);
    let mut buffer = [0; 1];
    assert!(matches!(accepted.read(&mut buffer).await, Ok(0) | Err(_)), "the server sees no end");
    worker.write_all(&PING).await.expect("the worker's connection stays open");
    unit.set_condition(ConnectionScope::All, NetworkCondition::Whole);
    assert!(worker.read(&mut buffer).await.is_err(), "healing did not reset the worker's side");
}

#[tokio::test]
async fn parted_connection_closes_gracefully_and_only_for_the_server() {
    let cases =
        [(ProxyAction::PartBefore, PONG.to_vec()), (ProxyAction::PartAfter, [PONG, PING].concat())];
    for (action, expected) in cases {
        let (server, proxy) = proxied_server(ServerKind::Pulsar).await;
        let (unit, hooks) = register_fault(&proxy, "Ping", action);
        let mut worker = connect(&proxy).await;
        let (mut accepted, _) = server.accept().await.expect("accepted");
        worker.write_all(&[PONG, PING, PONG].concat()).await.expect("written");
        while hooks.receipts().is_empty() {
            tokio::task::yield_now().await;
        }
        unit.set_condition(ConnectionScope::All, NetworkCondition::Parted);
        let mut server_received = Vec::new();
        accepted.read_to_end(&mut server_received).await.expect("EOF, not a reset");
        assert_eq!(server_received, expected, "{action:?}");
        let _ = accepted.write_all(&PONG).await;
        drop(accepted);
        worker.write_all(&PONG).await.expect("the worker's connection stays open");
        unit.set_condition(ConnectionScope::All, NetworkCondition::Whole);
        let mut worker_received = Vec::new();
        let _ = worker.read_to_end(&mut worker_received).await;
        assert_eq!(worker_received, Vec::<u8>::new(), "{action:?}");
    }
}

#[tokio::test]
async fn injected_kafka_error_keeps_the_order_of_responses() {
    let (server, proxy) = proxied_server(ServerKind::Kafka).await;
    let action = ProxyAction::Error(BrokerError::NotCoordinator);
    let (_unit, hooks) = register_fault(&proxy, "HeartbeatRequest", action);
    // The API keys are 12 for Heartbeat, 13 for LeaveGroup and 18 for ApiVersions.
    let request = |api_key: u8, id: u8| [0, 0, 0, 10, 0, api_key, 0, 0, 0, 0, 0, id, 0, 0];
    let response = |id: u8, error_code: u8| [0, 0, 0, 6, 0, 0, 0, id, 0, error_code];
    let broker = async {
        let (mut stream, _) = server.accept().await.expect("accepted");
        let mut requests = Vec::new();
        stream.read_to_end(&mut requests).await.expect("read");
        assert_eq!(requests, [request(13, 1), request(18, 2), request(13, 3)].concat());
        assert!(hooks.receipts().is_empty(), "no receipt before the response");
        stream.write_all(&[1, 2, 3].map(|id| response(id, 0)).concat()).await.expect("written");
    };
    let sent = [request(13, 1), request(12, 2), request(13, 3)].concat();
    let (received, ()) = tokio::join!(round_trip(&proxy, &sent), broker);
    let expected = [response(1, 0), response(2, 16), response(3, 0)].concat();
    assert_eq!(received.expect("responses"), expected);
    assert_eq!(hooks.receipts(), [0]);
}

#[tokio::test]
async fn no_frame_overtakes_a_failed_pulsar_write() {
    let proxy = proxied_echo_server().await;
    let (_unit, _) =
        register_fault(&proxy, "Send", ProxyAction::Error(BrokerError::PersistenceError));
    let received = round_trip(&proxy, &[&SEND[..], &PING].concat()).await.expect("a response");
    // `SendError` for producer 1 and sequence id 5, with code 2, and no echo of the ping.
    assert_eq!(received[8..20], [8, 8, 66, 28, 8, 1, 16, 5, 24, 2, 34, 20]);
    assert_eq!(&received[20..], b"injected by ackproof");
}

#[tokio::test]
async fn a_late_request_arrives_after_the_traffic_of_the_next_connection() {
    let (server, proxy) = proxied_server(ServerKind::Pulsar).await;
    let (_unit, hooks) = register_fault(&proxy, "Ping", ProxyAction::DeliverLate);
    let mut worker = connect(&proxy).await;
    let (mut old_connection, _) = server.accept().await.expect("accepted");
    worker.write_all(&[PING, PONG].concat()).await.expect("written");
    assert!(worker.read_u8().await.is_err(), "the worker's side is reset");

    let mut worker = connect(&proxy).await;
    let (mut new_connection, _) = server.accept().await.expect("accepted");
    worker.write_all(&PONG).await.expect("written");
    new_connection.read_exact(&mut [0; PONG.len()]).await.expect("the later frame");
    let early = old_connection.try_read(&mut [0]).map_err(|error| error.kind());
    assert_eq!(early, Err(std::io::ErrorKind::WouldBlock));

    hooks.release.add_permits(1);
    let mut late = Vec::new();
    old_connection.read_to_end(&mut late).await.expect("a normal close");
    assert_eq!(late, PING);
    assert!(hooks.receipts().is_empty(), "no receipt before the server has closed its side");
}
