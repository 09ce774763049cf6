//! The options for entity ids, set-up messages and schemas.

use std::path::PathBuf;

use clap::Args;

use crate::commands::messages::export::Format;
use crate::servers::brokers::schemas::DecimalEncoding;
use crate::suite::definition::id_location::IdLocation;

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(super) struct InputOptions {
    /// Give these ids another value each time that the samples repeat, so that each round has its
    /// own orders or accounts. The places are written as for --event-id (repeatable).
    #[arg(long, value_name = "FIELD", value_delimiter = ',', requires = "samples")]
    pub entity_id: Vec<IdLocation>,
    /// Let the service handle the messages in this file before any event or fault. It has the
    /// formats of --samples.
    #[arg(long, value_name = "FILE")]
    pub setup: Option<PathBuf>,
    /// Read the set-up messages in this format, instead of detecting it.
    #[arg(long, value_name = "FORMAT", value_enum, requires = "setup")]
    pub setup_format: Option<Format>,
    /// Encode JSON messages with this .avsc file, .proto file or descriptor set. For an output
    /// topic, decode its messages for the comparison. A folder is searched for imports and named
    /// types. On Pulsar, `json:FILE` and `string` declare a JSON or string schema (repeatable).
    #[arg(long, value_name = "[TOPIC=]FILE[#MESSAGE]")]
    pub message_schema: Vec<String>,
    /// Read a string for an Avro decimal as its digits, or as its bytes in Avro's JSON encoding,
    /// instead of detecting which it is.
    #[arg(long, value_name = "ENCODING", value_enum, requires = "message_schema")]
    pub avro_decimals: Option<DecimalEncoding>,
    /// Register the schemas at this URL, and use the Confluent wire format. The service gets the
    /// URL as `{registry}`.
    #[arg(long, value_name = "URL")]
    pub registry: Option<String>,
    /// Register a schema under this subject instead of TOPIC-value, for a service that checks it.
    /// Without a topic, it applies to all other input topics (repeatable).
    #[arg(long, value_name = "[TOPIC=]SUBJECT", requires = "registry")]
    pub registry_subject: Vec<String>,
}
