//! Writes the user's command line for a report. No pattern knows every way to pass a password, so
//! only the options that describe a rehearsal keep their values.

use crate::evidence::secrets::redact;
use crate::verdict::command::shell_quote;

const WITHHELD: &str = "…";
const PUBLIC_OPTIONS: &str = "--pin --upgrade --nodes --broker --server-config --rate --max-pause \
                              --max-p99 --max-catch-up --only --skip --shard --jobs --allow --deny";

/// `words` starts with the name of the program.
pub(super) fn shown_command(words: &[String]) -> String {
    let is_public = |name: &str| PUBLIC_OPTIONS.split(' ').any(|option| option == name);
    let show = |value: &str, option: &str| {
        if is_public(option) { shell_quote(&redact(value)) } else { WITHHELD.to_owned() }
    };
    let mut shown = vec![String::from("ackproof")];
    let mut previous = "";
    for word in words.iter().skip(1) {
        if word == "--" {
            shown.push(format!("-- {WITHHELD}"));
            break;
        }
        shown.push(match word.split_once('=') {
            Some((name, value)) if is_option(name) => format!("{name}={}", show(value, name)),
            _ if is_option(word) || word == "try" => word.clone(),
            _ => show(word, previous),
        });
        previous = word;
    }
    shown.join(" ")
}

fn is_option(word: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    word.strip_prefix("--").is_some_and(|name| name.chars().all(is_plain))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_options_of_a_rehearsal_keep_their_values() {
        let typed = "/bin/ackproof try --pin kafka=4.4.0 --nodes=3 --env A=b --env=C=d --poison \
                     -- python app.py --nodes 7";
        let words = Vec::from_iter(typed.split(' ').map(String::from));
        let expected = "ackproof try --pin kafka=4.4.0 --nodes=3 --env … --env=… --poison -- …";
        assert_eq!(shown_command(&words), expected);
    }
}
