//! Runs a client with a closed network against servers on the loopback.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Read};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::*;
use crate::host::process::spawner::{ProcessSpec, Spawner};
use crate::host::process::tag::TAG_VARIABLE;

/// Serves each kind of socket as a process outside the run. At the end of its input, it prints how
/// many of them have had traffic.
const STRANGER: &str = r#"
import select, socket, sys
tcp = socket.create_server(("127.0.0.1", 0))
udp = socket.socket(type=socket.SOCK_DGRAM)
path, name = socket.socket(socket.AF_UNIX), socket.socket(socket.AF_UNIX)
udp.bind(("127.0.0.1", 0))
for server, address in [(path, sys.argv[1]), (name, "\0" + sys.argv[1])]:
    server.bind(address)
    server.listen()
print(tcp.getsockname()[1], udp.getsockname()[1], flush=True)
sys.stdin.read()
print(len(select.select([tcp, udp, path, name], [], [], 0)[0]))
"#;

struct Stranger {
    child: Child,
    output: BufReader<std::process::ChildStdout>,
    folder: tempfile::TempDir,
    tcp: String,
    udp: String,
    path: String,
}

impl Stranger {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("server.sock").display().to_string();
        let mut command = Command::new("python3");
        command.args(["-c", STRANGER, &path]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap());
        let mut ports = String::new();
        output.read_line(&mut ports).unwrap();
        let (tcp, udp) = ports.trim().split_once(' ').unwrap();
        Self { tcp: tcp.to_owned(), udp: udp.to_owned(), child, output, folder, path }
    }

    fn count_reached_sockets(mut self) -> usize {
        self.child.wait().unwrap();
        let mut count = String::new();
        self.output.read_line(&mut count).unwrap();
        count.trim().parse().unwrap()
    }

    /// Each way to reach it, with the address that a refusal names.
    fn attempts(&self) -> Vec<(String, String)> {
        let Self { tcp, udp, path, .. } = self;
        let mut attempts = Vec::new();
        for client in ["tcp 127.0.0.1", "tcp localhost", "tcp_in_orphan 0.0.0.0"] {
            attempts.push((format!("{client} {tcp}"), format!("127.0.0.1:{tcp}")));
        }
        for method in ["sendto", "sendmsg", "send"] {
            attempts.push((format!("udp {method} 127.0.0.1 {udp}"), format!("127.0.0.1:{udp}")));
        }
        attempts.extend([path.clone(), format!("@{path}")].map(|at| (format!("unix {at}"), at)));
        attempts
    }
}

#[derive(Debug, Default)]
struct Log(Mutex<BTreeSet<String>>);

impl Observer for Log {
    fn note_refused(&self, address: &Address, program: &str, _is_ignored: bool) {
        assert!(program.starts_with("python"), "{program}");
        self.0.lock().insert(address.to_string());
    }

    fn note_own(&self, _address: &Address) {}
}

/// Returns what the client prints, and the addresses that it was refused.
async fn run_client(arguments: &str, reach: &[&str]) -> (String, Vec<String>) {
    let log = Arc::new(Log::default());
    let reach = reach.iter().map(|entry| entry.parse().unwrap()).collect();
    let command = format!("python3 fixtures/testdata/network/client.py {arguments}");
    let program = ProcessSpec {
        command: command.split(' ').map(String::from).collect(),
        folder: std::env::current_dir().unwrap(),
        env: BTreeMap::from([(TAG_VARIABLE.to_owned(), format!("network/{arguments}"))]),
        image: None,
        network: Some(ClosedNetwork { reach, ignored: Vec::new(), observer: log.clone() }),
    };
    let spawner = Spawner::start().unwrap();
    let mut started = spawner.spawn(program).await.unwrap();
    let mut output = String::new();
    started.stdout.chain(&mut started.stderr).read_to_string(&mut output).unwrap();
    started.process.wait().await.unwrap();
    // The supervisor drops the log when it ends.
    let deadline = Instant::now() + Duration::from_secs(30);
    while Arc::strong_count(&log) > 1 {
        assert!(Instant::now() < deadline, "the supervisor outlives its processes");
        std::thread::yield_now();
    }
    let refused = log.0.lock().iter().cloned().collect();
    (output.trim().to_owned(), refused)
}

#[test]
fn this_machine_can_close_a_network() {
    check_support().unwrap();
}

#[tokio::test]
async fn nothing_reaches_another_server_and_each_refusal_is_reported() {
    let stranger = Stranger::start();
    let mut attempts = stranger.attempts();
    let tcp = &stranger.tcp;
    attempts.push((format!("fast_open 127.0.0.1 {tcp}"), format!("127.0.0.1:{tcp}")));
    for (client, address) in attempts {
        let expected = if client.starts_with("udp") { "done" } else { "refused" };
        let outcome = run_client(&client, &["localhost:1", "/no/such.sock"]).await;
        assert_eq!(outcome, (expected.to_owned(), vec![address]), "{client}");
    }
    assert_eq!(stranger.count_reached_sockets(), 0);
}

#[tokio::test]
async fn an_allowed_address_is_reached() {
    let stranger = Stranger::start();
    for (client, address) in stranger.attempts() {
        let outcome = run_client(&client, &[&address]).await;
        assert_eq!(outcome, (String::from("done"), Vec::new()), "{client}");
    }
    assert_eq!(stranger.count_reached_sockets(), 4);
}

#[tokio::test]
async fn the_servers_of_the_run_and_a_route_query_need_no_entry() {
    let stranger = Stranger::start();
    let proxy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    for client in [
        format!("tcp 127.0.0.1 {}", proxy.local_addr().unwrap().port()),
        format!("udp connect 127.0.0.1 {}", stranger.udp),
    ] {
        assert_eq!(run_client(&client, &[]).await, (String::from("done"), Vec::new()), "{client}");
    }
    let client = format!("own_servers {}", stranger.folder.path().display());
    assert_eq!(run_client(&client, &[]).await.0, "done");
    assert_eq!(stranger.count_reached_sockets(), 0);
}

#[tokio::test]
async fn a_port_is_closed_again_once_the_runner_has_given_it_up() {
    let proxy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = proxy.local_addr().unwrap();
    let client = format!("tcp 127.0.0.1 {}", address.port());
    assert_eq!(run_client(&client, &[]).await.0, "done");
    drop(proxy);
    assert_eq!(run_client(&client, &[]).await.1, [address.to_string()]);
}

#[tokio::test]
async fn a_refusal_names_the_host_even_if_the_run_has_that_port() {
    let proxy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = proxy.local_addr().unwrap().port();
    let (output, refused) = run_client(&format!("by_name Pay.invalid {port}"), &[]).await;
    assert_eq!(output, "refused");
    assert_eq!(refused, [String::from("pay.invalid"), format!("pay.invalid:{port}")]);
}
