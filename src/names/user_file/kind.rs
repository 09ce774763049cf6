//! The kinds of files that a user supplies, with the limits of each.

/// A row of the table in `docs/reference/input-files.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileKind {
    /// Completes "the limit for".
    pub(super) name: &'static str,
    pub(crate) max_bytes: u64,
    /// What to do about a larger file.
    pub(super) fix: &'static str,
    /// False if another process, or a later command such as `rerun`, opens the same path.
    pub(super) can_be_pipe: bool,
    /// Whether CRLF and a lone CR are read as LF. pip and Java end a line at each of them, whereas
    /// `str::lines` does not.
    pub(super) unifies_line_breaks: bool,
}

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;
const CHECK_PATH: &str = "check that this is the right file";

impl FileKind {
    pub(crate) const YAML: Self = Self::file("ackproof's YAML files", MIB, "split the file");
    pub(crate) const LOCK: Self = Self::file("a lock file", MIB, CHECK_PATH);
    pub(crate) const CLUSTER: Self = Self::file("a cluster file", MIB, CHECK_PATH);
    pub(crate) const CREDENTIAL: Self =
        Self::file("a password or token", MIB, CHECK_PATH).or_pipe();
    pub(crate) const CERTIFICATES: Self =
        Self::file("certificates", 16 * MIB, CHECK_PATH).or_pipe();
    pub(crate) const PATTERNS: Self = Self::file("redaction patterns", MIB, "use fewer patterns");
    pub(crate) const SERVER_CONFIG: Self =
        Self::file("a server configuration", 4 * MIB, CHECK_PATH).or_pipe();
    pub(crate) const CLIENT_CONFIG: Self =
        Self::file("a client configuration", MIB, "keep only the client options").or_pipe();
    pub(crate) const SAMPLES: Self =
        Self::file("samples", 64 * MIB, "export fewer messages").or_pipe();
    /// JSON escapes and Base64 make it larger than the export that it comes from.
    pub(crate) const SAVED_SAMPLES: Self =
        Self::file("saved samples", 256 * MIB, "keep fewer messages");
    pub(crate) const MESSAGE_SCHEMA: Self = Self::file("a message schema", 16 * MIB, CHECK_PATH);
    /// Each unit keeps it in memory.
    pub(crate) const SQL: Self =
        Self::file("a database schema", 256 * MIB, "leave out rows with `pg_dump --schema-only`");
    /// The generated suite repeats it for many scenarios.
    pub(crate) const RESPONSE_BODY: Self =
        Self::file("a response body", 16 * KIB, "serve it from a mock with --http-forward")
            .or_pipe();
    pub(crate) const CONFORMANCE: Self =
        Self::file("a conformance document", 16 * MIB, CHECK_PATH).or_pipe();
    pub(crate) const COMPOSE: Self = Self::file("a Compose file", 16 * MIB, CHECK_PATH);
    /// A uv.lock lists every wheel, which takes several KiB for each package.
    pub(crate) const DEPENDENCIES: Self =
        Self::file("a dependency file", 256 * MIB, CHECK_PATH).of_lines();
    /// Any other file of a project. It is only searched, so a caller skips one that it cannot read.
    pub(crate) const PROJECT_FILE: Self =
        Self::file("a project's other files", MIB, CHECK_PATH).of_lines();

    const fn file(name: &'static str, max_bytes: u64, fix: &'static str) -> Self {
        Self { name, max_bytes, fix, can_be_pipe: false, unifies_line_breaks: false }
    }

    const fn or_pipe(self) -> Self {
        Self { can_be_pipe: true, ..self }
    }

    const fn of_lines(self) -> Self {
        Self { unifies_line_breaks: true, ..self }
    }

    pub(super) fn describe_limit(self) -> String {
        if self.max_bytes < MIB {
            format!("{} KiB", self.max_bytes / KIB)
        } else {
            format!("{} MiB", self.max_bytes / MIB)
        }
    }
}
