//! Tests of the cluster file, SCRAM and the gateway that need no broker.

use std::path::Path;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::metadata_response::MetadataResponseBroker;
use kafka_protocol::messages::{self, ApiKey, ResponseHeader, fetch_response, produce_response};
use kafka_protocol::protocol::{Encodable, HeaderVersion, Message, StrBytes};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};

use super::ClusterSession;
use super::cluster_file::ClusterFile;
use super::gateway::{Gateway, Route, Traffic};
use super::kafka_addresses::{self, PendingRequests};
use super::pulsar::{self, encode};
use super::scram::{self, KeyCache, Scram};
use super::transport::{Address, read_frame, write_frame};
use crate::host::env::ports::PortAllocator;
use crate::wire::protobuf::Value;

const KAFKA: &str = include_str!("../../../../fixtures/clusters/kafka.yaml");
const PULSAR: &str = include_str!("../../../../fixtures/clusters/pulsar.yaml");
const RESTARTS: &str = include_str!("../../../../fixtures/clusters/restarts.yaml");

#[test]
fn invalid_cluster_files_are_rejected_without_echoing_credentials() {
    for (file, from, to, message) in [
        (KAFKA, "password_env: KAFKA_PASSWORD", "password: hunter2", "password_env"),
        (KAFKA, "password_env: KAFKA_PASSWORD", "", "exactly one"),
        (KAFKA, "address: ", "address: me:hunter2@", "without credentials"),
        (KAFKA, "address: ", "address: ssl://", "without a scheme"),
        (KAFKA, "ca_file: ca.pem", "tls: maybe", "line 5, `tls`: "),
        (KAFKA, "ca_file: ca.pem", "replication_factor: 0", "line 5, `replication_factor`: "),
        (KAFKA, "ca_file: ca.pem", "prefix: team/*", "invalid prefix"),
        (KAFKA, "4.3.1", "latest", "invalid version"),
        (RESTARTS, "systemctl, --user, stop, broker", "", "is empty"),
        (RESTARTS, "  kill:", "#", "kill"),
        (RESTARTS, "[systemctl, --user, stop, broker]", "halt 'hunter2", "stop"),
        (KAFKA, "ca_file:", "tls: false\nca_file:", "no effect"),
        (KAFKA, "ca_file:", "token_file:", "only to pulsar"),
        (PULSAR, "admin_address:", "#", "`admin_address` is missing"),
        (PULSAR, "staging", "public/default", "invalid tenant"),
    ] {
        ClusterFile::parse(file).unwrap();
        let error = ClusterFile::parse(&file.replace(from, to)).unwrap_err().to_string();
        assert!(error.contains(message) && !error.contains("hunter2"), "{to}: {error}");
    }
}

#[test]
fn keys_and_keywords_of_a_cluster_file_may_have_any_letter_case() {
    let parsed = |text: &str| format!("{:?}", ClusterFile::parse(text).unwrap());
    let kafka = format!("# Café\n{KAFKA}tls: true\nsettings: {{auto.create.topics.enable: false}}");
    for (file, from, to) in [
        (kafka.as_str(), "broker: kafka", "Broker: Kafka"),
        (kafka.as_str(), "broker: kafka", "\"BROKER\": 'KAFKA'"),
        (kafka.as_str(), "sasl:", "SASL:"),
        (kafka.as_str(), "SCRAM-SHA-512", "scram_sha_512"),
        (kafka.as_str(), "ca_file", "caFile"),
        (kafka.as_str(), "tls: true", "TLS: Yes"),
        (kafka.as_str(), "enable: false", "Enable: FALSE"),
        (kafka.as_str(), "4.3.1", "v4.3.1"),
        (PULSAR, "broker: pulsar", "broker: Pulsar"),
        (PULSAR, "admin_address", "Admin-Address"),
    ] {
        assert_eq!(parsed(&file.replace(from, to)), parsed(file), "{to}");
    }
    let named_like_a_keyword = ClusterFile::parse(&KAFKA.replace("tester", "Kafka")).unwrap();
    assert_eq!(named_like_a_keyword.sasl.unwrap().username, "Kafka");
    assert!(ClusterFile::parse(&format!("{KAFKA}Broker: pulsar")).is_err(), "a duplicate key");
}

