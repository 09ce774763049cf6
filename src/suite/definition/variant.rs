//! Workers with a chosen client version: each is a manifest of its own, ready to be built.
//! A manifest comes in; the same with its usual versions, and one for each other version, come out.
//! It must never leave a placeholder of a version open, nor mix two versions in one build.

use std::collections::BTreeSet;
#[cfg(feature = "servers")]
use std::path::Path;

use crate::names::BrokerKind;
#[cfg(feature = "servers")]
use crate::suite::manifest::Releases;
use crate::suite::manifest::{ClientManifest, Manifest, OtherVersion};
use crate::suite::problem::near;

/// What stands for the version of a client wherever its worker is built.
pub(in crate::suite) fn placeholder(client: &ClientManifest) -> String {
    format!("{{{}.version}}", client.library)
}

impl Manifest {
    /// The worker in each version that it can be built in. The first one has the usual versions and
    /// its own name; any other has one client alone, and the name says which.
    pub fn variants(&self) -> Vec<Self> {
        let mut variants = vec![self.filled()];
        for (broker, client) in &self.clients {
            variants.extend(client.others.iter().map(|other| self.variant(*broker, client, other)));
        }
        variants
    }

    /// The client with this library name or alias.
    pub(crate) fn client_named(&self, name: &str) -> Option<(BrokerKind, &ClientManifest)> {
        let (broker, client) = self.clients.iter().find(|(_, client)| client.is_named(name))?;
        Some((*broker, client))
    }

    /// The variant with this client version, if it is listed or in the supported range.
    #[cfg(feature = "servers")]
    pub(crate) fn pinned(&self, name: &str, version: &str, local: Option<&Path>) -> Option<Self> {
        let (broker, client) = self.client_named(name)?;
        if local.is_none() && client.version == version {
            return Some(self.filled());
        }
        let listed = client.others.iter().find(|other| other.version == version);
        let plain = OtherVersion { version: version.to_owned(), capabilities: None, lacks: None };
        let mut variant = self.variant(broker, client, listed.unwrap_or(&plain));
        if local.is_none() && listed.is_some() {
            return Some(variant);
        }
        let Self { inputs, lock_files, .. } = self.filled();
        let sources: BTreeSet<String> = inputs.into_iter().chain(lock_files).collect();
        let releases = variant.clients.get_mut(&broker)?.releases.as_mut()?;
        releases.sources = Some(sources.into_iter().collect());
        releases.local = local.map(Path::to_path_buf);
        if local.is_some() {
            variant.name.push_str("-local");
        }
        client.can_resolve(version).then_some(variant)
    }

    /// The client that must be resolved before this variant is built.
    #[cfg(feature = "servers")]
    pub(crate) fn unresolved(&self) -> Option<(&ClientManifest, &Releases)> {
        let mut all = self.clients.values().filter_map(|own| Some((own, own.releases.as_ref()?)));
        all.find(|(_, releases)| releases.sources.is_some())
    }

    /// Every text in which a version can be asked for.
    pub(in crate::suite) fn texts(&self) -> impl Iterator<Item = &String> {
        let Self { inputs, lock_files, build, image, run, clients, .. } = self;
        let resolve = clients.values().flat_map(|own| &own.releases).flat_map(|own| &own.resolve);
        let build = build.iter().flat_map(|build| {
            let commands = build.command.iter().chain(&build.warm_up);
            commands.chain(build.env.values()).chain([&build.artifact])
        });
        inputs.iter().chain(lock_files).chain(build).chain(image).chain(run).chain(resolve)
    }

