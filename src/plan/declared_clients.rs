//! The clients that the dependency files of both checkouts name under `try --against`.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::names::release::Release;

/// A client whose version a dependency file decides.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DeclaredClient {
    /// Relative to its checkout.
    pub(crate) file: String,
    pub(crate) release: Release,
    /// The native library that it ships, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) bundled: Option<Release>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeclaredClients {
    pub(crate) old: Vec<DeclaredClient>,
    pub(crate) new: Vec<DeclaredClient>,
}

/// One client, of which the checkouts name different versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ClientChange {
    pub(crate) old: DeclaredClient,
    pub(crate) new: DeclaredClient,
}

impl DeclaredClient {
    fn has_versions_of(&self, other: &Self) -> bool {
        self.release == other.release && self.bundled == other.bundled
    }

    pub(crate) fn is_in_subfolder(&self) -> bool {
        self.file.contains('/')
    }
}

impl DeclaredClients {
    pub(crate) fn is_empty(&self) -> bool {
        self.old.is_empty() && self.new.is_empty()
    }

    pub(crate) fn unchanged(&self) -> impl Iterator<Item = &DeclaredClient> {
        self.new.iter().filter(|client| self.old.contains(client))
    }

    /// Each once, with the file that is nearest to the root. A client can move to another file.
    pub(crate) fn changes(&self) -> Vec<ClientChange> {
        let mut added = Vec::from_iter(self.new.iter().filter(|one| !self.old.contains(one)));
        added.sort_by_key(|client| client.file.matches('/').count());
        let mut changes: Vec<ClientChange> = Vec::new();
        for new in added {
            let removed = self.old.iter().filter(|old| !self.new.contains(old));
            let same_product = removed.filter(|old| old.release.product == new.release.product);
            let closest =
                same_product.max_by_key(|old| (old.file == new.file, old.has_versions_of(new)));
            let Some(old) = closest.filter(|old| !old.has_versions_of(new)) else { continue };
            let is_listed = |known: &ClientChange| {
                known.old.has_versions_of(old) && known.new.has_versions_of(new)
            };
            if !changes.iter().any(is_listed) {
                changes.push(ClientChange { old: old.clone(), new: new.clone() });
            }
        }
        changes
    }
}

/// `requirements.txt changes aiokafka 0.14.0 → 0.15.0`
impl fmt::Display for ClientChange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { old, new } = self;
        let (old_release, new_release) = match (&old.bundled, &new.bundled) {
            (Some(old_native), Some(new_native)) if old.release == new.release => {
                (old_native, new_native)
            }
            _ => (&old.release, &new.release),
        };
        write!(formatter, "{} changes {old_release} → {}", new.file, new_release.version)
    }
}
