//! The options of `try` and `chaos` for addresses outside the run.

use clap::Args;

use crate::names::address::{Address, AddressError};

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct NetworkOptions {
    /// Let the service and its commands connect to these addresses, each as `HOST:PORT`, `HOST`,
    /// `*.DOMAIN` or a socket's path. All others outside the run are refused, unless it is `any`.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', value_parser = parse_address)]
    pub(super) reach: Vec<String>,
    /// Declare that these addresses, such as those of telemetry, get no effect of an event. They
    /// are still refused.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', value_parser = parse_address)]
    pub(super) ignore_address: Vec<String>,
}

fn parse_address(text: &str) -> Result<String, AddressError> {
    text.parse::<Address>().map(|_| text.trim().to_owned())
}
