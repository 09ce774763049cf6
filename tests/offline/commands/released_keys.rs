//! Tests that a service file still has every key of each release.

use serde_json::Value;

use crate::binary::run;

/// The schema is derived from the same keys that the file's reader accepts.
#[test]
fn every_released_service_file_key_is_accepted() {
    let output = run(&["schema", "service"]);
    output.expect_exit_code(0);
    let schema: Value = serde_json::from_str(&output.stdout).unwrap();
    let top_level = &schema["properties"];
    let list = std::fs::read_to_string("fixtures/testdata/released/service-keys.txt").unwrap();
    let mut checked_keys = 0;
    for line in list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (section, keys) = line.split_once(':').unwrap();
        for key in keys.split_whitespace() {
            let is_in_section = top_level[section]["properties"].get(key).is_some();
            assert!(is_in_section, "`{key}` is no longer accepted under `{section}:`");
            if section == "try" {
                assert!(top_level.get(key).is_some(), "`{key}` is no longer a top-level key");
            }
            checked_keys += 1;
        }
    }
    assert!(checked_keys > 130, "{checked_keys}");
}
