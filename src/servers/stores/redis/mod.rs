//! Redis and Valkey.
//!
//! The dissector splits RESP itself: the client library's parser neither reports where a frame ends
//! nor reads inline commands. It also copies every value, and refuses deep nesting and errors that
//! are not UTF-8, after which responses could no longer be paired with their requests.

mod command;
mod dissector;
mod errors;
mod keys;
mod resp;
mod server;
mod usage;

use self::command::Command;
use self::dissector::RedisDissector;
use super::StoreProtocol;
use crate::wire::Direction;

pub(super) const REDIS: StoreProtocol = StoreProtocol {
    name: "redis",
    images: &["redis", "valkey"],
    default_port: 6379,
    recognises: |direction, first_bytes| {
        direction == Direction::ToServer
            && (matches!(first_bytes, [b'*', b'1'..=b'9', ..]) || is_inline_command(first_bytes))
    },
    dissector: || Box::<RedisDissector>::default(),
    attach: |server| std::sync::Arc::new(server::RedisStore::new(server)),
};

/// HTTP also has `GET`, and Memcached has `get` and `set` in lower case.
fn is_inline_command(bytes: &[u8]) -> bool {
    let Some(end) = memchr::memchr(b'\n', bytes) else { return false };
    Command::parse(&bytes[..=end]).is_some_and(|command| {
        command.is_known()
            && bytes.starts_with(command.name.as_bytes())
            && !command.arguments.last().is_some_and(|last| last.starts_with(b"HTTP/"))
    })
}
