//! Recognises service files, which hold the options of `try` and `chaos`. `cli` reads their keys.

use std::path::{Path, PathBuf};

/// Compared exactly, because Kubernetes has `kind: Service`.
pub(crate) const KIND: &str = "service";

/// Whether a document has `kind: service`.
pub(super) fn is_service(text: &str) -> bool {
    text.contains(KIND) && declared_kinds(text) == [KIND]
}

/// The top-level `kind` of each document. The text is not parsed, so that a syntax error does not
/// change what kind of file it is.
fn declared_kinds(text: &str) -> Vec<&str> {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let is_entry = |line: &&str| line.contains(':') && !line.trim_start().starts_with('#');
    let entries = || text.split(['\n', '\r']).filter(is_entry);
    let top_indent = entries().map(indent).min();
    let mut kinds = Vec::new();
    for line in entries().filter(|line| Some(indent(line)) == top_indent) {
        let Some((key, rest)) = line.split_once(':') else { continue };
        if key.trim_matches([' ', '{', '"', '\'']) == "kind" {
            let value = rest.split([',', '}', '#']).next().unwrap_or_default();
            kinds.push(value.trim().trim_matches(['"', '\'']));
        }
    }
    kinds
}

/// What a file's `kind` says about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeclaredKind {
    Service,
    /// A suite, or another file that the suite loader reads.
    Other,
    /// The file cannot be read, or has no `kind` that ackproof knows.
    Unknown,
}

pub(crate) fn declared_kind(path: &Path) -> DeclaredKind {
    let text = super::load::read_text(path, "").unwrap_or_default();
    let kinds = declared_kinds(&text);
    let is_other =
        |kind: &&str| super::load::KINDS.iter().any(|other| other.eq_ignore_ascii_case(kind));
    if kinds.iter().any(is_other) {
        DeclaredKind::Other
    } else if kinds.contains(&KIND) {
        DeclaredKind::Service
    } else {
        DeclaredKind::Unknown
    }
}

/// The service files among these files and below these directories.
pub(crate) fn find(paths: &[PathBuf]) -> Vec<PathBuf> {
    let files = super::discover::search(paths).files.into_iter().map(|file| file.path);
    files.filter(|path| declared_kind(path) == DeclaredKind::Service).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_top_level_kind_counts() {
        for text in [
            "# kind: suite\nkind: service # a comment\nenv:\n  kind: suite\n",
            "{\n  \"broker\": \"kafka\",\n  \"kind\": \"service\"\n}\n",
            "kind: 'service'\r\ntopic: [unclosed\r\n",
        ] {
            assert!(is_service(text), "{text}");
        }
        for text in [
            "apiVersion: v1\nkind: Service\n",
            "kind: suite\nvars: {kind: service}\n",
            "vars:\n  kind: service\n",
            "",
        ] {
            assert!(!is_service(text), "{text}");
        }
    }
}
