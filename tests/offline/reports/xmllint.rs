//! Validates JUnit reports with libxml2, which is stricter than `quick-xml`.

use std::fs;
use std::process::{Command, Output};

use super::{SAMPLES, junit_text, junit_with_every_code_point, sample};

fn xmllint(xml: &str) -> Result<(), Output> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("junit.xml");
    fs::write(&path, xml).unwrap();
    let output = Command::new("xmllint").arg("--noout").arg(&path).output().unwrap();
    if output.status.success() { Ok(()) } else { Err(output) }
}

#[test]
#[ignore = "needs xmllint"]
fn libxml2_accepts_every_junit_report() {
    assert!(xmllint("<a>\u{1}</a>").is_err());
    assert!(xmllint("<a>]]></a>").is_err());
    for name in SAMPLES {
        let xml = junit_text(&sample(name));
        xmllint(&xml).unwrap_or_else(|output| panic!("{name}: {output:?}"));
    }
    xmllint(&junit_with_every_code_point()).unwrap();
}
