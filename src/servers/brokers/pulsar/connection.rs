//! A connection of the runner to a broker, over the binary protocol.
//! Field numbers are those of PulsarApi.proto.

use std::io::{Error, Result};
use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::wire::FRAME_MAX;
use crate::wire::protobuf::Value::{self, Bytes, Number};
use crate::wire::protobuf::bytes_fields;
use crate::wire::pulsar::command::{CLOSE_CONSUMER, CONNECT, CONNECTED, ERROR, PING, PONG};
use crate::wire::pulsar::{encode_command, parse_command};

pub(super) struct Connection {
    stream: BufReader<TcpStream>,
    /// For each response.
    timeout: Duration,
}

impl Connection {
    pub(crate) async fn open(port: u16, timeout: Duration) -> Result<Self> {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
        stream.set_nodelay(true)?;
        let stream = BufReader::with_capacity(1 << 16, stream);
        let mut connection = Self { stream, timeout };
        connection.send(CONNECT, &[(1, Bytes(b"ackproof-observer")), (4, Number(19))]).await?;
        connection.receive(CONNECTED).await?;
        Ok(connection)
    }

    pub(crate) async fn send_frame(&mut self, frame: &[u8]) -> Result<()> {
        self.stream.write_all(frame).await
    }

    pub(crate) async fn send(&mut self, kind: u64, fields: &[(u64, Value<'_>)]) -> Result<()> {
        self.send_frame(&encode_command(kind, fields)).await
    }

    /// The next frame of this type.
    pub(crate) async fn receive(&mut self, expected: u64) -> Result<Vec<u8>> {
        tokio::time::timeout(self.timeout, self.skip_to(expected)).await?
    }

    async fn skip_to(&mut self, expected: u64) -> Result<Vec<u8>> {
        loop {
            let length = self.stream.read_u32().await?;
            if length as usize > FRAME_MAX {
                return Err(malformed());
            }
            let mut frame = vec![0_u8; length as usize + 4];
            frame[..4].copy_from_slice(&length.to_be_bytes());
            self.stream.read_exact(&mut frame[4..]).await?;
            let (kind, body, _) = parse_command(&frame).ok_or_else(malformed)?;
            match kind {
                PING => self.send(PONG, &[]).await?,
                ERROR => return Err(Error::other(text(&body, 3))),
                CLOSE_CONSUMER => return Err(Error::other("the broker closed the reader")),
                _ if kind == expected => return Ok(frame),
                _ => {}
            }
        }
    }
}

pub(super) fn text(fields: &[(u64, Value<'_>)], field: u64) -> String {
    String::from_utf8_lossy(bytes_fields(fields, field).last().unwrap_or_default()).into_owned()
}

pub(super) fn malformed() -> Error {
    Error::other("the broker sent a malformed frame")
}
