//! The reasons why a service cannot be tested through its API.

use std::collections::BTreeSet;

use super::Route;
use crate::evidence::secrets::{UnsetVariable, redact_log};
use crate::names::Cause;
use crate::run::unit::context::{UnitContext, abort};
use crate::run::unit::supervisor::error_output;
use crate::servers::effects::http::client::{InvalidRequest, Request, Response};
use crate::wire::generated_ids::json_fields;

const MAX_QUOTED_CHARS: usize = 400;
/// A shorter value would also match parts of the response's own words.
const MIN_HIDDEN_CHARS: usize = 4;

#[derive(Debug, thiserror::Error)]
pub(super) enum ApiError {
    #[error(
        "`{worker}` did not listen on port {port} within {waited_s} s: {}",
        port_advice(others)
    )]
    NotListening { worker: String, port: u16, waited_s: u64, others: BTreeSet<u16> },
    #[error("`{worker}` rejects {request}: {response}")]
    Rejected { worker: String, request: String, response: String },
    #[error("no earlier set-up request has a JSON response with the field in `{{setup:{0}}}`")]
    UnknownField(String),
    #[error(transparent)]
    UnsetVariable(UnsetVariable),
    #[error("a request is invalid once its placeholders are filled: {0}")]
    Invalid(#[from] InvalidRequest),
    #[error("the unit has ended")]
    Ended,
}

fn port_advice(others: &BTreeSet<u16>) -> String {
    if others.is_empty() {
        return String::from(
            "check that it starts its server, on 0.0.0.0 in a container, or raise `try --timeout`",
        );
    }
    let ports = Vec::from_iter(others.iter().map(u16::to_string)).join(", ");
    format!("it listens on {ports}; correct the URL, or raise `try --timeout`")
}

impl ApiError {
    /// `purpose` follows the method and the path, as in "for e-0002".
    pub(super) fn rejected(
        route: Route<'_>,
        purpose: &str,
        request: &Request,
        response: Option<&Response>,
    ) -> Self {
        Self::Rejected {
            worker: route.worker.to_owned(),
            request: format!("{} {purpose}", redact_log(&route.line.to_string())),
            response: response
                .map_or(String::from("it sent no HTTP response"), |one| quote(request, one)),
        }
    }

    /// Aborts the unit, unless it has ended for another reason.
    pub(super) fn report(self, context: &UnitContext) {
        if matches!(self, Self::Ended) || context.progress().halt_reason().is_some() {
            return;
        }
        let mut detail = self.to_string();
        if let Self::NotListening { worker, .. } | Self::Rejected { worker, .. } = &self {
            let mut started = context.started_processes().into_iter();
            let latest = started.rfind(|one| context.worker_name(&one.process) == worker);
            let output = latest.map(|one| error_output(context, &one)).unwrap_or_default();
            if !output.is_empty() {
                detail.push_str(&format!("; its output ends with: {output}"));
            }
        }
        abort(context, Cause::NothingExamined, "program", detail);
    }
}

/// A response often repeats the values of its request.
fn quote(request: &Request, response: &Response) -> String {
    let status = response.status;
    if (300..400).contains(&status) {
        return format!("status {status}; redirects are not followed, so give the final URL");
    }
    let body = String::from_utf8_lossy(&request.body);
    let fields = json_fields(&request.body);
    let parameters = request.target.split(['?', '&']).chain(body.split('&'));
    let mut values = Vec::from_iter(parameters.filter_map(|pair| Some(pair.split_once('=')?.1)));
    values.extend(request.headers.values().flat_map(|value| value.split([' ', ';', '='])));
    values.extend(fields.values().map(String::as_str).chain([&*body]));
    values.retain(|value| value.chars().count() >= MIN_HIDDEN_CHARS);
    values.sort_by_key(|value| std::cmp::Reverse(value.len()));
    let mut text = redact_log(&String::from_utf8_lossy(&response.body)).into_owned();
    for value in values {
        text = text.replace(value, "***");
    }
    let line = Vec::from_iter(text.split_whitespace()).join(" ");
    let quoted = String::from_iter(line.chars().take(MAX_QUOTED_CHARS));
    format!("status {status} {quoted}").trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quoted_response_has_no_value_of_its_request() {
        let request = Request {
            method: "POST",
            target: String::from("/orders?shop=north"),
            headers: [(String::from("x-user"), String::from("Name maple"))].into(),
            body: br#"{"city": "Lyon"}"#.into(),
        };
        let body = "cents is missing\n for maple in Lyon, north".into();
        let response = Response { status: 422, location: String::new(), body };
        assert_eq!(quote(&request, &response), "status 422 cents is missing for *** in ***, ***");
    }
}
