//! The fields that 0.4.0 added to `suite`.

use ackproof::suite::program::ProgramSpec;

open_structs! {
    ProgramSpec { directory: Option<String>, unset_env: Vec<String>, deployment: Option<_> };
}
