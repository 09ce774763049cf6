//! Splits the body of a request into fields, and tells which of them a report may show.

use std::convert::Infallible;

use bytes::Bytes;
use futures_util::{FutureExt, stream};
use hyper::Request;
use hyper::header::CONTENT_TYPE;
use multer::Multipart;
use serde_json::{Value, json};

use super::query::{SIGNED_FIELD, is_plain_name, parse_form, remove_signature};
use crate::servers::effects::formats::{
    decompressed, group_by_name, has_too_many_values, parse_json, parse_xml, to_document, to_text,
};

/// Marks an S3 upload in the `aws-chunked` encoding.
const DECODED_LENGTH: &str = "x-amz-decoded-content-length";

pub(super) enum Body {
    /// JSON or a form, whose names tell which values are credentials.
    Readable(Value),
    /// A file, XML or text without fields. It is compared by digest.
    Concealed(Value),
    Multipart(Vec<(String, Body)>),
}

impl Body {
    /// `None` if it has too many values.
    pub(crate) fn of(request: &Request<Bytes>) -> Option<Self> {
        let headers = request.headers();
        let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let content_type = content_type.unwrap_or_default();
        let sent: &[u8] = request.body();
        let joined = headers.get(DECODED_LENGTH).and_then(|_| join_aws_chunks(sent));
        let bytes = decompressed(joined.as_deref().unwrap_or(sent));
        if let Some(parts) = parse_multipart(content_type, &bytes) {
            return Some(Self::Multipart(parts));
        }
        let text = to_text(&bytes);
        if has_too_many_values(&text) {
            return None;
        }
        // Some clients label every body as a form, so JSON comes first.
        if let Some(document) = parse_json(&text) {
            return Some(Self::Readable(document));
        }
        if content_type.starts_with("application/x-www-form-urlencoded")
            && let Some(fields) = parse_form(&text)
        {
            return Some(Self::Readable(Value::Object(fields)));
        }
        Some(Self::Concealed(parse_xml(&text).unwrap_or(Value::String(text))))
    }

    /// All fields. `conceal` gets each document that may not be shown.
    pub(crate) fn document(&self, conceal: &mut dyn FnMut(&mut Value)) -> Value {
        match self {
            Self::Readable(document) => document.clone(),
            Self::Concealed(document) => {
                let mut concealed = document.clone();
                conceal(&mut concealed);
                concealed
            }
            Self::Multipart(parts) => {
                let mut fields = Vec::new();
                for (name, part) in parts {
                    fields.push((name.clone(), part.document(conceal)));
                }
                group_by_name(fields)
            }
        }
    }
}

/// Each chunk is `SIZE[;chunk-signature=…]` and its data, on a line each. The last one is empty.
fn join_aws_chunks(mut rest: &[u8]) -> Option<Vec<u8>> {
    let mut joined = Vec::new();
    loop {
        let (line, after_line) = rest.split_at(memchr::memchr(b'\n', rest)? + 1);
        let digits = str::from_utf8(line).ok()?.split([';', '\r']).next()?;
        let size = usize::from_str_radix(digits, 16).ok()?;
        if size == 0 {
            return Some(joined);
        }
        let (data, after_data) = after_line.split_at_checked(size)?;
        joined.extend_from_slice(data);
        rest = after_data.strip_prefix(b"\r\n")?;
    }
}

/// `None` unless the body is multipart and complete.
fn parse_multipart(content_type: &str, bytes: &[u8]) -> Option<Vec<(String, Body)>> {
    let boundary = boundary_of(content_type)?;
    let chunks = stream::iter([Ok::<Bytes, Infallible>(Bytes::copy_from_slice(bytes))]);
    let mut multipart = Multipart::new(chunks, boundary);
    let mut parts = Vec::new();
    // The whole body is in memory, so the parser never waits.
    while let Some(field) = multipart.next_field().now_or_never()?.ok()? {
        parts.push(read_part(field)?);
    }
    if remove_signature(&mut parts) {
        // The policy of a presigned POST holds the time at which the signature expires.
        parts.retain(|(name, _)| !name.eq_ignore_ascii_case("policy"));
        parts.push((SIGNED_FIELD.to_owned(), Body::Readable(Value::Bool(true))));
    }
    Some(parts)
}

