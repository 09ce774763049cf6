//! Finds the signal with which Docker would stop each service under test.

use std::collections::BTreeMap;

use rustix::process::Signal;

use super::images::Images;
use super::stack::Stack;
use crate::env::EnvError;
use crate::spec::terminate::SIGNAL_NAMES;

/// By the service's name. Another signal would skip its shutdown code, so none stands in.
pub(crate) fn of(stack: &Stack, images: &Images) -> Result<BTreeMap<String, Signal>, EnvError> {
    let mut signals = BTreeMap::new();
    for service in &stack.services {
        let of_image = images[&service.name].stop_signal.as_deref();
        let name = choose(service.stop_signal.as_deref(), of_image);
        let Some(signal) = parse(name) else {
            let detail = format!("cannot send its stop signal `{name}`: set another `stop_signal`");
            return Err(EnvError::new(format!("Compose service `{}`", service.name), detail));
        };
        signals.insert(service.name.clone(), signal);
    }
    Ok(signals)
}

fn choose<'a>(declared: Option<&'a str>, of_image: Option<&'a str>) -> &'a str {
    declared.into_iter().chain(of_image).find(|name| !name.is_empty()).unwrap_or("SIGTERM")
}

/// Docker takes a number, or a name in any case, with or without `SIG`.
fn parse(text: &str) -> Option<Signal> {
    let upper_case = text.to_uppercase();
    let wanted = upper_case.trim_start_matches("SIG");
    let named = (1..).zip(SIGNAL_NAMES.split(' ')).find(|(_, name)| *name == wanted);
    let number = match named {
        Some((number, _)) => number,
        None => text.parse::<i32>().ok()?,
    };
    Signal::from_named_raw(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_compose_file_overrides_the_image() {
        assert_eq!(choose(Some("SIGINT"), Some("SIGQUIT")), "SIGINT");
        assert_eq!(choose(None, Some("SIGQUIT")), "SIGQUIT");
        assert_eq!(choose(None, Some("")), "SIGTERM");
    }

    #[test]
    fn a_signal_has_each_of_its_spellings() {
        for text in ["SIGINT", "int", "2"] {
            assert_eq!(parse(text), Some(Signal::INT), "{text}");
        }
        assert_eq!(parse("SIGTERM"), Some(Signal::TERM));
        assert_eq!(parse("SIGSYS"), Some(Signal::SYS));
        for text in ["SIGRTMIN+3", "0", "SIGNONE"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
