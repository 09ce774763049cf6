//! Lets the runner reach a dependency, such as a schema registry or a mock, which publishes no
//! port. Its URL is replaced with that of a port on the host's loopback.

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::Arc;

use tokio::io::copy_bidirectional;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::host::containers::compose::dependency::RunningDependency;
use crate::host::containers::compose::network::Anchor;
use crate::host::containers::compose::project::Service;
use crate::host::containers::compose::stack::Stack;
use crate::host::env::EnvError;
use crate::plan::Unit;
use crate::servers::proxy::incoming::Incoming;
use crate::suite::definition::program::ServiceSpec;

pub(super) struct Tunnel {
    pub incoming: Incoming,
    pub service: String,
    pub port: u16,
}

/// The host and port of an `http://` URL. A URL parser would escape its placeholders.
#[derive(Debug, PartialEq, Eq)]
struct Authority {
    host: String,
    port: u16,
    range: Range<usize>,
}

impl Authority {
    fn of(url: &str) -> Option<Self> {
        const SCHEME: &str = "http://";
        let login_and_address = url.strip_prefix(SCHEME)?.split('/').next()?;
        let address = login_and_address.rsplit('@').next()?;
        let (host, port) = address.split_once(':').unwrap_or((address, "80"));
        let end = SCHEME.len() + login_and_address.len();
        Some(Self {
            host: host.to_owned(),
            port: port.parse().ok()?,
            range: end - address.len()..end,
        })
    }
}

/// The URLs that the runner itself connects to.
fn runner_urls(service: &mut ServiceSpec) -> Vec<&mut String> {
    let mocks = service.http.iter_mut().filter_map(|endpoint| endpoint.forward.as_mut());
    mocks.chain(&mut service.registry).collect()
}

pub(super) fn runner_hosts(unit: &Unit) -> Vec<String> {
    let mut hosts = Vec::new();
    for service in unit.services() {
        for url in runner_urls(&mut service.clone()) {
            hosts.extend(Authority::of(url).map(|authority| authority.host));
        }
    }
    hosts
}

/// Opens a tunnel for each URL whose host is a dependency.
pub(super) fn replace_urls(unit: &mut Unit, stack: &Stack) -> Result<Vec<Tunnel>, EnvError> {
    let programs = unit.workers.values_mut().filter_map(|worker| worker.program.as_mut());
    let mut tunnels = Vec::new();
    for url in programs.flat_map(runner_urls) {
        let Some(Authority { host, port, range }) = Authority::of(url) else { continue };
        let has_host = |service: &&Service| stack.project.host_names(service).contains(&host);
        let Some(service) = stack.dependencies().find(has_host) else { continue };
        let (listener, address) = bind().map_err(|e| EnvError::new("cannot open a tunnel", e))?;
        url.replace_range(range, &address.to_string());
        tunnels.push(Tunnel { incoming: listener.into(), service: service.name.clone(), port });
    }
    Ok(tunnels)
}

pub(super) fn bind() -> std::io::Result<(TcpListener, SocketAddr)> {
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    listener.set_nonblocking(true)?;
    let address = listener.local_addr()?;
    Ok((TcpListener::from_std(listener)?, address))
}

impl Tunnel {
    /// Returns the task that forwards its connections.
    pub(super) fn forward(
        self,
        dependencies: &[Arc<RunningDependency>],
    ) -> Result<impl Future<Output = ()> + Send + use<>, EnvError> {
        let dependency = dependencies.iter().find(|dependency| dependency.name == self.service);
        let anchor =
            dependency.map(|dependency| Arc::clone(&dependency.anchor)).ok_or_else(|| {
                EnvError::new(format!("Compose service `{}`", self.service), "was not started")
            })?;
        let target = SocketAddr::new(anchor.address, self.port);
        Ok(forward_connections(self.incoming, anchor, target))
    }
}

pub(super) async fn forward_connections(
    mut incoming: Incoming,
    anchor: Arc<Anchor>,
    target: SocketAddr,
) {
    let mut connections = JoinSet::new();
    while let Ok((mut client, _)) = incoming.accept().await {
        while connections.try_join_next().is_some() {}
        let anchor = Arc::clone(&anchor);
        // The client sees a failure as a closed connection, and reports it.
        connections.spawn(async move {
            let Ok(mut server) = anchor.connect(target).await else { return };
            let _ = client.set_nodelay(true);
            let _ = server.set_nodelay(true);
            let _ = copy_bidirectional(&mut client, &mut server).await;
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_authority_excludes_the_login_and_the_path() {
        let url = "http://me:{env:KEY}@registry:8081/{topic}";
        let Authority { host, port, range } = Authority::of(url).expect("an authority");
        assert_eq!((host.as_str(), port, &url[range]), ("registry", 8081, "registry:8081"));
        assert_eq!(Authority::of("http://mock").map(|authority| authority.port), Some(80));
        assert_eq!(Authority::of("https://mock"), None);
    }
}
