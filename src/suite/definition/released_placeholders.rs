//! Freezes the placeholders and escapes of release 0.4.0. A further one would change text that
//! users pass on literally, so put it behind an option instead of adding it to these lists.

use std::collections::BTreeSet;

use super::program::fill_placeholders;
use super::template::{COMMAND_PLACEHOLDERS, MESSAGE_PLACEHOLDERS, REGISTRY, fill};

const IN_MESSAGES: &str = "event integer uuid key amount now now_ms now_s";
const IN_COMMANDS: &str = "broker broker_host broker_port topic group dlq output worker port \
    database jdbc_url database_host database_port database_name database_user database_password \
    state_dir";
const VALUES: [(&str, &str); 1] = [("topic", "orders")];

#[test]
fn the_placeholders_are_the_released_ones() {
    assert_eq!(BTreeSet::from(MESSAGE_PLACEHOLDERS), BTreeSet::from_iter(IN_MESSAGES.split(' ')));
    assert_eq!(BTreeSet::from(COMMAND_PLACEHOLDERS), BTreeSet::from_iter(IN_COMMANDS.split(' ')));
    assert_eq!(REGISTRY, "registry");
}

#[test]
fn only_a_placeholder_in_a_template_can_be_escaped() {
    for name in IN_MESSAGES.split(' ').chain(IN_COMMANDS.split(' ')).chain([REGISTRY]) {
        let text = "{!NAME} {!!NAME}".replace("NAME", name);
        assert_eq!(fill(&text, &VALUES), "{NAME} {!NAME}".replace("NAME", name));
        assert_eq!(fill_placeholders(&text, &VALUES), text);
    }
    let text = "{!id} {!Topic} {!env:A} {!http:a} {!setup:a} {!container:a} ${!topic} {{!topic}}";
    assert_eq!(fill(text, &VALUES), text);
}

#[test]
fn no_other_character_escapes_or_modifies_a_placeholder() {
    for character in (' '..='~').filter(|character| !"!{}".contains(*character)) {
        let text = "{?topic} {topic?} {topic?a}".replace('?', &character.to_string());
        assert_eq!(fill(&text, &VALUES), text);
        assert_eq!(fill_placeholders(&text, &VALUES), text);
    }
    assert_eq!(fill(r"\{topic} !{topic}", &VALUES), r"\orders !orders");
}
