//! The reasons why a file of messages cannot be read, and their wording.

use super::MAX_MESSAGES;
use super::envelope::OWN_FIELDS;
use crate::names::user_file::DecodeError;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ExportError {
    Encoding(DecodeError),
    Empty,
    TooManyMessages,
    CarriageReturns,
    ControlCharacters,
    AmbiguousTabs,
    AmbiguousEnvelope { number: usize },
    SeveralValuesInLine,
    Truncated,
    InvalidJson(String),
    InvalidJsonAmongEnvelopes(String),
    InvalidJsonAmongValues(String),
    UnexpectedColumns { number: usize },
    InMessage { number: usize, defect: Defect },
}

impl ExportError {
    /// `option` names the file, as `--samples` does.
    pub(crate) fn describe(&self, option: &str) -> String {
        match self {
            Self::Encoding(problem) => {
                format!("{problem}, or export binary messages with `kcat -J`")
            }
            Self::Empty => String::from("it has no messages"),
            Self::TooManyMessages => {
                format!("it has more than {MAX_MESSAGES} messages: export fewer")
            }
            Self::CarriageReturns => {
                String::from("its lines end with CR: save it with LF or CRLF line endings")
            }
            Self::ControlCharacters => format!(
                "it has control characters: export binary messages with `kcat -J`, or pass \
                 `{option}-format lines` if each line is a value"
            ),
            Self::AmbiguousTabs => format!(
                "its tabs may separate headers, keys and values: pass `{option}-format` with \
                 `console-key`, `console-headers` or `console-headers-key`, or with `lines` if \
                 each line is a value"
            ),
            Self::AmbiguousEnvelope { number } => format!(
                "message {number} may be a plain value or wrap one, and no known format fits the \
                 whole file: pass `{option}-format json` to publish each object whole, or \
                 `{option}-format envelope` to publish its `value`, `payload` or `content`"
            ),
            Self::SeveralValuesInLine => format!(
                "a line has several JSON values: pass `{option}-format json` if each is a \
                 message, or `lines` if each line is one"
            ),
            Self::Truncated => String::from(
                "invalid JSON: the file ends inside a message: remove that incomplete message, or \
                 export the file again",
            ),
            Self::InvalidJson(problem) => format!("invalid JSON: {problem}"),
            Self::InvalidJsonAmongEnvelopes(problem) => {
                format!("invalid JSON: {problem}: correct or remove that line")
            }
            Self::InvalidJsonAmongValues(problem) => format!(
                "invalid JSON: {problem}: correct it, or pass `{option}-format lines` if each \
                 line is a value"
            ),
            Self::UnexpectedColumns { number } => format!(
                "message {number} does not have the expected columns: check {option}-format, and \
                 export values with line breaks with `kcat -J`"
            ),
            Self::InMessage { number, defect } => format!("message {number}: {defect}"),
        }
    }
}

/// Why one message of a known format cannot be read.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Defect {
    #[error("expected a JSON object")]
    NotAnObject,
    #[error("the tool decoded its data: export it with `kcat -J`")]
    DecodedByTool,
    #[error("it must have exactly one of `value`, `payload` and `content`")]
    AmbiguousValue,
    #[error("its value is in a second envelope: export it with `kcat -J`")]
    SecondEnvelope,
    #[error("unknown field `{}`: expected {}", .name.escape_debug(), OWN_FIELDS.join(", "))]
    UnknownField { name: String },
    #[error("set `value` or `base64`, not both")]
    ValueAndBase64,
    #[error("invalid Base64: {0}")]
    InvalidBase64(base64::DecodeError),
    #[error("kcat decoded its Avro data: export it without `-s`")]
    DecodedByKcat,
    #[error("it has no `{0}`")]
    MissingField(&'static str),
    #[error("it has no value: export it without `--meta-only`")]
    OnlyMetadata,
    #[error("`headers` must be an object, or a list of names and values")]
    InvalidHeaders,
    #[error("a string has an unpaired surrogate")]
    UnpairedSurrogate,
    #[error("rpk replaced its binary data: export it with `kcat -J`")]
    ReplacedByRpk,
    #[error("it mixes binary data with Unicode escapes")]
    MixedEncodings,
    #[error("expected `key:[…], properties:[…], content:`: remove it if it is incomplete")]
    IncompleteRecord,
    #[error("it is a hex dump: export it without `--hex`")]
    HexDump,
    #[error(
        "its value has several lines and is not JSON: remove the lines that are not messages, or \
         write it as {{\"value\": \"…\"}}"
    )]
    SeveralLines,
    #[error(
        "its value is incomplete or was decoded: export it again without \
         `--schema-type auto_consume`"
    )]
    DecodedByPulsarClient,
    #[error("a property has no `=`")]
    InvalidProperty,
}
