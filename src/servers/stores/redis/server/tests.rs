//! Builds tables from notifications and responses. A live test reads a real server.

use redis::Value;
use serde_json::json;

use super::entry::{DataType, Entry};
use super::keyspace::Keyspace;
use super::*;
use crate::evidence::event::table::Purpose::{Cache, ExpiringCopy, Marker, RateLimit, ShortLived};
use crate::servers::effects::confirm_purposes;
use crate::servers::stores::redis::keys::Key;
use crate::servers::stores::redis::usage::Usage;

const FOREVER: i64 = -1;
const DAY_S: i64 = 86_400;

fn bulk(text: &str) -> Value {
    Value::BulkString(text.into())
}

fn array(words: &str) -> Value {
    Value::Array(words.split(' ').map(bulk).collect())
}

fn string(value: &str, seconds_to_live: i64) -> Option<Entry> {
    Entry::new(DataType::String, &bulk(value), &Value::Int(seconds_to_live * 1_000))
}

fn write(keyspace: &mut Keyspace, name: &str, changes: &str, entry: Option<Entry>) {
    let key = Key::new(0, name.as_bytes());
    changes.split_whitespace().for_each(|change| keyspace.note_notification(key.clone(), change));
    keyspace.update(key, entry);
}

fn snapshot(keyspace: &Keyspace) -> Vec<Table> {
    tables::of("valkey", keyspace, &Usage::default(), Some(&StateSpec::default()))
}

#[test]
fn each_data_type_becomes_rows() {
    let stream = Value::Array(vec![Value::Array(vec![bulk("17-0"), array("n 1")])]);
    for (type_name, content, expected) in [
        ("string", bulk(r#"{"n": 1}"#), json!([{"value.n": "1"}])),
        ("hash", array("k-1 2 n 1"), json!([{"value.n": "1"}, {"member": "k-1", "value": "2"}])),
        ("list", array("a a"), json!([{"value": "a"}, {"value": "a"}])),
        ("set", array("b a"), json!([{"member": "a"}, {"member": "b"}])),
        ("zset", array("a 1.5"), json!([{"member": "a", "value": "1.5"}])),
        ("stream", stream, json!([{"value.n": "1"}])),
    ] {
        let mut keyspace = Keyspace::default();
        let entry = Entry::new(DataType::named(type_name), &content, &Value::Int(FOREVER));
        write(&mut keyspace, "data", "", entry);
        let mut rows = snapshot(&keyspace).remove(0).rows.expect("rows");
        assert!(rows.iter_mut().all(|row| row.values.remove("key").as_deref() == Some("data")));
        assert_eq!(json!(Vec::from_iter(rows.iter().map(|row| &row.values))), expected);
    }
}

#[test]
fn the_purpose_of_keys_follows_from_their_use() {
    for (name, changes, entry, fills, expected) in [
        ("a:k-1", "incrby", string("201", FOREVER), 0, None),
        ("a:k-1", "incrby expire", string("201", 3_600), 0, None),
        ("a:k-1", "incrby expire", string("1", DAY_S), 0, None),
        ("a:k-1", "incrby expire", string("1", 3_600), 0, Some(RateLimit)),
        ("a:k-1", "set expire del", None, 0, Some(ShortLived)),
        ("a:k-1", "set del", None, 0, None),
        ("a:k-1", "set del set", string("x", FOREVER), 2, Some(Cache)),
        ("a:k-1", "set set", string("x", FOREVER), 1, None),
        ("a:k-1", "set expire", string("x", DAY_S), 0, Some(ExpiringCopy)),
        ("a:e-0001", "set", string("1", FOREVER), 0, Some(Marker)),
        ("a:e-0001", "set", string("1", FOREVER), 1, Some(Cache)),
    ] {
        let mut keyspace = Keyspace::default();
        write(&mut keyspace, name, changes, entry);
        let mut usage = Usage::default();
        usage.tables.entry(String::from("a:*")).or_default().fills = fills;
        let tables = tables::of("valkey", &keyspace, &usage, None);
        assert_eq!(tables[0].purpose, expected, "{name} {changes}");
    }
}

#[test]
fn expiring_keys_are_judged_unless_another_table_has_effects() {
    let judged = |keyspace: &Keyspace| {
        let mut tables = confirm_purposes(snapshot(keyspace));
        tables.retain(|table| StateSpec::default().judges(table));
        Vec::from_iter(tables.iter().map(Table::label))
    };
    let mut keyspace = Keyspace::default();
    write(&mut keyspace, "seen:e-0001", "set", string("1", FOREVER));
    write(&mut keyspace, "last:k-1", "set expire", string("201", DAY_S));
    assert_eq!(judged(&keyspace), ["valkey.last:*", "valkey.seen:*"]);
    write(&mut keyspace, "units:total", "incrby", string("201", FOREVER));
    write(&mut keyspace, "units:lock", "set expire", string("token", 30));
    assert_eq!(judged(&keyspace), ["valkey.seen:*", "valkey.units:*"]);
    let units = snapshot(&keyspace).pop().expect("a table");
    assert_eq!((units.writes, units.rows.expect("rows").len()), (1, 1));
}

#[test]
fn a_large_seed_is_recorded_by_its_changes() {
    let mut keyspace = Keyspace::default();
    for number in 0..1_001 {
        let key = Key::new(0, format!("stock:{number}").as_bytes());
        keyspace.add_initial(key, string("5", FOREVER).expect("an entry"));
    }
    write(&mut keyspace, "stock:1", "incrby", string("4", FOREVER));
    write(&mut keyspace, "stock:2", "set", string("5", FOREVER));
    write(&mut keyspace, "stock:3", "", None);
    write(&mut keyspace, "stock:4", "", string("5", FOREVER));
    let table = snapshot(&keyspace).remove(0);
    let seed = table.seed.expect("a seed");
    assert_eq!((seed.initial_rows, seed.final_rows, seed.removed.len()), (1_001, 1_000, 2));
    assert_eq!((table.writes, table.rows.expect("rows").len()), (3, 1));
}

#[test]
fn the_password_is_found_wherever_a_project_sets_it() {
    let address = std::net::SocketAddr::from(([127, 0, 0, 1], 0));
    let server = StoreServer {
        name: String::from("valkey"),
        address,
        local_address: address,
        variables: [(String::from("REDIS_PASSWORD"), String::from("d"))].into(),
        arguments: ["--requirepass", "a", "server --requirepass 'b b'"].map(String::from).into(),
        config_files: vec![String::from("# requirepass old\nrequirepass c\n")],
    };
    let passwords = logins::configured(&server).into_iter().filter_map(|login| login.password);
    assert_eq!(Vec::from_iter(passwords), ["a", "b b", "c", "d"]);
}
