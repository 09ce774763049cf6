//! The `probes` and the `reset` command of a service, which reach its stores outside PostgreSQL.

use super::program::ServiceSpec;

impl ServiceSpec {
    pub(crate) fn has_outside_store(&self) -> bool {
        !self.probes.is_empty() || !self.reset.is_empty()
    }

    /// The probes, and then the reset command, which is empty if there is none.
    pub(crate) fn store_commands(&self) -> impl Iterator<Item = &Vec<String>> {
        self.probes.values().chain([&self.reset])
    }

    pub(crate) fn store_commands_mut(&mut self) -> impl Iterator<Item = &mut Vec<String>> {
        self.probes.values_mut().chain([&mut self.reset])
    }

    /// Whether no setting mentions PostgreSQL, and its Compose file or else a probe confirms that.
    pub(crate) fn has_only_outside_stores(&self) -> bool {
        let mut texts = self.command.iter().chain(self.env.values());
        let mentions_postgres = !self.schema.is_empty()
            || !self.migrate.is_empty()
            || self.database_port.is_some()
            || self.database_name.is_some()
            || self.database_user.is_some()
            || texts.any(|text| text.contains("{database") || text.contains("{jdbc_url}"));
        let is_confirmed = match &self.compose {
            Some(compose) => compose.without_postgres,
            None => !self.probes.is_empty(),
        };
        is_confirmed && !mentions_postgres
    }

    /// Describes the first invalid probe. Its name is the first part of a selector in `ignore`.
    pub(super) fn probes_error(&self) -> Option<String> {
        let is_name_char = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
        for (name, command) in &self.probes {
            if name.is_empty() || !name.chars().all(is_name_char) {
                let fix = "use letters, digits, `_` and `-`";
                return Some(format!("invalid probe name `{name}`: {fix}"));
            }
            if command.first().is_none_or(|program| program.trim().is_empty()) {
                return Some(format!("the command of probe `{name}` is empty"));
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::suite::definition::program::tests::program;

    #[test]
    fn invalid_probes_and_placeholders_are_named() {
        for (keys, expected) in [
            (json!({"probes": {"a.b": ["cat"]}}), "invalid probe name `a.b`"),
            (json!({"probes": {"totals": []}}), "the command of probe `totals` is empty"),
            (json!({"probes": {"totals": ["cat", "{topik}"]}}), "unknown placeholder `{topik}`"),
            (json!({"reset": ["rm", "{topik}"]}), "unknown placeholder `{topik}`"),
        ] {
            let error = program(keys).validation_error(true).expect("an error");
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[test]
    fn any_mention_of_postgres_counts_as_its_use() {
        let probes = json!({"totals": ["cat"]});
        assert!(program(json!({"probes": probes})).has_only_outside_stores());
        let compose = json!({"files": [], "service": "app", "without_postgres": true});
        assert!(program(json!({"compose": compose})).has_only_outside_stores());
        for keys in [
            json!({}),
            json!({"probes": probes, "compose": {"files": [], "service": "app"}}),
            json!({"compose": compose, "env": {"DB": "{database}"}}),
            json!({"probes": probes, "schema": "schema.sql"}),
            json!({"probes": probes, "env": {"DB": "{database}"}}),
        ] {
            assert!(!program(keys).has_only_outside_stores());
        }
    }
}
