//! The table of broker clients, and the packages in which each is published.

use std::collections::BTreeSet;

use self::Ecosystem::{Cargo, Go, Maven, Native, Npm, NuGet, Python, Ruby};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ecosystem {
    Python,
    Go,
    Npm,
    Cargo,
    Maven,
    NuGet,
    Ruby,
    /// C and C++ libraries, which only a CycloneDX file lists.
    Native,
}

/// The ecosystem, the package names separated by spaces, and the product.
type ClientRow = (Ecosystem, &'static str, &'static str);

/// A Go module is listed without its major version. Its submodules have versions of their own, so
/// they do not count.
#[rustfmt::skip]
const CLIENTS: &[ClientRow] = &[
    (Python, "confluent-kafka python-confluent-kafka", "confluent-kafka"),
    (Python, "aiokafka", "aiokafka"),
    (Python, "kafka-python", "kafka-python"),
    (Python, "kafka-python-ng", "kafka-python-ng"),
    (Python, "pykafka", "pykafka"),
    (Python, "pulsar-client", "pulsar-client-python"),
    (Go, "github.com/twmb/franz-go", "franz-go"),
    (Go, "github.com/IBM/sarama github.com/Shopify/sarama", "sarama"),
    (Go, "gopkg.in/Shopify/sarama.v1", "sarama"),
    (Go, "github.com/segmentio/kafka-go", "kafka-go"),
    (Go, "github.com/confluentinc/confluent-kafka-go", "confluent-kafka-go"),
    (Go, "gopkg.in/confluentinc/confluent-kafka-go.v1", "confluent-kafka-go"),
    (Go, "github.com/apache/pulsar-client-go", "pulsar-client-go"),
    (Npm, "kafkajs", "kafkajs"),
    (Npm, "node-rdkafka", "node-rdkafka"),
    (Npm, "@confluentinc/kafka-javascript", "confluent-kafka-javascript"),
    (Npm, "@platformatic/kafka", "platformatic-kafka"),
    (Npm, "kafka-node", "kafka-node"),
    (Npm, "pulsar-client", "pulsar-client-node"),
    (Cargo, "rdkafka", "rdkafka"),
    (Cargo, "rdkafka-sys", "librdkafka"),
    (Cargo, "rskafka", "rskafka"),
    (Cargo, "kafka", "kafka-rust"),
    (Cargo, "pulsar", "pulsar-rs"),
    (Maven, "org.apache.kafka:kafka-clients", "kafka-clients"),
    (Maven, "org.apache.pulsar:pulsar-client", "pulsar-client-java"),
    (Maven, "org.apache.pulsar:pulsar-client-original", "pulsar-client-java"),
    (Maven, "org.apache.pulsar:pulsar-client-all", "pulsar-client-java"),
    (NuGet, "Confluent.Kafka", "confluent-kafka-dotnet"),
    (NuGet, "DotPulsar", "dotpulsar"),
    (Ruby, "rdkafka karafka-rdkafka", "rdkafka-ruby"),
    (Ruby, "ruby-kafka", "ruby-kafka"),
    (Native, "librdkafka", "librdkafka"),
    (Native, "pulsar-client-cpp", "pulsar-client-cpp"),
];

/// Packages that bring a client, and that client. They matter only in a file that lists just the
/// direct dependencies. Those of Maven are artifact ids.
const FRAMEWORKS: &[(Ecosystem, &str, &str)] = &[
    (Python, "faust-streaming faststream[kafka]", "aiokafka"),
    (Python, "quixstreams faststream[confluent] apache-airflow-providers-apache-kafka", CONFLUENT),
    (Python, "celery[confluentkafka] kombu[confluentkafka] bytewax[kafka]", CONFLUENT),
    (
        Maven,
        "spring-kafka spring-boot-starter-kafka spring-integration-kafka \
         spring-cloud-starter-stream-kafka spring-cloud-stream-binder-kafka \
         spring-cloud-stream-binder-kafka-streams kafka-streams kafka-streams-scala reactor-kafka \
         quarkus-kafka-client quarkus-kafka-streams quarkus-messaging-kafka \
         quarkus-smallrye-reactive-messaging-kafka micronaut-kafka vertx-kafka-client camel-kafka \
         camel-kafka-starter flink-connector-kafka akka-stream-kafka pekko-connectors-kafka \
         fs2-kafka zio-kafka",
        "kafka-clients",
    ),
    (
        Maven,
        "spring-pulsar spring-boot-starter-pulsar spring-boot-starter-pulsar-reactive \
         spring-cloud-stream-binder-pulsar quarkus-messaging-pulsar camel-pulsar",
        "pulsar-client-java",
    ),
];
const CONFLUENT: &str = "confluent-kafka";

/// Every client library, in alphabetical order.
pub(crate) fn products() -> BTreeSet<&'static str> {
    CLIENTS.iter().map(|&(.., product)| product).collect()
}

impl Ecosystem {
    /// The client that is published under this name.
    pub(super) fn client(self, package: &str) -> Option<&'static str> {
        let package = self.normalize(package);
        self.find_client(|listed| listed.eq_ignore_ascii_case(&package))
    }

    /// The client that a direct dependency is or brings. A Maven package needs no group here.
    pub(super) fn client_behind(self, dependency: &str) -> Option<&'static str> {
        let dependency = self.normalize(dependency);
        let is_named = |listed: &str| {
            let artifact = listed.rsplit(':').next().unwrap_or(listed);
            artifact.eq_ignore_ascii_case(&dependency)
        };
        let mut frameworks = FRAMEWORKS.iter().filter(|(ecosystem, ..)| *ecosystem == self);
        self.find_client(is_named).or_else(|| {
            let framework = frameworks.find(|(_, names, _)| names.split(' ').any(is_named));
            framework.map(|&(.., product)| product)
        })
    }

    fn find_client(self, is_named: impl Fn(&str) -> bool) -> Option<&'static str> {
        let mut rows = CLIENTS.iter().filter(|(ecosystem, ..)| *ecosystem == self);
        let row = rows.find(|(_, names, ..)| names.split(' ').any(&is_named));
        row.map(|&(.., product)| product)
    }

    /// One spelling for all the names of a package.
    pub(super) fn normalize(self, package: &str) -> String {
        match self {
            Python => {
                let words = package.split(['-', '_', '.']).filter(|word| !word.is_empty());
                words.collect::<Vec<_>>().join("-").to_ascii_lowercase()
            }
            Go => match package.rsplit_once("/v") {
                Some((module, major)) if major.parse::<u32>().is_ok() => module.to_owned(),
                _ => package.to_owned(),
            },
            _ => package.to_owned(),
        }
    }
}
