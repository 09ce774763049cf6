//! Registers schemas with the user's schema registry, through Confluent's REST API.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use reqwest::{Client, StatusCode, Url, redirect};
use serde_json::{Value, json};

use super::codec::MessageSchema;
use super::codec::files::SchemaFile;
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};

/// A registry that a unit starts accepts connections before it can respond.
const START_TIMEOUT: Duration = Duration::from_secs(90);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
const MAX_REASON_CHARS: usize = 200;

/// None of these shows the URL, which can have a password.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RegistryError {
    #[error("invalid registry URL: expected http://HOST:PORT, without TLS")]
    Url,
    #[error(transparent)]
    Client(#[from] reqwest::Error),
    #[error("the schema has no file")]
    NoFile,
    #[error(transparent)]
    Request(#[from] EnvError),
    #[error("the response for subject {subject} has no schema id")]
    NoId { subject: String },
}

pub(crate) struct Registry {
    base: Url,
    http: Client,
}

impl Registry {
    pub(crate) fn new(url: &str) -> Result<Self, RegistryError> {
        let base = Url::parse(url).ok().filter(|url| url.scheme() == "http");
        let base = base.ok_or(RegistryError::Url)?;
        let http = Client::builder()
            .no_proxy()
            .redirect(redirect::Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(REQUEST_TIMEOUT)
            .build()?;
        Ok(Self { base, http })
    }

    /// Registers a schema under a subject, after its imports, and returns its id. A schema
    /// that the registry has already keeps its id.
    pub(crate) async fn register(
        &self,
        subject: String,
        schema: &MessageSchema,
    ) -> Result<u32, RegistryError> {
        let files = schema.files();
        let (root, imported) = files.split_last().ok_or(RegistryError::NoFile)?;
        let mut versions = BTreeMap::new();
        for file in imported {
            let body = request_body(file, &versions);
            self.post(&["subjects", file.name.as_str(), "versions"], &body).await?;
            // Only this lookup returns the version.
            let registered = self.post(&["subjects", file.name.as_str()], &body).await?;
            versions.insert(file.name.clone(), registered["version"].clone());
        }
        let body = request_body(root, &versions);
        let registered = self.post(&["subjects", subject.as_str(), "versions"], &body).await?;
        let id = registered["id"].as_u64().and_then(|id| u32::try_from(id).ok());
        id.ok_or(RegistryError::NoId { subject })
    }

    async fn post(&self, path: &[&str], body: &Value) -> Result<Value, EnvError> {
        let mut url = self.base.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(path);
        }
        let started = Instant::now();
        let response =
            wait::until("a response", started + START_TIMEOUT, RETRY_INTERVAL, || async {
                match self.send(url.clone(), body).await {
                    Ok((status, text)) if status.is_server_error() => {
                        PollOutcome::NotYet(describe(status, &text))
                    }
                    Ok((status, text)) if status.is_success() => PollOutcome::Done(Ok(text)),
                    Ok((status, text)) => PollOutcome::Done(Err(describe(status, &text))),
                    Err(error) if error.is_connect() && started.elapsed() > CONNECT_TIMEOUT => {
                        PollOutcome::Done(Err(String::from(
                            "cannot connect: check the registry URL",
                        )))
                    }
                    Err(error) => PollOutcome::NotYet(error.without_url().to_string()),
                }
            })
            .await;
        let failed = |problem: String| EnvError::new(format!("POST /{}", path.join("/")), problem);
        let text = response.unwrap_or_else(|timeout| Err(timeout.to_string())).map_err(failed)?;
        serde_json::from_str(&text).map_err(|_| failed(String::from("the response is not JSON")))
    }

    async fn send(&self, url: Url, body: &Value) -> reqwest::Result<(StatusCode, String)> {
        let request = self.http.post(url).body(body.to_string());
        let request = request.header("content-type", "application/vnd.schemaregistry.v1+json");
        let response = request.send().await?;
        Ok((response.status(), response.text().await?))
    }
}

/// Each import is registered under its file name.
fn request_body(file: &SchemaFile, versions: &BTreeMap<String, Value>) -> Value {
    let reference =
        |name: &String| json!({"name": name, "subject": name, "version": versions.get(name)});
    let references: Vec<Value> = file.imports.iter().map(reference).collect();
    json!({"schemaType": file.kind, "schema": file.text, "references": references})
}

fn describe(status: StatusCode, body: &str) -> String {
    let error: Value = serde_json::from_str(body).unwrap_or_default();
    let reason = error["message"].as_str().unwrap_or_default();
    let reason: String = reason.chars().take(MAX_REASON_CHARS).collect();
    format!("{status} {reason}").trim_end().to_owned()
}
