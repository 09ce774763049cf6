//! Explains a scenario name that a user asks about. It needs no run, so it takes the name apart.
//! Verdicts and reports never do that.

use super::names::name_of;
use super::{Disruption, Position};
use crate::checks::spec::outage::Interruption;
use crate::commands::try_command::scenarios::interrupted::{
    EVICTED, KILLED_AGAIN, RETRY_OVERTAKEN,
};
use crate::commands::try_command::scenarios::overlaps::{OVERLAP_PREFIX, PAIRING_SUFFIXES};
use crate::commands::try_command::scenarios::traffic::{self, CRASH_SUFFIX, MIXES, TRAFFIC_PREFIX};
use crate::names::interaction::{Dependency, Operation, tcp};

/// Labelled sentences.
type Explanation = Vec<(&'static str, String)>;

/// The scenarios outside the matrix.
const WORKLOADS: [(&str, &str); 27] = [
    ("fault-free", "None. The other scenarios are compared with this one."),
    ("published-twice", "The latest event of a key is published again, as by a producer's retry."),
    ("old-event", "An earlier event of a key is published again, after newer ones."),
    ("replay", "The group or subscription is reset to the start of the topic."),
    ("tombstone", "A message without a value arrives between good events."),
    ("malformed", "An unparsable value arrives between good events."),
    ("tombstone-killed", "SIGKILL while the event before a message without a value is held."),
    ("malformed-killed", "SIGKILL while the event before an unparsable value is held."),
    ("filtered-killed", "SIGKILL while the event before one that the service skips is held."),
    ("broker-restart", "The broker is killed before an ACK reaches it, and is restarted."),
    ("leader-loss", "With --nodes, the broker that leads or owns the topic is killed."),
    ("coordinator-loss", "With --nodes, the Kafka broker that coordinates the group is killed."),
    ("leader-move", "With --nodes, the topics move to another broker while the old one runs."),
    ("long-outage", "With --nodes, the broker refuses the service's connections for 65 s."),
    ("upgrade-server", "With --upgrade, a server gets its new version while events arrive."),
    ("upgrade-server-killed", "With --upgrade, SIGKILL in the middle of the server's upgrade."),
    ("upgrade-server-rollback", "With --upgrade, the broker then gets its old version again."),
    ("rebalance-and-back", "The work moves to a second instance and back, while both run."),
    ("replaced-instance", "A new instance starts, and the old one stops and never returns."),
    ("idle-member", "Two members share one Kafka partition, and the idle one then takes over."),
    ("emptied-topic", "The broker deletes the acknowledged messages while the service is down."),
    (RETRY_OVERTAKEN, "SIGKILL while one retry from a retry topic is held, and a later one runs."),
    (EVICTED, "A restarted consumer is removed from its group while it restores its state."),
    (KILLED_AGAIN, "SIGKILL after an effect that the service has only after a crash."),
    ("overlap", "One instance holds an event, while a second handles one that shares its data."),
    ("missing-dlq", "The DLQ, or on Pulsar its subscription, is missing for the --poison message."),
    ("redrive-fault-free", "Valid events are in the DLQ, and --redrive moves them back."),
];

const WRITE_METHODS: [&str; 9] =
    ["insert", "update", "delete", "merge", "copy", "replace", "truncate", "refresh", "create"];

const FIRST_STATEMENT: &str = "An event's first SQL statement.";
const FIRST_WRITE: &str = "An event's first SQL write.";
const COMMIT: &str = "A database commit.";
const ACK: &str = "The ACK or offset commit.";
const FIRST_OUTPUT: &str = "The first publish to an output topic.";

/// The ids of `released` that do not have the form of a full name, each with its request.
const SHORT_IDS: [(&str, Disruption, &str); 24] = [
    ("killed-at-work", Disruption::KilledBefore, FIRST_STATEMENT),
    ("sigterm", Disruption::Sigterm, FIRST_STATEMENT),
    ("statement-timeout", Disruption::Cancelled, FIRST_STATEMENT),
    ("database-outage", Disruption::Unreachable, FIRST_STATEMENT),
    ("statement-fails", Disruption::Error, "An SQL statement."),
    ("read-only", Disruption::Outage, FIRST_WRITE),
    ("keeps-failing", Disruption::KeepsFailing, FIRST_WRITE),
    ("failing-then-sigterm", Disruption::FailingThen(Interruption::Terminate), FIRST_WRITE),
    ("failing-then-killed", Disruption::FailingThen(Interruption::Kill), FIRST_WRITE),
    ("failing-then-rebalance", Disruption::FailingThen(Interruption::Rebalance), FIRST_WRITE),
    ("commit-fails", Disruption::Error, COMMIT),
    ("connection-lost", Disruption::Disconnected, COMMIT),
    ("commit-unknown", Disruption::ResponseLost, COMMIT),
    ("slow-commit", Disruption::Slow, "A database commit, while a second instance works on."),
    ("ack-timeout", Disruption::Takeover, "An event's first database commit."),
    ("ack-refused", Disruption::Error, ACK),
    ("dlq-refused", Disruption::Error, "The publish of the --poison message to the DLQ."),
    ("new-group", Disruption::KilledBefore, "The first one of a group without committed offsets."),
    ("partitions-killed", Disruption::KilledAfter, "An ACK, with several partitions in one poll."),
    (
        "partitions-statement-fails",
        Disruption::Error,
        "An SQL statement, with several partitions in one poll.",
    ),
    ("output-refused", Disruption::Error, FIRST_OUTPUT),
    ("output-outage", Disruption::Outage, FIRST_OUTPUT),
    ("output-killed-before-publish", Disruption::KilledBefore, FIRST_OUTPUT),
    ("output-killed-after-publish", Disruption::KilledAfter, FIRST_OUTPUT),
];

const ROLES: [(&str, &str); 6] = [
    ("start-up", "The service, while it starts again after a crash."),
    ("relay", "The outbox relay (--relay)."),
    ("producer", "Your producer (--producer)."),
    ("redrive", "The redriver (--redrive)."),
    ("dlq", "The consumer, while it handles the --poison message."),
    ("recovery", "The service, while it recovers from an earlier error or handles a duplicate."),
];

/// The names that need no table, topic or endpoint.
pub(crate) fn fixed_names() -> Vec<&'static str> {
    let mut names = vec![
        "killed-before-commit",
        "killed-after-commit",
        "killed-before-ack",
        "killed-after-ack",
    ];
    names.extend(WORKLOADS.map(|(name, _)| name));
    names.extend(SHORT_IDS.map(|(id, ..)| id));
    names
}

