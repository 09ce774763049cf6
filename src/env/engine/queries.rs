//! Container queries that also work on Podman, whose containers pass through states that the
//! Docker API lacks (`initialized`, `stopped`). bollard cannot decode a response with one.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use bollard::errors::Error;
use bollard::models::{ContainerInspectResponse, ContainerSummary};
use bollard::query_parameters::ListContainersOptionsBuilder;

use super::Engine;
use crate::wait::{self, Seen};

/// How long a container may stay in such a state.
const TRANSITION: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(50);

impl Engine {
    pub(crate) async fn inspect(&self, id: &str) -> Result<ContainerInspectResponse, Error> {
        settled(|| self.docker.inspect_container(id, None)).await
    }

    /// Every container that has this label, running or not.
    pub(crate) async fn labelled(&self, label: &str) -> Result<Vec<ContainerSummary>, Error> {
        let filter = HashMap::from([(String::from("label"), vec![label.to_owned()])]);
        let options = ListContainersOptionsBuilder::new().all(true).filters(&filter).build();
        settled(|| self.docker.list_containers(Some(options.clone()))).await
    }
}

async fn settled<T, F>(query: impl Fn() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let first = query().await;
    if !first.as_ref().is_err_and(is_unknown_state) {
        return first;
    }
    let deadline = Instant::now() + TRANSITION;
    let later = wait::until("a known container state", deadline, LOOK_EVERY, || {
        let response = query();
        async move {
            match response.await {
                Err(error) if is_unknown_state(&error) => Seen::NotYet(error.to_string()),
                other => Seen::Done(other),
            }
        }
    });
    later.await.unwrap_or(first)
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
        let read = Cell::new(0_usize);
        let state = settled(|| {
            let response = responses[read.replace(read.get() + 1)];
            let error =
                |e: serde_json::Error| Error::JsonDataError { message: e.to_string(), column: 0 };
            std::future::ready(serde_json::from_str::<ContainerState>(response).map_err(error))
        });
        (state.await.is_ok(), read.get())
    }

    #[tokio::test]
    async fn only_a_transitional_state_is_queried_again() {
        let exited = r#"{"Status":"exited"}"#;
        assert_eq!(query([r#"{"Status":"stopped"}"#, exited]).await, (true, 2));
        assert_eq!(query([r#"{"Pid":"none"}"#, exited]).await, (false, 1));
    }
}
