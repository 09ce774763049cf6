//! Lets a unit prepare the broker for a request, so that it behaves like the user's own.

use async_trait::async_trait;

use crate::evidence::event::Process;
use crate::wire::Frame;
use crate::wire::operation::Meaning;

/// Sees requests before any fault does. The proxy holds each one until the call returns.
#[async_trait]
pub(crate) trait RequestAdapter: Send + Sync {
    /// The kinds of request that it must see.
    fn kinds(&self) -> &'static [&'static str];

    /// Returns a Kafka response if it has carried out the request itself. A Compose dependency has
    /// no `process`.
    async fn on_request(
        &self,
        process: Option<&Process>,
        frame: &Frame,
        meaning: &Meaning,
    ) -> Option<Vec<u8>>;
}
