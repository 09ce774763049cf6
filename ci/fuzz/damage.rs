//! Generates fuzz inputs by applying random mutations to the project's YAML files.

use std::path::Path;

use crate::chance::Rng;

const CORPUS_DIRS: [&str; 4] =
    ["suites", "fixtures/suites/valid", "fixtures/suites/invalid", "fixtures/workers"];

/// Mutations can multiply an input's size. Anything larger than this tests nothing new.
const MAX_INPUT_BYTES: usize = 2 * 1024 * 1024;

pub struct Corpus {
    files: Vec<Vec<u8>>,
    /// The distinct keys and values in the files.
    words: Vec<Vec<u8>>,
}

impl Corpus {
    pub fn read() -> std::io::Result<Self> {
        let mut files = Vec::new();
        for dir in CORPUS_DIRS {
            read_yaml_files(Path::new(dir), &mut files)?;
        }
        if files.is_empty() {
            return Err(std::io::Error::other("no suite files"));
        }
        let mut words: Vec<Vec<u8>> = files
            .iter()
            .flat_map(|file| file.split(|byte| !is_word_byte(*byte)))
            .filter(|word| !word.is_empty())
            .map(<[u8]>::to_vec)
            .collect();
        words.sort();
        words.dedup();
        Ok(Self { files, words })
    }
}

fn read_yaml_files(dir: &Path, files: &mut Vec<Vec<u8>>) -> std::io::Result<()> {
    let entries: std::io::Result<Vec<_>> = std::fs::read_dir(dir)?.collect();
    let mut paths: Vec<_> = entries?.into_iter().map(|entry| entry.path()).collect();
    paths.sort();
    for path in paths {
        if path.is_dir() && !path.ends_with("target") {
            read_yaml_files(&path, files)?;
        } else if path.is_file() && path.extension().is_some_and(|extension| extension == "yaml") {
            files.push(std::fs::read(&path)?);
        }
    }
    Ok(())
}

/// YAML syntax, unusual Unicode, invalid UTF-8 and boundary values.
const TOKENS: &[&[u8]] = &[
    b"",
    b"\0",
    b"\t",
    b"\r\n",
    b"\r",
    b"---\n",
    b"...\n",
    b"\xEF\xBB\xBF",
    b"\xFF\xFE",
    b"\xC0\x80",
    b"\xED\xA0\x80",
    b"\xE2\x80\xAE",
    b"\xC2\x85",
    b"\xE2\x80\xA8",
    b"\xF4\x90\x80\x80",
    b"\x1B[2J",
    b"&a ",
    b"*a",
    b"*a ",
    b"<<: *a\n",
    b"!!binary ",
    b"!!python/object:os.system ",
    b"!<x> ",
    b"? ",
    b"- ",
    b": ",
    b"|\n",
    b">-\n",
    b"|9\n",
    b"%YAML 1.2\n",
    b"%TAG ! x\n",
    b"\"",
    b"'",
    b"\"\\x00\"",
    b"\"\\uD800\"",
    b"[",
    b"]",
    b"{",
    b"}",
    b", ",
    b"#",
    b"@",
    b"`",
    b"~",
    b"null",
    b"true",
    b"no",
    b"0x7fffffffffffffff",
    b"18446744073709551616",
    b"-1",
    b"4294967295",
    b"{do: send, count: 4294967295}",
    b"script: {steps: [{do: send}]}, ",
    b"1e309",
    b".inf",
    b".nan",
    b"0o17",
    b"1_000",
    b"2001-01-01",
    b"{}",
    b"[]",
    b"''",
];

/// Returns a corpus file with one to six mutations.
pub fn mutated_file(corpus: &Corpus, rng: &mut Rng) -> Vec<u8> {
    let mut bytes = rng.choose(&corpus.files).clone();
    for _ in 0..=rng.below(6) {
        match rng.below(100) {
            0..20 => flip_bits(&mut bytes, rng),
            20..35 => insert_token(&mut bytes, rng),
            35..55 => replace_word(&mut bytes, corpus, rng),
            55..70 => mutate_line(&mut bytes, rng),
            70..80 => copy_subtree(&mut bytes, rng),
            80..86 => delete_range(&mut bytes, rng),
            86..90 => replace_tail(&mut bytes, corpus, rng),
            90..95 => insert_deep_nesting(&mut bytes, rng),
            95..98 => insert_aliases(&mut bytes, rng),
            98 => insert_many_items(&mut bytes, rng),
            _ => insert_long_repetition(&mut bytes, rng),
        }
        bytes.truncate(MAX_INPUT_BYTES);
    }
    bytes
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-')
}

