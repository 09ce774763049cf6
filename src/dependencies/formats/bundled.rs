//! The native library that each release of a wrapper ships. The numbers often differ, so a release
//! that is not listed has no known library.

use crate::names::release::Release;

/// The wrapper, its library, and its releases as `RELEASE=LIBRARY`, or as one version for both.
const WRAPPERS: [(&str, &str, &str); 5] = [
    // `LIBRDKAFKA_VERSION` of the wheel build at each tag, or `rd_kafka_version_str` in the wheel.
    (
        "confluent-kafka",
        "librdkafka",
        "1.0.0 1.0.1 1.1.0 1.2.0 1.3.0 1.4.0 1.4.1=1.4.0 1.4.2 1.5.0 1.6.0 1.6.1 1.7.0 1.8.2 1.9.0 \
         1.9.2 2.0.2 2.1.0 2.1.1 2.2.0 2.3.0 2.4.0 2.5.0 2.5.3 2.6.0 2.6.1 2.6.2=2.6.1 2.7.0=2.6.1 \
         2.8.0 2.8.1=2.8.0 2.8.2=2.8.0 2.9.0=2.8.0 2.10.0 2.10.1 2.11.0 2.11.1 2.12.0 2.12.1 \
         2.12.2=2.12.1 2.13.0 2.13.2 2.14.0 2.14.2 2.15.0 2.15.1 2.16.0 2.16.1=2.16.0 \
         2.16.2=2.16.0 2.17.0",
    ),
    // `pulsar-cpp` in dependencies.yaml at each tag.
    (
        "pulsar-client-python",
        "pulsar-client-cpp",
        "3.0.0=3.1.0 3.1.0=3.1.2 3.2.0 3.3.0 3.4.0=3.4.2 3.5.0=3.5.1 3.6.0=3.7.0 3.6.1=3.7.0 \
         3.7.0=3.7.1 3.8.0=3.7.2 3.9.0=4.0.0 3.10.0=4.0.1 3.11.0=4.1.0 3.12.0=4.1.0 3.13.0=4.2.0",
    ),
    // `LibrdkafkaLinkInfo` of the build for glibc at each tag.
    (
        "confluent-kafka-go",
        "librdkafka",
        "1.4.0 1.4.2 1.5.2 1.6.1 1.7.0 1.8.2 1.9.0 1.9.1 1.9.2 2.0.2 2.1.0 2.1.1 2.2.0 2.3.0 2.4.0 \
         2.5.0 2.5.3 2.5.4=2.5.3 2.6.0 2.6.1 2.8.0 2.10.0 2.10.1 2.11.0 2.11.1 2.12.0 2.13.0 \
         2.13.2 2.13.3=2.13.2 2.14.0 2.14.1 2.14.2 2.15.0 2.15.1 2.16.0 2.16.1=2.16.0",
    ),
    // For both npm packages, `librdkafka` in the published package.json.
    (
        "node-rdkafka",
        "librdkafka",
        "2.10.0=1.5.2 2.10.1=1.5.3 2.11.0=1.6.1 2.12.0=1.7.0 2.13.0=1.8.2 2.14.4=1.9.2 \
         2.14.6=1.9.2 2.15.0=2.0.2 2.16.0=2.1.1 2.16.1=2.1.1 2.17.0=2.2.0 2.18.0=2.3.0 3.0.0=2.3.0 \
         3.0.1=2.3.0 3.1.0=2.5.0 3.1.1=2.5.3 3.2.1=2.6.1 3.3.0=2.8.0 3.3.1=2.8.0 3.4.0=2.10.0 \
         3.4.1=2.10.1 3.5.0=2.11.1 3.6.0=2.12.0 3.6.1=2.12.0",
    ),
    (
        "confluent-kafka-javascript",
        "librdkafka",
        "1.0.0=2.6.1 1.2.0=2.8.0 1.3.0=2.10.0 1.3.1=2.10.0 1.3.2=2.10.1 1.4.0=2.11.0 1.4.1=2.11.1 \
         1.5.0=2.11.1 1.6.0=2.12.0 1.7.0=2.12.1 1.8.0=2.13.0 1.8.2=2.13.2 1.9.0=2.14.0 \
         1.9.1=2.14.2 1.10.0=2.15.0 1.10.1=2.15.1 1.11.1=2.16.0",
    ),
];

/// The native library in the published package of this release, if it is known.
pub(crate) fn bundled_with(wrapper: &Release) -> Option<Release> {
    let (_, library, releases) = WRAPPERS.iter().find(|(name, ..)| *name == wrapper.product)?;
    let mut pairs = releases.split(' ').map(|pair| pair.split_once('=').unwrap_or((pair, pair)));
    let (_, library_version) = pairs.find(|(release, _)| *release == wrapper.version)?;
    Some(Release::new(library, library_version))
}