#[test]
fn scram_matches_the_rfc_7677_example_and_rejects_weak_challenges() {
    let scram = Scram::new(scram::sha256(), "user", "rOprNGfwEbeRWgbNEkqO");
    let nonce = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    let challenge = format!("{nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
    let cache = KeyCache::default();
    scram.respond(&challenge.replace("4096", "4097"), "pencil", &cache).unwrap();
    let (proof, signature) = scram.respond(&challenge, "pencil", &cache).unwrap();
    assert_eq!(proof, format!("c=biws,{nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="));
    assert_eq!(signature, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    for (from, to) in [("4096", "1"), ("r=rO", "r=xx")] {
        assert!(scram.respond(&challenge.replace(from, to), "pencil", &cache).is_err());
    }
}

fn response<M: Encodable + HeaderVersion>(body: &M, version: u8) -> Bytes {
    let mut frame = BytesMut::new();
    let version = i16::from(version);
    let header = ResponseHeader::default().with_correlation_id(7);
    header.encode(&mut frame, M::header_version(version)).unwrap();
    body.encode(&mut frame, version).unwrap();
    frame.freeze()
}

fn rewritten(key: ApiKey, version: u8, frame: Bytes) -> Bytes {
    let requests = PendingRequests::default();
    // An earlier produce request that gets no response.
    requests.record(vec![0, 0, 0, 9, 0, 0, 0, 6].into());
    requests.record(vec![0, key as u8, 0, version, 0, 0, 0, 7].into());
    let local_port = |address: Address| -> std::io::Result<u16> {
        assert_eq!(address.to_string(), "broker.example:9093");
        Ok(4000)
    };
    let request = requests.take(&frame).unwrap().unwrap();
    kafka_addresses::rewrite(frame, request.key, request.version, &local_port).unwrap()
}

fn assert_replaced<M: Encodable + HeaderVersion>(
    key: ApiKey,
    versions: std::ops::RangeInclusive<u8>,
    body: impl Fn(StrBytes, i32) -> M,
) {
    for version in versions {
        let remote = response(&body("broker.example".into(), 9093), version);
        let local = response(&body("127.0.0.1".into(), 4000), version);
        assert_eq!(rewritten(key, version, remote), local, "{key:?} {version}");
    }
}

#[test]
fn a_missing_start_command_is_refused_before_any_kill() {
    let load = |start: &str| {
        let text = format!(
            "{{broker: kafka, vendor: x, version: 4.3.1, address: 'localhost:1', tls: false, \
             commands: {{stop: [sh], kill: [./test], start: [{start}]}}}}"
        );
        ClusterFile::parse(&text).unwrap().load(Path::new("ci")).map(drop)
    };
    assert!(load("./test, start").is_ok());
    for start in ["./test start", "./missing", "no-such-program"] {
        let error = load(start).unwrap_err().to_string();
        assert!(error.contains("`commands.start` was not found"), "{error}");
    }
}

#[test]
fn kafka_addresses_are_replaced_in_every_version() {
    assert_replaced(ApiKey::Metadata, 0..=13, |host, port| {
        let node = MetadataResponseBroker::default().with_host(host).with_port(port);
        messages::MetadataResponse::default().with_brokers(vec![node])
    });
    assert_replaced(ApiKey::FindCoordinator, 0..=3, |host, port| {
        messages::FindCoordinatorResponse::default().with_host(host).with_port(port)
    });
    assert_replaced(ApiKey::FindCoordinator, 4..=6, |host, port| {
        let node = Coordinator::default().with_host(host).with_port(port);
        let missing = Coordinator::default().with_port(-1);
        messages::FindCoordinatorResponse::default().with_coordinators(vec![missing, node])
    });
    assert_replaced(ApiKey::Produce, 10..=13, |host, port| {
        let node = produce_response::NodeEndpoint::default().with_host(host).with_port(port);
        messages::ProduceResponse::default().with_node_endpoints(vec![node])
    });
    assert_replaced(ApiKey::Fetch, 16..=18, |host, port| {
        let node = fetch_response::NodeEndpoint::default().with_host(host).with_port(port);
        messages::FetchResponse::default().with_node_endpoints(vec![node])
    });
}

#[test]
fn share_group_responses_of_version_2_are_rewritten_too() {
    let fetch = |host: &'static str, port: i32| {
        let node = messages::share_fetch_response::NodeEndpoint::default();
        let nodes = vec![node.with_host(host.into()).with_port(port)];
        response(&messages::ShareFetchResponse::default().with_node_endpoints(nodes), 1)
    };
    let remote = fetch("broker.example", 9093);
    assert_eq!(rewritten(ApiKey::ShareFetch, 2, remote), fetch("127.0.0.1", 4000));

    let acknowledge = |host: &'static str, port: i32| {
        let node = messages::share_acknowledge_response::NodeEndpoint::default();
        let body = messages::ShareAcknowledgeResponse::default()
            .with_error_message(Some("moved".into()))
            .with_node_endpoints(vec![node.with_host(host.into()).with_port(port)]);
        let mut frame = response(&body, 1).to_vec();
        // The header, throttle time, error code and message have 5, 4, 2 and 6 bytes.
        frame.splice(17..17, 30_000_i32.to_be_bytes());
        Bytes::from(frame)
    };
    let remote = acknowledge("broker.example", 9093);
    for length in 0..remote.len() {
        let local_port = |_: Address| Ok(4000);
        let cut = remote.slice(..length);
        assert!(kafka_addresses::rewrite(cut, ApiKey::ShareAcknowledge, 2, &local_port).is_err());
    }
    assert_eq!(rewritten(ApiKey::ShareAcknowledge, 2, remote), acknowledge("127.0.0.1", 4000));
}

