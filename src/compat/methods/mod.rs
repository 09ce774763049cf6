//! Forwards the released names of methods. A method cannot have an alias.

mod checks;
#[cfg(feature = "servers")]
mod cli;
mod containers;
#[cfg(feature = "servers")]
mod drivers;
#[cfg(feature = "servers")]
mod effects;
#[cfg(feature = "servers")]
mod env;
mod evidence;
mod names;
mod plan;
mod process;
mod proxy;
mod reports;
#[cfg(feature = "servers")]
mod run;
mod spec;
mod suite;
mod verdict;
mod wait;
mod wire;
#[cfg(feature = "servers")]
mod workers;
