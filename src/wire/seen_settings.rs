//! Collects the distinct settings of the client on one connection.

use crate::names::client_setting::ClientSetting;

/// A real client has a few dozen.
const MAX_SETTINGS: usize = 128;

#[derive(Debug, Default)]
pub(super) struct SeenSettings {
    settings: Vec<ClientSetting>,
    /// How many of them `take_new` has returned.
    taken: usize,
}

impl SeenSettings {
    pub(super) fn note(&mut self, setting: ClientSetting) {
        if self.settings.len() < MAX_SETTINGS && !self.settings.contains(&setting) {
            self.settings.push(setting);
        }
    }

    pub(super) fn has_software(&self) -> bool {
        self.settings.iter().any(|setting| matches!(setting, ClientSetting::Software(_)))
    }

    pub(super) fn take_new(&mut self) -> Vec<ClientSetting> {
        let start = std::mem::replace(&mut self.taken, self.settings.len());
        self.settings[start..].to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_setting_is_returned_once_up_to_a_limit() {
        let mut seen = SeenSettings::default();
        seen.note(ClientSetting::ProtocolVersion(0));
        assert_eq!(seen.take_new(), [ClientSetting::ProtocolVersion(0)]);
        seen.note(ClientSetting::ProtocolVersion(0));
        assert!(seen.take_new().is_empty());
        for version in 1..1000 {
            seen.note(ClientSetting::ProtocolVersion(version));
        }
        assert_eq!(seen.take_new().len(), MAX_SETTINGS - 1);
    }
}
