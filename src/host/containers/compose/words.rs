//! Matches names against lists of words, which are separated by spaces.

pub(super) fn is_listed(word: &str, list: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

/// In lower case and without numbering: `Kafka_UI2` has `kafka` and `ui`.
pub(super) fn words_of(name: &str) -> Vec<String> {
    let words = name.split(|c: char| !c.is_ascii_alphanumeric());
    let unnumbered = words.map(|word| word.trim_end_matches(|c: char| c.is_ascii_digit()));
    unnumbered.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

pub(super) fn has_word(name: &str, list: &str) -> bool {
    words_of(name).iter().any(|word| is_listed(word, list))
}
