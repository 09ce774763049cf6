//! Why a Compose project cannot be read, or cannot be tested.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::names::user_file::ReadError;

/// Compose's output is redacted before it is stored here.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ComposeError {
    #[error(
        "neither `docker compose` nor `docker-compose` works: install Docker Compose 2 or newer"
    )]
    NotInstalled,
    #[error("Compose file `{0}` not found")]
    NoFile(PathBuf),
    #[error(transparent)]
    Unreadable(#[from] ReadError),
    #[error("cannot run Compose: {0}")]
    Spawn(#[from] std::io::Error),
    #[error("`docker compose config` failed: {0}")]
    Config(String),
    #[error("cannot read the output of `docker compose config`: {0}")]
    Output(String),
    #[error("the Compose file has no service `{name}`: use one of {known}{}", clauses(.profiles))]
    NoService { name: String, known: String, profiles: BTreeMap<String, String> },
    #[error("`{0}` is a broker or a database: name the consumer instead")]
    NotAConsumer(String),
    #[error("the Dockerfile of Compose service `{0}` is missing: {1}")]
    NoDockerfile(String, PathBuf),
    #[error(
        "unsupported Compose features: {}; remove them in a second Compose file, with `!reset`",
        .0.join("; ")
    )]
    Unsupported(Vec<String>),
    #[error("the Compose file has no PostgreSQL")]
    NoDatabase,
    #[error("in the Compose file, {0}")]
    DatabaseNames(String),
    #[error(
        "unsupported Compose feature: the service uses several PostgreSQL servers ({0}, {1}) with \
         the same database name; give each its own POSTGRES_DB"
    )]
    SameDatabase(String, String),
}

fn clauses(invalid_profiles: &BTreeMap<String, String>) -> String {
    let clause = |(profile, problem)| format!("; for profile `{profile}`, {problem}");
    invalid_profiles.iter().map(clause).collect()
}
