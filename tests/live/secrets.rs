//! Checks that a consumer receives its secrets, and that no output of the run contains them or its
//! other data.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use super::binary::{run, run_with_env};
use super::consumers::run_with_python;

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
    let variables =
        [("ACKPROOF_HIDE", "fixtures/testdata/secrets/hide.txt"), ("PGPASSWORD", "FAKEenv777")];
    let output = run_with_env(&["run", "fixtures/testdata/secrets"], &variables);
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

#[test]
#[ignore = "needs a container engine"]
fn the_output_of_try_has_only_the_rows_that_a_finding_shows() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut arguments = vec!["try", "--dir", directory.path().to_str().expect("UTF-8")];
    let options = "--broker kafka --only published-twice --settle 1 \
        --schema fixtures/testdata/user-data/schema.sql \
        --samples fixtures/testdata/user-data/samples.jsonl \
        --env API_TOKEN=CANARYenv9Lk2Hd5 --env STRIPE_KEY=sk_test_CANARYstripe8Dn4 \
        --env CACHE_URL=redis://app:CANARYurl3Wm7Tf1@{broker} \
        --env SENTRY_DSN=http://CANARYdsn5a6b7c8d@{broker}/1 \
        --env SLACK_WEBHOOK_URL=http://{broker_host}/services/T0/B0/CANARYhook7Ui1 \
        -- python3 fixtures/testdata/user-data/consumer.py \
        --password CANARYarg2Xo6Ev9 -a CANARYshort5Bv3";
    arguments.extend(["--reset", "true -a CANARYredis7Hq2 -pCANARYmysql3Lm9"]);
    arguments.extend(["--migrate", "true CANARYmigrate6Wd1"]);
    arguments.extend(options.split(' '));
    let inherited = [("GITHUB_TOKEN", "CANARYinherit0Pz4Qs8"), ("SHOP_SALT", "CANARYsalt4Be8")];
    let output = run_with_python(&arguments, &inherited);
    output.expect_exit_code(1);
    let out = directory.path().join("out");
    let all_text = read_recursively(&out) + &output.stdout + &output.stderr;
    for private in ["CANARY", "4111111111111111", "Zoë", "QUILL"] {
        assert_eq!(all_text.lines().find(|line| line.contains(private)), None);
    }
    let log = read_recursively(&out.join("logs"));
    let encoded = Vec::from_iter(log.lines().filter(|line| line.starts_with("encoded ")));
    assert!(!encoded.is_empty());
    assert!(encoded.iter().all(|line| *line == "encoded *** *** *** *** ***"), "{encoded:?}");
    assert!(log.contains("invalid input syntax for type integer: ***"));
    assert!(log.contains("booked ('<sample 1: customer> k-2', '<table teams: name #"));
    // The duplicated row is shown, and those of the other customers are not.
    for shown in ["customer=<sample 1: customer> k-2", "team=<table teams: name #"] {
        assert!(all_text.contains(shown), "{}", output.stdout);
    }
    assert!(!all_text.contains("customer=<sample 1: customer> k-3"));
    let suite = directory.path().join("try.yaml").metadata().expect("a suite");
    assert_eq!(suite.permissions().mode() & 0o077, 0);
    assert!(directory.path().join(".gitignore").is_file());
    assert_eq!(output.stderr.matches("the output directory holds").count(), 1);
    assert!(output.stdout.lines().count() <= 39, "{}", output.stdout);

    let published = tempfile::tempdir().expect("a temporary directory");
    let copy = published.path().join("out");
    std::fs::rename(&out, &copy).expect("the output is moved");
    drop(directory);
    run(&["verify", copy.to_str().expect("UTF-8")]).expect_exit_code(0);
}