fn split_lines(bytes: &[u8]) -> Vec<Vec<u8>> {
    bytes.split_inclusive(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect()
}

fn insert(bytes: &mut Vec<u8>, index: usize, text: &[u8]) {
    // Copies slices, because inserting byte by byte takes longer than loading the file.
    let tail = bytes.split_off(index);
    bytes.extend_from_slice(text);
    bytes.extend_from_slice(&tail);
}

fn flip_bits(bytes: &mut [u8], rng: &mut Rng) {
    for _ in 0..=rng.below(4) {
        let index = rng.below(bytes.len());
        if let Some(byte) = bytes.get_mut(index) {
            *byte ^= 1 << rng.below(8);
        }
    }
}

fn insert_token(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let index = rng.below(bytes.len() + 1);
    let token = *rng.choose(TOKENS);
    insert(bytes, index, token);
}

fn replace_word(bytes: &mut Vec<u8>, corpus: &Corpus, rng: &mut Rng) {
    let length = bytes.len();
    let from = rng.below(length);
    let Some(start) = (from..length).find(|index| is_word_byte(bytes[*index])) else { return };
    let end = (start..length).find(|index| !is_word_byte(bytes[*index])).unwrap_or(length);
    let replacement = match rng.below(4) {
        0 => rng.choose(TOKENS).to_vec(),
        _ => rng.choose(&corpus.words).clone(),
    };
    bytes.splice(start..end, replacement);
}

/// Swaps, duplicates, deletes or indents a line.
fn mutate_line(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let mut lines = split_lines(bytes);
    if lines.is_empty() {
        return;
    }
    let source = rng.below(lines.len());
    let target = rng.below(lines.len());
    match rng.below(4) {
        0 => lines.swap(source, target),
        1 => lines.insert(target, lines[source].clone()),
        2 => drop(lines.remove(source)),
        _ => lines[source].insert(0, b' '),
    }
    *bytes = lines.concat();
}

/// Inserts copies of a line and the lines indented under it.
fn copy_subtree(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let mut lines = split_lines(bytes);
    let indent = |line: &[u8]| line.iter().take_while(|byte| **byte == b' ').count();
    let start = rng.below(lines.len());
    let Some(root) = lines.get(start) else { return };
    let root_indent = indent(root);
    let children = lines[start + 1..].iter().take_while(|line| indent(line) > root_indent).count();
    let subtree = lines[start..=start + children].to_vec();
    let index = if rng.below(2) == 0 { start } else { rng.below(lines.len()) };
    let copies = *rng.choose(&[1, 1, 1, 1, 2, 2, 40]);
    for _ in 0..copies {
        lines.splice(index..index, subtree.iter().cloned());
    }
    *bytes = lines.concat();
}

fn delete_range(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let start = rng.below(bytes.len());
    let end = (start + rng.below(200)).min(bytes.len());
    bytes.drain(start.min(end)..end);
}

/// Replaces the end of the input with the end of another file.
fn replace_tail(bytes: &mut Vec<u8>, corpus: &Corpus, rng: &mut Rng) {
    let donor = rng.choose(&corpus.files);
    bytes.truncate(rng.below(bytes.len() + 1));
    bytes.extend_from_slice(&donor[rng.below(donor.len() + 1)..]);
}

/// Inserts nested flow or block collections, closed or not.
fn insert_deep_nesting(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let depth = *rng.choose(&[3, 30, 33, 33, 34, 300, 300, 3_000, 3_000, 100_000]);
    let index = rng.below(bytes.len() + 1);
    let text: Vec<u8> = match rng.below(5) {
        0 => b"[".repeat(depth),
        1 => b"{a: ".repeat(depth.min(3_000)),
        2 => [b"[".repeat(depth), b"]".repeat(depth)].concat(),
        3 => b"- ".repeat(depth),
        _ => {
            let indented_key = |level: usize| [&b" ".repeat(level)[..], b"a:\n"].concat();
            (0..depth.min(700)).flat_map(indented_key).collect()
        }
    };
    insert(bytes, index, &text);
}

/// Inserts aliases that expand exponentially, or that refer to their own anchor.
fn insert_aliases(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let text = match rng.below(3) {
        0 => {
            let width = 1 + rng.below(12);
            let depth = 1 + rng.below(12);
            let mut text = String::from("l0: &l0 [x]\n");
            for level in 1..=depth {
                let aliases = vec![format!("*l{}", level - 1); width].join(", ");
                text.push_str(&format!("l{level}: &l{level} [{aliases}]\n"));
            }
            text
        }
        1 => "a: &a {<<: *a}\n".to_owned(),
        _ => format!("a: &a [{}]\n", vec!["*a"; rng.below(2_000)].join(", ")),
    };
    let index = if rng.below(2) == 0 { bytes.len() } else { rng.below(bytes.len() + 1) };
    insert(bytes, index, text.as_bytes());
}

/// Adds up to thousands of mostly invalid items to a flow sequence or mapping.
fn insert_many_items(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let brackets: Vec<usize> =
        (0..bytes.len()).filter(|index| matches!(bytes[*index], b'[' | b'{')).collect();
    if brackets.is_empty() {
        return;
    }
    let bracket = *rng.choose(&brackets);
    let item: &[u8] = rng.choose::<&[u8]>(&[
        b"0, ",
        b"9,\n        ",
        b"\"\\x01\", ",
        b"x, ",
        b"consumer,\n        ",
        b"ACK-33, ",
        b"[], ",
    ]);
    let text = match bytes[bracket] {
        b'[' => item.repeat(*rng.choose(&[60, 70, 70, 3_000, 40_000])),
        _ => (0..*rng.choose(&[70, 70, 3_000, 20_000]))
            .flat_map(|number: u32| format!("k{number}: \"\\x01\", ").into_bytes())
            .collect(),
    };
    insert(bytes, bracket + 1, &text);
}

/// Inserts one huge scalar or very many small ones, up to just over the file size limit.
fn insert_long_repetition(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let size = *rng.choose(&[10_000, 10_000, 10_000, 100_000, 100_000, 900_000, 1_048_576]);
    let pattern: &[u8] = rng.choose::<&[u8]>(&[
        b"a",
        b"9",
        b" ",
        b"\n",
        b"#",
        b"\xC3\xA4",
        b"a ",
        b"\"\\n",
        b"- a\n",
        b"a, ",
        b"&a ",
        b"? ",
        b"a: ",
        b"\t",
        b"'",
        b"%",
        b"!",
        b"\0",
        b"\r",
    ]);
    let index = rng.below(bytes.len() + 1);
    insert(bytes, index, &pattern.repeat(size / pattern.len()));
}
