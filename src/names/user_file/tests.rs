//! Tests the limits, pipes and encodings of a user's files.

use std::io::{PipeReader, Write as _};
use std::os::fd::AsRawFd as _;

use super::*;

const TEXT: &str = "a: café\r\nb: 5 €\n";

/// The path that a shell gives for `<(…)`.
fn path_of(pipe: &PipeReader) -> PathBuf {
    PathBuf::from(format!("/dev/fd/{}", pipe.as_raw_fd()))
}

fn closed_pipe(content: &str) -> PipeReader {
    let (reader, mut writer) = io::pipe().unwrap();
    writer.write_all(content.as_bytes()).unwrap();
    reader
}

fn problem_of(path: &Path, kind: FileKind) -> ReadProblem {
    read_text(path, kind).unwrap_err().problem
}

#[test]
fn every_encoding_gives_the_same_text() {
    let with_bom = format!("\u{feff}{TEXT}");
    let little_endian: Vec<u8> = with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let big_endian: Vec<u8> = with_bom.encode_utf16().flat_map(u16::to_be_bytes).collect();
    for bytes in [&little_endian[..], &big_endian[..], with_bom.as_bytes(), TEXT.as_bytes()] {
        assert_eq!(decode(bytes).unwrap(), TEXT);
    }
    for (encoding, text) in [
        (encoding_rs::UTF_8, ""),
        (encoding_rs::WINDOWS_1252, TEXT),
        (encoding_rs::WINDOWS_1252, "p£ss\n"),
        (encoding_rs::WINDOWS_1252, "ÄÖÜäöüß"),
        (encoding_rs::WINDOWS_1251, "title: Потребитель падает до подтверждения\n"),
        (encoding_rs::SHIFT_JIS, "title: コンシューマーが確認の前に停止する\n"),
    ] {
        let file_text = "-- comment\n".repeat(10_000) + text;
        let (bytes, ..) = encoding.encode(&file_text);
        assert!(decode(&bytes).unwrap() == file_text, "{text}");
    }
}

#[test]
fn damaged_and_binary_text_is_refused_with_its_line() {
    let cases: [(&[u8], DecodeError); 4] = [
        (b"\xef\xbb\xbfa\ncaf\xe9\n", DecodeError::Malformed { encoding: "UTF-8", line: 2 }),
        (b"\xff\xfea\0b", DecodeError::Malformed { encoding: "UTF-16LE", line: 1 }),
        (b"\xff\xfe\0\0a\0\0\0", DecodeError::Nul { line: 1 }),
        (b"a\0b\0", DecodeError::Nul { line: 1 }),
    ];
    for (bytes, expected) in cases {
        assert_eq!(decode(bytes), Err(expected));
    }
}

#[test]
fn a_file_past_its_limit_is_refused_with_the_limit_and_the_fix() {
    let kind = FileKind::RESPONSE_BODY;
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(kind.max_bytes).unwrap();
    assert_eq!(read_bytes(file.path(), kind).unwrap().len(), 16 << 10);
    for size in [kind.max_bytes + 1, 100 << 30] {
        file.as_file().set_len(size).unwrap();
        let expected = format!(
            "cannot read {}: it is larger than 16 KiB, the limit for a response body: serve it \
             from a mock with --http-forward",
            file.path().display()
        );
        assert_eq!(read_bytes(file.path(), kind).unwrap_err().to_string(), expected);
    }
}

#[test]
fn a_pipe_gives_its_content_every_time_or_is_left_unread() {
    let pipe = closed_pipe(TEXT);
    assert!(matches!(problem_of(&path_of(&pipe), FileKind::SQL), ReadProblem::NotRegular));
    for _ in 0..2 {
        assert_eq!(read_text(&path_of(&pipe), FileKind::SAMPLES).unwrap(), TEXT);
    }
}

#[test]
fn an_empty_endless_or_silent_pipe_is_refused() {
    let kind = FileKind::RESPONSE_BODY;
    let empty = closed_pipe("");
    assert!(matches!(problem_of(&path_of(&empty), kind), ReadProblem::EmptyPipe));

    let (endless, mut writer) = io::pipe().unwrap();
    std::thread::spawn(move || io::copy(&mut io::repeat(b'a'), &mut writer));
    assert!(matches!(problem_of(&path_of(&endless), kind), ReadProblem::TooLarge(_)));

    let (silent, _writer) = io::pipe().unwrap();
    let result = read(&path_of(&silent), kind, Duration::ZERO);
    assert!(matches!(result, Err(ReadProblem::OpenPipe(_))));
}

/// Opening the named pipe would hang this test, because it has no writer.
#[test]
fn named_pipes_devices_and_directories_are_not_opened() {
    let directory = tempfile::tempdir().unwrap();
    let named_pipe = directory.path().join("pipe");
    nix::unistd::mkfifo(&named_pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
    for path in [named_pipe.as_path(), Path::new("/dev/zero")] {
        assert!(matches!(problem_of(path, FileKind::SAMPLES), ReadProblem::NotRegular));
    }
    assert!(matches!(problem_of(directory.path(), FileKind::SAMPLES), ReadProblem::Directory));
}

#[test]
fn the_manual_states_each_limit() {
    let page = std::fs::read_to_string("docs/reference/input-files.md").unwrap().to_lowercase();
    for kind in [
        FileKind::YAML,
        FileKind::LOCK,
        FileKind::CLUSTER,
        FileKind::CREDENTIAL,
        FileKind::CERTIFICATES,
        FileKind::PATTERNS,
        FileKind::SERVER_CONFIG,
        FileKind::CLIENT_CONFIG,
        FileKind::SAMPLES,
        FileKind::SAVED_SAMPLES,
        FileKind::MESSAGE_SCHEMA,
        FileKind::SQL,
        FileKind::RESPONSE_BODY,
        FileKind::CONFORMANCE,
        FileKind::COMPOSE,
        FileKind::DEPENDENCIES,
        FileKind::PROJECT_FILE,
    ] {
        let pipe = if kind.can_be_pipe { "yes" } else { "no" };
        let row = format!("| {} | {} | {pipe} |", kind.name, kind.describe_limit());
        assert!(page.contains(&row.to_lowercase()), "{row}");
    }
}
