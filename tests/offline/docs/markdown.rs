//! Splits a Markdown page into prose and fenced code blocks.

use std::path::Path;

pub(crate) struct Page {
    pub(crate) path: String,
    pub(crate) text: String,
    /// The text outside code blocks.
    pub(crate) prose: String,
    pub(crate) blocks: Vec<Block>,
}

pub(crate) struct Block {
    pub(crate) line: usize,
    pub(crate) language: String,
    /// The text after the language on the opening fence.
    pub(crate) tag: String,
    pub(crate) text: String,
}

impl Page {
    pub(crate) fn read(path: &Path) -> Self {
        Self::parse(path.to_str().unwrap(), &std::fs::read_to_string(path).unwrap())
    }

    pub(crate) fn parse(path: &str, text: &str) -> Self {
        let mut prose = String::new();
        let mut blocks = Vec::new();
        let mut lines = text.split_inclusive('\n').zip(1_usize..);
        while let Some((content, line)) = lines.next() {
            let Some(info) = content.trim().strip_prefix("```") else {
                prose.push_str(content);
                continue;
            };
            // An example without a language would escape validation.
            assert!(!info.is_empty(), "{path}:{line}: add a language to the code fence");
            let (language, tag) = info.split_once(' ').unwrap_or((info, ""));
            let indent = &content[..content.len() - content.trim_start().len()];
            let body = lines.by_ref().map(|(code, _)| code.strip_prefix(indent).unwrap_or(code));
            let text = body.take_while(|code| code.trim() != "```").collect();
            blocks.push(Block { line, language: language.to_owned(), tag: tag.to_owned(), text });
        }
        Self { path: path.to_owned(), text: text.to_owned(), prose, blocks }
    }
}
