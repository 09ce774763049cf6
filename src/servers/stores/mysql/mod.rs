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
mod server;
mod session;
mod sql;
mod writes;

use self::dissector::MysqlDissector;
use super::StoreProtocol;
use crate::wire::Direction;

pub(super) const MYSQL: StoreProtocol = StoreProtocol {
    name: "mysql",
    images: &["mysql", "mariadb", "percona"],
    default_port: 3306,
    recognises: |direction, first_bytes| {
        direction == Direction::ToWorker && login::Greeting::parse(first_bytes).is_some()
    },
    dissector: || Box::<MysqlDissector>::default(),
    attach: |server| std::sync::Arc::new(server::MysqlStore::new(server)),
};
