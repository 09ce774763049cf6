//! Fuzzes the reader of `--samples` with mutations of each export format. An input fails if it
//! panics, or if a text that was read would not be published unchanged.

mod chance;
#[allow(dead_code)]
#[path = "../../src/commands/messages/export/mod.rs"]
mod export;
mod harness;
#[allow(dead_code)]
#[path = "../../src/suite/definition/id_location.rs"]
mod id_location;
#[allow(dead_code)]
#[path = "../../src/suite/definition/template.rs"]
mod template;
#[allow(dead_code, unused_imports)]
#[path = "../../src/names/user_file/mod.rs"]
mod user_file;

/// The paths under which `export` finds these modules in the library.
mod names {
    pub(crate) use crate::user_file;
}

mod suite {
    pub(crate) mod definition {
        pub(crate) use crate::{id_location, template};
    }
}

use std::process::ExitCode;

use chance::Rng;
use export::Format;
use export::event_id::{IdLocation, replace_ids};

const FILES: [&[u8]; 8] = [
    b"----- got message -----\nkey:[k], properties:[id=1, b=2], content:{\"id\":1}\n",
    br#"{"key":"{key}","headers":{"id":2},"value":{"id":"{event}","p":19.90}} {"base64":"AP8="}"#,
    br#"{"topic":"t","partition":0,"offset":5,"headers":["id","1"],"payload":"{\"id\":7}"}"#,
    b"{\"topic\":\"t\",\"partition\":0,\"offset\":5,\"key\":\"\xff\",\"payload\":\"\\u0000\x96\"}",
    br#"{"topic":"t","headers":[{"key":"id","value":"a"}],"timestamp":1,"partition":0,"offset":0}"#,
    b"{\"id\":\"o-1\",\"a\":[{\"id\":1}]}\n{\"id\":\"o-1\",\"t\":\"{{key}} ${key} {key}\"}\nnull\n",
    b"CreateTime:1\tid:1,b:2\tk\t{\"id\":1}\nCreateTime:2\tNO_HEADERS\tnull\tnull\n",
    b"[\n  {\"id\": \"0b9e7c1a-52f4-4c0e-9d55-3f1d2a6b7c8d\"},\n  {\"id\": -1}\n]\n",
];
const INSERTIONS: &str = "{ } {{ }} ${ %{ [ ] \" \\ \\ud800 , : ! \t \n é {key} {!event} null";
const FORMATS: [Format; 11] = [
    Format::Ackproof,
    Format::Kcat,
    Format::Rpk,
    Format::PulsarClient,
    Format::Envelope,
    Format::Json,
    Format::Lines,
    Format::Console,
    Format::ConsoleKey,
    Format::ConsoleHeaders,
    Format::ConsoleHeadersKey,
];
const LOCATIONS: [&str; 5] = ["id", "a.1.id", "key", "key:id", "header:id"];

fn main() -> ExitCode {
    harness::run("samples", check_input)
}

fn check_input(rng: &mut Rng) {
    let file = mutated_file(rng);
    let forced = (rng.below(2) == 0).then(|| *rng.choose(&FORMATS));
    let Ok(export) = export::read(&file, forced) else { return };
    let mut messages = export.messages;
    for text in messages.iter_mut().flat_map(|message| message.texts_mut()) {
        let escaped = template::escape(text);
        assert_eq!(template::fill(&escaped, &[("event", "x"), ("key", "y")]), *text);
        *text = escaped;
    }
    let chosen = [*rng.choose(&LOCATIONS), *rng.choose(&LOCATIONS)];
    let locations: Vec<IdLocation> = chosen.iter().filter_map(|text| text.parse().ok()).collect();
    if replace_ids(&mut messages, &locations).is_ok() {
        for (number, message) in (1..).zip(&messages) {
            assert!(message.id_of.is_none_or(|earlier| earlier < number));
        }
    }
}

/// Inserts syntax, deletes or changes bytes, or appends another file.
fn mutated_file(rng: &mut Rng) -> Vec<u8> {
    let insertions: Vec<&str> = INSERTIONS.split(' ').collect();
    let mut file = rng.choose(&FILES).to_vec();
    for _ in 0..rng.below(4) {
        let offset = rng.below(file.len());
        let end = file.len().min(offset + rng.below(4));
        let (range, replacement) = match rng.below(5) {
            0 => (offset..end, vec![rng.below(256) as u8]),
            1 => (offset..end, Vec::new()),
            2 => (file.len()..file.len(), [b"\n".as_slice(), *rng.choose(&FILES)].concat()),
            _ => (offset..offset, rng.choose(&insertions).as_bytes().to_vec()),
        };
        file.splice(range, replacement);
    }
    file
}
