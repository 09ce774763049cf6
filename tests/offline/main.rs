//! The integration tests that need no container engine. They share one binary, because linking
//! costs more than most of them take to run.

#![allow(clippy::unwrap_used)]

#[cfg(feature = "servers")]
#[path = "../support/binary.rs"]
mod binary;
mod golden_file;
mod history_builder;
mod run_fixture;

#[cfg(feature = "servers")]
mod commands;
#[cfg(feature = "servers")]
mod docs;
#[cfg(feature = "servers")]
mod explain;
mod histories;
#[cfg(feature = "servers")]
mod init;
mod launcher;
mod library;
mod pipelines;
mod recipes;
#[cfg(feature = "servers")]
mod recordings;
mod replays;
mod reports;
mod schemas;
#[cfg(feature = "servers")]
mod suites;
mod tidy;
mod verdicts;
mod wire;
