//! Keeps a service's messages and the values of its variables out of a saved plan. Judging needs
//! neither, so the plan has `{suite:DIGEST}` in their place, and `rerun` reads them from the suite.

use serde_json::json;

use super::program::{SampleMessage, ServiceSpec};
use crate::evidence::hashing::sha256_of;
use crate::evidence::secrets::literal_parts;

const REFERENCE_START: &str = "{suite:";

fn is_reference(text: &str) -> bool {
    text.starts_with(REFERENCE_START)
}

pub(super) fn has_literal(text: &str) -> bool {
    literal_parts(text).iter().any(|part| part.contains(char::is_alphanumeric))
}

impl ServiceSpec {
    /// What a saved plan has in place of each input. The digest has no key, because runs compare
    /// it. It covers all inputs together, so that none of them can be guessed alone.
    pub(crate) fn inputs_reference(&self) -> String {
        self.written_inputs.clone().unwrap_or_else(|| {
            let mut inputs = json!([self.env, self.message, self.poison, self.samples]);
            if !self.http.is_empty() {
                inputs = json!([inputs, self.http]);
            }
            let requests = Vec::from_iter(self.request_lines());
            if !requests.is_empty() {
                inputs = json!([inputs, requests, self.request_headers]);
            }
            format!("{REFERENCE_START}{}}}", &sha256_of(inputs.to_string().as_bytes())[..16])
        })
    }

    /// The reference in a program from a saved plan. `None` if the program is complete.
    pub(crate) fn withheld_inputs(&self) -> Option<&String> {
        let samples = self.samples.iter().filter_map(|sample| sample.value.as_ref());
        let responses = self.http.iter().flat_map(|endpoint| &endpoint.responses);
        let bodies = responses.filter_map(|response| response.body.as_ref());
        let inputs = self.env.values().chain(&self.message).chain(&self.poison).chain(samples);
        inputs.chain(bodies).chain(self.request_lines()).find(|text| is_reference(text))
    }

    /// A variable stays if it has only placeholders and punctuation, as `{broker}` does.
    pub(crate) fn withhold_inputs(&mut self) {
        if self.withheld_inputs().is_some() {
            return;
        }
        let reference = self.inputs_reference();
        let variables = self.env.values_mut().filter(|value| has_literal(value.as_str()));
        let responses = self.http.iter_mut().flat_map(|endpoint| &mut endpoint.responses);
        let bodies = responses.filter_map(|response| response.body.as_mut());
        for text in variables.chain(&mut self.message).chain(&mut self.poison).chain(bodies) {
            text.clone_from(&reference);
        }
        self.request_lines_mut().for_each(|line| line.clone_from(&reference));
        self.request_headers.values_mut().for_each(|value| value.clone_from(&reference));
        self.samples.fill(SampleMessage { value: Some(reference), ..SampleMessage::default() });
    }

    /// Takes the withheld inputs from the program that has the same [`Self::inputs_reference`].
    pub(crate) fn restore_inputs(&mut self, original: &Self) {
        for (name, value) in &mut self.env {
            if is_reference(value)
                && let Some(original_value) = original.env.get(name)
            {
                value.clone_from(original_value);
            }
        }
        self.message.clone_from(&original.message);
        self.poison.clone_from(&original.poison);
        self.samples.clone_from(&original.samples);
        self.http.clone_from(&original.http);
        self.request.clone_from(&original.request);
        self.request_headers.clone_from(&original.request_headers);
        self.setup_requests.clone_from(&original.setup_requests);
        self.start_requests.clone_from(&original.start_requests);
        self.written_inputs = Some(original.inputs_reference());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn program(sample: &str) -> ServiceSpec {
        let response = json!({"route": "GET /", "status": 200, "body": "PRIVATE"});
        let program = json!({
            "env": {"HOOK": "http://{broker}/PRIVATE", "SERVERS": "{broker_host}:{broker_port}"},
            "message": "PRIVATE {event}",
            "poison": "PRIVATE",
            "request": "POST http://localhost/?user=PRIVATE",
            "request_headers": {"user": "PRIVATE"},
            "setup_requests": ["POST http://localhost/ PRIVATE"],
            "start_requests": ["POST http://localhost/ PRIVATE"],
            "samples": [{"key": "PRIVATE", "headers": {"user": "PRIVATE"}, "value": sample}],
            "http": [{"name": "a", "responses": [response]}],
        });
        serde_json::from_value(program).expect("a program")
    }

    fn saved(mut service: ServiceSpec) -> String {
        service.withhold_inputs();
        serde_json::to_string(&service).expect("JSON")
    }

    #[test]
    fn a_saved_program_has_no_inputs_but_shows_that_they_changed() {
        let text = saved(program("PRIVATE 1"));
        assert!(
            !text.contains("PRIVATE") && text.contains("{broker_host}:{broker_port}"),
            "{text}"
        );
        assert_ne!(text, saved(program("PRIVATE 2")));
        assert_eq!(saved(serde_json::from_str(&text).expect("a program")), text);
    }

    #[test]
    fn the_suite_completes_a_saved_program() {
        let original = program("PRIVATE");
        let mut restored: ServiceSpec =
            serde_json::from_str(&saved(original.clone())).expect("a program");
        assert_eq!(restored.withheld_inputs(), Some(&original.inputs_reference()));
        restored.restore_inputs(&original);
        assert_eq!(ServiceSpec { written_inputs: None, ..restored }, original);
    }
}
