//! Admin requests, permission checks and clean-up on an existing Pulsar cluster.

use std::io::{self, Error};
use std::sync::Arc;

use reqwest::header::{HOST, HeaderValue, LOCATION};
use reqwest::{Client, Method, Request, RequestBuilder, Response, StatusCode, Url};

use super::admin::{AdminClient, AdminResponse, broker_error, read_response, with_causes};
use super::legacy_properties::SentHeaders;
use super::{PulsarObserver, parse_version};
use crate::servers::brokers::BrokerError;
use crate::servers::brokers::external::ClusterSession;
use crate::servers::brokers::external::cluster_file::{ClusterFile, DEFAULT_TENANT};
use crate::servers::brokers::external::gateway::{Gateway, Route, Traffic};
use crate::servers::brokers::external::transport::Address;

const MAX_REDIRECTS: usize = 10;
const FORCE: &[(&str, &str)] = &[("force", "true")];

/// The admin API of an existing cluster.
pub(super) struct ExternalCluster {
    gateway: Arc<Gateway>,
    address: Address,
    bootstrap: Address,
}

impl ExternalCluster {
    /// The gateway's port for the binary protocol.
    pub(super) fn service_port(&self) -> io::Result<u16> {
        self.gateway.port(Route::new(Traffic::Runner, self.bootstrap.clone()))
    }

    /// Sends a request through the gateway, and follows redirects to the topic's broker.
    pub(super) async fn send(&self, mut builder: RequestBuilder) -> io::Result<Response> {
        let cluster = &self.gateway.cluster;
        if let Some(token) = &cluster.secret {
            builder = builder.bearer_auth(token);
        }
        let (http, request) = builder.build_split();
        let mut request = request.map_err(Error::other)?;
        let mut address = self.address.clone();
        for _ in 0..MAX_REDIRECTS {
            let copy = request.try_clone().ok_or_else(|| Error::other("the body is a stream"))?;
            let response = self.send_to(&http, copy, address).await?;
            if response.status() != StatusCode::TEMPORARY_REDIRECT {
                return Ok(response);
            }
            let location = response.headers().get(LOCATION).and_then(|value| value.to_str().ok());
            let url = Url::parse(location.unwrap_or_default()).map_err(Error::other)?;
            let port = url.port_or_known_default().unwrap_or_default();
            address = Address::advertised(url.host_str().unwrap_or_default(), port.into())?;
            request.url_mut().set_path(url.path());
            request.url_mut().set_query(url.query());
        }
        Err(Error::other(format!("redirected {MAX_REDIRECTS} times")))
    }

    async fn send_to(
        &self,
        http: &Client,
        mut request: Request,
        address: Address,
    ) -> io::Result<Response> {
        let host = HeaderValue::try_from(address.to_string()).map_err(Error::other)?;
        request.headers_mut().insert(HOST, host);
        let port = self.gateway.port(Route::new(Traffic::Http, address))?;
        request.url_mut().set_port(Some(port)).map_err(|()| Error::other("invalid admin URL"))?;
        let sent = SentHeaders(request.headers().clone());
        let mut response =
            http.execute(request).await.map_err(|error| Error::other(with_causes(&error)))?;
        response.extensions_mut().insert(sent);
        Ok(response)
    }
}

impl PulsarObserver {
    pub(crate) fn external(session: &ClusterSession) -> io::Result<Self> {
        let gateway = Arc::clone(&session.gateway);
        let address = gateway.cluster.file.parse_admin_address().map_err(Error::other)?;
        // `ExternalCluster` sets the port of each request.
        let mut admin = AdminClient::new("http://127.0.0.1:0").map_err(Error::other)?;
        admin.external_cluster =
            Some(ExternalCluster { gateway, address, bootstrap: session.bootstrap.clone() });
        Ok(Self { admin })
    }

    pub(super) fn tenant(&self) -> &str {
        let file =
            self.admin.external_cluster.as_ref().map(|external| &external.gateway.cluster.file);
        file.map_or(DEFAULT_TENANT, ClusterFile::tenant)
    }

    pub(crate) async fn check_permissions(&self, prefix: &str) -> io::Result<()> {
        let tenant = self.tenant();
        let namespace = format!("{tenant}/{prefix}probe");
        let probed = async {
            let topic = self.create_probe_topic(&namespace).await?;
            self.topic(&topic).internal_stats().await?;
            self.delete_namespace(&namespace).await
        };
        probed.await.map_err(|error| {
            Error::other(format!(
                "{error}; the token needs an admin role of the tenant `{tenant}`, which must exist"
            ))
        })
    }

    /// `None` if the cluster does not disclose it.
    pub(crate) async fn reported_version(&self) -> Result<Option<String>, BrokerError> {
        let response = self.request_version().await?;
        Ok(parse_version(&response).map(str::to_owned))
    }

    pub(crate) async fn remove_all(&self, prefix: &str) -> Result<(), BrokerError> {
        let tenant = self.tenant();
        let prefix = format!("{tenant}/{prefix}");
        let namespaces: Option<Vec<String>> = self.admin.get(&["namespaces", tenant], &[]).await?;
        let mut result = Ok(());
        for namespace in namespaces.unwrap_or_default() {
            if namespace.starts_with(&prefix) {
                let deleted = self.delete_namespace(&namespace).await;
                result = result.and(deleted);
            }
        }
        result
    }

    /// One attempt to delete a namespace. Brokers reject a forced deletion by default, so on an
    /// existing cluster the topics are deleted first.
    pub(super) async fn request_deletion(
        &self,
        namespace: &str,
    ) -> Result<AdminResponse, BrokerError> {
        let path = super::namespace_path(namespace);
        if self.admin.external_cluster.is_none() {
            return read_response(self.admin.send(Method::DELETE, &path, FORCE, None).await?).await;
        }
        self.delete_listed(namespace, &["partitioned"], &["partitions"]).await?;
        self.delete_listed(namespace, &[], &[]).await?;
        self.admin.request(Method::DELETE, &path, None).await
    }

    /// Deletes each topic that the namespace lists. The suffixes end the paths of the two requests.
    async fn delete_listed(
        &self,
        namespace: &str,
        list_suffix: &[&str],
        delete_suffix: &[&str],
    ) -> Result<(), BrokerError> {
        let urls: Option<Vec<String>> =
            self.admin.get(&self.topic(namespace).path(list_suffix), &[]).await?;
        for url in urls.unwrap_or_default() {
            // System topics are deleted with their namespace.
            if url.contains("/__") {
                continue;
            }
            let topic = self.topic(url.trim_start_matches("persistent://"));
            let path = topic.path(delete_suffix);
            let response = self.admin.send(Method::DELETE, &path, FORCE, None).await?;
            let response = read_response(response).await?;
            // After any other error, the namespace is not empty and its deletion fails.
            if matches!(response.status, 401 | 403) {
                return Err(broker_error("delete a topic", &response.summary()));
            }
        }
        Ok(())
    }
}
