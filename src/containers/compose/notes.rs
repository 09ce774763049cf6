//! The ways in which a test differs from `docker compose up`, which the user is told.

use std::fmt;

use crate::spec::terminate::GRACE;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Note {
    /// A dependency is left out.
    Unsupported {
        service: String,
        features: Vec<String>,
    },
    /// A server starts without these keys.
    Unprivileged {
        service: String,
        keys: Vec<String>,
    },
    /// A dependency that only produces messages is left out.
    Producer {
        service: String,
    },
    /// A PostgreSQL server is left out.
    SameDatabase {
        service: String,
    },
    InactiveMigration {
        service: String,
    },
    MigrationOnly {
        service: String,
    },
    UnknownTopics {
        service: String,
    },
    MissingOverride {
        file: String,
    },
    /// A service under test has a longer `stop_grace_period` than it gets.
    ShorterGracePeriod {
        service: String,
    },
    /// No host name leads to the broker, and the user passes no address.
    NoBroker,
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unsupported { service, features } => write!(
                f,
                "`{service}` is left out, because it uses {}; if the service needs it, remove that \
                 in a second Compose file, with `!reset`",
                features.join(", ")
            ),
            Self::Unprivileged { service, keys } => {
                write!(f, "`{service}` starts without `{}`", keys.join("`, `"))
            }
            Self::Producer { service } => write!(
                f,
                "`{service}` is left out, because its messages would mix with those of the test; \
                 to start it, name it in the service's `links`"
            ),
            Self::SameDatabase { service } => write!(
                f,
                "`{service}` is left out, because the service's PostgreSQL has a database of the \
                 same name; if the service uses both, give each its own POSTGRES_DB"
            ),
            Self::InactiveMigration { service } => write!(
                f,
                "the migration `{service}` is not run; to run it, name its profile in \
                 COMPOSE_PROFILES"
            ),
            Self::MigrationOnly { service } => {
                write!(f, "`{service}` runs only the migration at the start of its command")
            }
            Self::UnknownTopics { service } => write!(
                f,
                "cannot tell which topics `{service}` creates, so topics are created on first use"
            ),
            Self::MissingOverride { file } => write!(
                f,
                "{file} is not applied, although `docker compose up` would apply it; add it as a \
                 second Compose file"
            ),
            Self::ShorterGracePeriod { service } => write!(
                f,
                "`{service}` is killed {} s after it is told to stop, before its \
                 `stop_grace_period` ends, so the rest of a longer shutdown is not tested",
                GRACE.as_secs()
            ),
            Self::NoBroker => f.write_str(
                "no service is a broker, so yours can reach one only at $BROKER; add the Compose \
                 file with the broker, or pass `{broker}` in a variable",
            ),
        }
    }
}
