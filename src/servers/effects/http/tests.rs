//! Sends requests to an endpoint on a local port, and checks its responses and its table.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::*;
use crate::names::id_scope::IdScope;

const EVENT: &str = "e-0007-u0000001";

/// Drops the response of a request to `/lost`, as a fault would.
/// `/strict` rejects a changed body.
async fn handle(endpoint: Arc<Endpoint>, exchange: Exchange) {
    let Ok(Some(call)) = Call::read(endpoint, exchange).await else { return };
    if call.request.uri().path() == "/lost" {
        let _ = call.apply().await;
    } else if call.request.uri().path() == "/strict" {
        let handled = call.endpoint.apply(&call).await.expect("handled");
        call.reject(if handled.changes_body { 422 } else { 200 });
    } else {
        let _ = call.complete().await;
    }
}

async fn start(spec: Value) -> Arc<Endpoint> {
    start_ignoring(spec, Vec::new()).await
}

async fn start_ignoring(spec: Value, ignore: Vec<String>) -> Arc<Endpoint> {
    let spec: EndpointSpec = serde_json::from_value(spec).expect("an endpoint");
    let mut check = StateSpec { ignore, ..StateSpec::default() };
    check.generated.ids = Some(IdScope::numbered(1));
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let endpoint = Arc::new(Endpoint::new(spec, check, address));
    let served = Arc::clone(&endpoint);
    tokio::spawn(serve(listener, move |exchange| handle(Arc::clone(&served), exchange)));
    endpoint
}

/// Returns the status and the body, which are empty if there was no response.
async fn send(endpoint: &Endpoint, target: &str, header: &str, body: &str) -> (String, String) {
    let header = if header.is_empty() { String::new() } else { format!("{header}\r\n") };
    let length = body.len();
    let request = format!(
        "{target} HTTP/1.1\r\nHost: api\r\nConnection: close\r\n{header}\
         Content-Length: {length}\r\n\r\n{body}"
    );
    let mut stream = TcpStream::connect(endpoint.address).await.expect("connected");
    stream.write_all(request.as_bytes()).await.expect("written");
    let mut response = String::new();
    let _ = stream.read_to_string(&mut response).await;
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    (head.split(' ').nth(1).unwrap_or_default().to_owned(), body.to_owned())
}

fn rows(endpoint: &Endpoint) -> Vec<Value> {
    let table = endpoint.table(true).expect("a table");
    table.rows.expect("rows").iter().map(|row| json!(row.values)).collect()
}

#[tokio::test]
async fn a_post_is_an_effect_unless_it_repeats_a_key() {
    let endpoint = start(json!({"name": "pay"})).await;
    let body = json!({"order": EVENT, "cents": 5}).to_string();
    let first = send(&endpoint, "POST /charges", "Idempotency-Key: a", &body).await;
    assert_eq!(first.0, "200");
    assert_eq!(send(&endpoint, "POST /charges", "idempotency-key: a", &body).await, first);
    let row =
        json!({"method": "POST", "path": "/charges", "body.order": "e-0007", "body.cents": "5"});
    assert_eq!(json!(rows(&endpoint)), json!([row]));
    assert_ne!(send(&endpoint, "POST /charges", "Idempotency-Key: b", &body).await, first);
    send(&endpoint, "POST /charges", "", &body).await;
    assert_eq!(json!(rows(&endpoint)), json!([row, row, row]));
}

#[tokio::test]
async fn a_request_whose_response_is_lost_has_its_effect() {
    let endpoint = start(json!({"name": "pay"})).await;
    let key = format!("Idempotency-Key: {EVENT}");
    assert_eq!(send(&endpoint, "POST /lost", &key, "").await.0, "");
    let row = json!({"method": "POST", "path": "/lost", "event": "e-0007"});
    assert_eq!(json!(rows(&endpoint)), json!([row]));
}

