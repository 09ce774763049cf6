//! Reads the binary values of prepared statements and query attributes.

use std::collections::BTreeSet;
use std::mem;

use super::login::Capabilities;
use super::packet::{take_count, take_string, take_u8, take_u16, take_u32};
use super::sql::EVENTS_MAX;
use crate::wire::find_events;
use crate::wire::primitives::{take, take_array};

/// The types with a fixed width. A value of any other type starts with its length.
mod field_type {
    pub(crate) const TINY: u8 = 1;
    pub(crate) const SHORT: u8 = 2;
    pub(crate) const LONG: u8 = 3;
    pub(crate) const FLOAT: u8 = 4;
    pub(crate) const DOUBLE: u8 = 5;
    pub(crate) const NULL: u8 = 6;
    pub(crate) const LONGLONG: u8 = 8;
    pub(crate) const INT24: u8 = 9;
    pub(crate) const YEAR: u8 = 13;
}

const BULK_HAS_TYPES: u16 = 128;
const BULK_VALUE_FOLLOWS: u8 = 0;

/// The parameters of one prepared statement. Each `body` is a request after its statement id.
#[derive(Debug, Clone, Default)]
pub(super) struct Parameters {
    pub count: usize,
    /// A client may send them only with the first execution.
    types: Vec<u8>,
    /// The same types as the client sent them, with their flags and names.
    encoded_types: Vec<u8>,
    /// Whether an injected error has replaced a request, so that the server may lack its types.
    pub are_types_withheld: bool,
    /// The parameters whose values were sent ahead, with `COM_STMT_SEND_LONG_DATA`.
    streamed: BTreeSet<usize>,
    /// The events of the next execution.
    events: Vec<String>,
}

/// Returns the SQL in the body of a `COM_QUERY`.
pub(super) fn skip_attributes(mut body: &[u8], capabilities: Capabilities) -> Option<&[u8]> {
    if capabilities.has(Capabilities::QUERY_ATTRIBUTES) {
        let count = usize::try_from(take_count(&mut body)?).ok()?;
        // The number of parameter sets, which is always 1.
        take_count(&mut body)?;
        if count > 0 {
            let nulls = take(&mut body, count.div_ceil(8))?;
            Parameters::default().read_values(&mut body, count, nulls, capabilities)?;
        }
    }
    Some(body)
}

impl Parameters {
    pub(crate) fn note_long_data(&mut self, mut body: &[u8]) {
        self.streamed.extend(take_u16(&mut body).map(usize::from));
        self.note_value(body);
    }

    /// Forgets the values, and returns their events.
    pub(crate) fn reset(&mut self) -> Vec<String> {
        self.streamed.clear();
        mem::take(&mut self.events)
    }

    /// The events in the values of a `COM_STMT_EXECUTE`.
    pub(crate) fn execute(&mut self, mut body: &[u8], capabilities: Capabilities) -> Vec<String> {
        if let Some((count, nulls)) = self.read_header(&mut body, capabilities) {
            self.read_values(&mut body, count, nulls, capabilities);
        }
        // Bytes remain if their types are not known.
        self.note_value(body);
        self.reset()
    }

    /// The events in the rows of a `COM_STMT_BULK_EXECUTE`.
    pub(crate) fn execute_bulk(&mut self, mut body: &[u8]) -> Vec<String> {
        self.read_rows(&mut body);
        self.note_value(body);
        self.reset()
    }

    /// Adds the withheld types to a `COM_STMT_EXECUTE` that has none.
    pub(crate) fn restore_types(
        &mut self,
        body: &[u8],
        capabilities: Capabilities,
    ) -> Option<Vec<u8>> {
        if !mem::take(&mut self.are_types_withheld) {
            return None;
        }
        let mut rest = body;
        let (count, _) = self.read_header(&mut rest, capabilities)?;
        let header = &body[..body.len() - rest.len()];
        let values = rest.strip_prefix(&[0]).filter(|_| count == self.types.len())?;
        Some([header, &[1], &self.encoded_types, values].concat())
    }

    /// The number of values, which includes query attributes, and their NULL bitmap.
    fn read_header<'a>(
        &self,
        body: &mut &'a [u8],
        capabilities: Capabilities,
    ) -> Option<(usize, &'a [u8])> {
        // The cursor flags and the iteration count.
        take(body, 1 + 4)?;
        let count = if capabilities.has(Capabilities::QUERY_ATTRIBUTES) {
            usize::try_from(take_count(body)?).ok()?
        } else {
            self.count
        };
        Some((count, take(body, count.div_ceil(8))?))
    }

    fn read_values(
        &mut self,
        body: &mut &[u8],
        count: usize,
        nulls: &[u8],
        capabilities: Capabilities,
    ) -> Option<()> {
        if take_u8(body)? != 0 {
            self.read_types(body, count, capabilities.has(Capabilities::QUERY_ATTRIBUTES))?;
        }
        for index in 0..count {
            let is_null = nulls.get(index / 8)? & (1 << (index % 8)) != 0;
            if !is_null && !self.streamed.contains(&index) {
                self.read_value(body, index)?;
            }
        }
        Some(())
    }

    fn read_rows(&mut self, body: &mut &[u8]) -> Option<()> {
        if take_u16(body)? & BULK_HAS_TYPES != 0 {
            self.read_types(body, self.count, false)?;
        }
        for index in (0..self.types.len()).cycle() {
            if take_u8(body)? == BULK_VALUE_FOLLOWS {
                self.read_value(body, index)?;
            }
        }
        Some(())
    }

    fn read_types(&mut self, body: &mut &[u8], count: usize, have_names: bool) -> Option<()> {
        let start = *body;
        self.types.clear();
        for _ in 0..count {
            let [field_type, _flags] = take_array(body)?;
            self.types.push(field_type);
            if have_names {
                take_string(body)?;
            }
        }
        self.encoded_types = start[..start.len() - body.len()].to_vec();
        Some(())
    }

    fn read_value(&mut self, body: &mut &[u8], index: usize) -> Option<()> {
        let number = match *self.types.get(index)? {
            field_type::NULL => return Some(()),
            field_type::TINY => take_u8(body)?.to_string(),
            field_type::SHORT | field_type::YEAR => take_u16(body)?.to_string(),
            field_type::LONG | field_type::INT24 => take_u32(body)?.to_string(),
            field_type::LONGLONG => u64::from_le_bytes(take_array(body)?).to_string(),
            field_type::FLOAT => f32::from_le_bytes(take_array(body)?).to_string(),
            field_type::DOUBLE => f64::from_le_bytes(take_array(body)?).to_string(),
            _ => return take_string(body).map(|value| self.note_value(value)),
        };
        self.note_value(number.as_bytes());
        Some(())
    }

    fn note_value(&mut self, value: &[u8]) {
        let room = EVENTS_MAX - self.events.len();
        self.events.extend(find_events(value).take(room));
    }
}
