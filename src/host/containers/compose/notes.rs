//! The ways in which a test differs from `docker compose up`, which the user is told.

use crate::checks::spec::terminate::GRACE;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Note {
    /// A dependency is left out.
    #[error(
        "`{service}` is left out, because it uses {}; if the service needs it, remove that in a \
         second Compose file, with `!reset`",
        .features.join(", ")
    )]
    Unsupported { service: String, features: Vec<String> },
    /// A server starts without these keys.
    #[error("`{service}` starts without `{}`", .keys.join("`, `"))]
    Unprivileged { service: String, keys: Vec<String> },
    /// A dependency that only produces messages is left out.
    #[error(
        "`{service}` is left out, because its messages would mix with those of the test; to start \
         it, name it in the service's `links`"
    )]
    Producer { service: String },
    /// A PostgreSQL server is left out.
    #[error(
        "`{service}` is left out, because the service's PostgreSQL has a database of the same \
         name; if the service uses both, give each its own POSTGRES_DB"
    )]
    SameDatabase { service: String },
    #[error(
        "the migration `{service}` is not run; to run it, name its profile in COMPOSE_PROFILES"
    )]
    InactiveMigration { service: String },
    #[error("the migration `{service}` is not run, because `schema` or `migrate` replaces it")]
    ReplacedMigration { service: String },
    #[error("`{service}` runs only the migration at the start of its command")]
    MigrationOnly { service: String },
    #[error("cannot tell which topics `{service}` creates, so topics are created on first use")]
    UnknownTopics { service: String },
    #[error(
        "{file} is not applied, although `docker compose up` would apply it; add it as a second \
         Compose file"
    )]
    MissingOverride { file: String },
    /// A service under test has a longer `stop_grace_period` than it gets.
    #[error(
        "`{service}` is killed {} s after it is told to stop, before its `stop_grace_period` ends, \
         so the rest of a longer shutdown is not tested",
        GRACE.as_secs()
    )]
    ShorterGracePeriod { service: String },
    /// No host name leads to the broker, and the user passes no address.
    #[error(
        "no service is a broker, so yours can reach one only at $BROKER; add the Compose file with \
         the broker, or pass `{{broker}}` in a variable"
    )]
    NoBroker,
}
