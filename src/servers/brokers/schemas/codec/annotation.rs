//! Facts about a message that its JSON cannot hold. They travel in its template, as in
//! `{"$decimals": "bytes", "$value": MESSAGE}`, so a saved suite needs no other setting.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::avro::DecimalEncoding;
use super::mismatch::Mismatch;

const VALUE: &str = "$value";
const DECIMALS: &str = "$decimals";
const ORIGINAL: &str = "$original";

#[derive(Debug)]
pub(crate) enum Annotation {
    Decimals(DecimalEncoding),
    /// The bytes that the message was decoded from. Unchanged fields are copied from them.
    Original(Vec<u8>),
}

impl Annotation {
    /// The texts before and after the template.
    pub(crate) fn wrapper(&self) -> (String, String) {
        let (name, content) = match self {
            Self::Decimals(encoding) => (DECIMALS, encoding.name().to_owned()),
            Self::Original(bytes) => (ORIGINAL, STANDARD.encode(bytes)),
        };
        (format!(r#"{{"{name}":"{content}","{VALUE}":"#), String::from("}"))
    }

    /// The annotation, if the document has one, and the message.
    pub(super) fn split(document: &Value) -> Result<(Option<Self>, &Value), Mismatch> {
        let pair = document.as_object().filter(|object| object.len() == 2);
        let Some(message) = pair.and_then(|object| object.get(VALUE)) else {
            return Ok((None, document));
        };
        let annotation = match (document[DECIMALS].as_str(), document[ORIGINAL].as_str()) {
            (Some("digits"), _) => Self::Decimals(DecimalEncoding::Digits),
            (Some("bytes"), _) => Self::Decimals(DecimalEncoding::Bytes),
            (Some(_), _) => return Err(Mismatch::new("must be digits or bytes").inside(DECIMALS)),
            (None, Some(text)) => {
                let bytes = STANDARD.decode(text);
                Self::Original(bytes.map_err(|_| Mismatch::new("must be Base64").inside(ORIGINAL))?)
            }
            (None, None) => return Ok((None, document)),
        };
        Ok((Some(annotation), message))
    }
}
