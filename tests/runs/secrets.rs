//! Checks that a consumer receives its secrets, and that no output of the run contains them.

use std::path::Path;

use super::binary::run_with_env;

/// The text of a file, or of all files below a directory.
fn read_recursively(path: &Path) -> String {
    if path.is_dir() {
        return path
            .read_dir()
            .expect("readable")
            .map(|entry| read_recursively(&entry.expect("readable").path()))
            .collect();
    }
    String::from_utf8_lossy(&std::fs::read(path).expect("readable")).into_owned()
}

#[test]
#[ignore = "needs a container engine"]
fn secrets_that_a_consumer_prints_are_redacted_everywhere() {
    let variables = [("ACKPROOF_HIDE", "fixtures/secrets/hide.txt"), ("PGPASSWORD", "FAKEenv777")];
    let output = run_with_env(&["run", "fixtures/secrets"], &variables);
    output.expect_exit_code(3);
    let all_text = read_recursively(output.out_dir.path()) + &output.stdout + &output.stderr;
    for secret in ["FAKE", "ACME-", "BETA-"] {
        assert_eq!(all_text.lines().find(|line| line.contains(secret)), None);
    }
    for expected in ["argument *** has 10 characters", "Unexpected token: END"] {
        assert!(all_text.contains(expected), "{expected}");
    }
    output.expect_verified();
}
