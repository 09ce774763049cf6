//! Derives one manifest (a variant) per client version from a worker manifest, by filling in its
//! `{LIBRARY.version}` placeholders. Two versions of a library therefore never share a build.

use std::collections::BTreeSet;
use std::path::Path;

use crate::names::BrokerKind;
use crate::suite::definition::manifest::{
    ClientManifest, ClientReleases, OtherVersion, WorkerManifest,
};
use crate::suite::loading::problem::closest_match;

pub(super) fn version_placeholder(client: &ClientManifest) -> String {
    format!("{{{}.version}}", client.library)
}

impl WorkerManifest {
    /// One manifest per listed client version. The first has the default versions and the worker's
    /// name. Each of the others has a single client, whose version is appended to the name.
    pub fn variants(&self) -> Vec<Self> {
        let mut variants = vec![self.with_versions_filled()];
        for (broker, client) in &self.clients {
            let others = client.others.iter();
            variants.extend(others.map(|version| self.variant(*broker, client, version)));
        }
        variants
    }

    /// The client with this library name or alias.
    pub(crate) fn client_named(&self, name: &str) -> Option<(BrokerKind, &ClientManifest)> {
        let (broker, client) = self.clients.iter().find(|(_, client)| client.is_named(name))?;
        Some((*broker, client))
    }

    /// The variant with this client version, if it is listed or in the supported range.
    pub(crate) fn pinned_variant(
        &self,
        name: &str,
        version: &str,
        local: Option<&Path>,
    ) -> Option<Self> {
        let (broker, client) = self.client_named(name)?;
        if local.is_none() && client.version == version {
            return Some(self.with_versions_filled());
        }
        let listed = client.others.iter().find(|listed| listed.version == version);
        let unlisted =
            OtherVersion { version: version.to_owned(), capabilities: None, lacks: None };
        let mut variant = self.variant(broker, client, listed.unwrap_or(&unlisted));
        if local.is_none() && listed.is_some() {
            return Some(variant);
        }
        let Self { inputs, lock_files, .. } = self.with_versions_filled();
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
    pub(crate) fn unresolved_client(&self) -> Option<(&ClientManifest, &ClientReleases)> {
        self.clients.values().find_map(|client| {
            let releases = client.releases.as_ref()?;
            releases.sources.is_some().then_some((client, releases))
        })
    }

    /// Every string of the manifest that may contain placeholders.
    pub(super) fn templates(&self) -> impl Iterator<Item = &String> {
        let Self { inputs, lock_files, build, image, run, clients, .. } = self;
        let releases = clients.values().flat_map(|client| &client.releases);
        let resolve = releases.flat_map(|releases| &releases.resolve);
        let build = build.iter().flat_map(|build| {
            let commands = build.command.iter().chain(&build.warm_up);
            commands.chain(build.env.values()).chain([&build.artifact])
        });
        inputs.iter().chain(lock_files).chain(build).chain(image).chain(run).chain(resolve)
    }

    fn templates_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let Self { inputs, lock_files, build, image, run, clients, .. } = self;
        let releases = clients.values_mut().flat_map(|client| &mut client.releases);
        let resolve = releases.flat_map(|releases| &mut releases.resolve);
        let build = build.iter_mut().flat_map(|build| {
            let commands = build.command.iter_mut().chain(&mut build.warm_up);
            commands.chain(build.env.values_mut()).chain([&mut build.artifact])
        });
        inputs.iter_mut().chain(lock_files).chain(build).chain(image).chain(run).chain(resolve)
    }

    /// Each misspelt placeholder, which would not be substituted, with its likely spelling. Other
    /// text in braces is allowed, because it may be for a shell.
    pub(super) fn misspelt_placeholders(&self) -> Vec<(String, String)> {
        let paths = ["{target}", "{folder}", "{artifact}", "{temporary}"].map(str::to_owned);
        let versions = self.clients.values().map(version_placeholder);
        let known: BTreeSet<String> = paths.into_iter().chain(versions).collect();
        let mut misspelt = Vec::new();
        for after_brace in self.templates().flat_map(|template| template.split('{').skip(1)) {
            let Some((name, _)) = after_brace.split_once('}') else { continue };
            let placeholder = format!("{{{name}}}");
            if !known.contains(&placeholder)
                && let Some(suggestion) =
                    closest_match(&placeholder, known.iter().map(String::as_str))
            {
                misspelt.push((placeholder, suggestion.to_owned()));
            }
        }
        misspelt
    }

    /// A copy in which each version placeholder is replaced with that client's `version`.
    pub(super) fn with_versions_filled(&self) -> Self {
        let mut manifest = self.clone();
        for client in self.clients.values() {
            let placeholder = version_placeholder(client);
            for template in manifest.templates_mut() {
                *template = template.replace(&placeholder, &client.version);
            }
        }
        manifest
    }

    fn variant(&self, broker: BrokerKind, client: &ClientManifest, target: &OtherVersion) -> Self {
        let mut variant_client = client.clone();
        variant_client.version.clone_from(&target.version);
        variant_client.others.clear();
        if let Some(capabilities) = &target.capabilities {
            variant_client.capabilities.clone_from(capabilities);
        }
        if let Some(lacks) = &target.lacks {
            variant_client.lacks.clone_from(lacks);
        }
        variant_client.remove_missing_capabilities();
        let mut variant = self.clone();
        variant.clients.insert(broker, variant_client);
        let mut variant = variant.with_versions_filled();
        // The other clients are built in at their default versions, which need no second run.
        variant.clients.retain(|client_broker, _| *client_broker == broker);
        variant.name = format!("{}-{}-{}", self.name, client.library, target.version);
        variant.is_usual = false;
        variant
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::suite::definition::manifest;

    #[test]
    fn each_client_version_gets_its_own_manifest() {
        let mut worker = manifest::load(Path::new("fixtures/suites/valid/worker.yaml")).unwrap();
        worker.clients.values_mut().for_each(|client| client.others.clear());
        let (broker, client) = worker.clients.iter_mut().next().unwrap();
        let broker = *broker;
        let library = client.library.clone();
        let default_version = client.version.clone();
        client.others = vec![OtherVersion {
            version: "0.0.1".to_owned(),
            capabilities: Some(Vec::new()),
            lacks: None,
        }];
        worker.build.as_mut().unwrap().command = vec![format!("make-{{{library}.version}}")];
        let variants = worker.variants();
        assert_eq!(variants.len(), 2);
        let command = |worker: &WorkerManifest| worker.build.clone().unwrap().command;
        assert_eq!(command(&variants[0]), [format!("make-{default_version}")]);
        assert_eq!(variants[0].clients.len(), worker.clients.len());
        assert!(variants[0].is_usual && !variants[1].is_usual);
        assert_eq!(variants[1].name, format!("{}-{library}-0.0.1", worker.name));
        assert_eq!(command(&variants[1]), ["make-0.0.1"]);
        let brokers: Vec<_> = variants[1].clients.keys().collect();
        assert_eq!(brokers, [&broker]);
        assert!(variants[1].clients[&broker].capabilities.is_empty());
        assert_eq!(variants[1].clients[&broker].lacks, worker.clients[&broker].lacks);
    }
}
