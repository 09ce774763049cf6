//! Seeded property tests against Python's fastavro and protobuf. A script draws the messages, and
//! then checks what ackproof made of them.

use std::fs;
use std::process::Command;

use super::*;

fn run_script(script: &str, step: &str, dir: &Path) {
    let python_bin = std::env::var("ACKPROOF_TEST_PYTHON_BIN").expect("set by ci/test");
    let mut command = Command::new(Path::new(&python_bin).join("python"));
    command
        .current_dir("fixtures/testdata/message-schemas/properties")
        .args(["-B", script, step])
        .arg(dir);
    let output = command.output().expect("Python");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

fn convert(case: &Value) -> Result<Value, Box<dyn std::error::Error>> {
    let text_of = |name: &str| case[name].as_str().expect("a string");
    let schema = load_schema(text_of("schema"), &[])?;
    let bytes = from_hex(text_of("hex"));
    let decoded = schema.decode(&bytes, false)?;
    let (sample, annotation) = schema.decode_sample(&bytes)?;
    let (before, after) = annotation.as_ref().map(Annotation::wrapper).unwrap_or_default();
    let edited = format!("{before}{}{after}", sample.replace("OLD-ID", "NEW-ID"));
    Ok(json!({
        "encoded": schema.encode(text_of("json").as_bytes(), None)?,
        "reencoded": schema.encode(decoded.as_bytes(), None)?,
        "republished": schema.encode(edited.as_bytes(), None)?,
        "decoded": decoded,
    }))
}

fn compare_with(script: &str) {
    let dir = tempfile::tempdir().expect("a directory");
    run_script(script, "draw", dir.path());
    let cases = fs::read(dir.path().join("cases.json")).expect("the cases");
    let cases: Vec<Value> = serde_json::from_slice(&cases).expect("JSON");
    let results: Value = cases
        .iter()
        .map(|case| convert(case).unwrap_or_else(|problem| panic!("{problem}: {case}")))
        .collect();
    fs::write(dir.path().join("results.json"), results.to_string()).expect("a file");
    run_script(script, "check", dir.path());
}

#[test]
#[ignore = "needs the Python environment of ci/test"]
fn avro_agrees_with_fastavro() {
    compare_with("avro_cases.py");
}

#[test]
#[ignore = "needs the Python environment of ci/test"]
fn protobuf_agrees_with_googles_library() {
    compare_with("protobuf_cases.py");
}
