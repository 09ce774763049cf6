//! Lists the messages of an AsyncAPI 2 or 3 document, with the direction of each.

use std::path::Path;

use serde_json::Value;

use super::documents::{Documents, Node, members};
use super::{Encoding, MessageType, Usage, avro, json_schema};

pub(super) fn message_types(documents: &mut Documents, file: &Path) -> Vec<MessageType> {
    let Some(Node { value: api, .. }) = documents.open(file) else { return Vec::new() };
    let mut reader = Reader { documents, found: Vec::new() };
    for operation in members(&api["operations"]) {
        reader.add_operation(file, operation);
    }
    for (name, channel) in api["channels"].as_object().into_iter().flatten() {
        reader.add_channel(file, name, channel);
    }
    reader.found
}

struct Reader<'a, 'r> {
    documents: &'a mut Documents<'r>,
    found: Vec<MessageType>,
}

impl Reader<'_, '_> {
    /// An operation of version 3 has all messages of its channel, unless it lists some.
    fn add_operation(&mut self, file: &Path, operation: &Value) {
        let Some(operation) = self.documents.resolve(file, operation) else { return };
        let usage =
            if operation.value["action"] == "receive" { Usage::Received } else { Usage::Sent };
        for message in members(&operation.value["messages"]) {
            self.add_message(&operation.file, "message", message, usage);
        }
        if operation.value["messages"].is_null()
            && let Some(channel) =
                self.documents.resolve(&operation.file, &operation.value["channel"])
        {
            self.add_named_messages(&channel, usage);
        }
    }

    fn add_channel(&mut self, file: &Path, name: &str, channel: &Value) {
        let Some(channel) = self.documents.resolve(file, channel) else { return };
        // Version 2 says what others do, so the application receives what is under `publish`.
        for (keyword, usage) in [("publish", Usage::Received), ("subscribe", Usage::Sent)] {
            let message = &channel.value[keyword]["message"];
            for choice in members(&message["oneOf"]).into_iter().chain([message]) {
                self.add_message(&channel.file, name, choice, usage);
            }
        }
        self.add_named_messages(&channel, Usage::Unknown);
    }

    fn add_named_messages(&mut self, channel: &Node, usage: Usage) {
        for (name, message) in channel.value["messages"].as_object().into_iter().flatten() {
            self.add_message(&channel.file, name, message, usage);
        }
    }

    fn add_message(&mut self, file: &Path, name: &str, message: &Value, usage: Usage) {
        let Some(added) = self.read_message(file, name, message) else { return };
        match self.found.iter_mut().find(|known| known.template == added.template) {
            Some(known) if usage == Usage::Received => known.usage = usage,
            Some(_) => {}
            None => self.found.push(MessageType { usage, ..added }),
        }
    }

    fn read_message(&mut self, file: &Path, name: &str, message: &Value) -> Option<MessageType> {
        let referenced_name = message["$ref"].as_str().and_then(|path| path.rsplit('/').next());
        let message = self.documents.resolve(file, message)?;
        let name = message.value["name"].as_str().or(referenced_name).unwrap_or(name);
        let mut payload = self.documents.resolve(&message.file, &message.value["payload"])?;
        if payload.value.get("schemaFormat").is_some() {
            payload = self.documents.resolve(&payload.file, &payload.value["schema"])?;
        }
        if payload.value["type"] == "record" {
            return avro::message_type(&payload);
        }
        let shape = json_schema::shape(self.documents, &payload.file, &payload.value)?;
        MessageType::new(name, file, Encoding::Json, &shape)
    }
}
