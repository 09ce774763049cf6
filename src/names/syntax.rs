//! Syntax rules for external identifiers and container image references.

/// Characters of a name at most: file systems take 255 bytes, and paths join several names.
pub(crate) const MAX_NAME: usize = 60;

/// Whether a text of somebody else can stand there too: letters, digits, dots, dashes, and
/// underscores, but no `..`.
pub fn is_word(text: &str) -> bool {
    text.len() <= MAX_NAME
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_'))
}

/// Whether a container engine could know an image by this text: `HOST:PORT/PATH/NAME:TAG@DIGEST`,
/// of which the name alone has to be there.
pub fn is_image(text: &str) -> bool {
    let (text, digest) = parted(text, '@');
    let (path, last) =
        text.rsplit_once('/').map_or((None, text), |(path, last)| (Some(path), last));
    let (name, tag) = parted(last, ':');
    let mut parts: Vec<&str> = path.iter().flat_map(|path| path.split('/')).collect();
    let is_host = |part: &&str| part.contains(['.', ':']) || **part == *"localhost";
    if parts.first().is_some_and(is_host) {
        let (host, port) = parted(parts.remove(0), ':');
        let is_number = |port: &str| port.parse::<u16>().is_ok();
        if !is_word(host) || !port.is_none_or(is_number) {
            return false;
        }
    }
    let is_lower = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_part = |part: &&str| {
        part.starts_with(is_lower)
            && part.ends_with(is_lower)
            && part.chars().all(|c| is_lower(c) || matches!(c, '.' | '_' | '-'))
    };
    let is_digest = |text: &str| {
        let (kind, hash) = parted(text, ':');
        let digits = |hash: &str| hash.len() >= 32 && hash.chars().all(|c| c.is_ascii_hexdigit());
        is_word(kind) && hash.is_some_and(digits)
    };
    parts.iter().chain([&name]).all(is_part)
        && tag.is_none_or(|tag| is_word(tag.trim_start_matches('_')))
        && digest.is_none_or(is_digest)
}

fn parted(text: &str, at: char) -> (&str, Option<&str>) {
    text.split_once(at).map_or((text, None), |(front, back)| (front, Some(back)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_is_what_an_engine_could_pull() {
        let digest = format!("name@sha256:{}", "0a".repeat(32));
        for image in ["name", "apache/kafka:4.3.1", "localhost/a:1", "127.0.0.1:5000/a/b-c:V_1"] {
            assert!(is_image(image), "{image}");
        }
        assert!(is_image(&digest));
        let wrong =
            ["", " ", "--privileged", "a b", "Name", "a//b", "/a", "a/", "a:", "a:b:c", "a@b"];
        for text in wrong.into_iter().chain(["host.org:x/a", "a@sha256:0a", "a;b", "a:-b"]) {
            assert!(!is_image(text), "{text}");
        }
    }
}
