//! Links against small servers in this process: what passes, what a unit's lane does to it.
//! Bytes come in at one end; the tests look at what comes out at the other.
//! A test must never wait for a time to pass: it waits for bytes, or for the end of a connection.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicU32;

use super::*;
use crate::evidence::event::Process;
use crate::wire::{BrokerError, Frame, Way};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Every connection is one worker's; frames of this kind are struck.
struct Strikes(&'static str, Does, Arc<AtomicU32>);

impl Owner for Strikes {
    fn process_of(&self, _: &Holder) -> Option<Process> {
        Some(Process { worker: String::from("consumer"), incarnation: 1 })
    }

    fn wants(&self, _: ServerKind) -> BTreeSet<String> {
        [self.0].into_iter().filter(|kind| !kind.is_empty()).map(String::from).collect()
    }

    fn strike(&self, _: ServerKind, _: &Process, frame: &Frame) -> Option<Strike> {
        let strike = || Strike { fault: String::from("f"), does: self.1 };
        (frame.kind == self.0).then(strike)
    }

    fn struck(&self, _: Strike, _: &Process, _: &Frame, passed: u32) {
        self.2.fetch_add(1 + 100 * passed, Ordering::SeqCst);
    }
}

/// Sends everything back, once it was read to its end.
async fn echo() -> (u16, tokio::task::JoinHandle<()>) {
    let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("bound");
    let port = server.local_addr().expect("address").port();
    let task = tokio::spawn(async move {
        while let Ok((mut stream, _)) = server.accept().await {
            let mut all = Vec::new();
            // Reads to the end first: this hangs unless the half-close comes through.
            if stream.read_to_end(&mut all).await.is_ok() {
                let _ = stream.write_all(&all).await;
            }
        }
    });
    (port, task)
}

async fn link_to(server: ServerKind, port: u16) -> Link {
    BoundLink::bind(0).await.expect("bound").open(server, port)
}

async fn connect(link: &Link) -> TcpStream {
    TcpStream::connect((Ipv4Addr::LOCALHOST, link.port())).await.expect("connected")
}

async fn said_back(link: &Link, sent: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut worker = connect(link).await;
    worker.write_all(sent).await?;
    worker.shutdown().await?;
    let mut back = Vec::new();
    worker.read_to_end(&mut back).await?;
    Ok(back)
}

/// Ping and Pong of Pulsar: a length, the command's length, its type and an empty body.
const PING: [u8; 13] = [0, 0, 0, 9, 0, 0, 0, 5, 8, 18, 146, 1, 0];
const PONG: [u8; 13] = [0, 0, 0, 9, 0, 0, 0, 5, 8, 19, 154, 1, 0];

#[tokio::test]
async fn bytes_pass_unchanged_and_half_closes_are_kept() {
    let (port, _echo) = echo().await;
    let link = link_to(ServerKind::Pulsar, port).await;
    let sent: Vec<u8> = (0..=255).cycle().take(300_000).collect();
    assert!(said_back(&link, &sent).await.expect("echoed") == sent);
    // The same where a unit looks at frames, which these bytes are not.
    let lane = link.lane(Box::new(Strikes("Ping", Does::Drop, Arc::default())));
    assert!(said_back(&link, &sent).await.expect("echoed") == sent);
    assert_eq!(lane.traffic().to_workers, sent.len() as u64);
    assert_eq!(link.connections(), 2);
}

#[tokio::test]
async fn a_server_that_is_not_there_is_a_closed_connection() {
    let port = super::super::ports::Ports::new(None).free().expect("a port");
    let link = link_to(ServerKind::Pulsar, port).await;
    let mut buffer = [0; 1];
    // Closed or reset, but never an answer and never a hang.
    assert!(matches!(connect(&link).await.read(&mut buffer).await, Ok(0) | Err(_)));
}

#[tokio::test]
async fn a_struck_frame_alone_is_struck() {
    let (port, _echo) = echo().await;
    let sent = [PONG, PING, PONG].concat();
    let cases = [
        (Does::Drop, [PONG, PONG].concat(), 1),
        (Does::Duplicate, [PONG, PING, PING, PONG].concat(), 201),
        (Does::Delay(std::time::Duration::from_millis(1)), sent.clone(), 101),
    ];
    for (does, left, count) in cases {
        let link = link_to(ServerKind::Pulsar, port).await;
        let struck = Arc::new(AtomicU32::new(0));
        let _lane = link.lane(Box::new(Strikes("Ping", does, Arc::clone(&struck))));
        let back = said_back(&link, &sent).await.expect("echoed");
        // What comes back is struck once more, or is not there any more.
        let again = match does {
            Does::Drop => 0,
            Does::Duplicate => 2,
            _ => 1,
        };
        let expected: Vec<u8> = match does {
            Does::Duplicate => [PONG, PING, PING, PING, PING, PONG].concat(),
            _ => left,
        };
        assert_eq!(back, expected, "{does:?}");
        assert_eq!(struck.load(Ordering::SeqCst), count * (1 + again), "{does:?}");
    }
}

#[tokio::test]
async fn ten_thousand_frames_in_a_row_are_all_struck_and_nothing_else() {
    let (port, _echo) = echo().await;
    let link = link_to(ServerKind::Pulsar, port).await;
    let struck = Arc::new(AtomicU32::new(0));
    let _lane = link.lane(Box::new(Strikes("Ping", Does::Drop, Arc::clone(&struck))));
    let sent = [PING, PONG].concat().repeat(10_000);
    let back = said_back(&link, &sent).await.expect("echoed");
    assert!(back == PONG.repeat(10_000), "{} bytes came back", back.len());
    assert_eq!(struck.load(Ordering::SeqCst), 10_000);
}

#[tokio::test]
async fn a_severed_connection_ends_before_or_after_the_frame() {
    let (port, _echo) = echo().await;
    for does in [Does::SeverBefore, Does::SeverAfter] {
        let link = link_to(ServerKind::Pulsar, port).await;
        let _lane = link.lane(Box::new(Strikes("Ping", does, Arc::default())));
        assert!(
            said_back(&link, &PING).await.is_ok_and(|back| back.is_empty())
                || does == Does::SeverBefore
        );
        assert_eq!(said_back(&link, &PONG).await.expect("echoed"), PONG, "the next one is whole");
    }
}

/// Frames of this kind wait, until one side has ended the connection.
struct Holds(&'static str, Does, tokio::sync::Semaphore);

#[async_trait::async_trait]
impl Owner for Arc<Holds> {
    fn process_of(&self, _: &Holder) -> Option<Process> {
        Some(Process { worker: String::from("consumer"), incarnation: 1 })
    }

    fn wants(&self, _: ServerKind) -> BTreeSet<String> {
        [String::from(self.0)].into()
    }

    fn strike(&self, _: ServerKind, _: &Process, frame: &Frame) -> Option<Strike> {
        let strike = || Strike { fault: String::from("f"), does: self.1 };
        (frame.kind == self.0).then(strike)
    }

    async fn hold(&self, _: &Strike, _: &Process, _: &Frame) {
        let _ = self.2.acquire().await;
    }

    fn struck(&self, _: Strike, _: &Process, _: &Frame, _: u32) {}
}

#[tokio::test]
async fn a_held_frame_arrives_though_its_worker_is_gone() {
    let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("bound");
    let port = server.local_addr().expect("address").port();
    let link = link_to(ServerKind::Pulsar, port).await;
    let holds = Arc::new(Holds("Ping", Does::Hold, tokio::sync::Semaphore::new(0)));
    let _lane = link.lane(Box::new(Arc::clone(&holds)));
    let mut worker = connect(&link).await;
    let (mut accepted, _) = server.accept().await.expect("accepted");
    worker.write_all(&[PONG, PING].concat()).await.expect("written");
    let mut first = [0; PONG.len()];
    accepted.read_exact(&mut first).await.expect("what stands before it");
    worker.set_zero_linger().expect("a reset");
    drop(worker);
    // The link comes to know of the death by what it cannot write.
    for _ in 0..3 {
        accepted.write_all(&PONG).await.expect("the server knows nothing");
    }
    holds.2.add_permits(1);
    let mut last = [0; PING.len()];
    accepted.read_exact(&mut last).await.expect("the held frame");
    assert_eq!((first, last), (PONG, PING));
}

#[tokio::test]
async fn a_frame_of_a_server_that_is_gone_is_lost_with_its_connection() {
    let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("bound");
    let port = server.local_addr().expect("address").port();
    let link = link_to(ServerKind::Pulsar, port).await;
    let holds = Arc::new(Holds("Pong", Does::HoldAndSever, tokio::sync::Semaphore::new(0)));
    let _lane = link.lane(Box::new(Arc::clone(&holds)));
    let mut worker = connect(&link).await;
    let (mut accepted, _) = server.accept().await.expect("accepted");
    accepted.write_all(&[PING, PONG, PING].concat()).await.expect("written");
    let mut first = [0; PING.len()];
    worker.read_exact(&mut first).await.expect("what stands before it");
    drop(accepted);
    holds.2.add_permits(1);
    let mut rest = Vec::new();
    // Reset or closed, but nothing more is heard.
    let _ = worker.read_to_end(&mut rest).await;
    assert_eq!((first, rest), (PING, Vec::new()));
}

#[tokio::test]
async fn a_server_that_forgets_says_that_all_went_well() {
    let (port, _echo) = echo().await;
    let link = link_to(ServerKind::Pulsar, port).await;
    let struck = Arc::new(AtomicU32::new(0));
    let _lane = link.lane(Box::new(Strikes("Send", Does::Forget, Arc::clone(&struck))));
    // A message without metadata, of producer 1 with sequence id 5.
    let send = [0, 0, 0, 14, 0, 0, 0, 10, 8, 6, 50, 6, 8, 1, 16, 5, 24, 1];
    let back = said_back(&link, &send).await.expect("answered");
    let wanted = [String::from("SendReceipt")].into();
    let mut conversation = crate::wire::Conversation::with(ServerKind::Pulsar, wanted);
    conversation.hear(Way::ToWorker, &back);
    let frames = conversation.frames(Way::ToWorker, &mut crate::wire::Known::default());
    let said: Vec<_> = frames.iter().map(|frame| (frame.kind.as_str(), frame.id)).collect();
    assert_eq!((said, struck.load(Ordering::SeqCst)), (vec![("SendReceipt", Some(5))], 1));
}

#[tokio::test]
async fn a_slow_link_passes_small_pieces_and_loses_nothing() {
    let (port, _echo) = echo().await;
    let link = link_to(ServerKind::Pulsar, port).await;
    let lane = link.lane(Box::new(Strikes("", Does::Drop, Arc::default())));
    lane.set(Whose::All, Condition::Slow(Pace { bytes: 20_000, piece: 100 }));
    let sent: Vec<u8> = (0..=255).cycle().take(1000).collect();
    let begun = std::time::Instant::now();
    assert_eq!(said_back(&link, &sent).await.expect("echoed"), sent);
    // There and back, at 20 bytes a millisecond.
    assert!(begun.elapsed() >= std::time::Duration::from_millis(100), "{:?}", begun.elapsed());
    assert_eq!((lane.traffic().slowed, lane.traffic().met), (2000, 1));
}

#[tokio::test]
async fn a_refused_link_resets_what_is_there_and_what_comes() {
    let (port, _echo) = echo().await;
    let link = link_to(ServerKind::Pulsar, port).await;
    let lane = link.lane(Box::new(Strikes("", Does::Drop, Arc::default())));
    let mut open = connect(&link).await;
    open.write_all(&PING).await.expect("written");
    lane.set(Whose::All, Condition::Refused);
    let mut buffer = [0; 1];
    assert!(open.read(&mut buffer).await.is_err(), "it was not reset");
    assert!(connect(&link).await.read(&mut buffer).await.is_err(), "a new one was not refused");
    assert_eq!(lane.traffic().met, 2);
    lane.set(Whose::All, Condition::Whole);
    assert_eq!(said_back(&link, &PING).await.expect("whole again"), PING);
}

#[tokio::test]
async fn cuts_of_two_processes_do_not_end_each_other() {
    let (port, _echo) = echo().await;
    let link = link_to(ServerKind::Pulsar, port).await;
    let lane = link.lane(Box::new(Strikes("", Does::Drop, Arc::default())));
    let of = |worker: &str| Whose::Of(Process { worker: worker.to_owned(), incarnation: 1 });
    let (own, other) = (of("consumer"), of("producer"));
    lane.set(other.clone(), Condition::Refused);
    assert_eq!(said_back(&link, &PING).await.expect("not its own"), PING);
    lane.set(own.clone(), Condition::Refused);
    lane.set(other, Condition::Whole);
    assert!(said_back(&link, &PING).await.is_err(), "another one's end is not its own");
    lane.set(own, Condition::Whole);
    assert_eq!(said_back(&link, &PING).await.expect("whole again"), PING);
}

#[tokio::test]
async fn a_silent_link_loses_nothing() {
    let (port, _echo) = echo().await;
    for condition in [Condition::Silent, Condition::SilentTo(Way::ToWorker)] {
        let link = link_to(ServerKind::Pulsar, port).await;
        let lane = link.lane(Box::new(Strikes("", Does::Drop, Arc::default())));
        lane.set(Whose::All, condition);
        let saying = said_back(&link, &PING);
        let healing = async {
            // A byte was stopped, and none has come through.
            while lane.traffic().met == 0 {
                tokio::task::yield_now().await;
            }
            assert_eq!(lane.traffic().to_workers, 0);
            lane.set(Whose::All, Condition::Whole);
        };
        let (back, ()) = tokio::join!(saying, healing);
        assert_eq!(back.expect("echoed"), PING);
    }
}

#[tokio::test]
async fn a_half_open_connection_is_gone_for_the_server_alone() {
    let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("bound");
    let port = server.local_addr().expect("address").port();
    let link = link_to(ServerKind::Pulsar, port).await;
    let lane = link.lane(Box::new(Strikes("", Does::Drop, Arc::default())));
    let mut worker = connect(&link).await;
    let (mut accepted, _) = server.accept().await.expect("accepted");
    lane.set(Whose::All, Condition::HalfOpen);
    let mut buffer = [0; 1];
    assert!(matches!(accepted.read(&mut buffer).await, Ok(0) | Err(_)), "the server sees no end");
    worker.write_all(&PING).await.expect("the worker sees none");
    lane.set(Whose::All, Condition::Whole);
    assert!(worker.read(&mut buffer).await.is_err(), "when it is whole, the worker is told");
}

#[tokio::test]
async fn a_parted_worker_is_dead_to_its_server_and_does_not_know_it() {
    for (does, heard) in
        [(Does::PartBefore, PONG.to_vec()), (Does::PartAfter, [PONG, PING].concat())]
    {
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("bound");
        let port = server.local_addr().expect("address").port();
        let link = link_to(ServerKind::Pulsar, port).await;
        let struck = Arc::new(AtomicU32::new(0));
        let lane = link.lane(Box::new(Strikes("Ping", does, Arc::clone(&struck))));
        let mut worker = connect(&link).await;
        let (mut accepted, _) = server.accept().await.expect("accepted");
        worker.write_all(&[PONG, PING, PONG].concat()).await.expect("written");
        while struck.load(Ordering::SeqCst) == 0 {
            tokio::task::yield_now().await;
        }
        lane.set(Whose::All, Condition::Parted);
        let mut all = Vec::new();
        // Closed in good order: a reset would be an error.
        accepted.read_to_end(&mut all).await.expect("an end");
        assert_eq!(all, heard, "{does:?}");
        let _ = accepted.write_all(&PONG).await;
        drop(accepted);
        worker.write_all(&PONG).await.expect("its connection stands");
        lane.set(Whose::All, Condition::Whole);
        let mut rest = Vec::new();
        let _ = worker.read_to_end(&mut rest).await;
        assert_eq!(rest, Vec::<u8>::new(), "{does:?}");
    }
}

#[tokio::test]
async fn a_kafka_error_keeps_its_place_among_the_responses() {
    let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("bound");
    let link = link_to(ServerKind::Kafka, server.local_addr().expect("address").port()).await;
    let (struck, does) = (Arc::new(AtomicU32::new(0)), Does::Error(BrokerError::NotCoordinator));
    let _lane = link.lane(Box::new(Strikes("HeartbeatRequest", does, Arc::clone(&struck))));
    let request = |key: u8, id: u8| [0, 0, 0, 10, 0, key, 0, 0, 0, 0, 0, id, 0, 0];
    let response = |id: u8, code: u8| [0, 0, 0, 6, 0, 0, 0, id, 0, code];
    let broker = async {
        let (mut stream, _) = server.accept().await.expect("accepted");
        let mut received = Vec::new();
        stream.read_to_end(&mut received).await.expect("read");
        assert_eq!(received, [request(13, 1), request(18, 2), request(13, 3)].concat());
        assert_eq!(struck.load(Ordering::SeqCst), 0, "no receipt before the response");
        stream.write_all(&[1, 2, 3].map(|id| response(id, 0)).concat()).await.expect("written");
    };
    let sent = [request(13, 1), request(12, 2), request(13, 3)].concat();
    let (back, ()) = tokio::join!(said_back(&link, &sent), broker);
    assert_eq!(back.expect("answered"), [response(1, 0), response(2, 16), response(3, 0)].concat());
    assert_eq!(struck.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn nothing_overtakes_a_failed_pulsar_write() {
    let (port, _echo) = echo().await;
    let link = link_to(ServerKind::Pulsar, port).await;
    let does = Does::Error(BrokerError::PersistenceError);
    let _lane = link.lane(Box::new(Strikes("Send", does, Arc::default())));
    let send = [0, 0, 0, 14, 0, 0, 0, 10, 8, 6, 50, 6, 8, 1, 16, 5, 24, 1];
    let back = said_back(&link, &[&send[..], &PING].concat()).await.expect("answered");
    // `SendError` for producer 1 and sequence id 5, with code 2, and no echo of the ping.
    assert_eq!(back[8..20], [8, 8, 66, 28, 8, 1, 16, 5, 24, 2, 34, 20]);
    assert_eq!(&back[20..], b"injected by ackproof");
}
