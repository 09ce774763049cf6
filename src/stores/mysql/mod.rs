//! MySQL and MariaDB.
//!
//! The dissector reads only the few fields that it needs. The codecs of drivers decode responses,
//! but not the parameters of requests.

mod dissector;
mod errors;
mod lexer;
mod login;
mod packet;
mod parameters;
mod response;
#[cfg(feature = "servers")]
mod server;
mod session;
mod sql;
mod writes;

use self::dissector::MysqlDissector;
use super::StoreProtocol;
use crate::wire::{Direction, Dissector};

pub(super) struct Mysql;

impl StoreProtocol for Mysql {
    fn name(&self) -> &'static str {
        "mysql"
    }

    fn images(&self) -> &'static [&'static str] {
        &["mysql", "mariadb", "percona"]
    }

    fn default_port(&self) -> u16 {
        3306
    }

    fn recognises(&self, direction: Direction, first_bytes: &[u8]) -> bool {
        direction == Direction::ToWorker && login::Greeting::parse(first_bytes).is_some()
    }

    fn dissector(&self) -> Box<dyn Dissector> {
        Box::<MysqlDissector>::default()
    }

    #[cfg(feature = "servers")]
    fn attach(&self, server: super::StoreServer) -> std::sync::Arc<dyn super::Store> {
        std::sync::Arc::new(server::MysqlStore::new(server))
    }
}
