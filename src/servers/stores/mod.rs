//! The protocols of a Compose project's own servers, such as MySQL or Redis. Each is one folder,
//! with a dissector, error responses and a reader of the server's state.

#[cfg(test)]
#[path = "../../../ci/fuzz/stores.rs"]
mod fuzz;
mod mysql;
pub(crate) mod opaque;
mod redis;
mod server;

pub(crate) use self::server::{Store, StoreServer};
use crate::wire::{Direction, Dissector};

/// A connection in any other protocol is [`opaque`].
pub(crate) const PROTOCOLS: &[StoreProtocol] = &[mysql::MYSQL, redis::REDIS];

pub(crate) struct StoreProtocol {
    /// In lower case, such as `mysql`. The names of its traffic captures start with it.
    pub name: &'static str,
    /// Words in the names of its servers' images, such as `mariadb`.
    pub images: &'static [&'static str],
    pub default_port: u16,
    /// Whether a connection has this protocol, from the first read of the side that speaks first.
    pub recognises: fn(direction: Direction, first_bytes: &[u8]) -> bool,
    /// Parses an unencrypted connection from its first byte, for the fuzzer.
    #[cfg_attr(not(test), allow(dead_code))]
    pub dissector: fn() -> Box<dyn Dissector>,
    /// Is called once for each server of a unit, and does not connect yet.
    pub attach: fn(server: StoreServer) -> std::sync::Arc<dyn Store>,
}

/// The reads of a traffic capture, such as `mysql-go`.
#[cfg(test)]
fn capture(name: &str) -> Vec<(Direction, Vec<u8>)> {
    let path = format!("{}/fixtures/testdata/wire/stores/{name}.wire", env!("CARGO_MANIFEST_DIR"));
    let decode = |line: &str| {
        let direction =
            if line.starts_with('>') { Direction::ToServer } else { Direction::ToWorker };
        (direction, hex::decode(&line[1..]).expect("hexadecimal"))
    };
    std::fs::read_to_string(path).expect("a capture").lines().map(decode).collect()
}
