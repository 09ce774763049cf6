//! What a command does, and to which key.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::LazyLock;

use super::keys::{Key, is_word};
use super::resp::{self, Value};
use crate::names::interaction::Operation;
use crate::wire::postgres::access::Access;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    /// The command concerns only the connection or the server.
    Session,
    Subscription,
    Publish,
    Read,
    Write,
    /// A write whose response is 0, null or empty if it changed nothing.
    Conditional,
    /// A conditional write that can wait for data indefinitely.
    Blocking,
    Expiry,
    /// A Lua script or a function, which may write.
    Script,
}

const COMMANDS: [(Class, &str); 9] = [
    (
        Class::Session,
        "ACL ASKING AUTH BGREWRITEAOF BGSAVE CLIENT CLUSTER COMMAND COMMANDLOG CONFIG DBSIZE DEBUG \
         DISCARD ECHO EXEC FAILOVER FUNCTION HELLO INFO LASTSAVE LATENCY LOLWUT MEMORY MODULE \
         MONITOR MULTI OBJECT PING PSYNC PUBSUB QUIT READONLY READWRITE REPLCONF REPLICAOF RESET \
         ROLE SAVE SCRIPT SELECT SENTINEL SHUTDOWN SLAVEOF SLOWLOG SYNC TIME UNWATCH WAIT WAITAOF \
         WATCH XGROUP XINFO",
    ),
    (Class::Subscription, "PSUBSCRIBE PUNSUBSCRIBE SSUBSCRIBE SUBSCRIBE SUNSUBSCRIBE UNSUBSCRIBE"),
    (Class::Publish, "PUBLISH SPUBLISH"),
    (
        Class::Read,
        "BITCOUNT BITFIELD_RO BITPOS DUMP EVALSHA_RO EVAL_RO EXISTS EXPIRETIME FCALL_RO GEODIST \
         GEOHASH GEOPOS GEORADIUSBYMEMBER_RO GEORADIUS_RO GEOSEARCH GET GETBIT GETRANGE HEXISTS \
         HEXPIRETIME HGET HGETALL HKEYS HLEN HMGET HPEXPIRETIME HPTTL HRANDFIELD HSCAN HSTRLEN \
         HTTL HVALS KEYS LCS LINDEX LLEN LPOS LRANGE MGET PEXPIRETIME PFCOUNT PTTL RANDOMKEY SCAN \
         SCARD SDIFF SINTER SINTERCARD SISMEMBER SMEMBERS SMISMEMBER SORT_RO SRANDMEMBER SSCAN \
         STRLEN SUBSTR SUNION TOUCH TTL TYPE XLEN XPENDING XRANGE XREAD XREVRANGE ZCARD ZCOUNT \
         ZDIFF ZINTER ZINTERCARD ZLEXCOUNT ZMSCORE ZRANDMEMBER ZRANGE ZRANGEBYLEX ZRANGEBYSCORE \
         ZRANK ZREVRANGE ZREVRANGEBYLEX ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE ZUNION \
         BF.EXISTS BF.MEXISTS CF.EXISTS CMS.QUERY FT.AGGREGATE FT.INFO FT.SEARCH JSON.ARRLEN \
         JSON.GET JSON.MGET JSON.OBJKEYS JSON.TYPE TS.GET TS.MGET TS.MRANGE TS.RANGE TS.REVRANGE",
    ),
    (
        Class::Write,
        "APPEND DECR DECRBY GETSET HINCRBY HINCRBYFLOAT HMSET HSET INCR INCRBY INCRBYFLOAT LPUSH \
         MSET PSETEX RPUSH SETEX XADD ZADD ZINCRBY",
    ),
    (
        Class::Conditional,
        "BF.ADD COPY DEL DELEX DELIFEQ GETDEL HDEL HSETNX JSON.DEL JSON.SET LMOVE LMPOP LPOP \
         LPUSHX LREM MOVE MSETNX PFADD RENAMENX RPOP RPOPLPUSH RPUSHX SADD SET SETNX SMOVE SPOP \
         SREM UNLINK XACK XDEL XTRIM ZMPOP ZPOPMAX ZPOPMIN ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK \
         ZREMRANGEBYSCORE",
    ),
    (Class::Blocking, "BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN XREADGROUP"),
    (Class::Expiry, "EXPIRE EXPIREAT GETEX HEXPIRE HPEXPIRE PERSIST PEXPIRE PEXPIREAT"),
    (Class::Script, "EVAL EVALSHA FCALL"),
];

