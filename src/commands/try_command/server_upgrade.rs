//! The versions of `try --upgrade`, and the pins file that gives its suite their upgrade path.

mod shown_command;

use serde_json::json;

use self::shown_command::shown_command;
use super::ServiceTest;
use crate::commands::arguments::command_line;
use crate::commands::planning::defaults::DEFAULT_SET;
use crate::names::ServerKind;
use crate::reports::service::facts::UpgradeFacts;
use crate::suite;
use crate::suite::definition::pins::is_pin;
use crate::suite::definition::server_pin;
use crate::suite::loading::notation::strip_version_prefix;

pub(super) const PATHS_FILE: &str = "upgrade-path.yaml";

#[derive(Debug, Clone)]
pub(crate) struct ServerUpgrade {
    pub(super) server: ServerKind,
    from: String,
    /// The new version, which can name an image.
    to: String,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum UpgradeError {
    #[error("`{0}` is not a version")]
    InvalidVersion(String),
    #[error("there is no new version; pass --pin {0}=VERSION")]
    NoPin(ServerKind),
    #[error("that is also the new version; choose another with --pin {0}=VERSION")]
    SameVersion(ServerKind),
    #[error(
        "that is newer than the pinned version, but --upgrade names the old one; write \
         --pin {server}={newer} --upgrade {server}={older}"
    )]
    Downgrade { server: ServerKind, older: String, newer: String },
}

impl ServerUpgrade {
    pub(super) fn facts(&self) -> UpgradeFacts {
        UpgradeFacts {
            server: self.server,
            from: self.from.clone(),
            to: server_pin::version(&self.to).to_owned(),
            command: shown_command(&command_line()),
        }
    }

    pub(super) fn paths_file(&self) -> String {
        let Self { server, from, to } = self;
        let path = json!({"server": server, "from": from, "to": server_pin::version(to)});
        let mut text = format!("kind: pins\npaths:\n  - {path}\n");
        if let Some((version, image)) = server_pin::split_version_and_image(to) {
            let image = json!({"server": server, "version": version, "image": image});
            text.push_str(&format!("images:\n  - {image}\n"));
        }
        text
    }
}

impl ServiceTest {
    /// Pins the old version, so that the fault-free runs have it too. The pinned one is the target.
    pub(crate) fn start_on(&mut self, server: ServerKind, old: &str) -> Result<(), UpgradeError> {
        let prefix = format!("{server}=");
        let pins = &mut self.workspace.pins;
        let index = pins.iter().position(|pin| pin.starts_with(&prefix));
        let overridden = index.map(|index| pins.remove(index).split_off(prefix.len()));
        let new = overridden.or_else(|| self.saved_pin(server));
        let new = new.ok_or(UpgradeError::NoPin(server))?;
        let [old, new] = [old, &new].map(|pin| strip_version_prefix(pin).unwrap_or(pin));
        if let Some(invalid) = [old, new].into_iter().find(|pin| !is_pin(server_pin::version(pin)))
        {
            return Err(UpgradeError::InvalidVersion(invalid.to_owned()));
        }
        let from = server_pin::version(old).to_owned();
        if from == server_pin::version(new) {
            return Err(UpgradeError::SameVersion(server));
        }
        if server_pin::is_newer(server, old, new) {
            let (older, newer) = (new.to_owned(), old.to_owned());
            return Err(UpgradeError::Downgrade { server, older, newer });
        }
        self.workspace.pins.push(format!("{prefix}{old}"));
        self.service.upgrade = Some(ServerUpgrade { server, from, to: new.to_owned() });
        Ok(())
    }

    /// The same test, with fault-free runs on the version that the upgrade leads to.
    pub(super) fn on_new_version(&self) -> Option<Self> {
        let mut test = self.clone();
        let ServerUpgrade { server, to, .. } = self.service.upgrade.as_ref()?;
        let prefix = format!("{server}=");
        test.workspace.pins.retain(|pin| !pin.starts_with(&prefix));
        test.workspace.pins.push(format!("{prefix}{to}"));
        Some(test)
    }

    fn saved_pin(&self, server: ServerKind) -> Option<String> {
        let loaded = suite::load_texts(&[("pins.yaml", &self.workspace.pins_text().ok()?)]);
        let sets = &loaded.pins.first()?.file.sets;
        let set = sets.get(DEFAULT_SET).or_else(|| sets.values().next())?;
        Some(set.get(&server)?.value.clone())
    }
}
