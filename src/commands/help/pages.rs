//! The groups of options and the examples of each subcommand.

pub(super) struct Page {
    pub command: &'static str,
    /// Empty for a command whose whole help fits on one screen.
    pub groups: &'static [Group],
    /// The options of `-h`, each as its usage and a summary.
    pub common: &'static [Summary],
    pub examples: &'static [&'static str],
}

/// A heading and its long options, separated by spaces.
type Group = (&'static str, &'static str);
type Summary = (&'static str, &'static str);

const SERVICE: Group = (
    "Service",
    "file no-file compose service broker env unset-env fast-start image single-instance",
);
const MESSAGES: Group = (
    "Messages",
    "message key header samples samples-format event-id entity-id setup setup-format \
     message-schema avro-decimals registry registry-subject",
);
const REQUESTS: Group =
    ("HTTP requests", "request request-header retry-requests setup-request start-request");
const DATABASE: Group = ("Database", "schema migrate database-name database-user database-port");
const TOPICS: Group = ("Topics", "topic group output table-topic retry-topic broker-port");
const DLQ: Group = ("DLQ and redrive", "dlq dlq-table poison publish-timeout redrive");
const PUBLISHERS: Group = ("Outbox and producer", "relay producer");
const HTTP: Group = ("HTTP", "http http-response http-forward http-key http-read http-write");
const STORES: Group = ("Other stores", "probe reset");
const NETWORK: Group = ("Network", "reach ignore-address");
const VERDICT: Group = ("Verdict", "effects ignore allow-extra expect allow deny settle");
const SELECTION: Group = ("Selection", "profile filter without shard only-controls seed repeat");
const VERSIONS: Group =
    ("Versions", "pin server-config set clients workers producer cluster locked");
const RUN: Group = ("Run", "jobs fail-fast strict images keep");
const OUTPUT: Group = ("Output", "dir out baseline json quiet verbose");

const BROKER: Summary = ("--broker BROKER", "Use kafka or pulsar");
const PROFILE: Summary = ("--profile NAME", "Select the scenarios of this profile");
const FILTER: Summary = ("--filter EXPR", "Select cells, as in 'property(redrive)'");
const WITHOUT: Summary = ("--without NAME", "Skip a broker, a language or a worker");
const PIN: Summary = ("--pin NAME=VERSION", "Override a server or client version");
const WORKERS: Summary = ("--workers NAME", "Use rust, java, python, go, node or all");
const JOBS: Summary = ("--jobs N", "Run this many units in parallel");
const OUT: Summary = ("--out DIR", "Write evidence and reports here");

