//! Released names of the methods in `containers`.

#[cfg(feature = "servers")]
mod docker_engine {
    use std::collections::BTreeMap;

    use crate::containers::engine::{ContainerStartError, DockerEngine, ServerContainer};
    use crate::containers::spec::ServerSpec;
    use crate::env::EnvError;
    use crate::env::run_lock::Keep;
    use crate::env::settings::ServerSettings;

    impl DockerEngine {
        pub async fn join_up(
            &self,
            network: &str,
            labels: &BTreeMap<String, String>,
        ) -> Result<(), EnvError> {
            self.create_network(network, labels).await
        }

        pub async fn start(
            &self,
            spec: &ServerSpec,
            image: &str,
            name: &str,
            labels: &BTreeMap<String, String>,
            settings: &ServerSettings,
            keep: Keep,
        ) -> Result<ServerContainer, ContainerStartError> {
            self.start_server(spec, image, name, labels, settings, keep).await
        }
    }
}

#[cfg(feature = "servers")]
mod server_container {
    use std::collections::BTreeMap;

    use crate::containers::engine::ServerContainer;
    use crate::containers::spec::ServerSpec;
    use crate::env::EnvError;
    use crate::env::settings::ServerSettings;

    impl ServerContainer {
        pub async fn succeeded_by(
            &self,
            spec: &ServerSpec,
            image: &str,
            name: &str,
            labels: &BTreeMap<String, String>,
            settings: &ServerSettings,
        ) -> Result<Self, EnvError> {
            self.start_replacement(spec, image, name, labels, settings).await
        }

        pub async fn full_disk(&self) -> Result<Option<String>, EnvError> {
            self.disk_full_line().await
        }
    }
}

mod cluster_member {
    use crate::containers::spec::ClusterMember;

    impl ClusterMember {
        pub fn host(&self) -> String {
            self.host_name()
        }
    }
}

mod server_addresses {
    use crate::containers::spec::ServerAddresses;

    impl ServerAddresses {
        pub fn servers(&self) -> usize {
            self.cluster_size()
        }
    }
}
