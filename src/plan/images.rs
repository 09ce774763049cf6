//! Reads the custom container images in pins files and `--pin` values, and assigns them to the
//! servers of a plan.

use std::collections::BTreeMap;

use super::unit::UnitTarget;
use super::{Plan, Request, ServerKey};
use crate::names::{BrokerKind, ServerKind};
use crate::suite::LoadedFiles;
use crate::suite::definition::manifest::MissingCapability;
use crate::suite::definition::model::Topology;
use crate::suite::definition::pins::ServerImage;
use crate::suite::definition::server_pin::{self, IMAGE_HELP};
use crate::suite::loading::problem::{Problem, ProblemDetails};
use crate::suite::validation::rule::Rule;

/// Visits the command and the environment variables of each image in a plan.
pub(crate) fn visit_image_commands(
    plan: &mut Plan,
    mut visit: impl FnMut(&mut [String], &mut BTreeMap<String, String>),
) {
    for image in servers(plan).flat_map(|key| key.images.values_mut()) {
        visit(image.command.as_deref_mut().unwrap_or_default(), &mut image.env);
    }
}

/// Reduces a `--pin` value, which may name an image, to `NAME=VERSION`.
pub(super) fn without_image(text: &str) -> String {
    match text.split_once('=') {
        Some((name, pin)) => format!("{name}={}", server_pin::version(pin)),
        None => text.to_owned(),
    }
}

fn servers(plan: &mut Plan) -> impl Iterator<Item = &mut ServerKey> {
    plan.units.iter_mut().flat_map(|unit| [&mut unit.server, &mut unit.database])
}

/// Images by server and version.
#[derive(Default)]
pub(super) struct Images(BTreeMap<(ServerKind, String), ServerImage>);

impl Images {
    /// Collects the images of the pins files and of `--pin`. Also returns the request with plain
    /// versions in place of images.
    pub(super) fn read(
        loaded: &LoadedFiles,
        request: &Request,
    ) -> Result<(Self, Request), Vec<Problem>> {
        let mut images = Self::default();
        let files = || loaded.pins.iter().map(|pins| &pins.file);
        for image in files().flat_map(|file| &file.images) {
            let earlier = images.0.insert((image.server, image.version.clone()), image.clone());
            if earlier.is_some_and(|earlier| earlier != *image) {
                return Err(conflicting_images(image.server, &image.version));
            }
        }

        let sets = files().flat_map(|file| &file.sets);
        let selected =
            sets.filter(|(name, _)| request.sets.contains(name)).flat_map(|(_, set)| set);
        let mut pins: Vec<_> =
            selected.map(|(server, pin)| (*server, pin.value.as_str())).collect();
        let mut plain_request = request.clone();
        for (text, rewritten) in request.overrides.iter().zip(&mut plain_request.overrides) {
            let Some((name, pin)) = text.split_once('=') else { continue };
            let Ok(server) = serde_json::from_value::<ServerKind>(name.into()) else { continue };
            if server_pin::looks_like_image(pin)
                && server_pin::split_version_and_image(pin).is_none()
            {
                let message = format!("`{pin}` is not a valid image with a version");
                let diagnostic = ProblemDetails::new(message).help(IMAGE_HELP.to_owned());
                let span = name.len() + 1..text.len();
                return Err(vec![Problem::at(Rule::BadImage, "--pin", text, span, diagnostic)]);
            }
            pins.retain(|(pinned_server, _)| *pinned_server != server);
            pins.push((server, pin));
            *rewritten = without_image(text);
        }

        let mut seen = BTreeMap::new();
        for (server, pin) in pins {
            let version = server_pin::version(pin);
            if seen.insert((server, version), pin).is_some_and(|earlier| earlier != pin) {
                return Err(conflicting_images(server, version));
            }
            if let Some((_, name)) = server_pin::split_version_and_image(pin) {
                let entry = images.0.entry((server, version.to_owned()));
                let entry = entry.and_modify(|described| name.clone_into(&mut described.image));
                entry.or_insert_with(|| ServerImage::with_upstream_layout(server, version, name));
            }
        }
        Ok((images, plain_request))
    }

    /// Each role of a Pulsar cluster has its own command and port, so an image that replaces those
    /// can run only as a standalone server.
    pub(super) fn missing_cluster(
        &self,
        target: &UnitTarget,
        topology: &Topology,
    ) -> Option<MissingCapability> {
        if target.broker != BrokerKind::Pulsar || topology.nodes == 1 {
            return None;
        }
        let pins = std::iter::once(&target.server_pin);
        let pins = pins.chain(target.upgrade_version(ServerKind::Pulsar));
        let mut images = pins.filter_map(|pin| self.0.get(&(ServerKind::Pulsar, pin.clone())));
        let image = images.find(|image| image.command.is_some() || image.ports.is_some())?;
        Some(MissingCapability {
            capability: String::from("cluster"),
            reason: format!("image {} has its own `command` or `ports`", image.image),
            url: String::from("docs/running/images.md"),
        })
    }

    pub(super) fn attach(&self, mut plan: Plan) -> Plan {
        for key in servers(&mut plan) {
            for pin in std::iter::once(&key.pin).chain(&key.then) {
                if let Some(image) = self.0.get(&(key.kind, pin.clone())) {
                    key.images.insert(pin.clone(), image.clone());
                }
            }
        }
        plan
    }
}

/// Cell ids contain only the version, so one of the two images would go untested.
fn conflicting_images(server: ServerKind, version: &str) -> Vec<Problem> {
    let numbers = version.split('-').next().unwrap_or(version);
    let diagnostic =
        ProblemDetails::new(format!("{server} {version} is pinned to two different images"))
            .help(format!("give each image its own label, such as `{numbers}-acme`"));
    vec![Problem::in_request(Rule::BadPin, diagnostic)]
}
