//! One topic of a unit on Pulsar: its shape, its statistics, and its entries one by one.
//! A name like `public/u-1/orders` comes in; statistics and log entries come out.
//! It must never read through a cursor: entries are fetched by ledger and entry id.

use std::time::{Duration, Instant};

use reqwest::Method;

use super::admin::{Admin, reply, trouble, with_causes};
use super::entry::EntryHead;
use super::legacy_properties;
use super::stats::{Internal, Partitioned, Stats};
use crate::brokers::BrokerError;
use crate::evidence::cursor::EntryId;
use crate::wait::{self, Seen};

/// How often a failed request for an entry is repeated.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// What the server says of a topic's existence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    Absent,
    Plain,
    Partitioned(u32),
}

/// A topic under its logical name.
pub(super) struct Topic<'a> {
    pub admin: &'a Admin,
    pub name: &'a str,
}

impl<'a> Topic<'a> {
    pub fn new(admin: &'a Admin, name: &'a str) -> Self {
        Self { admin, name }
    }

    /// `persistent/public/u-1/orders/…`.
    pub fn path<'b>(&'b self, rest: &[&'b str]) -> Vec<&'b str> {
        path_of(self.name, rest)
    }

    pub async fn shape(&self) -> Result<Shape, BrokerError> {
        Ok(match (self.stats_of(self.name).await?, self.partitions().await?) {
            (_, partitions @ 1..) => Shape::Partitioned(partitions),
            (Some(_), 0) => Shape::Plain,
            (None, 0) => Shape::Absent,
        })
    }

    /// 0 for a topic without partitions, and for none at all (4.2 says 404 there, 4.0 says 0).
    pub async fn partitions(&self) -> Result<u32, BrokerError> {
        let found: Option<Partitioned> = self.admin.get(&self.path(&["partitions"]), &[]).await?;
        Ok(found.map_or(0, |found| found.partitions))
    }

    /// Physical names of the partitions, or the topic's own name if it has none.
    async fn parts(&self) -> Result<Vec<String>, BrokerError> {
        Ok(match self.partitions().await? {
            0 => vec![self.name.to_owned()],
            count => (0..count).map(|part| format!("{}-partition-{part}", self.name)).collect(),
        })
    }

    /// Statistics of every part; empty if the topic is absent.
    pub async fn stats(&self) -> Result<Vec<Stats>, BrokerError> {
        let mut all = Vec::new();
        for part in self.parts().await? {
            all.extend(self.stats_of(&part).await?);
        }
        Ok(all)
    }

    async fn stats_of(&self, part: &str) -> Result<Option<Stats>, BrokerError> {
        // Without the first, the backlog is an estimate after acknowledgments out of order.
        let query = [
            ("getPreciseBacklog", "true"),
            ("subscriptionBacklogSize", "false"),
            ("excludePublishers", "true"),
        ];
        let stats: Option<Stats> = self.admin.get(&path_of(part, &["stats"]), &query).await?;
        Ok(stats.map(Stats::without_readers))
    }

    /// Ledgers and cursors of every part with its physical name; empty if the topic is absent.
    pub async fn internal(&self) -> Result<Vec<(String, Internal)>, BrokerError> {
        let mut all = Vec::new();
        for part in self.parts().await? {
            let internal = self.internal_of(&part).await?;
            all.extend(internal.map(|internal| (part, internal)));
        }
        Ok(all)
    }

    async fn internal_of(&self, part: &str) -> Result<Option<Internal>, BrokerError> {
        self.admin.get(&path_of(part, &["internalStats"]), &[]).await
    }

    /// One entry, asked for again while time is left: right after a crash of the server its
    /// storage may leave a first read without any answer.
    pub async fn entry(
        &self,
        part: &str,
        id: EntryId,
        deadline: Instant,
    ) -> Result<(EntryHead, Vec<u8>), BrokerError> {
        let what = format!("entry {}:{} of {part}", id.0, id.1);
        wait::until(&what, deadline, LOOK_EVERY, || async {
            match self.try_entry(part, id).await {
                Ok(entry) => Seen::Done(Ok(entry)),
                Err(Failure::Passing(error)) => Seen::NotYet(error.to_string()),
                Err(Failure::Lasting(error)) => Seen::Done(Err(error)),
            }
        })
        .await
        .map_err(|e| trouble("read an entry", &e.to_string()))?
    }

    async fn try_entry(
        &self,
        part: &str,
        (ledger, number): EntryId,
    ) -> Result<(EntryHead, Vec<u8>), Failure> {
        let wrong = |detail: String| {
            trouble("read an entry", &format!("{part} {ledger}:{number}: {detail}"))
        };
        let lasting = |detail: String| Failure::Lasting(wrong(detail));
        let (in_ledger, at) = (ledger.to_string(), number.to_string());
        let path = path_of(part, &["ledger", &in_ledger, "entry", &at]);
        let response =
            self.admin.response(Method::GET, &path, &[], None).await.map_err(Failure::Passing)?;
        let status = response.status();
        if !status.is_success() {
            let shown = reply(response).await.map_err(Failure::Passing)?.shown();
            let passing = status.is_server_error();
            return Err(if passing { Failure::Passing(wrong(shown)) } else { lasting(shown) });
        }
        let mut head = EntryHead::of(response.headers()).map_err(lasting)?;
        if head.is_undecided() {
            // Only the end of the transaction tells whether readers will ever be given it.
            let why = "the entry's transaction, or an earlier one, is still open";
            return Err(Failure::Passing(wrong(why.to_owned())));
        }
        let is_legacy = legacy_properties::are_in(response.headers());
        let legacy_request = is_legacy.then(|| legacy_properties::Request::of(&response));
        let body = response.bytes().await.map_err(|e| Failure::Passing(wrong(with_causes(&e))))?;
        if let Some(request) = legacy_request {
            let properties = legacy_properties::fetch(&request).await;
            head.properties = properties.map_err(|why| Failure::Passing(wrong(why)))?;
        }
        Ok((head, body.into()))
    }
}

/// Why an entry was not read, and so whether asking again can help.
enum Failure {
    Passing(BrokerError),
    Lasting(BrokerError),
}

pub(super) fn path_of<'b>(topic: &'b str, rest: &[&'b str]) -> Vec<&'b str> {
    // Namespace and topic: the topic's own part may hold what it likes.
    let segments = topic.splitn(3, '/');
    ["persistent"].into_iter().chain(segments).chain(rest.iter().copied()).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::super::entry;
    use super::super::log::RETRY_LIMIT;
    use super::*;
    use crate::names::TopicRole;

    /// Reads one entry from a server that gives these answers, one a connection, and then ends.
    fn read_entry(answers: &'static [(&str, &str)]) -> Result<Vec<u8>, String> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let base = format!("http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            for (status, body) in answers {
                let (mut stream, _) = listener.accept().unwrap();
                let mut request = [0; 4096];
                assert!(stream.read(&mut request).unwrap() > 0);
                let length = body.len();
                let head = format!("Content-Length: {length}\r\nConnection: close");
                write!(stream, "HTTP/1.1 {status}\r\n{head}\r\n\r\n{body}").unwrap();
            }
        });
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let admin = Admin::new(&base).unwrap();
            let topic = Topic::new(&admin, "public/u-1/orders");
            let deadline = Instant::now() + Duration::from_secs(2);
            let read = topic.entry(topic.name, (3, 0), deadline).await;
            read.map(|(_, body)| body).map_err(|error| error.to_string())
        })
    }

    /// Captured from Pulsar 3.0.7, without unrelated headers: one message, alone and in a batch.
    const PULSAR_3_0: [&[u8]; 2] = [
        b"X-Pulsar-PROPERTY-ce_id: e-0001\r\n\
          X-Pulsar-PROPERTY-REAL_TOPIC: persistent://public/default/t\r\n\
          X-Pulsar-PROPERTY-traceId: a: \xfc\r\nX-Pulsar-PROPERTY-two words:  x \r\n\
          X-Pulsar-PROPERTY-empty: \r\nContent-Length: 2\r\n\r\n{}",
        b"X-Pulsar-num-batch-message: 1\r\nContent-Length: 119\r\n\r\n\
          \x00\x00\x00q\n\x0f\n\x05ce_id\x12\x06e-0001\n+\n\nREAL_TOPIC\x12\x1d\
          persistent://public/default/t\n\x10\n\x07traceId\x12\x05a: \xc3\xbc\
          \n\x10\n\ttwo words\x12\x03 x \n\t\n\x05empty\x12\x00\x18\x02@\x00{}",
    ];

    #[tokio::test]
    async fn properties_from_pulsar_3_0_keep_their_spelling() {
        let expected = [
            ("ce_id", "e-0001"),
            ("REAL_TOPIC", "persistent://public/default/t"),
            ("traceId", "a: ü"),
            ("two words", " x "),
            ("empty", ""),
        ];
        let expected = expected.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let expected = crate::names::Properties::from(expected);
        for (response, requests) in PULSAR_3_0.into_iter().zip([2, 1]) {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let admin = Admin::new(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
            std::thread::spawn(move || {
                for _ in 0..requests {
                    let (mut stream, _) = listener.accept().unwrap();
                    assert!(stream.read(&mut [0; 4096]).unwrap() > 0);
                    stream.write_all(b"HTTP/1.1 200 OK\r\n").unwrap();
                    stream.write_all(response).unwrap();
                }
            });
            let topic = Topic::new(&admin, "public/default/t");
            let deadline = Instant::now() + RETRY_LIMIT;
            let (head, body) = topic.entry(topic.name, (3, 8), deadline).await.unwrap();
            let read = entry::messages(TopicRole::Source, topic.name, (3, 8), head, &body).unwrap();
            assert_eq!(read[0].event.as_deref(), Some("e-0001"));
            assert_eq!(read[0].properties, expected);
        }
    }

    #[test]
    fn what_passes_is_asked_again_and_what_lasts_is_not() {
        assert_eq!(read_entry(&[("500 Server Error", "{}"), ("200 OK", "x")]), Ok(vec![b'x']));
        // Asked again it would end with a refused connection.
        let error = read_entry(&[("404 Not Found", "{}")]).unwrap_err();
        assert!(error.contains("3:0: 404"), "{error}");
    }

    #[test]
    fn the_end_of_an_open_transaction_is_waited_for() {
        const OPEN: &str =
            "200 OK\r\nX-Pulsar-txn-aborted: false\r\nX-Pulsar-txn-uncommitted: true";
        assert_eq!(read_entry(&[(OPEN, "x"), (OPEN, "x"), ("200 OK", "x")]), Ok(vec![b'x']));
    }

    #[test]
    fn a_topic_s_path_has_its_three_parts() {
        assert_eq!(
            path_of("public/u-1/orders", &["stats"]),
            ["persistent", "public", "u-1", "orders", "stats"]
        );
        assert_eq!(path_of("a/b/c/d", &[]), ["persistent", "a", "b", "c/d"]);
    }
}
