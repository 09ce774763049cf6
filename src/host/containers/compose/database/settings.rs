//! Turns the command and the variables of a PostgreSQL service into lines of `postgresql.conf`.

use crate::host::containers::compose::project::Service;

/// Bitnami's image takes these settings from the variables `POSTGRESQL_NAME`.
const BITNAMI_SETTINGS: [&str; 5] = [
    "wal_level",
    "shared_preload_libraries",
    "timezone",
    "statement_timeout",
    "default_transaction_isolation",
];

/// `image_command` applies if the service has no command of its own.
pub(super) fn configuration(service: &Service, image_command: &[String]) -> Vec<String> {
    let mut words: Vec<String> = service.arguments().map(String::from).collect();
    if words.is_empty() {
        words = image_command.to_vec();
    }
    let program = words.first().and_then(|path| path.rsplit('/').next());
    if matches!(program, Some("sh" | "bash")) {
        words = words.iter().filter_map(|script| shlex::split(script)).flatten().collect();
    }
    let extra_flags = service.variable("POSTGRESQL_EXTRA_FLAGS").and_then(shlex::split);
    words.extend(extra_flags.unwrap_or_default());

    let mut lines = Vec::new();
    for name in BITNAMI_SETTINGS {
        let value = service.variable(&format!("POSTGRESQL_{}", name.to_uppercase()));
        lines.extend(value.map(|value| format!("{name} = {}", quote(value))));
    }
    let mut follows_option = false;
    for word in &words {
        let attached = word.strip_prefix("--").or_else(|| word.strip_prefix("-c"));
        let assignment = if follows_option { Some(word.as_str()) } else { attached };
        follows_option = word == "-c";
        let Some((name, value)) = assignment.and_then(|text| text.split_once('=')) else {
            continue;
        };
        let name = name.trim().replace('-', "_");
        if name == "config_file" {
            // Options override the file, wherever they are.
            lines.insert(0, format!("include {}", quote(value)));
        } else if name.chars().all(|c| c.is_ascii_alphanumeric() || "_.".contains(c)) {
            lines.push(format!("{name} = {}", quote(value)));
        }
    }
    lines
}

fn quote(value: &str) -> String {
    format!("'{}'", value.replace('\\', "\\\\").replace('\'', "''").replace('\n', "\\n"))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn lines_of(definition: Value, image_command: &[String]) -> Vec<String> {
        configuration(&serde_json::from_value(definition).expect("a service"), image_command)
    }

    #[test]
    fn every_form_of_a_setting_is_read() {
        for definition in [
            json!({"command": ["postgres", "-p", "5433", "-c", "wal_level=logical"]}),
            json!({"command": ["-cwal_level=logical"]}),
            json!({"command": ["--wal-level=logical"]}),
            json!({"command": ["/bin/sh", "-c", "exec entrypoint postgres -c wal_level=logical"]}),
            json!({"environment": {"POSTGRESQL_WAL_LEVEL": "logical"}}),
        ] {
            assert_eq!(lines_of(definition, &[]), ["wal_level = 'logical'"]);
        }
        let image_command = [String::from("--jit=off")];
        assert_eq!(lines_of(json!({}), &image_command), ["jit = 'off'"]);
        assert!(lines_of(json!({"command": ["postgres"]}), &image_command).is_empty());
    }

    #[test]
    fn a_file_comes_first_and_values_stay_text() {
        let command = ["-c", "app.name=it's\nb", "-c", "config_file=/etc/pg.conf"];
        let expected = ["include '/etc/pg.conf'", "app.name = 'it''s\\nb'"];
        assert_eq!(lines_of(json!({"command": command}), &[]), expected);
    }
}
