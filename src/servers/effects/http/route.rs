//! Reduces the path of a request to a route without values, for the timeline.

use crate::evidence::secrets::is_user_word;

const MAX_SEGMENTS: usize = 8;
const MAX_NAME_BYTES: usize = 24;

/// Keeps the path up to the name of its resource, as in `/api/v1/orders/*/*`. Nothing tells whether
/// a later segment is a name or a value.
pub(super) fn without_values(path: &str) -> String {
    let mut is_after_name = false;
    let mut shown = Vec::new();
    for segment in path.split('/').filter(|segment| !segment.is_empty()).take(MAX_SEGMENTS) {
        let is_kept = !is_after_name && (is_prefix(segment) || is_name(segment));
        shown.push(if is_kept { segment } else { "*" });
        is_after_name |= !is_prefix(segment);
    }
    format!("/{}", shown.join("/"))
}

fn is_prefix(segment: &str) -> bool {
    matches!(segment.as_bytes(), b"api" | [b'v', b'0'..=b'9'])
}

fn is_name(segment: &str) -> bool {
    segment.len() <= MAX_NAME_BYTES
        && segment.bytes().all(|byte| byte.is_ascii_lowercase() || b"-_".contains(&byte))
        && !is_user_word(segment)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::secrets::{register_sample, register_variable};

    #[test]
    fn only_the_name_of_the_resource_is_kept() {
        register_sample("", r#"{"refunds": 1, "tenant": "Initech"}"#);
        register_variable("{http:chat}/hunter");
        for (path, expected) in [
            ("/api/v1/refunds", "/api/v1/refunds"),
            ("/users/alice/v2", "/users/*/*"),
            ("/bot12:Ab/send", "/*/*"),
            ("/initech/orders", "/*/*"),
            ("/hunter", "/*"),
            ("/", "/"),
        ] {
            assert_eq!(without_values(path), expected);
        }
    }
}
