//! Syntax rules for external identifiers and container image references.

/// File systems allow 255 bytes in a file name, and paths join several names.
pub(crate) const MAX_NAME_LENGTH: usize = 60;

/// Whether an external identifier, such as a library name, is safe in a file name. It must start
/// with a letter or digit, which rules out `..`.
pub(crate) fn is_safe_name(text: &str) -> bool {
    text.len() <= MAX_NAME_LENGTH
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_'))
}

/// Whether the text has the form `[HOST[:PORT]/][PATH/]NAME[:TAG][@DIGEST]`.
pub(crate) fn is_image_reference(text: &str) -> bool {
    let (reference, digest) = split_suffix(text, '@');
    let mut path: Vec<&str> = reference.split('/').collect();
    let (name, tag) = split_suffix(path.pop().unwrap_or_default(), ':');
    let is_host = |component: &str| component.contains(['.', ':']) || component == "localhost";
    if path.first().copied().is_some_and(is_host) {
        let (host, port) = split_suffix(path.remove(0), ':');
        if !is_safe_name(host) || port.is_some_and(|port| port.parse::<u16>().is_err()) {
            return false;
        }
    }
    path.into_iter().chain([name]).all(is_path_component)
        && tag.is_none_or(|tag| is_safe_name(tag.trim_start_matches('_')))
        && digest.is_none_or(is_digest)
}

fn is_path_component(text: &str) -> bool {
    let is_lower_or_digit = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    text.starts_with(is_lower_or_digit)
        && text.ends_with(is_lower_or_digit)
        && text.chars().all(|c| is_lower_or_digit(c) || matches!(c, '.' | '_' | '-'))
}

fn is_digest(text: &str) -> bool {
    let Some((algorithm, hash)) = text.split_once(':') else { return false };
    is_safe_name(algorithm) && hash.len() >= 32 && hash.chars().all(|c| c.is_ascii_hexdigit())
}

fn split_suffix(text: &str, separator: char) -> (&str, Option<&str>) {
    text.split_once(separator).map_or((text, None), |(prefix, suffix)| (prefix, Some(suffix)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_image_references_are_accepted() {
        let digest = format!("name@sha256:{}", "0a".repeat(32));
        for image in ["name", "apache/kafka:4.3.1", "localhost/a:1", "127.0.0.1:5000/a/b-c:V_1"] {
            assert!(is_image_reference(image), "{image}");
        }
        assert!(is_image_reference(&digest));
        let invalid =
            ["", " ", "--privileged", "a b", "Name", "a//b", "/a", "a/", "a:", "a:b:c", "a@b"];
        for text in invalid.into_iter().chain(["host.org:x/a", "a@sha256:0a", "a;b", "a:-b"]) {
            assert!(!is_image_reference(text), "{text}");
        }
    }
}
