//! Released paths under `ackproof::names`.

pub use crate::names::{
    EvidenceSource as Grade, Failpoint as Point, LogCoordinates as Place,
    ParsePositionError as BadPosition, kind_matches as goes_by, serialized_name as wire_name,
};

pub(crate) mod event_id {
    pub use crate::names::event_id::decode_event_id as event_meant;
}
