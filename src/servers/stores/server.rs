//! One running server of a store protocol, which belongs to one unit.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;

use async_trait::async_trait;
use tokio::net::TcpStream;

use crate::host::env::EnvError;
use crate::servers::effects::EffectSource;
use crate::servers::effects::postgres::queries::QueryOutcome;
use crate::servers::proxy::transport::OpenConnection;

/// How the runner reaches a server. It has passwords, and so no `Debug`.
#[derive(Clone)]
pub(crate) struct StoreServer {
    /// The name of its Compose service.
    pub name: String,
    /// A port of the host's loopback that bypasses all faults. The server sees a remote client.
    pub address: SocketAddr,
    /// Likewise, but the server sees a client on its own loopback.
    pub local_address: SocketAddr,
    /// Its environment. `NAME_FILE` also gives `NAME`, if the project has that file.
    pub variables: BTreeMap<String, String>,
    /// Its entry point and command.
    pub arguments: Vec<String>,
    /// The text of the mounted files that `arguments` name.
    pub config_files: Vec<String>,
}

/// Its tables have the kind `Database`, and their schema starts with the name of the server.
///
/// `provision` is called when the server listens. If only its traffic reveals the protocol, that is
/// just before the first `open`, and `start_recording` follows at once if recording has begun.
#[async_trait]
pub(crate) trait Store: EffectSource {
    /// Skips some generated ids, as a rollback can. The second fault-free run does so before it
    /// records, which shows the columns that have such ids.
    async fn advance_sequences(&self) -> Result<(), EnvError> {
        Ok(())
    }

    /// Runs an `expect` query, if the store has SQL.
    async fn run_query(&self, _statement: &str, _max_rows: u64) -> Result<QueryOutcome, EnvError> {
        Ok(QueryOutcome::NoTables)
    }

    /// Carries out the part of a connection's start that the proxy cannot just forward, such as a
    /// TLS handshake. No byte has been read yet. Jobs and other servers do not pass here.
    async fn open(&self, client: TcpStream, server: TcpStream) -> io::Result<OpenConnection>;
}
