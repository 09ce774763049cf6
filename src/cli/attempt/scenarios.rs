//! Chooses the scenarios of `try` from the options and the service's fault-free traffic.

use serde_json::{Value, json};

use super::service::Service;
use crate::cli::generated::merge;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::event_id::event_id;
use crate::names::{BrokerKind, ServerKind, goes_by};
use crate::run::admission::fixed_port;
use crate::run::subjects::service::consumption::has_group;
use crate::wire::{Handling, answer_to, is_acknowledgment};

/// Longer than the usual auto-commit interval of 5 s.
const HANG: &str = "7 s";
const COMMITS_MAX: u32 = 8;

/// What the fault-free runs show about the handling of one event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Traffic {
    commits: u32,
    /// Whether the event's id occurs in the SQL.
    is_identified: bool,
    ack_response: Option<String>,
    has_fixed_port: bool,
    acknowledges: bool,
    /// Whether the broker divides the work between instances.
    has_group: bool,
}

impl Traffic {
    pub const ASSUMED: Self = Self {
        commits: 1,
        is_identified: true,
        ack_response: None,
        has_fixed_port: false,
        acknowledges: true,
        has_group: true,
    };

    pub fn of(service: &Service, references: &[History]) -> Self {
        let each = references.iter().map(|history| Self::of_run(service, history));
        // A commit that occurs in only one run is background work.
        let least = each.min_by_key(|own| own.commits).unwrap_or(Self::ASSUMED);
        let acknowledges = references.iter().flat_map(History::self_managed).next().is_none();
        let has_group = has_group(references, service.broker);
        Self { has_fixed_port: fixed_port(references).is_some(), acknowledges, has_group, ..least }
    }

    /// Triggers on the `nth` such frame of an event, or of the workload if the SQL has no ids.
    fn at_database(&self, frame: &str, event: u32, nth: u32) -> Value {
        let which = match (self.is_identified, frame) {
            (true, "Statement") => json!({"event": event}),
            (true, _) => json!({"during": {"event": event, "nth": nth}}),
            (false, _) => json!({"since": {"event": 1, "nth": nth}}),
        };
        json!({"worker": "consumer", "frame": {"postgres": frame}, "which": which})
    }

    fn of_run(service: &Service, history: &History) -> Self {
        let (event, mut handling) = (event_id(service.target()), Handling::default());
        let (mut own, mut all) =
            (Self { commits: 0, is_identified: false, ..Self::ASSUMED }, 0_u32);
        let work = history.events().skip_while(|own| !matches!(own, Event::Subscribed { .. }));
        for record in work {
            let Event::FramePassed { server, frame, events, .. } = record else { continue };
            let is_commit = u32::from(goes_by(frame, "Commit"));
            all += is_commit;
            if handling.includes(&event, *server, frame, events) {
                own.commits += is_commit;
                own.is_identified |= *server == ServerKind::Postgres && events.contains(&event);
                if *server == ServerKind::Kafka && is_acknowledgment(*server, frame) {
                    own.ack_response = answer_to(*server, frame);
                }
            }
        }
        if !own.is_identified {
            own.commits = all.div_ceil(service.events);
        }
        own
    }
}

/// A scenario, by the keys in which it differs from a fault-free run.
pub(super) struct Scenario {
    pub id: String,
    pub title: String,
    pub keys: Value,
}

fn scenario(id: &str, title: &str, keys: Value) -> Scenario {
    Scenario { id: id.to_owned(), title: title.to_owned(), keys }
}

/// Injects `action` at a frame. Every action that ends the process restarts it.
fn fault(mut at: Value, action: &str) -> Value {
    (at["id"], at["action"]) = (json!("fault"), json!(action));
    if !matches!(action, "sever" | "hand_over") {
        at["then"] = json!("restart");
    }
    json!({"faults": [{"frame": at}]})
}

fn hang(mut at: Value) -> Value {
    at["held_for"] = json!(HANG);
    fault(at, "swallow")
}

impl Service {
    /// With the default workload this is the last event of its key, so no later one hides it.
    pub(super) fn target(&self) -> u32 {
        self.events.min(7)
    }

    fn at_broker(&self, worker: &str, frame: &str, which: Value) -> Value {
        json!({"worker": worker, "frame": {self.broker.to_string(): frame}, "which": which})
    }