    /// Words in braces that stand for nothing, each with the one that was meant: they would be
    /// handed on as they are. Others may be anything, a shell's for example.
    pub(in crate::suite) fn misspelt(&self) -> Vec<(String, String)> {
        let own = ["{target}", "{folder}", "{artifact}", "{temporary}"].map(str::to_owned);
        let versions = self.clients.values().map(placeholder);
        let known: BTreeSet<String> = own.into_iter().chain(versions).collect();
        let opened = self.texts().flat_map(|text| text.split('{').skip(1));
        let in_braces = opened.filter_map(|rest| Some(format!("{{{}}}", rest.split_once('}')?.0)));
        let unknown = in_braces.filter(|word| !known.contains(word));
        let meant = |word: &str| near(word, known.iter().map(String::as_str)).map(str::to_owned);
        unknown.filter_map(|word| meant(&word).map(|meant| (word, meant))).collect()
    }

    fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let Self { inputs, lock_files, build, image, run, clients, .. } = self;
        let releases = clients.values_mut().flat_map(|client| &mut client.releases);
        let resolve = releases.flat_map(|releases| &mut releases.resolve);
        let build = build.iter_mut().flat_map(|build| {
            let commands = build.command.iter_mut().chain(&mut build.warm_up);
            commands.chain(build.env.values_mut()).chain([&mut build.artifact])
        });
        inputs.iter_mut().chain(lock_files).chain(build).chain(image).chain(run).chain(resolve)
    }

    /// The same with the usual version wherever one is asked for.
    pub(in crate::suite) fn filled(&self) -> Self {
        let mut filled = self.clone();
        for client in self.clients.values() {
            let placeholder = placeholder(client);
            let fill = |text: &mut String| *text = text.replace(&placeholder, &client.version);
            filled.texts_mut().for_each(fill);
        }
        filled
    }

    fn variant(&self, broker: BrokerKind, client: &ClientManifest, other: &OtherVersion) -> Self {
        let mut chosen = client.clone();
        chosen.version.clone_from(&other.version);
        chosen.others.clear();
        if let Some(capabilities) = &other.capabilities {
            chosen.capabilities.clone_from(capabilities);
        }
        if let Some(lacks) = &other.lacks {
            chosen.lacks.clone_from(lacks);
        }
        chosen.apply_range_lacks();
        let mut variant = self.clone();
        variant.clients.insert(broker, chosen);
        let mut variant = variant.filled();
        // The others are built in with their usual versions, and are no reason to run them again.
        variant.clients.retain(|kind, _| *kind == broker);
        variant.name = format!("{}-{}-{}", self.name, client.library, other.version);
        variant.is_usual = false;
        variant
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::path::Path;

    use super::*;
    use crate::suite::manifest;

    #[test]
    fn each_version_is_a_worker_of_its_own() {
        let mut worker = manifest::load(Path::new("fixtures/suites/valid/worker.yaml")).unwrap();
        worker.clients.values_mut().for_each(|client| client.others.clear());
        let (broker, client) = worker.clients.iter_mut().next().unwrap();
        let (broker, library) = (*broker, client.library.clone());
        let usual = client.version.clone();
        client.others = vec![OtherVersion {
            version: "0.0.1".to_owned(),
            capabilities: Some(Vec::new()),
            lacks: None,
        }];
        worker.build.as_mut().unwrap().command = vec![format!("make-{{{library}.version}}")];
        let variants = worker.variants();
        assert_eq!(variants.len(), 2);
        let command = |worker: &Manifest| worker.build.clone().unwrap().command;
        assert_eq!(command(&variants[0]), [format!("make-{usual}")]);
        assert_eq!(variants[0].clients.len(), worker.clients.len());
        assert!(variants[0].is_usual && !variants[1].is_usual);
        assert_eq!(variants[1].name, format!("{}-{library}-0.0.1", worker.name));
        assert_eq!(command(&variants[1]), ["make-0.0.1"]);
        let only: Vec<_> = variants[1].clients.keys().collect();
        assert_eq!(only, [&broker]);
        assert!(variants[1].clients[&broker].capabilities.is_empty());
        assert_eq!(variants[1].clients[&broker].lacks, worker.clients[&broker].lacks);
    }
}
