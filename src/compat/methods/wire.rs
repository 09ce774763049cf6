//! Released names of the methods in `wire`.

use std::collections::BTreeSet;

use crate::names::ServerKind;
use crate::wire::{
    BrokerError, ConnectionParser, Direction, EventIndex, Frame, FrameSummary, FrameTooLong,
};

impl ConnectionParser {
    pub fn with(server: ServerKind, held_kinds: BTreeSet<String>) -> Self {
        Self::new(server, held_kinds)
    }

    pub fn hear(&mut self, direction: Direction, bytes: &[u8]) -> &[u8] {
        self.feed(direction, bytes)
    }

    pub fn frames(&mut self, direction: Direction, index: &mut EventIndex) -> Vec<Frame> {
        self.parse_frames(direction, index)
    }

    pub fn glimpses(&mut self) -> Vec<FrameSummary> {
        self.take_summaries()
    }

    pub fn is_midway(&self, direction: Direction) -> bool {
        self.is_mid_frame(direction)
    }

    pub fn answer(&self, request: &Frame) -> Option<Vec<u8>> {
        self.success_response(request)
    }

    pub fn rest(&mut self, direction: Direction) -> Vec<u8> {
        self.take_unforwarded(direction)
    }

    pub fn lost(&self) -> Option<&FrameTooLong> {
        self.oversized_frame()
    }
}

impl BrokerError {
    pub fn requests(self) -> &'static [&'static str] {
        self.request_kinds()
    }

    pub fn fits(self, request: &Frame) -> bool {
        self.is_possible_for(request)
    }
}
