//! The fields that 0.3.0 added to `suite`.

use std::collections::BTreeMap;

use ackproof::suite::program::ProgramSpec;

open_structs! {
    ProgramSpec {
        request: Option<String>, request_headers: BTreeMap<String, String>, retry_requests: bool,
        setup_requests: Vec<String>, start_requests: Vec<String>, subscriptions: Vec<_>,
        written_arguments: Option<String>
    };
}
