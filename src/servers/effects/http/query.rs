//! Reads queries and forms, and recognises the parameters that only sign a request.

use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};

use crate::wire::primitives::is_listed;

/// Stands for the parameters of a signature, so that an unsigned retry still differs.
pub(super) const SIGNED_FIELD: &str = "$signed";
const MAX_FIELD_NAME_BYTES: usize = 100;

/// The names of a signature's parameters, separated by spaces.
struct SigningScheme {
    /// All must be present, because names such as `expires` are content in other APIs.
    required: &'static str,
    optional: &'static str,
}

const SIGNING_SCHEMES: [SigningScheme; 5] = [
    SigningScheme {
        required: "x-amz-signature",
        optional: "x-amz-algorithm x-amz-credential x-amz-date x-amz-expires x-amz-signedheaders \
            x-amz-security-token x-amz-s3session-token x-amz-region-set",
    },
    SigningScheme {
        required: "x-goog-signature",
        optional: "x-goog-algorithm x-goog-credential x-goog-date x-goog-expires \
            x-goog-signedheaders",
    },
    SigningScheme {
        required: "awsaccesskeyid signature",
        optional: "expires x-amz-security-token",
    },
    SigningScheme { required: "googleaccessid signature", optional: "expires" },
    // Azure's shared access signature.
    SigningScheme {
        required: "sig sv",
        optional: "sp st se sr si sip spr ss srt sdd skoid sktid skt ske sks skv saoid suoid scid",
    },
];

/// Removes the parameters of a signature. Returns whether there was one.
pub(super) fn remove_signature<T>(parameters: &mut Vec<(String, T)>) -> bool {
    let is_present = |wanted: &str| parameters.iter().any(|(name, _)| is_listed(wanted, name));
    let is_used = |scheme: &SigningScheme| scheme.required.split(' ').all(is_present);
    let Some(scheme) = SIGNING_SCHEMES.into_iter().find(is_used) else { return false };
    parameters
        .retain(|(name, _)| !is_listed(scheme.required, name) && !is_listed(scheme.optional, name));
    true
}

/// A query without its signature.
pub(super) struct Query<'a> {
    /// The name and the whole text of each parameter, sorted by name. The name is empty if it
    /// cannot be shown, as in `?TOKEN`.
    parameters: Vec<(String, &'a str)>,
    pub is_signed: bool,
}

impl<'a> Query<'a> {
    pub(crate) fn parse(text: &'a str) -> Self {
        let mut parameters = Vec::new();
        for pair in text.split('&').filter(|pair| !pair.is_empty()) {
            let (name, _) = parse_pair(pair).unwrap_or_default();
            parameters.push((name, pair));
        }
        let is_signed = remove_signature(&mut parameters);
        parameters.sort_by_key(|(name, _)| name.clone());
        Self { parameters, is_signed }
    }

    /// The text of the parameters whose names are selected.
    pub(crate) fn text_of(&self, is_selected: impl Fn(&str) -> bool) -> String {
        let selected = self.parameters.iter().filter(|(name, _)| is_selected(name));
        selected.map(|(_, pair)| *pair).collect::<Vec<&str>>().join("&")
    }

    /// The parameters that have names.
    pub(crate) fn fields(&self) -> Map<String, Value> {
        parse_form(&self.text_of(|name| !name.is_empty())).unwrap_or_default()
    }
}

/// `None` unless the text has only `name=value` pairs.
pub(super) fn parse_form(text: &str) -> Option<Map<String, Value>> {
    let mut fields = Map::new();
    for pair in text.split('&') {
        let (name, value) = parse_pair(pair)?;
        if let Some(Value::String(earlier)) = fields.get_mut(&name) {
            earlier.extend([",", value.as_str()]);
        } else {
            fields.insert(name, Value::from(value));
        }
    }
    Some(fields)
}

fn parse_pair(pair: &str) -> Option<(String, String)> {
    let (name, value) = pair.split_once('=').filter(|(_, value)| !value.starts_with('='))?;
    let name = decode(name);
    is_plain_name(&name).then(|| (name, decode(value)))
}

fn decode(text: &str) -> String {
    let with_spaces = text.replace('+', " ");
    percent_decode_str(&with_spaces).decode_utf8_lossy().into_owned()
}

/// Names are shown, so they must be plain.
pub(super) fn is_plain_name(name: &str) -> bool {
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || "_-.[]$".contains(c);
    name.len() <= MAX_FIELD_NAME_BYTES && name.chars().all(is_name_char)
}
