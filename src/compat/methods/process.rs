//! Released names of the methods in `process`.

mod socket_owner {
    use std::net::SocketAddr;

    use crate::process::sockets::SocketOwner;

    impl SocketOwner {
        pub fn at(local: SocketAddr, remote: SocketAddr) -> Option<Self> {
            Self::find(local, remote)
        }

        pub fn is(&self, pid: u32) -> bool {
            self.is_process(pid)
        }
    }
}

mod socket_table {
    use crate::process::sockets::{Socket, SocketTable};

    impl SocketTable {
        pub fn now() -> Self {
            Self::read()
        }

        pub fn of(&self, pid: u32) -> Vec<Socket> {
            self.sockets_of(pid)
        }
    }
}

#[cfg(feature = "servers")]
mod spawner {
    use std::collections::BTreeMap;

    use crate::process::spawner::Spawner;

    impl Spawner {
        pub fn labelled(self, labels: BTreeMap<String, String>) -> Self {
            self.with_labels(labels)
        }
    }
}
