//! The variables that every program gets, unless its `unset_env` turns them off.

use std::collections::BTreeMap;

use super::program::ServiceSpec;

const ALL: &str = "all";
const DEFAULT_VARIABLES: [(&str, &str); 11] = [
    ("BROKER", "{broker}"),
    ("TOPIC", "{topic}"),
    ("GROUP", "{group}"),
    ("DLQ", "{dlq}"),
    ("DATABASE_URL", "{database}"),
    ("PGHOST", "{database_host}"),
    ("PGPORT", "{database_port}"),
    ("PGDATABASE", "{database_name}"),
    ("PGUSER", "{database_user}"),
    ("PGPASSWORD", "{database_password}"),
    // Go's lib/pq requires TLS by default. Not every driver accepts `sslmode` in the URL.
    ("PGSSLMODE", "disable"),
];

impl ServiceSpec {
    /// The variable that gets start-up options in addition to the user's own, which it keeps if it
    /// is turned off.
    pub(crate) const JVM_VARIABLE: &'static str = "JAVA_TOOL_OPTIONS";

    /// The values that `unset_env` takes.
    pub(crate) fn unset_env_keywords() -> impl Iterator<Item = &'static str> {
        DEFAULT_VARIABLES.into_iter().map(|(name, _)| name).chain([Self::JVM_VARIABLE, ALL])
    }

    fn unsets(&self, name: &str) -> bool {
        self.unset_env.iter().any(|unset| unset == name || unset == ALL)
    }

    pub(crate) fn takes_jvm_options(&self) -> bool {
        !self.unsets(Self::JVM_VARIABLE)
    }

    /// Their values are templates.
    pub(crate) fn default_variables(&self) -> BTreeMap<String, String> {
        let mut env = BTreeMap::new();
        env.extend(DEFAULT_VARIABLES.map(|(name, value)| (name.to_owned(), value.to_owned())));
        env.extend(self.database_user.clone().map(|user| (String::from("PGUSER"), user)));
        env.retain(|name: &String, _| !self.unsets(name));
        env
    }

    /// The default variables that are turned off, and that `env` does not set either.
    pub(crate) fn unset_variables(&self) -> impl Iterator<Item = &'static str> {
        let names = DEFAULT_VARIABLES.into_iter().map(|(name, _)| name);
        names.filter(move |name| self.unsets(name) && !self.env.contains_key(*name))
    }

    pub(super) fn unset_env_error(&self) -> Option<String> {
        let known = Vec::from_iter(Self::unset_env_keywords());
        let name = self.unset_env.iter().find(|name| !known.contains(&name.as_str()))?;
        Some(format!(
            "`{name}` in `unset_env` is no default variable: expected {}",
            known.join(", ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::suite::definition::program::tests::program;

    #[test]
    fn only_the_named_variables_are_turned_off() {
        let env =
            program(json!({"unset_env": ["TOPIC"], "database_user": "app"})).default_variables();
        assert!(!env.contains_key("TOPIC"));
        assert_eq!((env["GROUP"].as_str(), env["PGUSER"].as_str()), ("{group}", "app"));
    }

    #[test]
    fn all_leaves_only_the_variables_of_env() {
        let program = program(json!({"unset_env": ["all"], "env": {"BROKER": "{broker}"}}));
        assert!(program.default_variables().is_empty());
        let unset = Vec::from_iter(program.unset_variables());
        assert!(unset.contains(&"DATABASE_URL") && !unset.contains(&"BROKER"), "{unset:?}");
    }

    #[test]
    fn turning_the_jvm_options_off_keeps_those_of_the_shell() {
        assert!(program(json!({})).takes_jvm_options());
        for keyword in ["JAVA_TOOL_OPTIONS", "all"] {
            let program = program(json!({"unset_env": [keyword]}));
            assert_eq!(program.unset_env_error(), None);
            assert!(!program.takes_jvm_options());
            assert!(program.unset_variables().all(|name| name != ServiceSpec::JVM_VARIABLE));
        }
    }

    #[test]
    fn another_name_is_refused() {
        let error = program(json!({"unset_env": ["HOME"]})).validation_error(false);
        assert!(error.expect("an error").starts_with("`HOME` in `unset_env`"));
    }
}
