//! The reasons why a service starts as written in spite of `fast-start`.

use std::io;
use std::path::{Path, PathBuf};

use crate::host::env::EnvError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum FastStartError {
    #[error("it needs a command on the host, and the service runs in a container")]
    InContainer,
    #[error("it needs a command of the form `java [OPTION]... -jar FILE`")]
    NoJarCommand,
    #[error("the service has its own JVM option `{0}...`, which takes precedence")]
    OwnOption(&'static str),
    #[error("the JVM does not list its classes; use a HotSpot JVM of Java 11 or newer")]
    NoClassList,
    #[error("{} changed while it was extracted", .0.display())]
    JarChanged(PathBuf),
    #[error("the preparation took over half of the time for a scenario; raise --timeout")]
    TimedOut,
    #[error("cannot use {}: {source}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Tool(#[from] EnvError),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
}

impl FastStartError {
    pub(crate) fn at(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::File { path: path.to_owned(), source }
    }
}