/// `None` if no service can have a scenario whose name starts with these whole words.
pub(crate) fn explain(name: &str) -> Option<Explanation> {
    let (stem, number) = split_number(name);
    if let Some(number) = number
        && let Some(original) = stem.strip_suffix("-topic")
    {
        let mut lines = explain_for_first_topic(original)?;
        lines.push(("input", format!("The event is on input topic {number}.")));
        return Some(lines);
    }
    if number.is_some()
        && let Some(original) = stem.strip_suffix("-path")
    {
        let mut lines = explain_for_first_topic(original)?;
        lines
            .push(("input", String::from("The event takes another code path than the usual one.")));
        return Some(lines);
    }
    explain_for_first_topic(if stem == EVICTED { stem } else { name })
}

fn explain_for_first_topic(name: &str) -> Option<Explanation> {
    match WORKLOADS.iter().find(|(workload, _)| *workload == name) {
        Some((_, fault)) => Some(vec![("fault", String::from(*fault))]),
        None if name.starts_with(OVERLAP_PREFIX) => explain_overlap(name),
        None if name.starts_with(TRAFFIC_PREFIX) => explain_traffic(name),
        None => explain_short_id(name).or_else(|| explain_full_name(name)),
    }
}

fn explain_overlap(name: &str) -> Option<Explanation> {
    let rest = name.strip_prefix(OVERLAP_PREFIX)?;
    let digits = PAIRING_SUFFIXES.iter().find_map(|suffix| rest.strip_suffix(suffix));
    let hold: u32 = digits.unwrap_or(rest).parse().ok()?;
    let mut lines = explain_for_first_topic("overlap")?;
    let point =
        format!("Hold point {hold}, counting each commit and each first write after a read.");
    lines.push(("request", point));
    Some(lines)
}

fn explain_traffic(name: &str) -> Option<Explanation> {
    let stem = name.strip_suffix(CRASH_SUFFIX).unwrap_or(name);
    let stem_of_mix = stem.strip_prefix(TRAFFIC_PREFIX)?;
    let (properties, part) = MIXES
        .into_iter()
        .find_map(|(mix, properties)| Some((properties, after(stem_of_mix, mix)?)))?;
    let mut properties = properties.to_vec();
    properties.retain(|property| part.is_empty() || property.name() == part);
    let fault = if stem == name {
        "None besides that traffic."
    } else {
        "The process gets SIGKILL amid that traffic."
    };
    let traffic = format!("{}.", traffic::title(&properties, false));
    (!properties.is_empty()).then(|| vec![("traffic", traffic), ("fault", fault.to_owned())])
}

fn explain_short_id(id: &str) -> Option<Explanation> {
    let (stem, number) = split_number(id);
    let (disruption, request) = match SHORT_IDS.iter().find(|(known, ..)| *known == stem) {
        Some((_, disruption, request)) => (*disruption, String::from(*request)),
        None => {
            let rest = after(stem, "http")?;
            let aliases =
                [("fails", Disruption::Error), ("request-lost", Disruption::Disconnected)];
            let mut endings =
                aliases.into_iter().chain(Disruption::ALL.map(|one| (one.name(), one)));
            endings.find_map(|(ending, disruption)| {
                let endpoint = before(rest, ending).filter(|name| !name.is_empty())?;
                Some((disruption, format!("A request to the HTTP endpoint `{endpoint}`.")))
            })?
        }
    };
    Some(request_and_fault(request, number, disruption))
}

