//! Kafka's protocol by hand, for the few questions that librdkafka has no call for.
//! A request and an address come in; the answer comes out, to be read field by field.
//! It must never be used for what the library can ask: there it would only be a second truth.

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::brokers::external::kafka;
use crate::brokers::external::transport::Stream;

/// Longest answer that is read; the state of ten thousand records has about 200 KB.
const MAX_ANSWER: usize = 4 * 1024 * 1024;

/// Sends one request over a connection of its own; gives the answer without its size field.
///
/// # Errors
/// When the whole exchange takes longer than `limit`, the connection fails, or the answer is longer
/// than any that is asked for here.
pub(super) async fn ask(address: &str, request: &[u8], limit: Duration) -> Result<Vec<u8>, String> {
    let exchange = async {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(request).await?;
        let size = stream.read_i32().await?;
        let size = usize::try_from(size).ok().filter(|size| *size <= MAX_ANSWER);
        let Some(size) = size else { return Err(std::io::ErrorKind::InvalidData.into()) };
        let mut answer = vec![0; size];
        stream.read_exact(&mut answer).await?;
        Ok::<_, std::io::Error>(answer)
    };
    within(limit, exchange).await
}

/// Like [`ask`], for a request type of the `kafka-protocol` crate.
pub(super) async fn call<R: kafka_protocol::protocol::Request>(
    address: &str,
    request: R,
    version: i16,
    limit: Duration,
) -> Result<R::Response, String> {
    let exchange = async {
        let mut stream: Stream = Box::new(TcpStream::connect(address).await?);
        kafka::call(&mut stream, request, version).await
    };
    within(limit, exchange).await
}

async fn within<T>(
    limit: Duration,
    exchange: impl Future<Output = std::io::Result<T>>,
) -> Result<T, String> {
    timeout(limit, exchange)
        .await
        .map_err(|_| format!("no response within {} ms", limit.as_millis()))?
        .map_err(|error| error.to_string())
}

/// Every answer has to come back with the number of its request.
const CORRELATION: i32 = 7;
const CLIENT: &[u8] = b"ackproof-observer";

/// A request of a *flexible* version (compact texts and lists, tagged fields).
pub(super) struct Request(Vec<u8>);

impl Request {
    /// Begins with the header, version 2.
    pub(super) fn new(api: i16, version: i16) -> Self {
        let mut request = Self(vec![0; 4]);
        request.raw(&api.to_be_bytes()).raw(&version.to_be_bytes());
        request.raw(&CORRELATION.to_be_bytes());
        let length = i16::try_from(CLIENT.len()).unwrap_or_default();
        request.raw(&length.to_be_bytes()).raw(CLIENT).no_tags();
        request
    }

    pub(super) fn raw(&mut self, bytes: &[u8]) -> &mut Self {
        self.0.extend_from_slice(bytes);
        self
    }

    pub(super) fn text(&mut self, text: &str) -> &mut Self {
        self.list(text.len()).raw(text.as_bytes())
    }

    /// The length of a list whose items follow.
    pub(super) fn list(&mut self, items: usize) -> &mut Self {
        let mut left = items + 1;
        while left >= 0x80 {
            self.0.push((left & 0x7f) as u8 | 0x80);
            left >>= 7;
        }
        self.0.push(left as u8);
        self
    }

    /// Ends each structure, the request itself too.
    pub(super) fn no_tags(&mut self) -> &mut Self {
        self.raw(&[0])
    }

    /// With its size in front.
    pub(super) fn bytes(mut self) -> Vec<u8> {
        let size = u32::try_from(self.0.len() - 4).unwrap_or(u32::MAX);
        self.0[..4].copy_from_slice(&size.to_be_bytes());
        self.0
    }
}

/// An answer of a flexible version, read from its beginning; `None` is the end of it.
pub(super) struct Answer<'a>(&'a [u8]);

impl<'a> Answer<'a> {
    /// Reads the header, version 1; nothing if it is the answer to another request.
    pub(super) fn new(bytes: &'a [u8]) -> Option<Self> {
        let mut answer = Self(bytes);
        let is_ours = answer.raw()? == CORRELATION.to_be_bytes();
        answer.tags()?;
        is_ours.then_some(answer)
    }

    /// The same for a header without tags, version 0.
    pub(super) fn without_tags(bytes: &'a [u8]) -> Option<Self> {
        let mut answer = Self(bytes);
        (answer.raw()? == CORRELATION.to_be_bytes()).then_some(answer)
    }

    /// A part of an answer, as a tag holds it.
    pub(super) fn part(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    pub(super) fn raw<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk::<N>()?;
        self.0 = rest;
        Some(*taken)
    }

    /// A text; empty where it is null.
    pub(super) fn text(&mut self) -> Option<String> {
        let length = self.list()?;
        Some(String::from_utf8_lossy(self.take(length)?).into_owned())
    }

    /// The length of a list; 0 where it is null.
    pub(super) fn list(&mut self) -> Option<usize> {
        Some(self.number()?.saturating_sub(1))
    }

    pub(super) fn tags(&mut self) -> Option<()> {
        self.tagged().map(drop)
    }

    /// What is tagged, by the number of its tag.
    pub(super) fn tagged(&mut self) -> Option<Vec<(usize, &'a [u8])>> {
        let mut tagged = Vec::new();
        for _ in 0..self.number()? {
            let tag = self.number()?;
            let size = self.number()?;
            tagged.push((tag, self.take(size)?));
        }
        Some(tagged)
    }

    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    /// A number of up to five bytes with seven bits each.
    fn number(&mut self) -> Option<usize> {
        let mut number = 0;
        for shift in (0..35).step_by(7) {
            let [byte] = self.raw()?;
            number |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn what_is_written_can_be_read() {
        let long = "t".repeat(300);
        let mut request = Request::new(84, 0);
        request.text("g").text(&long).raw(&[9]).no_tags();
        let bytes = request.bytes();
        assert_eq!(usize::from(bytes[3]) + 256 * usize::from(bytes[2]), bytes.len() - 4);
        let header = 4 + 2 + 2 + 4 + 2 + CLIENT.len() + 1;
        let mut answer = Answer(&bytes[header..]);
        assert_eq!(answer.text().unwrap(), "g");
        assert_eq!(answer.text().unwrap(), long);
        assert_eq!(answer.raw().unwrap(), [9]);
        assert!(answer.tags().is_some() && answer.tags().is_none());
    }

    #[test]
    fn another_or_a_torn_answer_is_none() {
        assert!(Answer::new(&[0, 0, 0, 7, 0]).is_some());
        assert!(Answer::new(&[0, 0, 0, 8, 0]).is_none());
        assert!(Answer::new(&[0, 0, 0, 7, 1, 0, 9]).is_none(), "a tag that is cut off");
        assert!(Answer(&[0xff; 9]).list().is_none(), "a length without an end");
        assert!(Answer(&[5, b'a']).text().is_none());
    }
}
