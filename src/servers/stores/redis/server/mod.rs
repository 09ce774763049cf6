//! One running Redis or Valkey server, as an effect source.

mod client;
mod entry;
mod keyspace;
mod logins;
mod notifications;
mod purpose;
mod reader;
mod tables;
#[cfg(test)]
mod tests;

use std::io;

use async_trait::async_trait;
use redis::RedisError;
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use self::reader::Reader;
use super::dissector::RedisDissector;
use super::usage::SharedUsage;
use crate::checks::service::StateSpec;
use crate::evidence::event::table::Table;
use crate::host::env::EnvError;
use crate::servers::effects::EffectSource;
use crate::servers::proxy::transport::OpenConnection;
use crate::servers::stores::{Store, StoreServer};

pub(super) struct RedisStore {
    server: StoreServer,
    usage: SharedUsage,
    reader: Mutex<Option<Reader>>,
}

impl RedisStore {
    pub(super) fn new(server: StoreServer) -> Self {
        Self { server, usage: SharedUsage::default(), reader: Mutex::default() }
    }

    async fn connect(&self) -> Result<Reader, RedisError> {
        let mut logins = logins::configured(&self.server);
        logins.extend(self.usage.lock().logins.clone());
        Reader::connect(self.server.address, logins).await
    }

    /// The tables have their rows only if there is a `check`.
    async fn read(&self, check: Option<&StateSpec>) -> Result<Vec<Table>, RedisError> {
        let mut guard = self.reader.lock().await;
        let reader = match &mut *guard {
            Some(reader) => reader,
            // The initial state is unknown, so every key counts as new.
            absent @ None => absent.insert(self.connect().await?),
        };
        reader.refresh(check.is_some()).await?;
        let usage = self.usage.lock();
        Ok(tables::of(&self.server.name, &reader.keyspace, &usage, check))
    }

    /// The message of a server's error could quote a key or a password.
    fn error(&self, cause: &RedisError) -> EnvError {
        let detail = match cause.code() {
            Some(code) => format!("the server answered {code}"),
            None if cause.is_io_error() => cause.to_string(),
            None => cause.category().to_owned(),
        };
        EnvError::new(format!("cannot read the keys of `{}`", self.server.name), detail)
    }
}

#[async_trait]
impl EffectSource for RedisStore {
    async fn start_recording(&self) -> Result<(), EnvError> {
        let has_seen_login = !self.usage.lock().logins.is_empty();
        let mut reader = match self.connect().await {
            // Many clients log in only at their first command.
            Err(error) if error.code() == Some("NOAUTH") && !has_seen_login => return Ok(()),
            connected => connected.map_err(|error| self.error(&error))?,
        };
        self.usage.lock().tables.clear();
        reader.keep_initial_state().await.map_err(|error| self.error(&error))?;
        *self.reader.lock().await = Some(reader);
        Ok(())
    }

    async fn activity(&self) -> Result<Vec<Table>, EnvError> {
        self.read(None).await.map_err(|error| self.error(&error))
    }

    async fn snapshot(&self, check: &StateSpec) -> Result<Vec<Table>, EnvError> {
        self.read(Some(check)).await.map_err(|error| self.error(&error))
    }
}

#[async_trait]
impl Store for RedisStore {
    async fn open(&self, client: TcpStream, server: TcpStream) -> io::Result<OpenConnection> {
        let dissector = Box::new(RedisDissector::new(self.usage.clone()));
        Ok(OpenConnection::plain(client, server, dissector))
    }
}