    pub(super) fn scenarios(&self, traffic: &Traffic) -> Vec<Scenario> {
        let again = json!({"workload": {"again": [{"event": self.target(), "payload": "same"}]}});
        let mut all = vec![scenario("published-twice", "An event is published twice", again)];
        all.extend(self.at_database(traffic).into_iter().filter(|_| traffic.commits > 0));
        if traffic.acknowledges {
            all.extend(self.at_ack(traffic));
        } else {
            let is_kafka = self.broker == BrokerKind::Kafka;
            all.push(self.broker_restart(if is_kafka { "FetchResponse" } else { "Message" }));
        }
        all.extend(self.consumer.poison.as_ref().map(|_| self.missing_dlq()));
        if !self.consumer.outputs.is_empty() {
            let worker = if self.relay.is_some() { "relay" } else { "consumer" };
            all.extend(self.around_publish("output", worker));
        }
        all.extend(self.producer.iter().flat_map(|_| self.around_publish("producer", "producer")));
        all.extend(self.redriver.iter().flat_map(|_| self.interrupted_redrives()));
        all
    }

    fn at_ack(&self, traffic: &Traffic) -> Vec<Scenario> {
        let at = |frame| self.at_broker("consumer", frame, json!({"event": self.target()}));
        let before = fault(at("Ack"), "swallow");
        let after = match &traffic.ack_response {
            Some(response) => fault(at(response), "die_before"),
            None => fault(at("Ack"), "die_after"),
        };
        let is_kafka = self.broker == BrokerKind::Kafka;
        let ack = if is_kafka { "offset commit" } else { "ACK" };
        let mut all = vec![
            scenario("killed-before-ack", &format!("Killed before the {ack}"), before),
            scenario("killed-after-ack", &format!("Killed after the {ack}"), after),
            self.broker_restart("Ack"),
        ];
        all.extend(is_kafka.then(|| self.new_group(traffic)));
        all
    }

    fn broker_restart(&self, frame: &str) -> Scenario {
        let event = self.target().min(self.events - 1).max(1);
        let restart = json!({"faults": [{"restart": {
            "id": "fault", "target": "broker", "how": "killed", "in_phase": "flow",
            "at": self.at_broker("consumer", frame, json!({"event": event})), "down_for": "1 s",
        }}]});
        let title = "The broker is killed and restarted";
        scenario("broker-restart", title, self.with_later_event(restart))
    }

    /// The kill comes before any write: a batch may be complete by the time of its offset commit.
    fn new_group(&self, traffic: &Traffic) -> Scenario {
        let mut first_work = match traffic.commits {
            0 => self.at_broker("consumer", "Ack", json!({"event": 1})),
            _ => traffic.at_database("Statement", 1, 1),
        };
        // The backlog is complete before the service starts again.
        first_work["held_for"] = json!("2 s");
        let kill = fault(first_work, "swallow");
        let no_offsets = json!({"withhold": {"id": "no-offsets", "piece": "subscription"}});
        let keys = json!({"faults": [no_offsets, kill["faults"][0]]});
        let title = "Killed before a new group's first offset commit";
        scenario("new-group", title, self.with_later_event(keys))
    }

    /// Publishes the last event after the fault. A consumer may leave a lost cumulative ACK or
    /// offset commit to its next one, and without a later message there is none.
    fn with_later_event(&self, mut keys: Value) -> Value {
        if self.events == 1 {
            return keys;
        }
        let producer = |events: Vec<u32>| {
            let mut worker = json!({"role": "producer", "publishes": {"events": events}});
            if let Some(program) = &self.producer {
                worker["program"] = json!(program);
            }
            worker
        };
        let start = [self.consumers(), vec!["producer"]].concat();
        let later = json!({
            "workers": {
                "producer": producer((1..self.events).collect()),
                "second-producer": producer(vec![self.events]),
            },
            "phases": [
                {"name": "flow", "start": start, "until": {"exited": "producer"}},
                {"name": "recover", "until": "faults_done"},
                {"name": "later", "start": ["second-producer"], "until": "drained"},
            ],
        });
        merge(&mut keys, &later);
        keys
    }

    fn at_database(&self, traffic: &Traffic) -> Vec<Scenario> {
        let at = |frame, nth| traffic.at_database(frame, self.target(), nth);
        let mut all = vec![scenario(
            "killed-at-work",
            "Killed while a statement hangs",
            hang(at("Statement", 1)),
        )];
        for nth in 1..=traffic.commits.min(COMMITS_MAX) {
            let (suffix, commit) = match traffic.commits {
                1 => (String::new(), String::from("COMMIT")),
                of => (format!("-{nth}"), format!("COMMIT {nth} of {of}")),
            };
            for (id, title, frame, action) in [
                ("killed-before-commit", "Killed before", "Commit", "die_before"),
                ("killed-after-commit", "Killed after", "CommitComplete", "die_before"),
                ("connection-lost", "The connection is lost before", "Commit", "sever"),
                ("commit-unknown", "The response is lost after", "CommitComplete", "sever"),
            ] {
                let (id, title) = (format!("{id}{suffix}"), format!("{title} {commit}"));
                all.push(Scenario { id, title, keys: fault(at(frame, nth), action) });
            }
        }
        let mut slow = fault(at("Commit", 1), "hand_over");
        if traffic.has_fixed_port {
            slow["workers"]["consumer"]["program"]["single_instance"] = json!(true);
        }
        let title = "A handler outlasts the ACK timeout, and a second instance takes over";
        all.extend(traffic.has_group.then(|| scenario("ack-timeout", title, slow)));
        all.push(scenario(
            "sigterm",
            "SIGTERM in mid-stream",
            fault(at("Statement", 1), "terminate"),
        ));
        all
    }

