//! Serves a project's published ports to a command on the host, which often has them built in.
//!
//! The runner holds these ports of the loopback interface until it exits, so they cannot lead to
//! the user's own servers. Units stay parallel, because each connection goes to the unit of the
//! process that opened it. Connections of other processes are closed.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};

use parking_lot::{Mutex, MutexGuard};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::selection::{Refusal, stacks_of};
use crate::host::containers::compose::host_ports::{self, HostPort, Target};
use crate::host::containers::compose::stack::{Replacement, Stack};
use crate::host::env::EnvError;
use crate::host::process::sockets::SocketOwner;
use crate::plan::Unit;

/// Where the connections of one unit to one port go.
struct Route {
    /// The start of the tags of the unit's processes.
    tag_prefix: String,
    runtime: Handle,
    sender: UnboundedSender<TcpStream>,
}

/// The routes of each reserved port.
fn routes() -> MutexGuard<'static, BTreeMap<u16, Vec<Route>>> {
    static ROUTES: Mutex<BTreeMap<u16, Vec<Route>>> = Mutex::new(BTreeMap::new());
    ROUTES.lock()
}

/// Fails before anything starts if another program has one of the ports.
pub(crate) fn reserve_host_ports(units: &[Unit]) -> Result<(), Refusal> {
    for stack in stacks_of(units)? {
        for (port, host_port) in host_ports::of_applications(&stack) {
            if let Err(error) = bind(port)
                && error.kind() == io::ErrorKind::AddrInUse
                && !routes().contains_key(&port)
            {
                return Err(refusal(port, &host_port, error));
            }
        }
        stack.host_ports.iter().try_for_each(|(port, host_port)| reserve(*port, host_port))?;
    }
    Ok(())
}

pub(super) fn is_reserved(address: &SocketAddr) -> bool {
    address.ip().is_loopback() && routes().contains_key(&address.port())
}

/// The connections of a unit's processes to each port, until the receiver is dropped.
pub(super) fn connections(
    stack: &Stack,
    unit_tag: &str,
) -> Result<Vec<(Target, UnboundedReceiver<TcpStream>)>, EnvError> {
    let mut receivers = Vec::new();
    for (port, host_port) in &stack.host_ports {
        reserve(*port, host_port).map_err(|problem| EnvError::new("Compose", problem))?;
        if let Some(target) = &host_port.target {
            receivers.push((target.clone(), add_route(*port, unit_tag)));
        }
    }
    Ok(receivers)
}

fn add_route(port: u16, unit_tag: &str) -> UnboundedReceiver<TcpStream> {
    let (sender, receiver) = unbounded_channel();
    let tag_prefix = format!("{unit_tag}/");
    let mut all = routes();
    let of_port = all.entry(port).or_default();
    of_port.retain(|route| !route.sender.is_closed() && route.tag_prefix != tag_prefix);
    of_port.push(Route { tag_prefix, runtime: Handle::current(), sender });
    receiver
}

fn reserve(port: u16, host_port: &HostPort) -> Result<(), Refusal> {
    let mut all = routes();
    if all.contains_key(&port) {
        return Ok(());
    }
    let listeners = bind(port).map_err(|error| refusal(port, host_port, error))?;
    all.insert(port, Vec::new());
    for listener in listeners {
        // A thread outlives the runtime of one stage.
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let _ = dispatch(stream);
            }
        });
    }
    Ok(())
}

fn refusal(port: u16, host_port: &HostPort, error: io::Error) -> Refusal {
    let alternative = match host_port.target {
        Some(Target::Replaced(Replacement::Broker(_))) => "pass `{broker}` to the command",
        Some(Target::Replaced(Replacement::Database)) => "pass `{database}` to the command",
        _ => "remove its `ports` in a second Compose file",
    };
    Refusal::HostPort { port, service: host_port.service.clone(), error, alternative }
}

/// `localhost` can resolve to either address. A host need not have IPv6.
fn bind(port: u16) -> io::Result<Vec<TcpListener>> {
    let mut listeners = vec![TcpListener::bind((Ipv4Addr::LOCALHOST, port))?];
    match TcpListener::bind((Ipv6Addr::LOCALHOST, port)) {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => return Err(error),
        bound => listeners.extend(bound.ok()),
    }
    Ok(listeners)
}

fn dispatch(stream: std::net::TcpStream) -> io::Result<()> {
    let address = stream.local_addr()?;
    let owner = SocketOwner::find(stream.peer_addr()?, address);
    let tag = owner.and_then(|owner| owner.tag).unwrap_or_default();
    let all = routes();
    let mut of_port = all.get(&address.port()).into_iter().flatten();
    if let Some(route) = of_port.find(|route| tag.starts_with(&route.tag_prefix)) {
        let _runtime = route.runtime.enter();
        stream.set_nonblocking(true)?;
        let _ = route.sender.send(TcpStream::from_std(stream)?);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::AsyncReadExt;

    use super::*;
    use crate::host::env::ports::PortAllocator;
    use crate::host::process::tree::TAG_VARIABLE;

    fn database() -> HostPort {
        let target = Some(Target::Replaced(Replacement::Database));
        HostPort { service: String::from("db"), target }
    }

    #[test]
    fn a_port_of_another_server_is_refused() {
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let address = server.local_addr().expect("an address");
        let error = reserve(address.port(), &database()).expect_err("a refusal").to_string();
        assert!(error.contains("`db`") && error.contains("{database}"), "{error}");
        assert!(!is_reserved(&address));
    }

    #[tokio::test]
    async fn a_connection_goes_only_to_the_unit_of_its_process() {
        let port = PortAllocator::new(None).allocate().expect("a port");
        reserve(port, &database()).expect("a free port");
        let mut other_unit = add_route(port, "host-u1");
        let mut own_unit = add_route(port, "host-u10");

        let mut untagged = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.expect("open");
        assert_eq!(untagged.read(&mut [0]).await.expect("closed"), 0);

        let mut client = tokio::process::Command::new("bash");
        client.arg("-c").arg(format!("read -r </dev/tcp/127.0.0.1/{port}"));
        client.env(TAG_VARIABLE, "host-u10/consumer").kill_on_drop(true);
        let _client = client.spawn().expect("Bash starts");
        let routed = tokio::time::timeout(Duration::from_secs(30), own_unit.recv()).await;
        assert!(routed.expect("a connection").is_some());
        assert!(other_unit.try_recv().is_err());
    }
}
