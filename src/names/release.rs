//! A version of a server or client library, as dependency files, connections and defects name it.

use std::fmt;

use serde::{Deserialize, Serialize};

/// One version of a product, such as `librdkafka 2.16.0`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Release {
    /// A server or a client library, by the name that `--pin` gives it.
    pub(crate) product: String,
    pub(crate) version: String,
}

impl Release {
    pub(crate) fn new(product: &str, version: &str) -> Self {
        Self { product: product.to_owned(), version: version.to_owned() }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.product, self.version)
    }
}
