//! The folders that commands create stay out of Git, and their copies of samples are private.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use super::output_dirs::{files_below, without_engine};

#[test]
fn copies_of_samples_are_private_and_ignored_also_after_an_older_release() {
    let parent = tempfile::tempdir().unwrap();
    let samples = parent.path().join("export.jsonl");
    let sample = r#"{"key": "c1", "value": {"id": "{event}", "email": "canary@example.test"}}"#;
    let dir = parent.path().join("ackproof-try");
    let line = format!(
        "try --no-file --broker kafka --only killed-before-ack --samples {} --dir {} -- true",
        samples.display(),
        dir.display()
    );
    // One sample is part of the suite, and many get a file.
    for count in [1, 20, 1] {
        fs::write(&samples, format!("{sample}\n").repeat(count)).unwrap();
        without_engine(&Vec::from_iter(line.split(' '))).expect_exit_code(3);
        let mut copies = files_below(&dir);
        copies.retain(|file| String::from_utf8_lossy(&fs::read(file).unwrap()).contains("canary"));
        assert!(!copies.is_empty());
        for copy in copies {
            assert_eq!(copy.parent(), Some(dir.as_path()));
            assert_eq!(copy.metadata().unwrap().permissions().mode() & 0o077, 0, "{copy:?}");
            fs::set_permissions(copy, fs::Permissions::from_mode(0o644)).unwrap();
        }
        assert!(fs::read_to_string(dir.join(".gitignore")).unwrap().ends_with("\n*\n"));
        assert!(!dir.join("out/.gitignore").exists());
        fs::remove_file(dir.join(".gitignore")).unwrap();
    }
}
