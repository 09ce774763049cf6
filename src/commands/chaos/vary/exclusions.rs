//! Tests that seeds draw all that a shipped worker declares, unless its manifest says why not.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::generate::tests::{kafka_client, kafka_space};
use super::space::Space;
use super::traits::{self, Trait};
use crate::checks::spec::script::{Action, Shape};
use crate::commands::planning::worker_dirs;
use crate::names::BrokerKind;
use crate::suite::definition::manifest::ClientManifest;
use crate::suite::definition::vary::Mode;

/// The capabilities that scripts use without a feature or an optional call.
const BUILT_IN: &str = "scripted_calls scripted_topics shared key_shared failover exclusive \
    manual_commit idempotent_producer redelivery_count dead_letter_policy dead_letter_properties \
    batch_index_ack";
const CAPABILITY_TRAITS: [(&str, Trait); 7] = [
    ("negative_ack", Trait::Call(Action::Nack)),
    ("cumulative_ack", Trait::Call(Action::AckCumulative)),
    ("retry_topic", Trait::Call(Action::Retry)),
    ("transactions", Trait::Call(Action::CommitTransaction)),
    ("share_groups", Trait::Call(Action::Reject)),
    ("finish_call", Trait::Call(Action::Flush)),
    ("null_value", Trait::Shape(Shape::Tombstone)),
];

fn shipped_clients() -> Vec<(ClientManifest, Space, PathBuf)> {
    let workers = worker_dirs::manifests(Path::new("fixtures/workers"), "").expect("manifests");
    let mut clients = Vec::new();
    for (manifest, dir) in workers.iter().filter(|(manifest, _)| manifest.is_usual) {
        for (broker, client) in &manifest.clients {
            let Ok(space) = Space::common_to(*broker, client, None) else { continue };
            clients.push((client.clone(), space, dir.clone()));
        }
    }
    assert_eq!(clients.len(), 8);
    clients
}

/// The declared options and capabilities that no seed can draw.
fn undrawn(client: &ClientManifest, space: &Space) -> BTreeSet<String> {
    let traits = traits::of_space(space);
    let is_option_drawn = |name: &String| {
        let name = space.spec.aliases.get(name).unwrap_or(name);
        let is_set_by_runner = name == "transactional.id" && space.allows(Mode::Transactions);
        is_set_by_runner || traits.contains(&Trait::Option(name.clone()))
    };
    let is_capability_drawn = |name: &String| {
        BUILT_IN.split(' ').any(|built_in| built_in == name)
            || CAPABILITY_TRAITS.iter().any(|(other, used)| other == name && traits.contains(used))
            || space.spec.features.values().any(|feature| feature.needs.contains(name))
    };
    let declared = client.options.as_ref().expect("declared options");
    let sections = [&declared.either, &declared.producer, &declared.consumer];
    let options =
        sections.into_iter().flat_map(BTreeMap::keys).filter(|name| !is_option_drawn(name));
    let capabilities = client.capabilities.iter().filter(|name| !is_capability_drawn(name));
    options.chain(capabilities).cloned().collect()
}

fn exclusion_mistakes(client: &ClientManifest, space: &Space) -> Vec<String> {
    let undrawn = undrawn(client, space);
    let excluded: BTreeSet<String> = space.spec.excluded.keys().cloned().collect();
    // Such a name stands for something that is drawn, so a line for it is optional.
    let traits = traits::of_space(space);
    let is_synonym = |name: &String| {
        space.spec.aliases.contains_key(name)
            || (name == "finish_call" && traits.contains(&Trait::Call(Action::Flush)))
    };
    let missing = undrawn.difference(&excluded).filter(|name| !is_synonym(name));
    let missing = missing.map(|name| format!("draw or exclude {name}"));
    let stale = excluded.difference(&undrawn).filter(|name| !is_synonym(name));
    missing.chain(stale.map(|name| format!("stale exclusion {name}"))).collect()
}

fn unreachable_orders(space: &Space) -> Vec<String> {
    let ranges = space.limit_ranges();
    let mut is_reached: BTreeMap<String, bool> = BTreeMap::new();
    for lower in &ranges {
        for higher in ranges.iter().filter(|higher| space.are_comparable(lower, higher)) {
            let order = format!("{} < {}", lower.name, higher.name);
            *is_reached.entry(order).or_default() |= lower.min < higher.ceiling;
        }
    }
    is_reached.retain(|_, is_reached| !*is_reached);
    is_reached.into_keys().collect()
}

/// The lines of `library-calls.tsv` that have neither calls that seeds draw, nor a reason.
fn invalid_lines(table: &str, space: &Space) -> Vec<String> {
    let actions = space.actions().into_iter().chain([Action::OpenProducer]);
    let drawn: Vec<String> =
        actions.filter(|call| !call.is_by_runner()).map(|call| call.to_string()).collect();
    let is_valid = |line: &str| match line.split('\t').collect::<Vec<_>>()[..] {
        [broker, ..] if broker != space.broker.to_string() => {
            BrokerKind::ALL.iter().any(|other| other.to_string() == broker)
        }
        [_, _, "-", reason] => !reason.trim().is_empty(),
        [_, _, calls, ..] => {
            calls.split(',').all(|call| drawn.iter().any(|one| one == call.trim()))
        }
        _ => false,
    };
    let lines = table.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.filter(|line| !is_valid(line)).map(str::to_owned).collect()
}

fn assert_none(find: impl Fn(&ClientManifest, &Space, &Path) -> Vec<String>) {
    let mut mistakes = BTreeMap::new();
    for (client, space, dir) in shipped_clients() {
        mistakes.insert(client.library.clone(), find(&client, &space, &dir));
    }
    assert!(mistakes.values().all(Vec::is_empty), "{mistakes:#?}");
}

#[test]
fn every_option_and_capability_is_drawn_or_excluded() {
    assert_none(|client, space, _| exclusion_mistakes(client, space));
}

#[test]
fn any_two_limits_with_one_unit_can_be_in_either_order() {
    assert_none(|_, space, _| unreachable_orders(space));
}

#[test]
fn every_library_call_is_drawn_or_excluded() {
    assert_none(|_, space, dir| {
        let table = std::fs::read_to_string(dir.join("library-calls.tsv")).expect("a table");
        invalid_lines(&table, space)
    });
}

#[test]
fn each_kind_of_mistake_is_found() {
    let (mut client, mut space) = (kafka_client(), kafka_space());
    client.capabilities.push(String::from("poll_batch"));
    space.spec.excluded.extend(["client.id", "acks"].map(|name| (name.into(), "a reason".into())));
    let expected =
        ["draw or exclude assignors", "draw or exclude poll_batch", "stale exclusion acks"];
    assert_eq!(exclusion_mistakes(&client, &space), expected);

    assert!(unreachable_orders(&space).is_empty());
    let linger = space.spec.features.get_mut("linger").expect("a feature");
    linger.producer.insert(String::from("linger.ms"), String::from("0..100 ms"));
    assert_eq!(unreachable_orders(&space), ["heartbeat.ms < linger.ms"]);

    let table = "kafka\ta\tsend,flush\nkafka\tb\t-\twhy\nkafka\tc\tpause\nkafka\td\t-\n";
    assert_eq!(invalid_lines(table, &space), ["kafka\tc\tpause", "kafka\td\t-"]);
}
