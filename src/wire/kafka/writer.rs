//! Writes the fields of a response, in the classic or the flexible encoding.

use super::body::BodyReader;
use crate::wire::EventIndex;
use crate::wire::catalog::ErrorKind;

/// Writes a response while it reads the frame that the response is made from.
pub(super) struct ResponseWriter<'a> {
    pub source: BodyReader<'a>,
    pub bytes: Vec<u8>,
    /// `None` for a success.
    pub error: Option<ErrorKind>,
}

impl<'a> ResponseWriter<'a> {
    /// Writes the header.
    pub(crate) fn new(source: BodyReader<'a>, id: u32, error: Option<ErrorKind>) -> Self {
        let mut response = Self { source, bytes: id.to_be_bytes().to_vec(), error };
        response.end_struct();
        response
    }

    pub(crate) fn version(&self) -> i16 {
        self.source.api.version
    }

    pub(crate) fn reports(&self, error: ErrorKind) -> bool {
        self.error.is_some_and(|own| own.code == error.code)
    }

    /// Returns `None` if the response reports this error although its condition is not met.
    pub(crate) fn require(&self, error: ErrorKind, is_possible: bool) -> Option<()> {
        (is_possible || !self.reports(error)).then_some(())
    }

    /// Reads a field of the source, and copies its bytes to the response.
    pub(crate) fn echo<T>(
        &mut self,
        read: impl FnOnce(&mut BodyReader<'a>) -> Option<T>,
    ) -> Option<T> {
        let before = self.source.rest;
        let value = read(&mut self.source)?;
        let length = before.len() - self.source.rest.len();
        self.bytes.extend_from_slice(&before[..length]);
        Some(value)
    }

    /// Writes one structure for each structure in an array of the source.
    pub(crate) fn for_each(
        &mut self,
        mut write: impl FnMut(&mut Self) -> Option<()>,
    ) -> Option<()> {
        for _ in 0..self.echo(BodyReader::array_length)? {
            write(self)?;
            self.source.skip_tags()?;
            self.end_struct();
        }
        Some(())
    }

    /// Echoes the request's topics and partitions. `write` adds the result for each partition.
    pub(crate) fn for_each_partition(
        &mut self,
        mut write: impl FnMut(&mut Self) -> Option<()>,
    ) -> Option<()> {
        self.for_each(|response| {
            response.echo(|request| request.topic(&EventIndex::default()))?;
            response.for_each(|response| {
                response.echo(BodyReader::i32)?;
                write(response)
            })
        })
    }

    pub(crate) fn write_error_code(&mut self) {
        self.bytes.extend(self.error.map_or(0, |error| error.code).to_be_bytes());
    }

    /// Writes a field that was added in `version`.
    pub(crate) fn write_since(&mut self, version: i16, field: &[u8]) {
        if self.version() >= version {
            self.bytes.extend_from_slice(field);
        }
    }

    pub(crate) fn write_throttle_time(&mut self) {
        self.write_since(self.source.api.throttle_time_since(), &[0; 4]);
    }

    /// An empty array, or no bytes.
    pub(crate) fn write_empty(&mut self) {
        self.write_either(&[0; 4], &[1]);
    }

    pub(crate) fn write_empty_string(&mut self) {
        self.write_either(&[0; 2], &[1]);
    }

    pub(crate) fn write_null_string(&mut self) {
        self.write_either(&[0xff; 2], &[0]);
    }

    /// In the flexible encoding, a structure ends with its number of tagged fields.
    pub(crate) fn end_struct(&mut self) {
        self.write_either(&[], &[0]);
    }

    fn write_either(&mut self, classic: &[u8], flexible: &[u8]) {
        let field = if self.source.api.is_flexible() { flexible } else { classic };
        self.bytes.extend_from_slice(field);
    }
}

/// Adds the length prefix.
pub(super) fn to_frame(content: &[u8]) -> Option<Vec<u8>> {
    let length = u32::try_from(content.len()).ok()?;
    Some([&length.to_be_bytes()[..], content].concat())
}
