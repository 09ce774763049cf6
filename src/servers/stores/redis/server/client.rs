//! The runner's own connection to the server.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, IntoConnectionInfo, Pipeline, ProtocolVersion, RedisConnectionInfo,
    RedisResult, Value,
};

use super::entry::{DataType, Entry};
use crate::servers::stores::redis::keys::Key;
use crate::servers::stores::redis::usage::Login;

const TIMEOUT: Duration = Duration::from_secs(30);
const KEYS_PER_REQUEST: usize = 1_000;

pub(super) struct Endpoint {
    pub address: SocketAddr,
    pub login: Login,
}

impl Endpoint {
    pub(crate) async fn connect(
        &self,
        protocol: ProtocolVersion,
        config: AsyncConnectionConfig,
    ) -> RedisResult<MultiplexedConnection> {
        let mut settings = RedisConnectionInfo::default().set_protocol(protocol);
        if let Some(user) = &self.login.user {
            settings = settings.set_username(user);
        }
        if let Some(password) = &self.login.password {
            settings = settings.set_password(password);
        }
        let target = (self.address.ip().to_string(), self.address.port()).into_connection_info()?;
        let client = redis::Client::open(target.set_redis_settings(settings))?;
        let config =
            config.set_connection_timeout(Some(TIMEOUT)).set_response_timeout(Some(TIMEOUT));
        client.get_multiplexed_async_connection_with_config(&config).await
    }
}

/// What `INFO` reports.
pub(super) struct Status {
    pub is_replica: bool,
    pub key_count: usize,
    /// The databases that have keys.
    pub databases: Vec<usize>,
}

pub(super) struct Client(MultiplexedConnection);

fn pipeline_in(database: usize) -> Pipeline {
    let mut pipeline = redis::pipe();
    pipeline.cmd("SELECT").arg(database).ignore();
    pipeline
}

impl Client {
    pub(crate) async fn connect(endpoint: &Endpoint) -> RedisResult<Self> {
        endpoint.connect(ProtocolVersion::RESP2, AsyncConnectionConfig::new()).await.map(Self)
    }

    pub(crate) async fn status(&mut self) -> RedisResult<Status> {
        let info: String = redis::cmd("INFO").query_async(&mut self.0).await?;
        let parse_size = |line: &str| -> Option<(usize, usize)> {
            let (database, counts) = line.strip_prefix("db")?.split_once(":keys=")?;
            Some((database.parse().ok()?, counts.split(',').next()?.parse().ok()?))
        };
        let (databases, sizes): (_, Vec<usize>) = info.lines().filter_map(parse_size).unzip();
        let is_replica = info.lines().any(|line| line == "role:slave");
        Ok(Status { is_replica, key_count: sizes.iter().sum(), databases })
    }

    pub(crate) async fn all_keys(&mut self) -> RedisResult<BTreeSet<Key>> {
        let mut keys = BTreeSet::new();
        let databases = self.status().await?.databases;
        for database in databases {
            let mut cursor = 0;
            loop {
                let mut scan = pipeline_in(database);
                scan.cmd("SCAN").arg(cursor).arg("COUNT").arg(KEYS_PER_REQUEST);
                let ((next, names),): ((u64, Vec<Vec<u8>>),) =
                    scan.query_async(&mut self.0).await?;
                keys.extend(names.into_iter().map(|name| Key { database, name }));
                cursor = next;
                if cursor == 0 {
                    break;
                }
            }
        }
        Ok(keys)
    }

    /// A key that does not exist has no entry.
    pub(crate) async fn read(
        &mut self,
        keys: BTreeSet<Key>,
    ) -> RedisResult<Vec<(Key, Option<Entry>)>> {
        let keys = Vec::from_iter(keys);
        let by_database = keys.chunk_by(|left, right| left.database == right.database);
        let batches = Vec::from_iter(by_database.flat_map(|keys| keys.chunks(KEYS_PER_REQUEST)));
        let mut entries = Vec::new();
        for batch in batches {
            entries.extend(self.read_batch(batch).await?);
        }
        Ok(keys.into_iter().zip(entries).collect())
    }

    async fn read_batch(&mut self, keys: &[Key]) -> RedisResult<Vec<Option<Entry>>> {
        let mut type_queries = pipeline_in(keys[0].database);
        for key in keys {
            type_queries.cmd("TYPE").arg(&key.name);
        }
        let names: Vec<String> = type_queries.query_async(&mut self.0).await?;
        let types = Vec::from_iter(names.iter().map(|name| DataType::named(name)));
        let mut queries = pipeline_in(keys[0].database);
        for (key, data_type) in keys.iter().zip(&types) {
            let (command, options) = data_type.query();
            queries.cmd(command).arg(&key.name).arg(options);
            queries.cmd("PTTL").arg(&key.name);
        }
        let responses: Vec<Value> = queries.query_async(&mut self.0).await?;
        let (pairs, _) = responses.as_chunks::<2>();
        let contents = types.into_iter().zip(pairs);
        Ok(contents.map(|(data_type, pair)| Entry::new(data_type, &pair[0], &pair[1])).collect())
    }
}
