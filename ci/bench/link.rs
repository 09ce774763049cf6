//! Measures the overhead of the TCP proxy, compared with a direct connection to a local broker.
//! `serve SERVER PORT watched|plain` starts a proxy, prints its port and runs until it is killed.
//! `load SERVER SECONDS ROUNDS NAME=PORT…` compares routes to the broker. The first is direct.

mod load;

use std::collections::BTreeSet;
use std::process::ExitCode;

use ackproof::internals::{Process, ProxyHooks, ProxyListener, ServerKind, SocketOwner};

type BoxError = Box<dyn std::error::Error + Send + Sync>;

#[tokio::main]
async fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let result = match &args[..] {
        ["serve", server, port, mode @ ("watched" | "plain")] => serve(server, port, mode).await,
        ["load", server, seconds, rounds, routes @ ..] if !routes.is_empty() => {
            load::compare_routes(server, seconds, rounds, routes).await
        }
        _ => Err("usage: link serve SERVER PORT watched|plain, or load SERVER SECONDS ROUNDS \
                  NAME=PORT…"
            .into()),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// Inspects every producer acknowledgment, as a pending fault does, but never injects one.
struct PassiveObserver;

#[async_trait::async_trait]
impl ProxyHooks for PassiveObserver {
    fn process_of(&self, _: &SocketOwner) -> Option<Process> {
        Some(Process { worker: String::from("load"), incarnation: 1 })
    }

    fn wants(&self, _: ServerKind) -> BTreeSet<String> {
        ["ProduceResponse", "SendReceipt"].map(String::from).into()
    }
}

async fn serve(server: &str, port: &str, mode: &str) -> Result<(), BoxError> {
    let server = match server {
        "kafka" => ServerKind::Kafka,
        "pulsar" => ServerKind::Pulsar,
        other => return Err(format!("{other} is neither kafka nor pulsar").into()),
    };
    let proxy = ProxyListener::bind(0).await?.start(server, port.parse()?);
    let _registration = (mode == "watched").then(|| proxy.register_unit(Box::new(PassiveObserver)));
    println!("{}", proxy.port());
    std::future::pending().await
}