fn explain_full_name(name: &str) -> Option<Explanation> {
    let role = ROLES.iter().find_map(|(role, sender)| Some((*sender, after(name, role)?)));
    let rest = role.map_or(name, |(_, rest)| rest);
    let mut lines = Vec::from_iter(role.map(|(sender, _)| ("sender", sender.to_owned())));
    let (disruption, rest) =
        Disruption::ALL.into_iter().find_map(|one| Some((one, after(rest, one.name())?)))?;
    if rest.is_empty() {
        let request = String::from("The one that the rest of the scenario's name gives.");
        lines.extend(request_and_fault(request, None, disruption));
        return Some(lines);
    }
    let dependencies = [Dependency::Broker, Dependency::Database, Dependency::Http];
    let mut operations = dependencies.into_iter().flat_map(Dependency::operations);
    let (operation, rest) = operations.find_map(|one| Some((*one, after(rest, name_of(*one))?)))?;
    let (usual, others) = disruption.positions().split_first()?;
    let named = others.iter().find_map(|one| Some((*one, before(rest, one.name())?)));
    let (position, rest) = named.unwrap_or((*usual, rest));
    let (object, number) = split_number(rest);
    lines.extend(request_and_fault(describe_request(operation, object), number, disruption));
    // A role has a workload of its own.
    if role.is_none() || named.is_some() {
        lines.push(("event", describe_position(position).to_owned()));
    }
    Some(lines)
}

fn request_and_fault(
    mut request: String,
    number: Option<u8>,
    disruption: Disruption,
) -> Explanation {
    request
        .extend(number.map(|number| format!(" It is number {number} of its kind for the event.")));
    vec![("request", request), ("fault", disruption.explanation().to_owned())]
}

/// The words of `name` after these first ones.
fn after<'a>(name: &'a str, words: &str) -> Option<&'a str> {
    let rest = name.strip_prefix(words)?;
    if rest.is_empty() { Some(rest) } else { rest.strip_prefix('-') }
}

/// The words of `name` before these last ones.
fn before<'a>(name: &'a str, words: &str) -> Option<&'a str> {
    let rest = name.strip_suffix(words)?;
    if rest.is_empty() { Some(rest) } else { rest.strip_suffix('-') }
}

fn split_number(name: &str) -> (&str, Option<u8>) {
    let (stem, last_word) = name.rsplit_once('-').unwrap_or(("", name));
    last_word.parse().map_or((name, None), |number| (stem, Some(number)))
}

/// The object of a write or a call ends with its command or method.
fn describe_request(operation: Operation, object: &str) -> String {
    let (kind, relation, methods): (_, _, &[&str]) = match operation {
        Operation::Deliver => ("The delivery of the event", "from", &[]),
        Operation::Acknowledge => ("The ACK or offset commit", "on", &[]),
        Operation::Publish => ("A publish", "to the topic", &[]),
        Operation::Read => (
            "A read",
            "of the table or HTTP endpoint",
            &["lock", "declare", "fetch", "move", "explain"],
        ),
        Operation::Write if object == "schema-ddl" => return String::from("A DDL statement."),
        Operation::Write if object == "statement-sql" => {
            return String::from("An SQL statement with an unusual command, such as VACUUM.");
        }
        Operation::Write if object == "channel-notify" => return String::from("A NOTIFY."),
        Operation::Write => ("An SQL write", "to the table", &WRITE_METHODS),
        Operation::Commit if object == "transaction" => {
            return String::from("The commit of a Kafka transaction.");
        }
        // The name alone cannot tell a claim in `jobs` from a write to `jobs_claim`.
        Operation::Commit => match object.strip_suffix("-claim") {
            Some(table) => {
                return format!(
                    "A database commit that claims rows of `{table}`, or whose first write is to \
                     `{object}` if that is a table."
                );
            }
            None => ("A database commit", "whose first write is to", &[]),
        },
        Operation::Call => {
            ("An HTTP call", "to the endpoint", &["post", "put", "patch", "delete", "get"])
        }
    };
    let words = Vec::from_iter(object.rsplitn(3, '-'));
    if let [method, id @ (tcp::WITH_ID | tcp::WITHOUT_ID), server] = words[..]
        && operation == Operation::Call
        && !methods.contains(&method)
    {
        let relation = if id == tcp::WITH_ID { "with" } else { "without" };
        return format!("A TCP exchange ({method}) with `{server}`, {relation} the event's id.");
    }
    match object.rsplit_once('-').filter(|(_, method)| methods.contains(method)) {
        Some((name, method)) => format!("{kind} ({}) {relation} `{name}`.", method.to_uppercase()),
        None if object.is_empty() => format!("{kind}."),
        None => format!("{kind} {relation} `{object}`."),
    }
}

fn describe_position(position: Position) -> &'static str {
    match position {
        Position::LastOfKey => "The last of its key, so that no later update hides its loss.",
        Position::WithSuccessors => "An early one, which later events of its key can overtake.",
        Position::Backlog => "One of a backlog, with several partitions in one poll.",
        Position::NewGroup => "The first of a group without committed offsets.",
    }
}
