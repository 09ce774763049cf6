//! Limits the documents that are split into fields. A field takes a hundred times more memory than
//! its text, so they are counted before the document is parsed.

use crate::evidence::limits::count_json_values;

pub(in crate::servers::effects) const MAX_VALUES: usize = 250_000;

/// Whether the text is JSON or XML with more than [`MAX_VALUES`] values, counting nested ones.
pub(in crate::servers::effects) fn has_too_many_values(text: &str) -> bool {
    let bytes = super::without_bom(text).trim_start().as_bytes();
    let values = match bytes.first() {
        _ if bytes.len() <= MAX_VALUES => 0,
        Some(b'{' | b'[') => count_json_values(bytes) as usize,
        Some(b'<') => count_xml_values(bytes),
        _ => 0,
    };
    values > MAX_VALUES
}

/// Elements and attributes.
fn count_xml_values(xml: &[u8]) -> usize {
    let starts_value = |pair: &&[u8]| match pair[0] {
        b'<' => pair[1] != b'/',
        b'=' => b"\"' ".contains(&pair[1]),
        _ => false,
    };
    xml.windows(2).filter(starts_value).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_count_but_the_length_of_a_text_does_not() {
        let zeros = |count: usize| format!("[{}0]", "0,".repeat(count - 1));
        assert!(!has_too_many_values(&zeros(MAX_VALUES)));
        assert!(has_too_many_values(&zeros(MAX_VALUES + 1)));
        assert!(has_too_many_values(&format!("<a>{}</a>", "<b/>".repeat(MAX_VALUES))));
        let csv = "0,".repeat(2 * MAX_VALUES);
        assert!(!has_too_many_values(&csv));
        assert!(!has_too_many_values(&format!(r#"{{"file": "\"{csv}"}}"#)));
    }
}
