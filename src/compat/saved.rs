//! Released paths under `ackproof::saved`.

pub use crate::saved::{
    PLAN_FILE as PLAN, RUN_FILE as RUN, read_evidence as gather, read_plan as plan,
    read_run_record as record, read_versioned as versioned,
};
