//! Tests of races, most of them on a `model` of a service that can follow any schedule.

mod free_runs;
mod model;
mod overlaps;
mod pairs;
