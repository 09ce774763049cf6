//! The checksum that ends each XML, Markdown and HTML report. These reports quote logs, so `verify`
//! cannot rebuild them from the evidence. The format is part of every saved run, and cannot change.

use crate::evidence::hashing::sha256_of;

/// The start of a comment in all three languages.
const PREFIX: &str = "\n<!-- ackproof checksum ";

/// Adds a last line with a hash of the page and of the root hash of its run.
pub(crate) fn append(mut page: String, root_hash: &str) -> String {
    let comment = comment_for(&page, root_hash);
    page.push_str(&comment);
    page
}

/// Whether a file is unchanged and belongs to this run. `None` if it has no checksum.
pub(crate) fn matches(text: &str, root_hash: &str) -> Option<bool> {
    let (page, comment) = text.split_at(text.rfind(PREFIX)?);
    Some(comment == comment_for(page, root_hash))
}

fn comment_for(page: &str, root_hash: &str) -> String {
    let checksum = sha256_of(format!("{root_hash}\n{page}").as_bytes());
    format!("{PREFIX}{checksum} -->\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_covers_the_whole_file_and_its_run() {
        let text = append(String::from("1 fail\n"), "root");
        assert_eq!(matches(&text, "root"), Some(true));
        assert_eq!(matches(&text, "another root"), Some(false));
        assert_eq!(matches(&text.replace("fail", "pass"), "root"), Some(false));
        assert_eq!(matches(&format!("{text}more\n"), "root"), Some(false));
        assert_eq!(matches("1 fail\n", "root"), None);
    }
}
