//! Finds the schemas that need logical decoding. Their units get a server each, because the name
//! of a replication slot is unique within a server.

use std::collections::BTreeMap;

use super::migrations;
use super::sql_script::regex;
use crate::host::env::round::PerRound;
use crate::plan::{LeaseKind, ServerKey, Unit};

/// The server for this unit alone, if it needs one. A unit that stops its server cannot use a copy.
pub(crate) fn logical_server(unit: &Unit) -> Option<ServerKey> {
    let mut schemas = unit.services().map(|service| service.schema.as_str());
    if unit.database_lease != LeaseKind::Shared || !schemas.any(needs_logical_decoding) {
        return None;
    }
    let mut key = unit.database.clone();
    key.settings.insert(String::from("wal_level"), String::from("logical"));
    Some(key)
}

/// A schema that cannot be read is reported before the run starts.
fn needs_logical_decoding(path: &str) -> bool {
    static BY_PATH: PerRound<BTreeMap<String, bool>> = PerRound::new(BTreeMap::new());
    let search = || {
        let sign = regex(r"(?i)pg_create_logical_replication_slot|wal_level");
        let scripts = migrations::read(path).into_iter().flat_map(|schema| schema.scripts);
        scripts.flat_map(|script| script.statements).any(|statement| sign.is_match(&statement.sql))
    };
    !path.is_empty() && *BY_PATH.lock().entry(path.to_owned()).or_insert_with(search)
}