    fn around_publish(&self, name: &str, worker: &str) -> [Scenario; 2] {
        let [request, response] = match self.broker {
            BrokerKind::Kafka => ["ProduceRequest", "ProduceResponse"],
            BrokerKind::Pulsar => ["Send", "SendReceipt"],
        };
        let at = |frame| self.at_broker(worker, frame, json!({"nth": 1}));
        [("before", hang(at(request))), ("after", fault(at(response), "die_before"))].map(
            |(side, keys)| Scenario {
                id: format!("{name}-killed-{side}-publish"),
                title: format!("The {worker} is killed {side} a publish"),
                keys,
            },
        )
    }

    /// A reference worker fills the DLQ with valid events, as a bug that was since fixed would.
    fn interrupted_redrives(&self) -> [Scenario; 2] {
        let (mut start, broken) = (self.consumers(), ["broken", "producer"]);
        start.push("redriver");
        self.around_publish("redrive", "redriver").map(|mut own| {
            own.keys["workers"] = json!({
                "redriver": {
                    "role": "redriver", "destination": self.destination(), "program": self.redriver,
                },
                "broken": {
                    "role": "consumer", "destination": self.destination(), "pattern": "inbox",
                    "handler": [{"of": "all", "does": "fail"}],
                    "dead_letter": {
                        "mode": "application", "max_deliveries": 1, "on_failure": "retry",
                    },
                },
            });
            own.keys["phases"] = json!([
                {"name": "fail", "start": broken, "until": "drained", "stop": ["broken"]},
                {"name": "redrive", "start": start, "until": "redriven"},
            ]);
            own
        })
    }

    fn missing_dlq(&self) -> Scenario {
        let poison = self.events + 1;
        let mut keys = json!({"workload": {"events": poison, "poison": [poison]}});
        keys["topology"]["dead_letter"] = json!({"topic": "absent", "subscription": "absent"});
        if self.broker.semantics().needs_subscription {
            keys["topology"]["dead_letter"]["topic"] = json!("created");
            keys["faults"] =
                json!([{"withhold": {"id": "fault", "piece": "dead_letter_subscription"}}]);
            return scenario("missing-dlq", "The DLQ has no subscription", keys);
        }
        let withhold = json!({"id": "fault", "piece": "dead_letter_topic", "heal_in": "heal"});
        let start = [self.consumers(), vec!["producer"]].concat();
        keys["faults"] = json!([{"withhold": withhold}]);
        // The restart discards a dead letter that was only buffered in memory.
        keys["phases"] = json!([
            {"name": "flow", "start": start, "until": "dead_letter_refused", "stop": ["consumer"]},
            {"name": "heal", "start": ["consumer"], "until": "drained"},
        ]);
        scenario("missing-dlq", "The DLQ topic is missing", keys)
    }

    /// The workers that make up the running service.
    pub(super) fn consumers(&self) -> Vec<&'static str> {
        ["consumer"].into_iter().chain(self.relay.as_ref().map(|_| "relay")).collect()
    }

    pub(super) fn untested(&self, traffic: &Traffic) -> Vec<&'static str> {
        let all = [
            (traffic.commits == 0, "database faults: no commit was seen"),
            (traffic.commits > COMMITS_MAX, "commits after the eighth of one event"),
            (
                !traffic.is_identified && traffic.commits > 0,
                "a specific event's commits: the SQL has no event id, so the first ones were used",
            ),
            (!traffic.acknowledges, "faults at the ACK: the service acknowledges nothing"),
            (!traffic.has_group, "a second instance: the service has no group or subscription"),
            (self.consumer.poison.is_none(), "a missing DLQ (add --poison and --dlq)"),
            (self.redriver.is_none(), "an interrupted redrive (add --redrive and --dlq)"),
            (
                self.consumer.outputs.is_empty(),
                "messages that the service publishes (add --output)",
            ),
            (true, "effects outside PostgreSQL, several partitions, and combined faults"),
        ];
        all.into_iter().filter_map(|(applies, what)| applies.then_some(what)).collect()
    }
}