/// `multer::parse_boundary` refuses `multipart/related` and `multipart/mixed`.
fn boundary_of(content_type: &str) -> Option<&str> {
    let (media_type, parameters) = content_type.split_once(';')?;
    let mut pairs = parameters.split(';').filter_map(|parameter| parameter.trim().split_once('='));
    let (_, boundary) = pairs.find(|(name, _)| name.eq_ignore_ascii_case("boundary"))?;
    let is_multipart = media_type.to_ascii_lowercase().starts_with("multipart/");
    is_multipart.then(|| boundary.trim_matches('"'))
}

fn read_part(field: multer::Field<'_>) -> Option<(String, Body)> {
    // The parser would skip the content of a part without headers.
    if field.headers().is_empty() {
        return None;
    }
    let position = field.index() + 1;
    let name = field.name().map(str::to_owned);
    let filename = field.file_name().map(str::to_owned);
    let bytes = field.bytes().now_or_never()?.ok()?;
    let Some(plain_name) = name.clone().filter(|name| is_plain_name(name)) else {
        let part = json!({"name": name, "filename": filename, "content": to_document(&bytes)});
        return Some((position.to_string(), Body::Concealed(part)));
    };
    let part = match (filename, str::from_utf8(&bytes)) {
        (None, Ok(text)) => match parse_xml(text) {
            Some(document) => Body::Concealed(document),
            None => Body::Readable(parse_json(text).unwrap_or_else(|| Value::from(text))),
        },
        (filename, _) => {
            Body::Concealed(json!({"filename": filename, "content": to_document(&bytes)}))
        }
    };
    Some((plain_name, part))
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::Index;
    use proptest::test_runner::RngSeed;

    use super::*;

    const RELATED: &str = "Multipart/Related; type=text; Boundary=\"==b==\"";

    fn read(header: &str, value: &str, bytes: &[u8]) -> Value {
        let request = Request::builder().header(header, value).body(Bytes::copy_from_slice(bytes));
        Body::of(&request.expect("a request")).expect("a small body").document(&mut |_| {})
    }

    fn related(content: &[u8]) -> Vec<u8> {
        let head: &[u8] = b"--==b==\r\nContent-Type: image/png\r\n\r\n";
        [head, content, b"\r\n--==b==--".as_slice()].concat()
    }

    fn chunked(content: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        for chunk in content.chunks(17).chain([b"".as_slice()]) {
            bytes.extend(format!("{:x};chunk-signature=ab\r\n", chunk.len()).into_bytes());
            bytes.extend_from_slice(chunk);
            bytes.extend_from_slice(b"\r\n");
        }
        bytes
    }

    #[test]
    fn a_part_without_headers_is_not_skipped() {
        let body = "--==b==\r\n\r\nfirst\r\n--==b==\r\nA: b\r\n\r\nsecond\r\n--==b==--";
        assert_eq!(read("content-type", RELATED, body.as_bytes()), json!(body));
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..Default::default()
        })]

        #[test]
        fn parts_and_chunks_keep_any_content(content in vec(any::<u8>(), 0..60)) {
            let expected = to_document(&content);
            let parts = read("content-type", RELATED, &related(&content));
            prop_assert_eq!(&parts["1"]["content"], &expected);
            prop_assert_eq!(read(DECODED_LENGTH, "1", &chunked(&content)), expected);
        }

        #[test]
        fn a_truncated_multipart_body_stays_whole(place in any::<Index>()) {
            let mut bytes = related(b"total 5");
            bytes.truncate(place.index(bytes.len()));
            prop_assert_eq!(read("content-type", RELATED, &bytes), Value::from(to_text(&bytes)));
        }

        #[test]
        fn a_damaged_body_causes_no_panic(place in any::<Index>(), byte in any::<u8>()) {
            for mut bytes in [related(b"total 5"), chunked(b"total 5")] {
                let index = place.index(bytes.len());
                bytes[index] = byte;
                read("content-type", RELATED, &bytes);
                read(DECODED_LENGTH, "1", &bytes);
            }
        }
    }
}