const fn small(command: &'static str, examples: &'static [&'static str]) -> Page {
    Page { command, groups: &[], common: &[], examples }
}

pub(super) const PAGES: &[Page] = &[
    Page {
        command: "try",
        groups: &[
            SERVICE,
            MESSAGES,
            REQUESTS,
            DATABASE,
            TOPICS,
            DLQ,
            PUBLISHERS,
            HTTP,
            STORES,
            NETWORK,
            VERDICT,
            (
                "Scenarios",
                "only skip last-failed watch list quick thorough shard fail-fast volume outage \
                 timeout",
            ),
            (
                "Upgrade",
                "upgrade nodes rate max-pause max-p99 max-catch-up server-config against accept",
            ),
            ("Run", "pin locked cluster images workers jobs"),
            OUTPUT,
        ],
        common: &[
            ("--file FILE", "Read options from this file, not ./ackproof.yaml"),
            ("--compose FILE", "Take the service and servers from a Compose file"),
            BROKER,
            ("--env NAME=VALUE", "Set a variable, as in 'KAFKA_URL={broker}'"),
            ("--message TEXT", "Build messages from a template with {event}"),
            ("--samples FILE", "Publish messages exported from a topic"),
            ("--schema FILE", "Create tables from SQL or a migrations folder"),
            ("--ignore TABLE", "Do not compare this table or TABLE.COLUMN"),
            ("--allow RISK", "Accept this behaviour, such as tombstone"),
            ("--only NAME", "Run the scenarios whose names start like this"),
            ("--last-failed", "Run those that did not pass last time"),
            ("--watch", "Keep the servers, and rerun when a file changes"),
        ],
        examples: &[
            "try --broker kafka --message '{\"id\":\"{event}\"}' -- python3 app.py",
            "try --compose compose.yaml --service billing",
            "try --pin kafka=4.4.0 --upgrade kafka=4.3.1 --nodes 3",
        ],
    },
    Page {
        command: "chaos",
        groups: &[
            ("Faults", "seed faults fault-count outage recover-within nodes"),
            ("Workload", "duration events partitions consumers keys poison-events traffic"),
            ("Shrinking", "shrink-for replays no-shrink"),
            ("Upgrade", "vary pin server-config against budget for client-config fail-fast"),
            (
                "Reference worker",
                "workers pattern batch payload-bytes subscription option producer-option",
            ),
            SERVICE,
            MESSAGES,
            REQUESTS,
            DATABASE,
            TOPICS,
            DLQ,
            PUBLISHERS,
            HTTP,
            STORES,
            NETWORK,
            VERDICT,
            ("Run", "print shard timeout images jobs"),
            OUTPUT,
        ],
        common: &[
            ("--seed SEEDS", "Run these schedules, such as 7 or 1..10"),
            ("--faults KINDS", "Inject only these, such as kill,cut"),
            ("--duration TIME", "Spread the events over this time"),
            ("--events N", "Publish this many events"),
            ("--no-shrink", "Report failures without shrinking them"),
            ("--vary", "Test a client with random options and calls"),
            PIN,
            ("--against NAME=VERSION", "Fail only for violations that are new"),
            ("--budget TIME", "End the search within this time"),
            ("--file FILE", "Test this service, not ./ackproof.yaml"),
            BROKER,
        ],
        examples: &[
            "chaos --broker kafka --seed 1..10",
            "chaos --compose compose.yaml --service billing --duration 2m",
            "chaos --vary --budget 15m --pin kafka=4.4.0 --against kafka=4.3.1",
        ],
    },
    Page {
        command: "run",
        groups: &[SELECTION, VERSIONS, RUN, OUTPUT],
        common: &[
            PROFILE,
            FILTER,
            WITHOUT,
            ("--shard I/N", "Run one of N shards"),
            PIN,
            WORKERS,
            ("--cluster FILE", "Use an existing cluster, and start no broker"),
            JOBS,
            ("--fail-fast", "Start nothing after the first failure"),
            OUT,
            ("--baseline REPORT", "Report regressions against an earlier run"),
        ],
        examples: &[
            "run",
            "run --without pulsar --pin kafka=4.4.0 --out after",
            "run suites --filter 'property(redrive)' --workers java",
        ],
    },
    Page {
        command: "rerun",
        groups: &[VERSIONS, RUN, OUTPUT],
        common: &[WORKERS, JOBS, ("--keep", "Keep the containers and volumes"), OUT],
        examples: &["rerun ackproof-out --keep"],
    },
    Page {
        command: "bisect",
        groups: &[("Search", "good bad versions max-runs"), SELECTION, VERSIONS, RUN, OUTPUT],
        common: &[
            ("--good VERSION", "Start from this version, which passes"),
            ("--bad VERSION", "End at this version, which fails"),
            ("--versions LIST", "Search these, not the published releases"),
            PROFILE,
            FILTER,
            WORKERS,
            OUT,
        ],
        examples: &["bisect kafka-clients --good 4.1.2 --bad 4.3.1 failing.yaml"],
    },
    Page {
        command: "sweep",
        groups: &[("Sweep", "broker worker suite pattern cut filter"), VERSIONS, RUN, OUTPUT],
        common: &[
            BROKER,
            ("--worker DIR", "Test the worker in this directory"),
            ("--pattern NAME", "Override its processing pattern"),
            ("--cut", "Close its connection instead of killing it"),
            PIN,
            OUT,
        ],
        examples: &["sweep --broker pulsar --pattern ack-then-effect"],
    },
    Page {
        command: "plan",
        groups: &[SELECTION, VERSIONS, OUTPUT],
        common: &[PROFILE, FILTER, WITHOUT, PIN, WORKERS, ("--json", "Print the whole plan")],
        examples: &["plan --filter 'property(redrive) and broker(kafka)'"],
    },
    Page {
        command: "images",
        groups: &[("Images", "images boot lock"), SELECTION, VERSIONS],
        common: &[
            ("--images SOURCE", "Use auto, upstream or local images"),
            ("--boot", "Start the servers, and report their times"),
            ("--lock", "Write pins.lock for --locked"),
            PROFILE,
            WITHOUT,
            PIN,
        ],
        examples: &["images --without pulsar --boot"],
    },
    Page {
        command: "validate",
        groups: &[
            ("Files", "deny-warnings message-format rules workers"),
            ("Worker", "worker producer out"),
        ],
        common: &[
            ("--deny-warnings", "Treat warnings as errors"),
            ("--message-format FORMAT", "Print human, json or github diagnostics"),
            ("--rules", "List the validation rules"),
            ("--worker DIR", "Test this worker on real servers"),
        ],
        examples: &["validate suites", "validate --worker workers/example --producer rust"],
    },
    Page {
        command: "audit",
        groups: &[("Versions", "pin set clients against"), ("Output", "format out")],
        common: &[
            ("--pin NAME=VERSION", "Audit this version of a server or client"),
            ("--against OLD", "Compare with another checkout or version"),
            ("--format FORMAT", "Print text, markdown, json or junit"),
            ("--out DIR", "Also write the reports to this directory"),
        ],
        examples: &["audit --against ../main", "audit --pin confluent-kafka=2.16.2"],
    },
    Page {
        command: "diff",
        groups: &[("Comparison", "budget accept"), ("Output", "format")],
        common: &[
            ("--budget METRIC=LIMIT", "Limit how much a metric may grow"),
            ("--accept WHAT", "Allow suites, profile, seed or missing"),
            ("--format FORMAT", "Print text, markdown, json or junit"),
        ],
        examples: &["diff before after --budget deliveries=+20%"],
    },
    Page {
        command: "list",
        groups: &[("Scenarios", "profile contract"), ("Clients", "clients workers"), OUTPUT],
        common: &[
            PROFILE,
            ("--contract", "List the contract's clauses with their scenarios"),
            ("--clients", "List the client libraries and their versions"),
            ("--json", "Print the list as JSON"),
        ],
        examples: &["list --profile quick"],
    },
    Page {
        command: "init",
        groups: &[("Service", "compose service host-command pins"), ("Suite", "broker partitions")],
        common: &[
            ("--compose [FILE]", "Draft ./ackproof.yaml from a Compose file"),
            ("--service NAME", "Draft it for this service"),
            ("--host-command", "Draft it for a command on the host"),
            ("--pins", "Draft only ./pins.yaml"),
            BROKER,
            ("--partitions N", "Set the topic's partition count"),
        ],
        examples: &["init --compose", "init --host-command", "init suites --broker pulsar"],
    },
    small(
        "explain",
        &["explain killed-after-commit-payments", "explain blocking-retry", "explain ACK-3"],
    ),
    small("judge", &["judge ackproof-try/out"]),
    small("verify", &["verify evidence/conformance.yaml"]),
    small(
        "report",
        &[
            "report conformance evidence --implementation implementation.yaml",
            "report merge shard-1 shard-2",
        ],
    ),
    small("compare", &["compare java-run go-run"]),
    small("export", &["export pins"]),
    small("schema", &["schema service"]),
];
