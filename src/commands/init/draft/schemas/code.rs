//! Finds the names that a consumer's code gives to the messages that it decodes. A name anywhere
//! else may be that of a type that it publishes.

use std::collections::BTreeSet;
use std::path::Path;

use crate::commands::init::draft::repository::read;

/// The type or its schema is on the same line as one of these. All marks are lower case.
const DECODING_MARKERS: [&str; 8] = [
    "deserializer",
    "deserializebinary",
    "parsefrom",
    "schemaless_reader",
    "consumer<",
    "consumerbuilder<",
    "consumerrecord<",
    "newconsumer(",
];
/// These fill a variable that the line above declares.
const FILLING_MARKERS: [&str; 2] = ["proto.unmarshal(", "parsefromstring("];
/// The type is a parameter of the function below one of these annotations.
const HANDLER_MARKERS: [&str; 5] =
    ["@kafkalistener(", "@pulsarlistener(", "@streamlistener(", "@incoming(", ".subscriber("];
const SKIPPED_STARTS: [&str; 8] = ["//", "/*", "*", "#", "import ", "from ", "using ", "use "];

/// The identifiers and file names in some source files, outside of comments and imports.
#[derive(Default)]
pub(super) struct Names {
    pub(super) all: BTreeSet<String>,
    /// The names at a place where a message is decoded.
    pub(super) decoded: BTreeSet<String>,
}

impl Names {
    pub(super) fn in_files(files: &[&Path]) -> Self {
        let mut names = Self::default();
        for file in files {
            names.add(&read(file));
        }
        names
    }

    fn add(&mut self, source: &str) {
        let mut previous = "";
        for line in source.lines().map(str::trim) {
            if line.is_empty() || SKIPPED_STARTS.iter().any(|start| line.starts_with(start)) {
                continue;
            }
            self.all.extend(names_in(line));
            if has_marker(line, &DECODING_MARKERS) {
                self.decoded.extend(names_in(line));
            }
            if has_marker(line, &FILLING_MARKERS) {
                self.decoded.extend(names_in(previous));
            }
            let is_annotated = previous.starts_with('@') && previous.ends_with(')');
            if is_annotated
                && has_marker(previous, &HANDLER_MARKERS)
                && let Some((_, rest)) = line.split_once('(')
            {
                // A return type, before or after the parameters, is that of an output.
                let parameters = rest.rsplit_once(')').map_or(rest, |(inner, _)| inner);
                self.decoded.extend(names_in(parameters));
            }
            previous = line;
        }
    }
}

fn has_marker(line: &str, markers: &[&str]) -> bool {
    let line = line.to_ascii_lowercase();
    markers.iter().any(|marker| line.contains(marker))
}

/// `Order.class` has `Order` and `class`, and is also taken for a file name.
fn names_in(text: &str) -> Vec<String> {
    let identifiers = text.split(|c: char| !c.is_alphanumeric() && c != '_');
    let file_names = text.split(|c: char| !c.is_alphanumeric() && !"_-.".contains(c));
    identifiers.chain(file_names).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_input_is_decoded_and_an_output_is_not() {
        for source in [
            "val order = Order.parseFrom(record.value())\nsend(Receipt(order))",
            "msg := &pb.Order{}\n\nproto.Unmarshal(m.Value, msg)\nout := &pb.Receipt{}",
            "order = pb.Order()\norder.ParseFromString(m.value())\nout = pb.Receipt()",
            "@KafkaListener(topics = TOPIC)\npublic Receipt handle(@Payload Order order) {",
            "@broker.subscriber(TOPIC)\nasync def handle(order: Order) -> Receipt:",
            "d = ProtobufDeserializer(Order)\n# Receipt has no deserializer\nsend(Receipt())",
        ] {
            let mut names = Names::default();
            names.add(source);
            assert!(names.decoded.contains("Order"), "{source}");
            assert!(
                names.all.contains("Receipt") && !names.decoded.contains("Receipt"),
                "{source}"
            );
        }
    }
}
