//! Finds the signal with which Docker would stop a container. It is a plain number, because
//! rustix's `Signal` cannot be a real-time one.

use crate::checks::spec::terminate::SIGNAL_NAMES;

/// Docker has glibc's numbers, whichever C library the image or the runner uses.
const RTMIN: i32 = 34;
const RTMAX: i32 = 64;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown stop signal `{0}`: use a name such as SIGINT, or a number from 1 to 64")]
pub(super) struct UnknownSignal(String);

/// Another signal would skip the shutdown code, so none stands in for an unknown one.
pub(super) fn choose(declared: Option<&str>, of_image: Option<&str>) -> Result<i32, UnknownSignal> {
    let name = [declared, of_image].into_iter().flatten().find(|name| !name.is_empty());
    let name = name.unwrap_or("SIGTERM");
    parse(name).ok_or_else(|| UnknownSignal(name.to_owned()))
}

/// Docker takes a number, or a name in any case, with or without `SIG`.
fn parse(text: &str) -> Option<i32> {
    if let Ok(number) = text.parse::<i32>() {
        return (1..=RTMAX).contains(&number).then_some(number);
    }
    let upper_case = text.to_uppercase();
    let wanted = match upper_case.trim_start_matches("SIG") {
        "CLD" => "CHLD",
        "IOT" => "ABRT",
        "POLL" => "IO",
        "RTMIN" => return Some(RTMIN),
        "RTMAX" => return Some(RTMAX),
        name => name,
    };
    let is_wanted = |number: &i32| {
        wanted == format!("RTMIN+{}", number - RTMIN)
            || wanted == format!("RTMAX-{}", RTMAX - number)
    };
    let named = (1..).zip(SIGNAL_NAMES.split(' ')).find(|(_, name)| *name == wanted);
    named.map(|(number, _)| number).or_else(|| (RTMIN..=RTMAX).find(is_wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_compose_file_overrides_the_image() {
        assert_eq!(choose(Some("SIGINT"), Some("SIGQUIT")), Ok(2));
        assert_eq!(choose(None, Some("SIGQUIT")), Ok(3));
        assert_eq!(choose(None, Some("")), Ok(15));
    }

    #[test]
    fn a_signal_has_each_of_its_spellings() {
        for (spellings, number) in [
            ("SIGINT int 2", 2),
            ("SIGABRT IOT", 6),
            ("SIGSYS", 31),
            ("SIGRTMIN", 34),
            ("SIGRTMIN+3 rtmin+3 37", 37),
            ("RTMAX-1", 63),
            ("SIGRTMAX 64", 64),
        ] {
            for text in spellings.split(' ') {
                assert_eq!(parse(text), Some(number), "{text}");
            }
        }
        for text in ["0", "65", "SIGNONE", "RTMIN-1", "RTMIN+31", "RTMAX+1"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
