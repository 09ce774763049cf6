//! Splits the names of services, variables, files and fields into words.

const CREDENTIAL_WORDS: [&str; 6] = ["key", "secret", "token", "password", "pwd", "credential"];

/// The words of a name in lower case and without a plural `s`: `OrderEvents` has `order`, `event`.
pub(super) fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut previous = ' ';
    for character in name.chars() {
        if previous.is_lowercase() && character.is_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if character.is_alphanumeric() { character } else { ' ' });
        previous = character;
    }
    let lower_case = spaced.to_lowercase();
    let singular = |word: &str| match word.strip_suffix("ies") {
        Some(stem) => format!("{stem}y"),
        None => word.strip_suffix('s').unwrap_or(word).to_owned(),
    };
    lower_case.split_whitespace().map(singular).collect()
}

/// `wanted` is spelt as [`words`] returns it.
pub(super) fn has_word(name: &str, wanted: &[&str]) -> bool {
    words(name).iter().any(|word| wanted.contains(&word.as_str()))
}

/// The value of such a variable must not be written to the repository. Only the last word counts,
/// because `PASSWORD_RESET_TOPIC` names a topic.
pub(super) fn is_credential(variable: &str) -> bool {
    words(variable).last().is_some_and(|word| CREDENTIAL_WORDS.contains(&word.as_str()))
}
