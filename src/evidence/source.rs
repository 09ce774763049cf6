//! Loads a run's histories for judging, one at a time: from memory or disk, whole or in slices.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use super::slices::SlicedHistory;
use super::store::{is_compressed, is_large};
use super::{History, HistoryError};

/// Maps a unit id to its history file, or to the reason why that file cannot be used.
pub(crate) type HistoryFiles = BTreeMap<String, Result<PathBuf, UnusableHistory>>;

/// Why the history file `name` of a saved run cannot be used.
#[derive(Debug, Clone, thiserror::Error)]
pub enum UnusableHistory {
    #[error("{name} is missing or cannot be read")]
    Missing { name: String },
    #[error("{name} was changed after the run: its SHA-256 differs")]
    Changed { name: String },
    #[error("{name} is not a regular file in the output directory")]
    NotLocal { name: String },
    #[error("{name} is {error}")]
    TooLarge { name: String, error: Arc<std::io::Error> },
    #[error(transparent)]
    Invalid(Arc<HistoryError>),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadError {
    #[error(transparent)]
    Unusable(UnusableHistory),
    #[error(transparent)]
    History(#[from] HistoryError),
    #[error(transparent)]
    Decompression(#[from] std::io::Error),
    #[error(transparent)]
    Encoding(#[from] std::string::FromUtf8Error),
}

/// The histories of a run.
#[derive(Clone, Copy)]
pub enum HistorySource<'a> {
    Memory(&'a BTreeMap<String, Result<History, UnusableHistory>>),
    Disk(&'a HistoryFiles),
}

impl<'a> HistorySource<'a> {
    /// Returns `None` for a unit that never ran.
    pub(crate) fn load_whole(self, unit: &str) -> Option<Result<Cow<'a, History>, LoadError>> {
        let reason = match self {
            Self::Memory(histories) => match histories.get(unit)? {
                Ok(history) => return Some(Ok(Cow::Borrowed(history))),
                Err(reason) => reason,
            },
            Self::Disk(files) => match files.get(unit)? {
                Ok(path) => return Some(History::read(path).map(Cow::Owned).map_err(Into::into)),
                Err(reason) => reason,
            },
        };
        Some(Err(LoadError::Unusable(reason.clone())))
    }

    /// A history with at least the global records. `None` if the unit has no usable one.
    pub(crate) fn load_global(self, unit: &str) -> Option<Cow<'a, History>> {
        match self {
            Self::Memory(histories) => histories.get(unit)?.as_ref().ok().map(Cow::Borrowed),
            Self::Disk(files) => {
                let path = files.get(unit)?.as_ref().ok()?;
                History::read_global(path).ok().map(Cow::Owned)
            }
        }
    }

    pub(crate) fn unit_ids(self) -> Vec<&'a str> {
        match self {
            Self::Memory(histories) => histories.keys().map(String::as_str).collect(),
            Self::Disk(files) => files.keys().map(String::as_str).collect(),
        }
    }

    /// The unit's file, if it is large enough to be compressed.
    pub(crate) fn compressed_file(self, unit: &str) -> Option<&'a PathBuf> {
        let Self::Disk(files) = self else { return None };
        files.get(unit)?.as_ref().ok().filter(|path| is_compressed(path))
    }

    pub(crate) fn is_large(self, unit: &str) -> bool {
        self.compressed_file(unit).is_some_and(|path| is_large(path))
    }

    /// Loads a history in slices if that is allowed and possible, and otherwise whole.
    pub(crate) fn load(
        self,
        unit: &str,
        may_slice: bool,
    ) -> Option<Result<LoadedHistory<'a>, LoadError>> {
        match self.compressed_file(unit).filter(|_| may_slice).map(|path| SlicedHistory::read(path))
        {
            Some(Ok(Some(history))) => Some(Ok(LoadedHistory::Sliced(history))),
            Some(Err(error)) => Some(Err(error.into())),
            Some(Ok(None)) | None => Some(self.load_whole(unit)?.map(LoadedHistory::Whole)),
        }
    }
}

/// A loaded history. A whole one is treated as a single slice.
pub(crate) enum LoadedHistory<'a> {
    Whole(Cow<'a, History>),
    Sliced(SlicedHistory),
}

impl LoadedHistory<'_> {
    /// A history with at least the global records.
    pub(crate) fn global(&self) -> &History {
        match self {
            Self::Whole(history) => history,
            Self::Sliced(history) => history.global(),
        }
    }

    /// A history with at least the global records and those of these events.
    pub(crate) fn excerpt(&self, events: &[String]) -> Result<Cow<'_, History>, LoadError> {
        let events: BTreeSet<&str> = events.iter().map(String::as_str).collect();
        match self {
            Self::Whole(_) => Ok(Cow::Borrowed(self.global())),
            Self::Sliced(history) => history.excerpt(&events).map(Cow::Owned),
        }
    }

    /// Applies `examine` to each slice.
    pub(crate) fn map_slices<T: Send>(
        &self,
        examine: impl Fn(&History) -> T + Sync,
    ) -> Result<Vec<T>, LoadError> {
        match self {
            Self::Whole(_) => Ok(vec![examine(self.global())]),
            Self::Sliced(history) => history.map(examine),
        }
    }
}
