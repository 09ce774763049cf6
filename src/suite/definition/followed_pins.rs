//! Pins that name the file which decides their version. The loader keeps only the reference, and
//! `commands::planning::followed_pins` reads the file.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_saphyr::Spanned;

use crate::names::ServerKind;

/// The sections of a pins file whose pins can follow a file.
pub(in crate::suite) const SECTIONS: [&str; 2] = ["sets", "clients"];

/// The references of a pins file, by set. Resolving one adds its version to the file's own set.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct FollowedPins {
    pub(crate) sets: BTreeMap<String, BTreeMap<ServerKind, ComposeReference>>,
    pub(crate) clients: BTreeMap<String, BTreeMap<String, FileReference>>,
}

/// A service of a Compose file, whose image decides a server's version.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ComposeReference {
    pub(crate) file: Spanned<String>,
    pub(crate) service: Option<String>,
}

/// A dependency file, which decides a client's version.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FileReference {
    pub(crate) file: Spanned<String>,
}

/// A resolved version, with the position of the reference that gave it.
pub(crate) fn pin_at(file: &Spanned<String>, version: String) -> Spanned<String> {
    Spanned::new(version, file.referenced, file.defined)
}

impl FollowedPins {
    pub(crate) fn servers_of(&self, set: &str) -> impl Iterator<Item = ServerKind> {
        self.sets.get(set).into_iter().flat_map(BTreeMap::keys).copied()
    }

    pub(crate) fn libraries_of(&self, set: &str) -> impl Iterator<Item = &String> {
        self.clients.get(set).into_iter().flat_map(BTreeMap::keys)
    }
}
