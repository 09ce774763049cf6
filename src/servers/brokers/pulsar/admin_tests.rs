//! Tests the observer's admin requests against a mock of Pulsar's REST API.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use super::PulsarObserver;
use crate::names::Properties;
use crate::servers::brokers::external::ClusterSession;

const TOKEN: &str = "jwt";

/// An HTTP server that handles one request on each connection.
pub(crate) struct Mock {
    address: String,
    requests: Receiver<Request>,
}

struct Request {
    /// The method and the path, with its query.
    target: String,
    /// In lower case, as `name: value`.
    headers: Vec<String>,
    body: String,
}

impl Mock {
    /// `respond` returns the status, followed by any headers, and the body.
    fn start(mut respond: impl FnMut(&Request) -> (String, &'static str) + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (sender, requests) = mpsc::channel();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.unwrap();
                let request = Request::read(&stream);
                let (status, body) = respond(&request);
                sender.send(request).unwrap();
                let headers = format!("Content-Length: {}\r\nConnection: close", body.len());
                write!(stream, "HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}").unwrap();
            }
        });
        Self { address, requests }
    }

    /// Sends one status and body for each request, and exits at any further request.
    pub(crate) fn with_responses(responses: &[(&str, &'static str)]) -> Self {
        let responses: Vec<_> =
            responses.iter().map(|&(status, body)| (status.to_owned(), body)).collect();
        let mut responses = responses.into_iter();
        Self::start(move |_| responses.next().unwrap())
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    fn received(&self) -> Vec<Request> {
        self.requests.try_iter().collect()
    }
}

impl Request {
    fn read(stream: &TcpStream) -> Self {
        let mut reader = BufReader::new(stream);
        let mut lines = reader.by_ref().lines().map(Result::unwrap);
        let target = lines.next().unwrap().rsplit_once(' ').unwrap().0.to_owned();
        let headers: Vec<String> =
            lines.take_while(|line| !line.is_empty()).map(|line| line.to_lowercase()).collect();
        let length = headers.iter().find_map(|header| header.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
        reader.read_exact(&mut body).unwrap();
        Self { target, headers, body: String::from_utf8(body).unwrap() }
    }
}

/// A cluster named `east`. Like Pulsar, it rejects a tenant that allows any other cluster.
fn cluster_named_east(request: &Request) -> (String, &'static str) {
    if request.target == "GET /admin/v2/clusters" {
        return ("200 OK".into(), r#"["east"]"#);
    }
    if request.target.contains("/tenants/") && request.body != r#"{"allowedClusters":["east"]}"# {
        return ("412 Precondition Failed".into(), r#"{"reason":"Clusters do not exist"}"#);
    }
    ("204 No Content".into(), "")
}

pub(crate) fn targets(mock: &Mock) -> Vec<String> {
    mock.received().into_iter().map(|request| request.target).collect()
}

#[tokio::test]
async fn no_tenant_is_created_on_an_existing_cluster() {
    let mock = Mock::start(cluster_named_east);
    let session = ClusterSession::with_mock_pulsar(&mock.address, TOKEN);
    let observer = PulsarObserver::external(&session).unwrap();
    observer.create_namespace("staging/ap-1").await.unwrap();
    assert_eq!(targets(&mock), ["PUT /admin/v2/namespaces/staging/ap-1"]);
}

#[tokio::test]
async fn a_new_tenant_allows_the_cluster_that_the_broker_names() {
    let mock = Mock::start(cluster_named_east);
    let observer = PulsarObserver::new(&mock.url()).unwrap();
    observer.create_namespace("shop/orders").await.unwrap();
    let created = ["PUT /admin/v2/tenants/shop", "PUT /admin/v2/namespaces/shop/orders"];
    assert_eq!(targets(&mock)[1..], created);
}

#[tokio::test]
async fn a_secured_pulsar_3_0_is_read_through_a_redirect() {
    let authorization = format!("authorization: bearer {TOKEN}");
    let owner = Mock::start(move |request| {
        if request.headers.contains(&authorization) {
            ("200 OK\r\nX-Pulsar-PROPERTY-traceId: 7".into(), "{}")
        } else {
            ("401 Unauthorized".into(), "")
        }
    });
    let path = "/admin/v2/persistent/staging/ap-1/orders/ledger/3/entry/8?authoritative=true";
    let redirect = format!("307 Temporary Redirect\r\nLocation: http://{}{path}", owner.address);
    let first_broker = Mock::start(move |_| (redirect.clone(), ""));
    let session = ClusterSession::with_mock_pulsar(&first_broker.address, TOKEN);
    let observer = PulsarObserver::external(&session).unwrap();

    let topic = observer.topic("staging/ap-1/orders");
    let deadline = Instant::now() + Duration::from_secs(10);
    let (metadata, _) = topic.fetch_entry(topic.name, (3, 8), deadline).await.unwrap();
    assert_eq!(metadata.properties, Properties::from([("traceId".into(), "7".into())]));
    let requests = owner.received();
    assert_eq!(requests.len(), 2, "the HTTP client's request and the raw one");
    for request in requests {
        assert_eq!(request.target, format!("GET {path}"));
        assert!(request.headers.contains(&format!("host: {}", owner.address)));
    }
}
