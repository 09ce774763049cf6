//! Released names of the methods in `proxy`.

use std::sync::Arc;

use crate::names::ServerKind;
use crate::proxy::{
    ConnectionScope, NetworkCondition, ProxyHooks, ProxyListener, TcpProxy, UnitConnections,
};

impl ProxyListener {
    pub fn open(self, server: ServerKind, server_port: u16) -> TcpProxy {
        self.start(server, server_port)
    }
}

impl TcpProxy {
    pub fn connections(&self) -> u64 {
        self.connection_count()
    }

    pub fn lane(&self, hooks: Box<dyn ProxyHooks>) -> Arc<UnitConnections> {
        self.register_unit(hooks)
    }

    pub fn admit(&self, unit: &Arc<UnitConnections>) {
        self.attach_unit(unit);
    }
}

impl UnitConnections {
    pub fn set(&self, scope: ConnectionScope, condition: NetworkCondition) {
        self.set_condition(scope, condition);
    }
}
