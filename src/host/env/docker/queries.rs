//! Container queries that also work on Podman, whose containers pass through a state that the
//! Docker API lacks (`initialized`). bollard cannot decode a response with it.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use bollard::Docker;
use bollard::errors::Error;
use bollard::models::{ContainerInspectResponse, ContainerSummary};
use bollard::query_parameters::ListContainersOptionsBuilder;

use crate::host::wait::{self, PollOutcome};

/// How long a container may stay in such a state.
const TRANSITION_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) async fn inspect(docker: &Docker, id: &str) -> Result<ContainerInspectResponse, Error> {
    retry_on_unknown_state(|| docker.inspect_container(id, None)).await
}

/// Every container that has this label, running or not.
pub(crate) async fn containers_with_label(
    docker: &Docker,
    label: &str,
) -> Result<Vec<ContainerSummary>, Error> {
    let filter = HashMap::from([(String::from("label"), vec![label.to_owned()])]);
    let options = ListContainersOptionsBuilder::new().all(true).filters(&filter).build();
    retry_on_unknown_state(|| docker.list_containers(Some(options.clone()))).await
}

async fn retry_on_unknown_state<T, F>(query: impl Fn() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let first_result = query().await;
    if !first_result.as_ref().is_err_and(is_unknown_state) {
        return first_result;
    }
    let deadline = Instant::now() + TRANSITION_TIMEOUT;
    let retries = wait::until("a known container state", deadline, POLL_INTERVAL, || {
        let response = query();
        async move {
            match response.await {
                Err(error) if is_unknown_state(&error) => PollOutcome::NotYet(error.to_string()),
                result => PollOutcome::Done(result),
            }
        }
    });
    retries.await.unwrap_or(first_result)
}

fn is_unknown_state(error: &Error) -> bool {
    matches!(error, Error::JsonDataError { message, .. }
        if message.starts_with("unknown variant") && message.contains("`exited`"))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use bollard::models::ContainerState;

    use super::*;

    /// Whether the query succeeded, and how many responses it read.
    async fn query(responses: [&str; 2]) -> (bool, usize) {
        let read_count = Cell::new(0_usize);
        let state = retry_on_unknown_state(|| {
            let response = responses[read_count.replace(read_count.get() + 1)];
            let error =
                |e: serde_json::Error| Error::JsonDataError { message: e.to_string(), column: 0 };
            std::future::ready(serde_json::from_str::<ContainerState>(response).map_err(error))
        });
        (state.await.is_ok(), read_count.get())
    }

    #[tokio::test]
    async fn only_a_transitional_state_is_queried_again() {
        let exited = r#"{"Status":"exited"}"#;
        assert_eq!(query([r#"{"Status":"initialized"}"#, exited]).await, (true, 2));
        assert_eq!(query([r#"{"Status":"stopped"}"#, exited]).await, (true, 1));
        assert_eq!(query([r#"{"Pid":"none"}"#, exited]).await, (false, 1));
    }
}
