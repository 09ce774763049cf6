//! Learns of changed keys from keyspace notifications. Unlike the traffic, they show what a script
//! has changed, and leave out the commands that changed nothing.

use std::collections::HashMap;

use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, ProtocolVersion, PushInfo, RedisResult, Value};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::client::Endpoint;
use crate::servers::stores::redis::keys::Key;
use crate::servers::stores::redis::resp::number;
use crate::wire::primitives::lossy_string;

const SETTING: &str = "notify-keyspace-events";
/// All kinds of change, on the channels of their keys.
const FLAGS: &str = "AK";
const CHANNEL_PREFIX: &str = "__keyspace@";

pub(super) struct Notifications {
    connection: MultiplexedConnection,
    messages: UnboundedReceiver<PushInfo>,
}

async fn current_flags(connection: &mut MultiplexedConnection) -> RedisResult<String> {
    let settings: HashMap<String, String> =
        redis::cmd("CONFIG").arg("GET").arg(SETTING).query_async(connection).await?;
    Ok(settings.into_values().collect())
}

fn reports_every_change(flags: &str) -> bool {
    FLAGS.chars().all(|flag| flags.contains(flag))
}

impl Notifications {
    /// `None` if the project uses only some notifications, because more could change its behaviour.
    pub(crate) async fn subscribe(endpoint: &Endpoint) -> RedisResult<Option<Self>> {
        let (sender, messages) = unbounded_channel::<PushInfo>();
        let config = AsyncConnectionConfig::new().set_push_sender(sender);
        let mut connection = endpoint.connect(ProtocolVersion::RESP3, config).await?;
        let flags = current_flags(&mut connection).await?;
        if flags.is_empty() {
            redis::cmd("CONFIG").arg(&["SET", SETTING, FLAGS]).exec_async(&mut connection).await?;
        } else if !reports_every_change(&flags) {
            return Ok(None);
        }
        connection.psubscribe(format!("{CHANNEL_PREFIX}*")).await?;
        Ok(Some(Self { connection, messages }))
    }

    /// Whether they still arrive. The server sends all earlier ones before it answers this.
    pub(crate) async fn catch_up(&mut self) -> bool {
        current_flags(&mut self.connection).await.is_ok_and(|flags| reports_every_change(&flags))
    }

    /// Each key with the name of its change, such as `hset`.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = (Key, String)> {
        std::iter::from_fn(|| self.messages.try_recv().ok()).filter_map(|push| parse(&push.data))
    }
}

fn parse(message: &[Value]) -> Option<(Key, String)> {
    let [_, Value::BulkString(channel), Value::BulkString(change)] = message else { return None };
    let rest = channel.strip_prefix(CHANNEL_PREFIX.as_bytes())?;
    let (database, rest) = rest.split_at(memchr::memchr(b'_', rest)?);
    Some((Key::new(number(database)?, rest.strip_prefix(b"__:")?), lossy_string(change)))
}
