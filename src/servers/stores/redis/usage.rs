//! What all connections to one server have shown. Clients have pools, so related commands can use
//! different connections.

use std::collections::{BTreeMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use parking_lot::Mutex;

use super::command::{Class, Command};
use super::keys::Key;
use super::resp::Value;
use crate::wire::primitives::lossy_string;

/// Bounds each collection. Without evidence, keys count as effects.
const MAX_REMEMBERED: usize = 1 << 18;
const MAX_LOGINS: usize = 8;

/// A client's credentials. It has a password, and so no `Debug`.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Login {
    pub user: Option<String>,
    pub password: Option<String>,
}

pub(super) type SharedUsage = Arc<Mutex<Usage>>;

#[derive(Default)]
pub(super) struct Usage {
    /// The logins that the server has accepted.
    pub logins: Vec<Login>,
    pub tables: BTreeMap<String, TableUsage>,
    /// Hashes of the keys and members whose last lookup found nothing.
    misses: HashSet<u64>,
    /// Hashes of the arguments of script calls that got `NOSCRIPT`.
    unloaded_calls: HashSet<u64>,
}

/// The commands for the keys or channels of one pattern, except those inside scripts.
#[derive(Clone, Copy, Default)]
pub(super) struct TableUsage {
    /// The writes that stored an item after a miss.
    pub fills: u64,
    pub has_other_stores: bool,
    pub increments: u64,
    /// Whether old members are removed by their score, as in a sliding window.
    pub is_sliding: bool,
    pub messages: u64,
}

pub(super) fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

impl Usage {
    fn update(&mut self, key: &Key, change: impl FnOnce(&mut TableUsage)) {
        if self.tables.len() < MAX_REMEMBERED {
            change(self.tables.entry(key.table()).or_default());
        }
    }

    pub(crate) fn note_success(
        &mut self,
        database: usize,
        command: &Command<'_>,
        response: Value<'_>,
    ) {
        let Some(first) = command.argument(0) else { return };
        let key = Key::new(database, first);
        let member = command.argument(1);
        match command.name.as_str() {
            "AUTH" => self.note_login(member.map(|_| first), member.or(Some(first))),
            "HELLO" => {
                if let Some(index) = command.position("AUTH") {
                    self.note_login(command.argument(index + 1), command.argument(index + 2));
                }
            }
            "EXISTS" | "GET" | "GETEX" | "HGETALL" | "JSON.GET" | "SMEMBERS" => {
                self.note_lookup(&key, None, response);
            }
            "HEXISTS" | "HGET" | "SISMEMBER" => self.note_lookup(&key, member, response),
            "MGET" => {
                for (name, item) in command.arguments.iter().zip(response.items()) {
                    self.note_lookup(&Key::new(database, name), None, item);
                }
            }
            "MSET" => {
                for name in command.arguments.iter().step_by(2) {
                    self.note_store(&Key::new(database, name), None);
                }
            }
            "ZREMRANGEBYSCORE" => self.update(&key, |table| table.is_sliding = true),
            _ if command.class == Class::Publish => self.update(&key, |table| table.messages += 1),
            _ if !command.has_changed_data(response) => {}
            "JSON.SET" | "PSETEX" | "SET" | "SETEX" | "SETNX" => self.note_store(&key, None),
            "HMSET" | "HSET" | "HSETNX" | "SADD" => self.note_store(&key, member),
            name if name.contains("INCR") || name.contains("DECR") => {
                self.update(&key, |table| table.increments += 1);
            }
            _ => {}
        }
    }

    fn note_login(&mut self, user: Option<&[u8]>, password: Option<&[u8]>) {
        let login = Login { user: user.map(lossy_string), password: password.map(lossy_string) };
        if self.logins.len() < MAX_LOGINS && !self.logins.contains(&login) {
            self.logins.push(login);
        }
    }

    fn note_lookup(&mut self, key: &Key, member: Option<&[u8]>, response: Value<'_>) {
        let item = hash_of((key, member));
        if !response.is_nothing() {
            self.misses.remove(&item);
        } else if self.misses.len() < MAX_REMEMBERED {
            self.misses.insert(item);
        }
    }

    fn note_store(&mut self, key: &Key, member: Option<&[u8]>) {
        if [member, None].into_iter().any(|member| self.misses.remove(&hash_of((key, member)))) {
            self.update(key, |table| table.fills += 1);
        } else {
            self.update(key, |table| table.has_other_stores = true);
        }
    }

    pub(crate) fn note_unloaded_script(&mut self, call: &Command<'_>) {
        if self.unloaded_calls.len() < MAX_REMEMBERED {
            self.unloaded_calls.insert(hash_of(call.arguments.get(1..)));
        }
    }

    /// Whether this repeats a call that got `NOSCRIPT`. It is true once for each such call.
    pub(crate) fn take_unloaded_script(&mut self, call: &Command<'_>) -> bool {
        call.name.starts_with("EVAL")
            && self.unloaded_calls.remove(&hash_of(call.arguments.get(1..)))
    }
}
