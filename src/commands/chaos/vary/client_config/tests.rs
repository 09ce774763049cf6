//! Tests that the user's options are read, held fixed, and never leak a credential.

use super::*;
use crate::commands::chaos::vary::generate;
use crate::commands::chaos::vary::generate::tests::{kafka_client, kafka_space};
use crate::suite::definition::model::SubscriptionType;

fn load(name: &str, content: impl AsRef<[u8]>) -> Result<ClientConfig, ConfigError> {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join(name);
    std::fs::write(&path, content).expect("a file");
    ClientConfig::load(&path, BrokerKind::Kafka, &[&kafka_client()])
}

#[test]
fn properties_and_nested_yaml_give_the_same_options() {
    let properties = "\u{feff}# comment \\\r\nproducer.request.timeout.ms : 7\r\n! comment\r\n\
                      request.timeout.ms=9 \r  queue\\.ms \\u0035\nassignors=a,\\\r\n   b\n\
                      acks=ALL";
    let yaml = "\u{feff}spring:\r\n  kafka:\r\n    properties: {request: {timeout.ms: 9}}\r\n    \
                producer: {request-timeout-ms: 7, lingerMs: 5, acks: all}\r\n    \
                consumer: {assignors: [a, b]}\r\n";
    let utf16: Vec<u8> = properties.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for config in [load("a.properties", properties), load("a.YML", yaml), load("a", utf16)] {
        let options = config.expect("valid").options;
        let values: Vec<String> =
            options.entries().map(|(_, name, value)| format!("{name}={value}")).collect();
        let expected =
            "acks=all linger.ms=5 request.timeout.ms=7 assignors=a,b request.timeout.ms=9";
        assert_eq!(values.join(" "), expected);
    }
}

#[test]
fn addresses_credentials_and_identities_are_dropped() {
    let names = ["bootstrap.servers", "client.id", "group.id", "sasl.jaas.config", "serviceUrl"];
    let text = names.map(|name| format!("{name}=hunter2\n\n")).concat();
    assert!(matches!(load("a.properties", &text), Err(ConfigError::Empty)));
    let config = load("a.properties", text + "acks=all").expect("valid");
    assert!(config.ignored.iter().eq(names));
    assert!(!format!("{config:?}").contains("hunter2"));
}

#[test]
fn an_error_names_the_mistake_but_no_value() {
    for (name, text, expected) in [
        ("a", "lingr.ms=hunter2\nzebra=1", "`lingr.ms` (did you mean `linger.ms`?), `zebra`"),
        ("a", "consumer.acks=all", "`consumer.acks`"),
        ("a", "acks=hunter2", "invalid value for `acks`; allowed values: all, 1"),
        ("a", "assignors=${hunter2}", "is a placeholder"),
        ("a", "ssl.key.password=\nhunter2==", "unknown option in line 2"),
        ("a", "bootstrap.servers=a:9092,\n  hunter2.invalid:9092", "unknown option in line 2"),
        ("a", "bootstrap.servers=a:9092\nhunter2.invalid:9092", "unknown option in line 2"),
        ("a", "producer.sasl.password=\n\nhunter2=x", "unknown option in line 3"),
        ("a", "sasl.password=abc\nhunter2=x\nhunter2=y", "unknown option in line 3"),
        ("a", "sasl.password=hunter2\nlingr.ms=5\nzebra=*", "`linger.ms`?), `zebra`"),
        ("a", "sasl.password=hunter2\n\nzebra.count=5", "`zebra.count`"),
        ("a", "sasl.password=abc\nhunter2.def=5", "unknown option in line 2"),
        ("a", "#sasl.password=abc\nhunter2=5", "unknown option in line 2"),
        ("a", "useKeyStoreTls=false\nwebserviceTlsProvider=", "has no option that a search"),
        ("a.yaml", "acks: all\n---\npassword: hunter2", "several YAML documents"),
        ("a.yaml", "# comment\n---\npassword: *hunter2", "invalid syntax"),
        ("a", "acks=\\uhunter2", "invalid syntax in line 1"),
        ("a", "batch.size=9\nbuffer.memory=8", "requires `batch.size <= buffer.memory`"),
        ("a.yaml", "password: *hunter2", "invalid syntax"),
        ("a.yaml", "password=hunter2", "invalid syntax"),
    ] {
        let message = load(name, text).expect_err(text).to_string();
        assert!(message.contains(expected) && !message.contains("hunter2"), "{message}");
    }
}

#[test]
fn a_wrapped_value_is_not_listed_as_left_out() {
    for (name, text) in [
        ("a", "acks=all\nbootstrap.servers=a:9092,\nauth.hunter2:9092"),
        ("a", "acks=all\nsasl.password=abc\nsslhunter2=x"),
        ("a", "acks=all\nsasl.password=abc\nhunter2secret=x"),
        ("a.yaml", "acks: all\nsasl.password:\n  hunter2: abc"),
    ] {
        let config = load(name, text).expect(text);
        assert!(!format!("{config:?}").contains("hunter2"), "{text}");
    }
}

#[test]
fn all_mistakes_are_reported_together() {
    let text = "acks=al\nlinger.ms=-5\nbatch.size=${SIZE}\nzebra=1";
    let message = load("a", text).expect_err(text).to_string();
    for expected in ["`acks`", "`linger.ms`", "`batch.size`", "`zebra`", "worker-options.md"] {
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn spring_names_and_units_are_translated() {
    let text = "spring.kafka.producer: {batch-size: 16KB, linger-ms: 1s}\n\
                spring.kafka.consumer.properties.spring.json.trusted.packages: '*'";
    let options = load("a.yml", text).expect("valid").options;
    assert_eq!(options.producer["batch.size"], "16384");
    assert_eq!(options.producer["linger.ms"], "1000");
    assert!(spelling::is_name_of("fetchMaxWait", "fetch.max.wait.ms"));
    assert!(!spelling::is_name_of("fetch-max-wait", "fetch.max.bytes"));
    for (option, value) in [
        ("batch_size", "1KB"),
        ("max.kbytes", "1KB"),
        ("linger.ms", "1KB"),
        ("linger.ms", "999999999999999d"),
    ] {
        assert_eq!(spelling::without_unit(option, value), None, "{option}");
    }
}

#[test]
fn a_pulsar_name_suggests_only_an_option_of_the_worker() {
    let options = ["receiver_queue"];
    assert_eq!(spelling::nearest("receiverQueueSize", &options), Some("receiver_queue"));
    assert_eq!(spelling::nearest("ackTimeoutMillis", &options), None);
}

#[test]
fn every_seed_has_the_options_and_nothing_that_conflicts() {
    let text = "acks=1\nbatch.size=100000\nrequest.timeout.ms=30000\nheartbeat.ms=3000";
    let config = load("a.properties", text).expect("valid");
    let mut space = kafka_space();
    space.fix(&config);
    let mut features = BTreeSet::new();
    for case in (1..=200).map(|seed| generate::case(&space, seed)) {
        let options = case.options();
        assert!(
            config
                .options
                .entries()
                .all(|(owner, name, value)| options.get(owner, name) == Some(value))
        );
        assert_eq!(options.producer["enable.idempotence"], "false");
        assert!(case.keeps_orders() && !case.script().has_transactions());
        assert_eq!(case.subscription, SubscriptionType::Shared);
        features.extend(case.features.into_keys());
    }
    assert!(features.iter().eq(["linger"]), "{features:?}");
}

proptest::proptest! {
    #[test]
    fn no_properties_file_causes_a_panic(text in "[a=: #u0\\\\\r\né]{0,40}") {
        let _ = crate::names::properties::parse(&text);
    }
}
