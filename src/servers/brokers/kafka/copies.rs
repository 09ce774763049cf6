//! Appends copies of a service's messages to their topic.

use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::util::Timeout;

use super::broker_error;
use super::client::{self, REQUEST_TIMEOUT, TracingContext};
use crate::servers::brokers::{BrokerError, StoredMessage};

const OPERATION: &str = "copy a message";

pub(crate) async fn publish(
    bootstrap: &str,
    topic: &str,
    messages: &[StoredMessage],
) -> Result<(), BrokerError> {
    let producer: FutureProducer<TracingContext> = client::base_config(bootstrap)
        .set("message.timeout.ms", REQUEST_TIMEOUT.as_millis().to_string())
        .create_with_context(TracingContext)
        .map_err(|error| broker_error(OPERATION, &error))?;
    for message in messages {
        let mut headers = OwnedHeaders::new();
        for (name, value) in &message.headers {
            headers = headers.insert(Header { key: name, value: Some(value) });
        }
        let mut record = FutureRecord::<[u8], [u8]>::to(topic).headers(headers);
        record.key = message.key.as_deref();
        record.payload = message.value.as_deref();
        let sent = producer.send(record, Timeout::After(REQUEST_TIMEOUT)).await;
        sent.map_err(|(error, _)| broker_error(OPERATION, &error))?;
    }
    super::client_cache::close(producer);
    Ok(())
}