#[tokio::test]
async fn a_named_key_replaces_the_default_header() {
    let endpoint = start(json!({"name": "pay", "keys": ["order.id", "ref"]})).await;
    let form = "Content-Type: application/x-www-form-urlencoded";
    for (header, body, expected_rows) in [
        ("", r#"{"order": {"id": 1}}"#, 1),
        ("", r#"{"order": {"id": 1}, "attempt": 2}"#, 1),
        (form, "ref=a%20b&cents=5", 2),
        (form, "ref=a+b&cents=5", 2),
        ("Idempotency-Key: a", "{}", 3),
        ("Idempotency-Key: a", "{}", 4),
    ] {
        send(&endpoint, "POST /charges", header, body).await;
        assert_eq!(rows(&endpoint).len(), expected_rows, "{body}");
    }
}

#[tokio::test]
async fn a_key_in_the_query_is_found_beside_a_parameter_without_a_value() {
    let endpoint = start(json!({"name": "pay", "keys": ["ref"]})).await;
    for (reference, expected_rows) in [("a", 1), ("a", 1), ("b", 2)] {
        send(&endpoint, &format!("POST /charges?async&ref={reference}&"), "", "").await;
        assert_eq!(rows(&endpoint).len(), expected_rows);
    }
}

#[tokio::test]
async fn a_url_has_the_state_of_its_last_put_or_delete() {
    let endpoint = start(json!({"name": "crm"})).await;
    let first = send(&endpoint, "PUT /a", "", r#"{"v": 1}"#).await;
    assert_eq!(send(&endpoint, "PUT /a", "", r#"{"v": 1}"#).await, first);
    send(&endpoint, "PUT /a", "", r#"{"v": 2}"#).await;
    send(&endpoint, "PUT /b", "", r#"{"v": 3}"#).await;
    send(&endpoint, "DELETE /b", "", "").await;
    let updated = json!({"method": "PUT", "path": "/a", "body.v": "2"});
    assert_eq!(rows(&endpoint), [updated, json!({"method": "DELETE", "path": "/b"})]);
    assert_eq!(endpoint.table(false).map(|table| table.writes), Some(4));
}

#[tokio::test]
async fn reads_and_rejected_requests_have_no_effect() {
    let declined = json!({"route": "POST /declined", "status": 402, "body": "no funds"});
    let spec = json!({
        "name": "pay", "responses": [declined], "reads": ["POST /token"], "writes": ["GET /send"],
    });
    let endpoint = start(spec).await;
    assert!(rows(&endpoint).is_empty(), "an endpoint that was never called has a table");
    send(&endpoint, "POST /token", "", "").await;
    send(&endpoint, "GET /rates", "", "").await;
    assert_eq!(endpoint.table(true), None);
    let (status, body) = send(&endpoint, "POST /declined", "", "").await;
    assert_eq!((status.as_str(), body.as_str()), ("402", "no funds"));
    assert!(rows(&endpoint).is_empty());
    send(&endpoint, "GET /send", "", "").await;
    assert_eq!(rows(&endpoint).len(), 1);
}

#[tokio::test]
async fn a_generated_id_stands_for_the_event_that_got_it() {
    let endpoint = start(json!({"name": "pay"})).await;
    let items = json!([{"order": EVENT}, {"order": "other"}]).to_string();
    let (_, response) = send(&endpoint, "POST /charges", "", &items).await;
    let response: Value = serde_json::from_str(&response).expect("JSON");
    let id = response["id"].as_str().expect("an id");
    send(&endpoint, &format!("POST /charges/{id}/capture"), "", "").await;
    let table_rows = endpoint.table(true).and_then(|table| table.rows).expect("rows");
    let events: Vec<usize> = table_rows.iter().map(|row| row.events.len()).collect();
    assert_eq!(events, [1, 0, 1]);
    assert_eq!(table_rows[2].values["path"], "/charges/{id:e-0007}/capture");
}

#[tokio::test]
async fn headers_queries_and_opaque_bodies_are_not_readable() {
    let endpoint = start(json!({"name": "sms"})).await;
    let target = format!("POST /send?sig=PRIVATE&order={EVENT}");
    send(&endpoint, &target, "X-Session: PRIVATE", "pin PRIVATE").await;
    send(&endpoint, "POST /send?PRIVATE", "", "pin PRIVATE 2").await;
    let rows = rows(&endpoint);
    assert!(!json!(rows).to_string().contains("PRIVATE"), "{rows:?}");
    assert_eq!(rows[0]["query.order"], "e-0007");
    assert_ne!(rows[0]["body"], rows[1]["body"]);
}

#[tokio::test]
async fn a_mock_gets_each_key_once_and_decides_the_response() {
    let created = json!({"route": "POST /v1/charges", "status": 201, "body": "{id}"});
    let mock = start(json!({"name": "mock", "responses": [created]})).await;
    let endpoint = start(json!({"name": "pay", "forward": format!("{}/v1", mock.url())})).await;
    let first = send(&endpoint, "POST /charges", "Idempotency-Key: a", "{}").await;
    assert_eq!((first.0.as_str(), first.1.len()), ("201", 36));
    assert_eq!(send(&endpoint, "POST /charges", "Idempotency-Key: a", "{}").await, first);
    assert_eq!((rows(&endpoint).len(), rows(&mock).len()), (1, 1));
    assert_eq!(rows(&mock)[0]["path"], "/v1/charges");
}

/// The header and the body of a form with a text field and a file.
fn upload(boundary: &str, field: &str, file: &str) -> (String, String) {
    let head = format!("--{boundary}\r\nContent-Disposition: form-data; name=");
    let body = format!(
        "{head}\"{field}\"\r\n\r\n{EVENT}\r\n\
         {head}\"invoice\"; filename=\"a.txt\"\r\n\r\n{file}\r\n--{boundary}--\r\n"
    );
    (format!("Content-Type: multipart/form-data; boundary={boundary}"), body)
}

#[tokio::test]
async fn uploads_differ_by_their_parts_and_not_by_their_boundary() {
    let endpoint = start(json!({"name": "api"})).await;
    for (header, body) in [
        upload("one", "order", "PRIVATE"),
        upload("two", "order", "PRIVATE"),
        upload("one", "order", ""),
        upload("one", "X-Amz-Signature", r#"{"pin": "PRIVATE"}"#),
    ] {
        send(&endpoint, "POST /invoices", &header, &body).await;
    }
    let rows = rows(&endpoint);
    assert_eq!(rows[0], rows[1]);
    assert_eq!(rows[0]["body.order"], "e-0007");
    assert!(rows[0]["body.invoice.content"].is_string());
    assert!(rows[2]["body.invoice.content"].is_null());
    assert!(rows[3]["body.invoice.content.pin"].is_string());
    assert!(rows[3]["body.X-Amz-Signature"].is_null());
    assert!(!json!(rows).to_string().contains("PRIVATE"), "{rows:?}");
}

#[tokio::test]
async fn ndjson_xml_and_json_in_base64_have_fields() {
    let endpoint = start(json!({"name": "api"})).await;
    let data = STANDARD.encode(json!({"order": EVENT, "pin": "PRIVATE"}).to_string());
    let lines = format!("{}\n{}\n", json!({"n": 1}), json!({"data": data}));
    send(&endpoint, "POST /bulk", "", &lines).await;
    let now = jiff::Timestamp::now().to_string();
    let xml = format!("<pay><order>{EVENT}</order><at>{now}</at><pin>PRIVATE</pin></pay>");
    send(&endpoint, "POST /soap", "", &xml).await;
    let rows = rows(&endpoint);
    assert_eq!(rows[0]["body.n"], "1");
    assert_eq!(rows[1]["body.data.$base64.order"], "e-0007");
    assert_eq!(rows[2]["body.order"], "e-0007");
    assert_eq!(endpoint.table(true).expect("a table").clocks, ["body.at"]);
    assert!(!json!(rows).to_string().contains("PRIVATE"), "{rows:?}");
}

#[tokio::test]
async fn signatures_and_ignored_parameters_do_not_identify_a_resource() {
    for (query, resources) in [
        ("X-Amz-Date=@&X-Amz-Signature=@", 1),
        ("tagging&X-Goog-Date=@&x-goog-signature=@", 1),
        ("AWSAccessKeyId=a&Expires=@&Signature=@", 1),
        ("GoogleAccessId=a&Expires=@&Signature=@", 1),
        ("sv=1&se=@&sig=@", 1),
        ("async&Nonce=@", 1),
        ("partNumber=@&X-Amz-Signature=@", 2),
        ("nonce=@&version=@", 2),
        ("expires=@&signature=a", 2),
        ("@", 2),
    ] {
        let ignore = vec![String::from("http.api.query.nonce"), String::from("b.query.version")];
        let endpoint = start_ignoring(json!({"name": "api"}), ignore).await;
        for attempt in ["1", "2"] {
            send(&endpoint, &format!("PUT /a?{}", query.replace('@', attempt)), "", "{}").await;
        }
        assert_eq!(rows(&endpoint).len(), resources, "{query}");
        assert_eq!(endpoint.state.lock().effects, resources as u64, "{query}");
    }
}

#[tokio::test]
async fn a_repeated_key_changes_the_body_only_with_other_content() {
    let endpoint = start(json!({"name": "pay"})).await;
    let document = |text: &str| (String::from("Content-Type: application/json"), text.to_owned());
    for (key, (content_type, body), status) in [
        ("a", document(r#"{"cents": 5, "at": 1}"#), "200"),
        ("a", document(r#"{"cents": 5, "at": 2}"#), "422"),
        ("a", document(r#"{"at":1,"cents":5}"#), "200"),
        ("b", upload("one", "order", "total 5"), "200"),
        ("b", upload("two", "order", "total 5"), "200"),
        ("b", upload("one", "order", ""), "422"),
    ] {
        let headers = format!("{content_type}\r\nIdempotency-Key: {key}");
        assert_eq!(send(&endpoint, "POST /strict", &headers, &body).await.0, status, "{body}");
    }
    assert_eq!(rows(&endpoint).len(), 2);
}

#[tokio::test]
async fn a_request_with_too_many_values_is_refused_however_they_arise() {
    let endpoint = start(json!({"name": "pay"})).await;
    let zeros = |count: usize| format!("[{}0]", "0,".repeat(count - 1));
    let long_name = format!(r#"{{"{}": {}}}"#, "n".repeat(120_000), zeros(1000));
    let embedded = json!({"a": zeros(130_000), "b": zeros(130_000)}).to_string();
    for body in [zeros(300_000), zeros(130_000), long_name, embedded] {
        assert_eq!(send(&endpoint, "POST /items", "", &body).await.0, "");
    }
    assert_eq!(send(&endpoint, "POST /items", "", &zeros(100)).await.0, "200");
    assert_eq!(rows(&endpoint).len(), 100);
}
