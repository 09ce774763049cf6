//! The subcommands by task, for `ackproof --help`.

pub(super) struct Task {
    pub heading: &'static str,
    /// Whether `-h` has room for its summaries.
    pub is_main: bool,
    /// Each name with its summary.
    pub commands: &'static [(&'static str, &'static str)],
}

pub(super) const EXAMPLES: &[&str] =
    &["try --compose compose.yaml --service billing", "run --without pulsar --pin kafka=4.4.0"];

pub(super) const TASKS: &[Task] = &[
    Task {
        heading: "Test a service",
        is_main: true,
        commands: &[
            ("init", "Draft a service file, or create a starter suite"),
            ("try", "Crash-test your service at each of its requests"),
            ("chaos", "Inject overlapping faults, and shrink a failure"),
        ],
    },
    Task {
        heading: "Verify an upgrade",
        is_main: true,
        commands: &[
            ("audit", "List the known defects of your versions"),
            ("run", "Run suites on real servers and write reports"),
            ("diff", "Report regressions between two runs"),
            ("bisect", "Find the first release that fails a scenario"),
        ],
    },
    Task {
        heading: "Publish conformance",
        is_main: true,
        commands: &[
            ("report", "Write a conformance report, or merge shards"),
            ("verify", "Check that a report matches its evidence"),
        ],
    },
    Task {
        heading: "Examine results",
        is_main: false,
        commands: &[
            ("explain", "Explain a scenario, a risk or a keyword"),
            ("rerun", "Rerun the failed and inconclusive cells of a run"),
            ("judge", "Recompute a run's verdicts and rewrite its reports"),
            ("compare", "Compare how client libraries behave in the same scenarios"),
        ],
    },
    Task {
        heading: "Write suites",
        is_main: false,
        commands: &[
            ("list", "List scenarios, contract coverage or client libraries"),
            ("plan", "Show the cells and units of a run without running it"),
            ("validate", "Check suites, service files or a worker for errors"),
            ("sweep", "Kill a worker before and after each protocol frame"),
            ("export", "Copy the built-in suites, pins or a worker for editing"),
            ("schema", "Print the JSON Schema of a YAML file type"),
        ],
    },
    Task {
        heading: "Set up a machine",
        is_main: false,
        commands: &[
            ("doctor", "Check the container engine, toolchains and settings"),
            ("images", "Find, pull or build the images of the pinned servers"),
            ("clean", "Remove the containers, volumes and networks of earlier runs"),
            ("completions", "Print a shell completion script"),
        ],
    },
];
