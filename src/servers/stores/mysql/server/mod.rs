//! One running MySQL or MariaDB server, as an effect source.

mod catalog;
mod certificate_proof;
mod changes;
mod client;
mod handshake;
mod queries;
mod reader;
mod sequences;

use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use self::client::{Client, ReadError};
use self::reader::Reader;
use super::dissector::MysqlDissector;
use super::writes::WriteCounts;
use crate::checks::service::StateSpec;
use crate::evidence::event::table::Table;
use crate::host::env::EnvError;
use crate::servers::effects::EffectSource;
use crate::servers::effects::postgres::queries::QueryOutcome;
use crate::servers::proxy::transport::OpenConnection;
use crate::servers::stores::{Store, StoreServer};

pub(super) struct MysqlStore {
    server: StoreServer,
    writes: Arc<WriteCounts>,
    /// Set once recording has begun.
    reader: Arc<Mutex<Option<Reader>>>,
}

impl MysqlStore {
    pub(super) fn new(server: StoreServer) -> Self {
        let main_database = client::setting(&server.variables, "DATABASE").unwrap_or_default();
        let writes = Arc::new(WriteCounts::new(main_database));
        Self { server, writes, reader: Arc::default() }
    }

    /// Reads in a task of its own. The caller may be cancelled, and a connection that is left in
    /// the middle of a response would lose the initial state.
    async fn read(&self, check: Option<StateSpec>) -> Result<Vec<Table>, EnvError> {
        let mut guard = Arc::clone(&self.reader).lock_owned().await;
        let reading = tokio::spawn(async move {
            match guard.as_mut() {
                Some(reader) => reader.read(check.as_ref()).await,
                None => Ok(Vec::new()),
            }
        });
        reading.await.map_err(ReadError::from).flatten().map_err(|error| self.error(&error))
    }

    fn written_databases(&self) -> Vec<String> {
        self.writes.by_table().keys().map(|table| table.database.clone()).collect()
    }

    fn error(&self, cause: &ReadError) -> EnvError {
        EnvError::new(format!("cannot read the tables of `{}`", self.server.name), cause)
    }
}

#[async_trait]
impl EffectSource for MysqlStore {
    async fn start_recording(&self) -> Result<(), EnvError> {
        let started = Reader::start(&self.server, Arc::clone(&self.writes)).await;
        let reader = started.map_err(|error| self.error(&error))?;
        *self.reader.lock().await = Some(reader);
        Ok(())
    }

    async fn activity(&self) -> Result<Vec<Table>, EnvError> {
        self.read(None).await
    }

    async fn snapshot(&self, check: &StateSpec) -> Result<Vec<Table>, EnvError> {
        self.read(Some(check.clone())).await
    }
}

#[async_trait]
impl Store for MysqlStore {
    async fn advance_sequences(&self) -> Result<(), EnvError> {
        let client = Client::connect(&self.server).await.map_err(|error| self.error(&error))?;
        sequences::advance(client).await.map_err(|error| self.error(&error))
    }

    async fn run_query(&self, statement: &str, max_rows: u64) -> Result<QueryOutcome, EnvError> {
        let client = Client::connect(&self.server).await.map_err(|error| self.error(&error))?;
        let outcome = queries::run(client, self.written_databases(), statement, max_rows).await;
        outcome.map_err(|error| self.error(&error))
    }

    async fn open(&self, client: TcpStream, server: TcpStream) -> io::Result<OpenConnection> {
        let dissector = MysqlDissector::new(Arc::clone(&self.writes));
        let passwords = self::client::passwords(&self.server.variables);
        handshake::open(client, server, dissector, &passwords).await
    }
}
