//! Released paths under `ackproof::wire`.

pub use crate::wire::{
    ConnectionParser as Conversation, Direction as Way, EVENT_ID_HEADER as EVENT_ID,
    EventIndex as Known, FrameSummary as Glimpse, FrameTooLong as TooLong, TLS_KIND as TLS,
    UNKNOWN_KIND as OTHER, fakeable_kinds as answered, frame_kinds as kinds,
    response_kind_for as answer_to,
};

pub(crate) mod pulsar {

    pub(crate) mod batch {
        pub use crate::wire::pulsar::batch::{BatchMessage as InBatch, split_batch as batch};
    }
}
