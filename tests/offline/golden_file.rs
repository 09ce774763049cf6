//! Compares output with a reviewed file. `UPDATE_GOLDEN=1` rewrites the file instead.

use std::fs;
use std::path::Path;

#[track_caller]
pub fn assert_golden(path: impl AsRef<Path>, actual: &str) {
    let path = path.as_ref();
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        fs::create_dir_all(path.parent().expect("a file")).expect("a writable directory");
        fs::write(path, actual).expect("a writable file");
    }
    let hint = format!("{} differs; if that is intended, set UPDATE_GOLDEN=1", path.display());
    let expected = fs::read_to_string(path).expect(&hint);
    for (index, (actual_line, expected_line)) in actual.lines().zip(expected.lines()).enumerate() {
        assert_eq!(actual_line, expected_line, "line {} of {hint}", index + 1);
    }
    assert!(actual == expected, "the end of {hint}");
}
