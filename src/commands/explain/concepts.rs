//! Maps common Kafka and Pulsar terms to the suite keywords that cover them.

use super::wrap_list;

struct Concept {
    name: &'static str,
    summary: &'static [&'static str],
    /// Space-separated names that `explain` also accepts.
    related: &'static str,
}

const CONCEPTS: &[Concept] = &[
    Concept {
        name: "dlq",
        summary: &[
            "A dead letter queue is the topic for messages that a consumer cannot process.",
            "Define it in `topology.dead_letter`, give the consumer a `dead_letter` policy,",
            "and verify its contents with the `dead_letters` check.",
        ],
        related: "dead_letter dead_letters max_deliveries dlq_published redrive DLQ-3 DLT-1",
    },
    Concept {
        name: "offset",
        summary: &[
            "On Kafka, a consumer group acknowledges records by committing an offset, which",
            "covers all earlier records in the partition. Suites and reports call this an ACK.",
            "Define consumer groups in `topology.destinations`.",
        ],
        related: "commit acknowledged drained forgotten auto.offset.reset CON-4",
    },
    Concept {
        name: "commit",
        summary: &[
            "A consumer commits twice: its database transaction, and its offset (the ACK).",
            "To crash it around the database commit, use a `kill` fault at `in_transaction` or",
            "`effect_committed`. For the offset commit, use `before_ack` or `ack_visible`.",
        ],
        related: "kill effect_committed before_ack ack_visible enable.auto.commit ACK-3 ACK-4",
    },
    Concept {
        name: "rebalance",
        summary: &[
            "Kafka reassigns partitions when a consumer joins or leaves its group. To cause a",
            "rebalance, start or stop a consumer in a phase, `kill` it, or `stall` it past",
            "`max.poll.interval.ms`. Use `until: {assigned: WORKER}` to wait for the assignment.",
        ],
        related: "assigned stall cooperative_rebalance static_membership session.timeout.ms",
    },
    Concept {
        name: "sigterm",
        summary: &[
            "To test graceful shutdown, list the worker under `stop` in a phase. The runner",
            "sends it SIGTERM when that phase ends. For SIGKILL, use a `kill` fault.",
        ],
        related: "stop kill LIFE-3",
    },
];

pub(super) fn names() -> Vec<&'static str> {
    CONCEPTS.iter().map(|concept| concept.name).collect()
}

/// Ignores case and a plural, as keyword lookup does.
pub(super) fn explain(word: &str) -> Option<String> {
    let lower = word.to_lowercase();
    let name = lower.strip_suffix('s').unwrap_or(&lower);
    let concept = CONCEPTS.iter().find(|concept| concept.name == name)?;
    let summary = concept.summary.join("\n  ");
    let related: Vec<&str> = concept.related.split(' ').collect();
    Some(format!("{name}  (concepts)\n  {summary}\n  see also:\n{}", wrap_list(&related)))
}