#[test]
fn only_apis_with_addresses_are_limited_to_known_versions() {
    let api = |key: ApiKey, newest: i16| {
        ApiVersion::default().with_api_key(key as i16).with_max_version(newest)
    };
    let offer = |newest: i16| {
        let apis = vec![api(ApiKey::Metadata, newest), api(ApiKey::Heartbeat, 99)];
        response(&messages::ApiVersionsResponse::default().with_api_keys(apis), 3)
    };
    let limited = offer(messages::MetadataResponse::VERSIONS.max);
    assert_eq!(rewritten(ApiKey::ApiVersions, 3, offer(99)), limited);
}

#[test]
fn a_rejected_session_timeout_is_blamed_on_the_cluster_file() {
    let join =
        |code: i16| response(&messages::JoinGroupResponse::default().with_error_code(code), 5);
    let rebalancing = join(27);
    assert_eq!(rewritten(ApiKey::JoinGroup, 5, rebalancing.clone()), rebalancing);

    let local_port = |_: Address| Ok(4000);
    let error = kafka_addresses::rewrite(join(26), ApiKey::JoinGroup, 5, &local_port).unwrap_err();
    assert!(error.to_string().contains("group.min.session.timeout.ms"), "{error}");
}

#[test]
fn pulsar_addresses_are_replaced_or_removed() {
    let route = |address: &str| Route::new(Traffic::Workers, Address::parse(address).unwrap());
    let rewrite = |frame: Bytes, expected: &Route| {
        pulsar::rewrite(frame, &route("entry:6651"), true, &|next: Route| {
            assert_eq!(next, *expected);
            Ok(4000)
        })
    };
    let plain = Value::Bytes(b"pulsar://b:6650");
    let tls = Value::Bytes(b"pulsar+ssl://b:6651");
    let id = Value::Number(9);
    let direct = route("b:6651");
    let proxied = Route { proxy_to: Some("b:6651".into()), ..route("entry:6651") };
    let local = encode(24, &[(4, id), (1, Value::Bytes(b"pulsar://127.0.0.1:4000"))]);
    for (flag, expected) in [(0, &direct), (1, &proxied)] {
        let lookup = encode(24, &[(1, plain), (2, tls), (4, id), (8, Value::Number(flag))]);
        assert_eq!(rewrite(lookup, expected).unwrap(), local);
    }
    assert!(rewrite(encode(24, &[(1, plain), (4, id)]), &direct).is_err());
    let close = encode(16, &[(1, id), (3, plain), (4, tls)]);
    assert_eq!(rewrite(close, &direct).unwrap(), encode(16, &[(1, id)]));
}

#[tokio::test]
async fn the_gateway_does_not_log_in_for_a_process_outside_the_run() {
    let broker = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = broker.local_addr().unwrap().to_string();
    let session = ClusterSession::with_mock_pulsar(&address, "token");
    let proxy = session.open_proxy().unwrap();
    let admin = session.gateway.port(Route::new(Traffic::Http, session.bootstrap.clone())).unwrap();
    for port in [proxy.port(), admin] {
        let mut stranger = tokio::process::Command::new("bash");
        stranger.arg("-c").arg(format!("cat </dev/tcp/127.0.0.1/{port}"));
        // It ends only when its connection is closed.
        let ended =
            tokio::time::timeout(Duration::from_secs(30), stranger.kill_on_drop(true).status());
        assert!(ended.await.unwrap().unwrap().success());
    }
    let runner = TcpStream::connect(("127.0.0.1", admin)).await.unwrap();
    let (mut first_connection, _) = broker.accept().await.unwrap();
    runner.try_write(b"r").unwrap();
    assert_eq!(first_connection.read_u8().await.unwrap(), b'r');
}

#[tokio::test]
async fn the_gateway_adds_the_token_and_reports_its_rejection() {
    let broker = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = broker.local_addr().unwrap().to_string();
    let text = format!(
        "broker: pulsar\nvendor: mock\nversion: 4.2.4\ntls: false\naddress: {address}\n\
         admin_address: {address}"
    );
    let mut cluster = ClusterFile::parse(&text).unwrap().load(Path::new("")).unwrap();
    cluster.secret = Some("jwt".into());
    let gateway = Gateway::new(cluster, PortAllocator::new(None));
    let route = Route::new(Traffic::Workers, Address::parse(&address).unwrap());
    let port = gateway.port(route).unwrap();
    assert_eq!(gateway.proxy_ports(), [port]);

    let mut client = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    write_frame(&mut client, &encode(2, &[(5, Value::Bytes(b"none"))])).await.unwrap();
    let (mut server, _) = broker.accept().await.unwrap();
    let expected = encode(2, &[(5, Value::Bytes(b"token")), (3, Value::Bytes(b"jwt"))]);
    assert_eq!(read_frame(&mut server).await.unwrap(), expected);

    let rejection = encode(14, &[(3, Value::Bytes(b"expired"))]);
    let (failure, sent) =
        tokio::join!(gateway.next_failure(), write_frame(&mut server, &rejection));
    sent.unwrap();
    assert!(failure.contains("authentication failed") && failure.contains("expired"), "{failure}");
    assert!(read_frame(&mut client).await.is_err());
}
