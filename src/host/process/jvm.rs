//! The options that make a JVM start faster. Every service gets them in a variable that other
//! programs ignore, and a JVM reveals itself by printing that variable. The submodules prepare
//! a jar for `fast-start`.

mod cache;
mod error;
mod jar_command;
mod prepared_jar;

use std::collections::BTreeMap;

pub(crate) use self::error::FastStartError;
pub(crate) use self::jar_command::JarCommand;
pub(crate) use self::prepared_jar::PreparedJar;
use crate::suite::definition::program::ServiceSpec;

const VARIABLE: &str = ServiceSpec::JVM_VARIABLE;
/// The optimizing compiler costs more than it saves in a short life. Without it, the code cache
/// would shrink to a fifth of this, its usual size.
///
/// A JVM refuses to start with two collectors, with a second class archive, or with an option that
/// its release has removed, so none of these belongs here.
const OPTIONS: &str = "-XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=240m";

/// Puts the options before the user's own, which therefore override them. `inherited` is the value
/// that the process would get if `env` had none.
pub(crate) fn add_options(env: &mut BTreeMap<String, String>, inherited: Option<String>) {
    let value = match env.remove(VARIABLE).or(inherited) {
        Some(own) => format!("{OPTIONS} {own}"),
        None => String::from(OPTIONS),
    };
    env.insert(String::from(VARIABLE), value);
}

/// The variable hides the image's own, which is known only when the container is created.
pub(super) fn keep_image_options(env: &mut BTreeMap<String, String>, image_env: &[String]) {
    if env.get(VARIABLE).is_some_and(|value| value == OPTIONS) {
        let own =
            image_env.iter().find_map(|entry| entry.strip_prefix(VARIABLE)?.strip_prefix('='));
        env.remove(VARIABLE);
        add_options(env, own.map(str::to_owned));
    }
}

/// Whether a JVM says in this line that it has taken the options.
pub(crate) fn is_confirmation(line: &str) -> bool {
    let value = line.strip_prefix("Picked up JAVA_TOOL_OPTIONS: ");
    value.is_some_and(|value| value.starts_with(OPTIONS))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn env_with(own: Option<&str>) -> BTreeMap<String, String> {
        BTreeMap::from_iter(own.map(|value| (String::from(VARIABLE), value.to_owned())))
    }

    #[test]
    fn the_options_that_the_process_would_have_had_come_last() {
        for (own, inherited, expected) in [
            (None, None, ""),
            (None, Some("-Xmx1g"), " -Xmx1g"),
            (Some("-XX:+UseZGC"), Some("-Xmx1g"), " -XX:+UseZGC"),
        ] {
            let mut env = env_with(own);
            add_options(&mut env, inherited.map(str::to_owned));
            assert_eq!(env[VARIABLE].strip_prefix(OPTIONS), Some(expected));
        }
    }

    #[test]
    fn an_image_keeps_its_options_unless_the_user_replaces_them() {
        let image_env = ["JAVA_TOOL_OPTIONS_2=other", "JAVA_TOOL_OPTIONS=-Xmx1g"].map(String::from);
        for (own, expected) in [(None, " -Xmx1g"), (Some("-Xmx2g"), " -Xmx2g"), (Some(""), " ")] {
            let mut env = env_with(own);
            add_options(&mut env, None);
            keep_image_options(&mut env, &image_env);
            assert_eq!(env[VARIABLE].strip_prefix(OPTIONS), Some(expected));
        }
        let mut turned_off = env_with(None);
        keep_image_options(&mut turned_off, &image_env);
        assert!(turned_off.is_empty());
    }

    #[test]
    fn only_a_line_with_these_options_confirms_them() {
        assert!(is_confirmation(&format!("Picked up {VARIABLE}: {OPTIONS} -Xmx1g\n")));
        assert!(!is_confirmation("Picked up JAVA_TOOL_OPTIONS: -Xmx1g\n"));
    }
}
