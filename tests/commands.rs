//! Tests of the subcommands and their options that need no container engine. Those that need one
//! are in `runs.rs`.

#![allow(clippy::unwrap_used)]

mod golden_file;
#[path = "runs/program.rs"]
#[allow(dead_code)]
mod program;
mod story;
mod world;

mod commands {
    pub mod evidence;

    mod bisect;
    mod chaos;
    mod cluster;
    mod coverage;
    mod diff;
    mod first_failure;
    mod help;
    mod hidden;
    mod ignored_options;
    mod installed;
    mod list;
    mod options;
    mod report;
    mod rerun;
    mod saved;
    mod slices;
    mod unused_pins;
    mod verify;
}
