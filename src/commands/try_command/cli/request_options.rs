//! The options of `try` and `chaos` that send HTTP requests to the service.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;

use crate::commands::option_error::OptionError;
use crate::evidence::secrets::externalize;
use crate::suite::definition::program::{ComposeSpec, ServiceSpec};
use crate::suite::definition::request::{RequestError, RequestLine, check_header};

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct RequestOptions {
    /// Send each message as this HTTP request, such as `POST http://api:8000/orders`, instead of
    /// publishing it. The host is a --service, or `localhost` for a command.
    #[arg(long, value_name = "REQUEST")]
    #[arg(conflicts_with_all = ["producer", "redrive", "poison", "setup"])]
    #[arg(conflicts_with_all = ["topic", "group", "retry_topic", "key"])]
    pub(super) request: Option<String>,
    /// Add a header from this template to every HTTP request (repeatable).
    #[arg(long, value_name = "NAME=TEXT")]
    request_header: Vec<String>,
    /// Repeat a request that fails, as the API's clients do. It must still take effect only once.
    #[arg(long, requires = "request")]
    retry_requests: bool,
    /// Send `METHOD URL [BODY]` once before the first event (repeatable). With `{key}`, it is sent
    /// for each key. Later requests can use a field of its response as `{setup:FIELD}`.
    #[arg(long, value_name = "REQUEST")]
    setup_request: Vec<String>,
    /// Send `METHOD URL [BODY]` after every start of its service, until it succeeds (repeatable).
    #[arg(long, value_name = "REQUEST")]
    start_request: Vec<String>,
}

fn invalid(option: &'static str) -> impl Fn(RequestError) -> OptionError {
    move |problem| OptionError::InvalidRequest { option, problem }
}

impl RequestOptions {
    /// The host that takes the events, if they are requests.
    pub(super) fn host(&self) -> Result<Option<&str>, OptionError> {
        let line = self.request.as_deref().map(RequestLine::parse).transpose();
        Ok(line.map_err(invalid("--request"))?.map(|line| line.host))
    }

    /// With `--request`, the `message_headers` are those of the requests.
    pub(super) fn attach_to(
        &self,
        service: &mut ServiceSpec,
        compose_services: &[String],
        message_headers: &[String],
        secrets: &mut BTreeSet<String>,
    ) -> Result<(), OptionError> {
        self.check(service, compose_services)?;
        service.request.clone_from(&self.request);
        service.retry_requests = self.retry_requests;
        service.setup_requests.clone_from(&self.setup_request);
        service.start_requests.clone_from(&self.start_request);
        if service.request_lines().next().is_none() && !self.request_header.is_empty() {
            let requests = "--request, --setup-request or --start-request";
            return Err(OptionError::Needs("--request-header", requests));
        }
        let message_headers = message_headers.iter().filter(|_| self.request.is_some());
        for header in message_headers.chain(&self.request_header) {
            let pair = header.split_once(['=', ':']);
            let (name, value) = pair.ok_or(OptionError::UnnamedHeader)?;
            check_header(name, value.trim()).map_err(invalid("request header"))?;
            service.request_headers.insert(name.to_owned(), value.trim().to_owned());
        }
        secrets.extend(externalize(&mut [], &mut service.request_headers));
        for line in service.request_lines_mut() {
            secrets.extend(externalize(std::slice::from_mut(line), &mut BTreeMap::new()));
        }
        Ok(())
    }

    fn check(&self, entry: &ServiceSpec, compose_services: &[String]) -> Result<(), OptionError> {
        let others = Vec::from_iter(compose_services.iter().map(|name| ServiceSpec {
            compose: Some(ComposeSpec { service: name.clone(), ..ComposeSpec::default() }),
            env: entry.env.clone(),
            ..ServiceSpec::default()
        }));
        let services = Vec::from_iter([entry].into_iter().chain(&others));
        for (option, texts) in [
            ("--request", self.request.as_slice()),
            ("--setup-request", self.setup_request.as_slice()),
            ("--start-request", self.start_request.as_slice()),
        ] {
            for text in texts {
                RequestLine::to_one_of(text, &services).map_err(invalid(option))?;
            }
        }
        if let Some(text) = &self.request {
            RequestLine::for_events(text, entry).map_err(invalid("--request"))?;
        }
        Ok(())
    }
}