static CLASSES: LazyLock<HashMap<&str, Class>> = LazyLock::new(|| {
    let mut classes = HashMap::new();
    for (class, names) in COMMANDS {
        classes.extend(names.split(' ').map(|name| (name, class)));
    }
    classes
});

const MAX_SHOWN_ARGUMENTS: usize = 4;

pub(super) struct Command<'a> {
    /// In upper case.
    pub name: String,
    pub class: Class,
    pub arguments: Vec<Cow<'a, [u8]>>,
}

impl<'a> Command<'a> {
    /// `None` for an empty request, which the server does not answer.
    pub(crate) fn parse(request: &'a [u8]) -> Option<Self> {
        let mut words = resp::words(request).into_iter();
        let name = String::from_utf8_lossy(&words.next()?).to_ascii_uppercase();
        // Any other command may write, and so gets the faults of a write.
        let class = CLASSES.get(name.as_str()).copied();
        let class = class.unwrap_or_else(|| match is_word(&name) {
            true => Class::Write,
            false => Class::Session,
        });
        Some(Self { name, class, arguments: words.collect() })
    }

    pub(crate) fn is_known(&self) -> bool {
        CLASSES.contains_key(self.name.as_str())
    }

    pub(crate) fn argument(&self, index: usize) -> Option<&[u8]> {
        self.arguments.get(index).map(|argument| &argument[..])
    }

    pub(crate) fn position(&self, keyword: &str) -> Option<usize> {
        self.arguments.iter().position(|word| word.eq_ignore_ascii_case(keyword.as_bytes()))
    }

    fn first_key(&self) -> Option<&[u8]> {
        let index = match self.name.trim_end_matches("_RO") {
            "FLUSHALL" | "FLUSHDB" | "SCAN" | "SWAPDB" => return None,
            "EVAL" | "EVALSHA" | "FCALL" | "BLMPOP" | "BZMPOP" => {
                let key_count = resp::number(self.argument(1)?)?;
                (key_count > 0).then_some(2)?
            }
            "BITOP" | "LMPOP" | "MSETEX" | "SINTERCARD" | "ZDIFF" | "ZINTER" | "ZINTERCARD"
            | "ZMPOP" | "ZUNION" => 1,
            "XREAD" | "XREADGROUP" => self.position("STREAMS")? + 1,
            _ => 0,
        };
        self.argument(index)
    }

    pub(crate) fn access(&self, database: usize) -> Option<Access> {
        let operation = match self.class {
            Class::Session | Class::Subscription => return None,
            // A message is not stored, and a read-only server accepts it.
            Class::Read | Class::Publish => Operation::Read,
            _ => Operation::Write,
        };
        // Clients choose between the two by whether the server has the script yet.
        let command = self.name.replace("EVALSHA", "EVAL");
        let table = Key::new(database, self.first_key().unwrap_or_default()).table();
        Some(Access { operation, command, table })
    }

    /// One line without values.
    pub(crate) fn statement(&self, access: &Access) -> String {
        let hidden = self.arguments.len().saturating_sub(1).min(MAX_SHOWN_ARGUMENTS);
        format!("{} {}{}", access.command, access.table, " ?".repeat(hidden))
    }

    /// Whether this successful response shows a change. That of a script does not.
    pub(crate) fn has_changed_data(&self, response: Value<'_>) -> bool {
        match self.class {
            // The response is the previous value.
            _ if self.name == "SET" && self.position("GET") > Some(1) => {
                match (self.position("NX"), self.position("XX")) {
                    (Some(_), _) => response.is_null(),
                    (_, Some(_)) => !response.is_null(),
                    _ => true,
                }
            }
            Class::Write => true,
            Class::Conditional | Class::Blocking => !response.is_nothing(),
            _ => false,
        }
    }
}
