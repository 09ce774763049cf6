//! Templates of messages and requests. Only ackproof's own placeholders are replaced; all other
//! braces are text.

/// The message placeholders for the event id: as a string, an integer and a UUID.
pub(crate) const EVENT_ID_PLACEHOLDERS: [&str; 3] = ["event", "integer", "uuid"];
/// The placeholders for the time: in RFC 3339, and as milliseconds and seconds since 1970.
pub(crate) const TIME_PLACEHOLDERS: [&str; 3] = ["now", "now_ms", "now_s"];
pub(crate) const MESSAGE_PLACEHOLDERS: [&str; 8] =
    ["event", "integer", "uuid", "key", "amount", "now", "now_ms", "now_s"];

/// Placeholders of commands, environment variables, and set-up and start requests.
pub(crate) const COMMAND_PLACEHOLDERS: [&str; 17] = [
    "broker",
    "broker_host",
    "broker_port",
    "topic",
    "group",
    "dlq",
    "output",
    "worker",
    "port",
    "database",
    "jdbc_url",
    "database_host",
    "database_port",
    "database_name",
    "database_user",
    "database_password",
    "state_dir",
];

/// The placeholder for the schema registry. It works in the same places, if the program has a
/// registry.
pub(crate) const REGISTRY: &str = "registry";

/// `{!key}` is the text `{key}`. Unlike a backslash, this character is valid in a JSON string.
const ESCAPE: char = '!';
/// Keeps the search for a closing brace linear in the length of the template.
const MAX_FOREIGN_BYTES: usize = 200;

/// A `{name}`, with any number of escape characters before the name.
struct Token<'a> {
    start: usize,
    /// The offset after the closing brace.
    end: usize,
    name: &'a str,
    is_escaped: bool,
}

impl<'a> Token<'a> {
    /// The token that starts with the brace at `start`, if any does.
    fn at(template: &'a str, start: usize) -> Option<Self> {
        let inside = &template[start + 1..];
        let unescaped = inside.trim_start_matches(ESCAPE);
        let is_name_char = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
        let (name, rest) = unescaped.split_at(unescaped.find(|c: char| !is_name_char(c))?);
        let rest = rest.strip_prefix('}')?;
        let end = template.len() - rest.len();
        let is_escaped = unescaped.len() < inside.len();
        let is_name = name.starts_with(|c: char| c.is_ascii_alphabetic());
        is_name.then_some(Self { start, end, name, is_escaped })
    }

    fn is_own(&self) -> bool {
        MESSAGE_PLACEHOLDERS.contains(&self.name)
            || COMMAND_PLACEHOLDERS.contains(&self.name)
            || self.name == REGISTRY
    }
}

fn tokens(template: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut offset = 0;
    while let Some(distance) = template[offset..].find('{') {
        let start = offset + distance;
        if let Some(length) = foreign_length(template, start) {
            offset = start + length;
        } else {
            tokens.extend(Token::at(template, start));
            offset = start + 1;
        }
    }
    tokens
}

/// The length of another tool's `{{…}}`, `${…}` or `%{…}` whose first brace is at `start`. It
/// cannot contain a quote, so it never spans the fields of a JSON object.
fn foreign_length(template: &str, start: usize) -> Option<usize> {
    let has_sigil = template[..start].ends_with(['$', '%']);
    let bytes = &template.as_bytes()[start..];
    if !has_sigil && !bytes.starts_with(b"{{") {
        return None;
    }
    let mut depth = 0;
    for (index, byte) in bytes.iter().enumerate().take(MAX_FOREIGN_BYTES) {
        match byte {
            b'"' | b'\n' => return None,
            b'{' => depth += 1,
            b'}' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return (has_sigil || bytes[..=index].ends_with(b"}}")).then_some(index + 1);
        }
    }
    None
}

/// The names in unescaped braces, including those that are not placeholders.
pub(crate) fn names(template: &str) -> impl Iterator<Item = &str> {
    tokens(template).into_iter().filter(|token| !token.is_escaped).map(|token| token.name)
}

pub(crate) fn has_event_id(template: &str) -> bool {
    names(template).any(|name| EVENT_ID_PLACEHOLDERS.contains(&name))
}

/// Replaces each placeholder that has a value, and removes one escape character from each other.
pub(crate) fn fill(template: &str, values: &[(&str, &str)]) -> String {
    let mut text = String::with_capacity(template.len());
    let mut copied = 0;
    for token in tokens(template).into_iter().filter(Token::is_own) {
        if token.is_escaped {
            text.push_str(&template[copied..=token.start]);
            copied = token.start + 1 + ESCAPE.len_utf8();
        } else if let Some((_, value)) = values.iter().find(|(name, _)| *name == token.name) {
            text.push_str(&template[copied..token.start]);
            text.push_str(value);
            copied = token.end;
        }
    }
    text + &template[copied..]
}

/// The template that [`fill`] turns into exactly this text.
pub(crate) fn escape(text: &str) -> String {
    let mut template = String::with_capacity(text.len());
    let mut copied = 0;
    for token in tokens(text).into_iter().filter(Token::is_own) {
        template.push_str(&text[copied..=token.start]);
        template.push(ESCAPE);
        copied = token.start + 1;
    }
    template + &text[copied..]
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALUES: [(&str, &str); 3] = [("event", "e-0001"), ("amount", "7"), ("key", "k-1")];

    #[test]
    fn own_placeholders_are_replaced() {
        for (template, expected) in [
            (r#"{"a":{"b":{amount}}}"#, r#"{"a":{"b":7}}"#),
            (r#"{"a":"${","b":"{key}","c":"}"}"#, r#"{"a":"${","b":"k-1","c":"}"}"#),
            ("{{name}} {event}{key} {{key},b}", "{{name}} e-0001k-1 {k-1,b}"),
            ("{!key} {!!key} {!name} é{key}", "{key} {!key} {!name} ék-1"),
            ("{!topic} {topic} ${topic}", "{topic} {topic} ${topic}"),
        ] {
            assert_eq!(fill(template, &VALUES), expected);
        }
    }

    #[test]
    fn other_braces_are_text() {
        for text in [
            "Hi {{name}} ${HOME} you owe {{amount}} ${key} %{key}",
            "{{{key}}} {{ {key} }} ${a:-{event}} $${key}",
            "/users/{id} {} {event { key} {Key}",
        ] {
            assert_eq!(fill(text, &VALUES), text);
            assert!(!has_event_id(text), "{text}");
        }
    }

    #[test]
    fn an_escaped_text_is_filled_to_itself() {
        for text in ["{event}", "{!key}{!!key}", "${a {key}", "{{key},{amount} }", "{{key}}"] {
            assert_eq!(fill(&escape(text), &VALUES), text);
            assert!(!has_event_id(&escape(text)), "{text}");
        }
    }
}
