//! One dependency behind its proxy. It recognises the protocol of each connection, and attaches a
//! store to each port whose protocol is known.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::OnceCell;
use tokio::task::JoinSet;

use crate::host::containers::compose::dependency::RunningDependency;
use crate::host::containers::compose::project::{Project, Service};
use crate::host::env::EnvError;
use crate::host::process::sockets::Transport;
use crate::run::service::api;
use crate::run::service::compose::tunnel;
use crate::run::unit::context::UnitContext;
use crate::run::unit::proxies::store_frames::StoreObserver;
use crate::servers::proxy::store::{StoreProxy, Upstream};
use crate::servers::proxy::transport::OpenConnection;
use crate::servers::stores::opaque::{self, OpaqueDissector};
use crate::servers::stores::{PROTOCOLS, Store, StoreProtocol, StoreServer};
use crate::wire::Direction;

const FIRST_BYTES: usize = 512;

type Protocol = &'static StoreProtocol;

pub(crate) struct ProxiedServer {
    pub proxy: StoreProxy,
    pub(super) context: Weak<UnitContext>,
    pub(super) project: Arc<Project>,
    pub(super) dependency: Arc<RunningDependency>,
    pub(super) observer: Arc<StoreObserver>,
    stores: Mutex<Vec<Arc<AttachedStore>>>,
    tunnels: Mutex<JoinSet<()>>,
}

pub(super) struct AttachedStore {
    pub store: Arc<dyn Store>,
    protocol: &'static str,
    port: u16,
    provisioned: OnceCell<Result<(), EnvError>>,
    recording: OnceCell<Result<(), EnvError>>,
}

impl ProxiedServer {
    pub(super) fn new(
        context: Weak<UnitContext>,
        project: Arc<Project>,
        dependency: Arc<RunningDependency>,
    ) -> Self {
        let observer = Arc::new(StoreObserver::new(&dependency.name));
        let proxy = Arc::clone(&observer).into_proxy(Weak::clone(&context));
        if let Some(context) = context.upgrade() {
            api::follow_ids(&context, &proxy.connections);
        }
        let (stores, tunnels) = Default::default();
        Self { proxy, context, project, dependency, observer, stores, tunnels }
    }

    pub(crate) fn name(&self) -> &str {
        &self.dependency.name
    }

    pub(super) fn service(&self) -> &Service {
        &self.project.services[self.name()]
    }

    pub(super) fn stores(&self) -> Vec<Arc<AttachedStore>> {
        self.stores.lock().clone()
    }

    pub(super) fn protocol_of_image(&self) -> Option<Protocol> {
        PROTOCOLS.iter().find(|known| self.service().has_image_word(known.images))
    }

    /// Attaches the stores on their default ports. Any other is attached at its first connection.
    pub(super) fn attach_by_port(&self) -> io::Result<()> {
        let ports = self.dependency.anchor.reachable_ports(Transport::Tcp);
        for protocol in PROTOCOLS.iter().filter(|known| ports.contains(&known.default_port)) {
            self.attach(protocol, protocol.default_port)?;
        }
        Ok(())
    }

    /// Takes a store as far as the unit has got. Each step runs once, and keeps its result.
    pub(super) async fn prepare(&self, attached: &AttachedStore) -> Result<(), EnvError> {
        let AttachedStore { store, provisioned, recording, .. } = attached;
        provisioned.get_or_init(|| store.provision()).await.clone()?;
        if self.observer.is_recording.load(Ordering::SeqCst) {
            recording.get_or_init(|| self.start_recording(store.as_ref())).await.clone()?;
        }
        Ok(())
    }

    async fn start_recording(&self, store: &dyn Store) -> Result<(), EnvError> {
        if self.context.upgrade().is_some_and(|context| context.unit.role.is_repetition()) {
            store.advance_sequences().await?;
        }
        store.start_recording().await
    }

    fn attach(&self, protocol: Protocol, port: u16) -> io::Result<Arc<AttachedStore>> {
        let mut stores = self.stores.lock();
        let known = stores.iter().find(|one| one.port == port && one.protocol == protocol.name);
        if let Some(attached) = known {
            return Ok(Arc::clone(attached));
        }
        let service = self.service();
        let suffix = if stores.is_empty() { String::new() } else { format!("-{port}") };
        let store = (protocol.attach)(StoreServer {
            name: format!("{}{suffix}", service.name),
            address: self.open_tunnel(self.dependency.anchor.address, port)?,
            local_address: self.open_tunnel(Ipv4Addr::LOCALHOST.into(), port)?,
            variables: self.project.resolved_variables(service),
            arguments: service.arguments().map(String::from).collect(),
            config_files: self.project.config_files(service),
        });
        let (provisioned, recording) = Default::default();
        let protocol = protocol.name;
        let attached = Arc::new(AttachedStore { store, protocol, port, provisioned, recording });
        stores.push(Arc::clone(&attached));
        Ok(attached)
    }

    fn open_tunnel(&self, host: IpAddr, port: u16) -> io::Result<SocketAddr> {
        let (listener, address) = tunnel::bind()?;
        let anchor = Arc::clone(&self.dependency.anchor);
        let target = SocketAddr::new(host, port);
        self.tunnels.lock().spawn(tunnel::forward_connections(listener.into(), anchor, target));
        Ok(address)
    }
}

#[async_trait]
impl Upstream for ProxiedServer {
    async fn open(
        &self,
        client: TcpStream,
        port: u16,
    ) -> io::Result<(&'static str, OpenConnection)> {
        let anchor = &self.dependency.anchor;
        let server = anchor.connect(SocketAddr::new(anchor.address, port)).await?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let Some(protocol) = recognise(&client, &server).await? else {
            let dissector = Box::<OpaqueDissector>::default();
            return Ok((opaque::NAME, OpenConnection::plain(client, server, dissector)));
        };
        let attached = self.attach(protocol, port)?;
        // The service can use a store that the runner cannot read. Reading reports the error.
        let _ = self.prepare(&attached).await;
        Ok((protocol.name, attached.store.open(client, server).await?))
    }
}

/// Waits for the first bytes of either side, and leaves them unread.
async fn recognise(client: &TcpStream, server: &TcpStream) -> io::Result<Option<Protocol>> {
    let mut request = [0; FIRST_BYTES];
    let mut greeting = [0; FIRST_BYTES];
    let (direction, first_bytes) = tokio::select! {
        size = client.peek(&mut request) => (Direction::ToServer, &request[..size?]),
        size = server.peek(&mut greeting) => (Direction::ToWorker, &greeting[..size?]),
    };
    Ok(PROTOCOLS.iter().find(|known| (known.recognises)(direction, first_bytes)))
}
