//! Tests a client's properties and truststore as the description of a cluster.

use std::fs;
use std::io::{Error, Result};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::cluster_file::{Cluster, ClusterFile};
use super::jks;

const JAVA: &str = include_str!("../../../../fixtures/clusters/client.properties");
/// Written by `keytool -importcert -storetype JKS`.
const TRUSTSTORE: &[u8] = include_bytes!("../../../../fixtures/clusters/truststore.jks");
const PASSWORD: &str = "example-Zq7x";

fn load(text: &str) -> Result<Cluster> {
    let dir = tempfile::tempdir()?;
    fs::write(dir.path().join("client.properties"), JAVA)?;
    fs::write(dir.path().join("truststore.jks"), TRUSTSTORE)?;
    fs::write(dir.path().join("truststore.p12"), b"\x30\x82\x04\xa2\x02\x01\x03")?;
    let path = dir.path().join("cluster");
    fs::write(&path, text)?;
    ClusterFile::read(&path).and_then(|file| file.load(dir.path())).map_err(Error::other)
}

#[test]
fn each_way_to_save_the_settings_gives_the_same_connection() {
    let certificate = STANDARD.encode(&jks::certificates(TRUSTSTORE).unwrap()[0]);
    let pem =
        format!("-----BEGIN CERTIFICATE----- \\\n{certificate} \\\n-----END CERTIFICATE-----");
    for text in [
        format!("\u{feff}{}", JAVA.replace('\n', "\r\n")),
        JAVA.replace('"', "'").replace('=', " = "),
        JAVA.replace('"', "").replace("localhost:", r"SASL_SSL\://localhost\:"),
        JAVA.replace("location=truststore.jks", &format!("certificates={pem}")),
        format!(
            "[default]\nmetadata.broker.list=localhost:9093\nsecurity.protocol=sasl_ssl\n\
             sasl.mechanisms=PLAIN\nsasl.username=tester\nsasl.password={PASSWORD}\n\
             ssl.ca.location=."
        ),
    ] {
        let cluster = load(&text).unwrap();
        assert_eq!(cluster.bootstrap[0].to_string(), "localhost:9093");
        assert_eq!(cluster.secret.as_deref(), Some(PASSWORD));
        assert!(cluster.tls.is_some() && cluster.file.is_assumed);
        assert!(!format!("{:?}", cluster.file).contains(PASSWORD));
        assert_eq!(cluster.file.sasl.unwrap().username, "tester");
    }
}

#[test]
fn a_password_keeps_its_special_characters() {
    let java = JAVA.replace(PASSWORD, r#"Zq7\\"x; y='\\\\\ud83d\ude00"#);
    assert_eq!(load(&java).unwrap().secret.unwrap(), "Zq7\"x; y='\\😀");
    let librdkafka = format!("{JAVA}sasl.jaas.config=\nsasl.password=Zq7\\u#\\\nsasl.username=a");
    assert_eq!(load(&librdkafka).unwrap().secret.unwrap(), r"Zq7\u#\");
}

#[test]
fn a_password_and_a_certificate_from_windows_are_read() {
    let certificate = STANDARD.encode(&jks::certificates(TRUSTSTORE).unwrap()[0]);
    let pem = format!("-----BEGIN CERTIFICATE-----\r\n{certificate}\r\n-----END CERTIFICATE-----");
    let text = "{broker: kafka, vendor: x, version: 4.3.1, address: 'localhost:1', ca_file: ca, \
                sasl: {mechanism: PLAIN, username: a, password_file: password}}";
    let encoders: [fn(String) -> Vec<u8>; 2] =
        [String::into_bytes, |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect()];
    for encode in encoders {
        let dir = tempfile::tempdir().unwrap();
        for (name, content) in [("password", PASSWORD), ("ca", pem.as_str())] {
            fs::write(dir.path().join(name), encode(format!("\u{feff}{content}\r\n"))).unwrap();
        }
        let cluster = ClusterFile::parse(text).unwrap().load(dir.path()).unwrap();
        assert_eq!(cluster.secret.as_deref(), Some(PASSWORD));
    }
}

#[test]
fn a_yaml_file_overrides_its_properties() {
    let text = "broker: kafka\nvendor: Example\nversion: 3.9.1\naddress: localhost:9094\n\
                prefix: team.\nproperties_file: client.properties";
    let cluster = load(text).unwrap();
    assert_eq!(cluster.bootstrap[0].to_string(), "localhost:9094");
    assert_eq!(cluster.secret.as_deref(), Some(PASSWORD));
    assert_eq!(cluster.file.prefix(), "team.");
    assert!(!cluster.file.is_assumed);
}

#[test]
fn a_declared_setting_takes_a_duration() {
    let text = "broker: kafka\nvendor: x\nversion: 4.3.1\nsettings:\n  \
                group.min.session.timeout.ms: 6 s\n  keepAliveIntervalSeconds: '1 min'\n";
    let settings = serde_json::to_value(ClusterFile::parse(text).unwrap().settings).unwrap();
    assert_eq!(settings["group.min.session.timeout.ms"], 6000);
    assert_eq!(settings["keepAliveIntervalSeconds"], 60);
}

#[test]
fn a_yaml_error_quotes_no_password() {
    for entry in ["{password:example-Zq7x}", "password example-Zq7x: a"] {
        let text = format!("broker: kafka\nsasl:\n  {entry}\n");
        let error = load(&text).map(drop).unwrap_err().to_string();
        assert!(!error.contains(PASSWORD), "{error}");
    }
}

#[test]
fn an_error_gives_the_fix_and_no_password() {
    for (from, to, expected) in [
        ("9093", "9093\\\nsasl.password=example-Zq7x", "`bootstrap.servers`"),
        (".jks", ".jks\\\nssl.truststore.password=example-Zq7x", "no existing file"),
        (".jks", ".p12", "keytool -list -rfc -keystore"),
        ("SASL_SSL", PASSWORD, "`security.protocol`"),
        ("SASL_SSL", "SSL\nssl.key.location=key.pem", "client certificates"),
        ("SCRAM-SHA-512", "OAUTHBEARER", "`sasl.mechanism`"),
        ("\";", ";", "close each quote"),
        ("SASL_SSL", "SASL_SSL # prod", "comment"),
        ("\";", "\\u\";", "line 4"),
        (PASSWORD, "${env:PASSWORD}", "placeholder"),
    ] {
        let error = load(&JAVA.replace(from, to)).map(drop).unwrap_err().to_string();
        assert!(error.contains(expected) && !error.contains(PASSWORD), "{to}: {error}");
    }
}
