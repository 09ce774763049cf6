//! The layer order, limits and names that the tidy rules enforce.

/// The layers, lowest first: the top-level modules, and those of their parts that have an order of
/// their own. A layer may depend only on those before it.
pub const LAYERS: &[&str] = &[
    "names::manual",
    "names::erased",
    "names::user_file",
    "names",
    "wire",
    "evidence",
    "checks::completion",
    "checks::spec",
    "checks",
    "suite",
    "defects",
    "plan",
    "plan::crash",
    "verdict",
    "reports",
    "saved",
    "host::wait",
    "host::env",
    "host::process",
    "host::containers",
    "host",
    "dependencies",
    "servers::proxy",
    "servers::brokers",
    "servers::effects",
    "servers::stores",
    "servers",
    "run",
    "commands",
    "internals",
    "lib",
    "main",
];

/// The highest pure layer. The output of the pure layers depends only on their input, so that a
/// saved run can be judged again.
pub const LAST_PURE_LAYER: &str = "saved";

/// The layers below it that are not pure, because they read the files of a user or the project.
pub const FILE_READERS: [&str; 2] = ["names::manual", "names::user_file"];

/// The only file of a pure module that may read the clock, because it timestamps each record.
pub const RECORDER: &str = "src/evidence/recorder.rs";

/// Names that no pure module may use.
pub const IMPURE_NAMES: [&str; 11] = [
    "tokio",
    "async_trait",
    "bollard",
    "testcontainers",
    "sqlx",
    "rdkafka",
    "reqwest",
    "nix",
    "rustix",
    "Instant",
    "SystemTime",
];

/// Paths that no pure module may use.
pub const IMPURE_PATHS: [&str; 5] =
    ["std::net", "std::process", "std::thread", "std::time::Instant", "std::time::SystemTime"];

/// Each replaceable library, and the path prefixes of the files that may use it.
pub const CONFINED_LIBRARIES: &[(&str, &[&str])] = &[
    ("serde_saphyr", &["src/suite/"]),
    ("granit_parser", &["src/suite/loading/expand/"]),
    ("annotate_snippets", &["src/suite/"]),
    ("quick_junit", &["src/reports/junit.rs"]),
    ("indicatif", &["src/reports/progress.rs", "src/reports/progress/tests.rs"]),
    ("maud", &["src/reports/html/"]),
    ("sqlx", &["src/servers/effects/postgres/", "src/servers/stores/mysql/"]),
    ("redis", &["src/servers/stores/"]),
    ("testcontainers", &["src/host/containers/"]),
    ("bollard", &["src/host/containers/", "src/host/env/docker", "src/host/process/container"]),
    ("hyper", &["src/servers/effects/http/"]),
    ("rdkafka", &["src/servers/brokers/kafka"]),
    ("pep440_rs", &["src/dependencies/formats/python.rs"]),
    ("gomod_parser", &["src/dependencies/formats/go.rs"]),
    ("toml", &["src/dependencies/formats/"]),
];

pub const MAX_FILE_LINES: usize = 500;
pub const MAX_FUNCTION_LINES: usize = 70;
pub const MAX_COLUMNS: usize = 100;

/// Forbidden file and directory names.
pub const VAGUE_NAMES: [&str; 9] =
    ["utils", "util", "manager", "managers", "helper", "helpers", "common", "misc", "stuff"];

/// Generated files, which may name registries.
pub const LOCK_FILES: [&str; 3] = ["Cargo.lock", "package-lock.json", "go.sum"];

/// Registry addresses belong in the user's settings. `concat!` keeps them out of this file's text.
pub const REGISTRY_HOSTS: [&str; 13] = [
    concat!("docker", ".io/"),
    concat!("ghcr", ".io"),
    concat!("quay", ".io"),
    concat!("gcr", ".io"),
    concat!("public.ecr", ".aws"),
    concat!("index.crates", ".io"),
    concat!("static.crates", ".io"),
    concat!("repo1.maven", ".org"),
    concat!("repo.maven", ".apache.org"),
    concat!("registry.npmjs", ".org"),
    concat!("pypi", ".org"),
    concat!("pythonhosted", ".org"),
    concat!("proxy.golang", ".org"),
];

/// Absolute paths that exist only on one development machine.
pub const MACHINE_PATHS: [&str; 2] = [concat!("/", "work/"), concat!("/tmp", "/w/")];
