//! Keeps the observer's librdkafka clients between calls, and replaces them after an outage:
//! librdkafka can stay disconnected for good after its only broker has restarted.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use rdkafka::admin::AdminClient;
use rdkafka::error::KafkaError;

use super::broker_error;
use super::client::{self, ObserverConsumer, REQUEST_TIMEOUT, TracingContext};
use super::failure::{RequestFailure, retry};
use crate::servers::brokers::BrokerError;

pub(super) struct ClientCache {
    bootstrap: String,
    open: Mutex<OpenClients>,
}

#[derive(Default)]
struct OpenClients {
    admin: Option<Arc<AdminClient<TracingContext>>>,
    /// A consumer can only fetch the offsets of the group in its configuration.
    consumers_by_group: HashMap<String, Arc<ObserverConsumer>>,
}

impl ClientCache {
    pub(super) fn new(bootstrap: &str) -> Self {
        Self { bootstrap: bootstrap.to_owned(), open: Mutex::default() }
    }

    pub(super) fn admin(&self) -> Result<Arc<AdminClient<TracingContext>>, BrokerError> {
        let mut open = self.open.lock();
        if let Some(admin) = &open.admin {
            return Ok(Arc::clone(admin));
        }
        let admin: AdminClient<TracingContext> = client::base_config(&self.bootstrap)
            .create_with_context(TracingContext)
            .map_err(|error| broker_error("create a client", &error))?;
        Ok(Arc::clone(open.admin.insert(Arc::new(admin))))
    }

    fn consumer(&self, group: &str) -> Result<Arc<ObserverConsumer>, KafkaError> {
        let mut open = self.open.lock();
        if let Some(consumer) = open.consumers_by_group.get(group) {
            return Ok(Arc::clone(consumer));
        }
        let config = client::consumer_config(&self.bootstrap, group, client::READ_UNCOMMITTED);
        let consumer: Arc<ObserverConsumer> = Arc::new(config.create_with_context(TracingContext)?);
        open.consumers_by_group.insert(group.to_owned(), Arc::clone(&consumer));
        Ok(consumer)
    }

    /// Makes a blocking call, and repeats it while a coordinator or leader is being elected.
    pub(super) async fn call<T: Send + 'static>(
        &self,
        group: &str,
        operation: &str,
        call: impl FnOnce(&ObserverConsumer) -> Result<T, KafkaError> + Clone + Send + 'static,
    ) -> Result<T, BrokerError> {
        let attempt = move || self.call_once(group, call.clone());
        retry(operation, REQUEST_TIMEOUT, RequestFailure::is_transient, attempt).await
    }

    /// Makes one blocking call. After a connection error, later calls get new clients.
    pub(super) async fn call_once<T: Send + 'static>(
        &self,
        group: &str,
        call: impl FnOnce(&ObserverConsumer) -> Result<T, KafkaError> + Send + 'static,
    ) -> Result<T, RequestFailure> {
        let consumer = self.consumer(group)?;
        let joined = tokio::task::spawn_blocking(move || call(&consumer)).await;
        let result = joined.map_err(RequestFailure::other)?;
        if result.as_ref().is_err_and(client::is_connection_error) {
            self.reset();
        }
        result.map_err(RequestFailure::from)
    }

    /// Calls in progress keep their clients.
    pub(super) fn reset(&self) {
        close(std::mem::take(&mut *self.open.lock()));
    }

    pub(super) fn forget(&self, groups: &[&str]) {
        let mut open = self.open.lock();
        let consumers: Vec<_> =
            groups.iter().filter_map(|group| open.consumers_by_group.remove(*group)).collect();
        close(consumers);
    }
}

impl Drop for ClientCache {
    fn drop(&mut self) {
        self.reset();
    }
}

/// Drops the clients on a thread for which nothing waits. After a malformed response, librdkafka
/// may never finish closing, and a runtime waits for its blocking tasks when it ends.
pub(super) fn close(clients: impl Send + 'static) {
    std::thread::spawn(move || drop(clients));
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::sync::mpsc;

    use rdkafka::error::RDKafkaErrorCode::{
        self, BrokerTransportFailure, TopicAuthorizationFailed,
    };

    use super::*;

    /// A client whose closing lasts until it gets a message.
    struct SlowClient(mpsc::Receiver<()>);

    impl Drop for SlowClient {
        fn drop(&mut self) {
            self.0.recv_timeout(REQUEST_TIMEOUT).ok();
        }
    }

    #[test]
    fn a_runtime_ends_while_a_client_is_still_closing() {
        let (release, released) = mpsc::channel();
        let runtime = tokio::runtime::Runtime::new().expect("a runtime");
        runtime.block_on(async { close(SlowClient(released)) });
        drop(runtime);
        release.send(()).expect("the client still exists");
    }

    #[tokio::test]
    async fn a_call_is_retried_during_a_coordinator_election() {
        let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
        let clients = ClientCache::new(&silent.local_addr().expect("an address").to_string());
        let calls = Arc::new(AtomicU32::new(0));
        let call = move |_: &ObserverConsumer| match calls.fetch_add(1, Ordering::Relaxed) {
            0 | 1 => Err(KafkaError::MetadataFetch(RDKafkaErrorCode::NotCoordinator)),
            earlier => Ok(earlier),
        };
        assert_eq!(clients.call("group", "read", call).await.expect("retried"), 2);
    }

    #[tokio::test]
    async fn only_a_connection_error_replaces_the_clients() {
        let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
        let clients = ClientCache::new(&silent.local_addr().expect("an address").to_string());
        let current =
            || (clients.admin().expect("an admin"), clients.consumer("other").expect("a consumer"));
        for (code, is_kept) in [(TopicAuthorizationFailed, true), (BrokerTransportFailure, false)] {
            let before = current();
            let fail = move |_: &ObserverConsumer| Err::<(), _>(KafkaError::MetadataFetch(code));
            assert!(clients.call("group", "read", fail).await.is_err());
            let after = current();
            let kept = [Arc::ptr_eq(&before.0, &after.0), Arc::ptr_eq(&before.1, &after.1)];
            assert_eq!(kept, [is_kept; 2], "{code}");
        }
    }
}
