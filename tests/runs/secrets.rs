//! A consumer receives its secrets, and no output of the run contains them.

use std::path::Path;

use super::program::{run, run_with};

fn contents(path: &Path) -> String {
    if path.is_dir() {
        return path
            .read_dir()
            .expect("readable")
            .map(|entry| contents(&entry.expect("readable").path()))
            .collect();
    }
    String::from_utf8_lossy(&std::fs::read(path).expect("readable")).into_owned()
}

#[test]
#[ignore = "needs a container engine"]
fn printed_secrets_reach_no_output() {
    let variables = [("ACKPROOF_HIDE", "fixtures/secrets/hide.txt"), ("PGPASSWORD", "FAKEenv777")];
    let ended = run_with(&["run", "fixtures/secrets"], &variables);
    let all = contents(ended.expect_code(3).out.path()) + &ended.stdout + &ended.stderr;
    for secret in ["FAKE", "ACME-", "BETA-"] {
        assert_eq!(all.lines().find(|line| line.contains(secret)), None);
    }
    for kept in ["argument *** has 10 characters", "Unexpected token: END"] {
        assert!(all.contains(kept), "{kept}");
    }
    run(&["verify", ended.out.path().to_str().expect("readable")]).expect_code(0);
}
