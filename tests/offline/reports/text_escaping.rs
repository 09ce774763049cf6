//! Puts a hundred injection payloads into every free-text string of a report and into a worker's
//! log. The HTML, JUnit, Markdown, console and JSON reports must keep the structure that they have
//! with harmless text.

use ackproof::RunReport;
use ackproof::internals::{Diagnostics, LogTail, Logs, json_document, render_html, render_json};
use serde_json::Value;

use super::{console_text, is_xml_char, junit_text, markdown_text, sample, without_code};

/// No payload has `@` before `~` or `#`, because those characters separate the parts of a cell id.
const BASE_PAYLOADS: [&str; 25] = [
    "<script>alert(1)</script>",
    "</script><script>alert(1)</script>",
    "<img src=x onerror=alert(1)>",
    "\" onmouseover=\"alert(1)",
    "' onfocus='alert(1)",
    "javascript:alert(1)",
    "</title></head><body onload=alert(1)>",
    "</text></svg><svg onload=alert(1)>",
    "</pre></style></details><b>",
    "]]>",
    "<![CDATA[x]]>",
    "<!-- x",
    "-->",
    "&lt;b&gt;&#60;i&#62;",
    "&unknown; &amp &#0;",
    "\u{0}\u{1}\u{8}\u{b}\u{c}\u{e}\u{1f}",
    "\u{1b}[31mred\u{1b}[0m",
    "\u{1b}]0;title\u{7}",
    "\u{1b}]8;;http://x\u{7}link\u{1b}]8;;\u{7}",
    "\u{9b}2J\u{85}\u{7f}",
    "\u{202e}gnp.exe\u{202c}\u{2066}x\u{2069}",
    "\u{feff}\u{200b}\u{200d}\u{fffe}\u{ffff}",
    "\r\nPASS  forged\r\n| a | b |\n## heading\n- item",
    "`code` | **bold** [a](javascript:1) $x$ ![i](x)",
    "{\"at\":{\"point\":\"received\"}}\n{\"bye\":{}}\t",
];

/// Each base payload alone, inside a line, twice, and after more text than any format shows.
fn payloads() -> impl Iterator<Item = String> {
    BASE_PAYLOADS.into_iter().flat_map(|payload| {
        [
            payload.to_owned(),
            format!("e {payload} e"),
            format!("{payload}{payload}"),
            format!("{}{payload}", "x".repeat(5_000)),
        ]
    })
}

fn for_each_string(value: &mut Value, visit: &mut dyn FnMut(&mut String)) {
    match value {
        Value::String(text) => visit(text),
        Value::Array(items) => items.iter_mut().for_each(|item| for_each_string(item, visit)),
        Value::Object(fields) => {
            fields.values_mut().for_each(|field| for_each_string(field, visit));
        }
        _ => {}
    }
}

/// Replaces the strings whose index is selected with `§`, that index and the payload. `None` if the
/// result is no longer a valid report.
fn inject(report: &Value, is_selected: &dyn Fn(usize) -> bool, payload: &str) -> Option<RunReport> {
    let mut report = report.clone();
    let mut index = 0;
    for_each_string(&mut report, &mut |text| {
        if is_selected(index) {
            *text = format!("§{index:04}{payload}");
        }
        index += 1;
    });
    serde_json::from_value(report).ok()
}

/// The tags and attribute names of HTML or XML, without text and attribute values.
fn structure(markup: &str) -> String {
    let mut tags = String::new();
    let mut in_tag = false;
    let mut in_value = false;
    for c in markup.chars() {
        match c {
            '"' if in_tag => in_value = !in_value,
            _ if in_value => continue,
            '<' => in_tag = true,
            '>' => {
                in_tag = false;
                tags.push('\n');
            }
            _ => {}
        }
        if in_tag {
            tags.push(c);
        }
    }
    tags
}

struct RenderedReports {
    html: String,
    junit: String,
    markdown: String,
    console: String,
    json: String,
}

impl RenderedReports {
    /// `log_text` also goes into the path and the lines of a worker's log.
    fn new(report: &RunReport, log_text: &str) -> Self {
        let log =
            LogTail { path: format!("§{log_text}"), text: format!("§{log_text}\n§{log_text}") };
        let logs: Logs = [(report.cells[0].id.clone(), vec![log])].into();
        Self {
            html: render_html(report, &Diagnostics::with_logs(logs)),
            junit: junit_text(report),
            markdown: markdown_text(report),
            console: console_text(report),
            json: render_json(report, None).unwrap(),
        }
    }

    fn texts(&self) -> [&String; 5] {
        [&self.html, &self.junit, &self.markdown, &self.console, &self.json]
    }
}

/// Terminal controls, invisible or bidirectional marks, and characters that XML forbids. This list
/// is independent of the renderers', so that it catches an omission there.
fn is_dangerous(c: char) -> bool {
    let is_invisible = matches!(
        c,
        '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}'
    );
    (c.is_control() && c != '\n') || is_invisible || !is_xml_char(c)
}

#[test]
fn no_payload_changes_the_structure_of_any_format() {
    let report = serde_json::to_value(sample("fail-with-lost-event")).unwrap();
    let mut string_count = 0;
    for_each_string(&mut report.clone(), &mut |_| string_count += 1);
    // The other strings are enum values, which cannot be replaced.
    let free_text_indexes: Vec<usize> = (0..string_count)
        .filter(|&candidate| inject(&report, &|index| index == candidate, "x").is_some())
        .collect();
    assert!(free_text_indexes.len() > 100, "strings are left out");
    let report_with =
        |payload: &str| inject(&report, &|index| free_text_indexes.contains(&index), payload);
    let harmless = RenderedReports::new(&report_with("x").unwrap(), "x");
    assert_eq!(payloads().count(), 100);
    for payload in payloads() {
        let hostile_report = report_with(&payload).unwrap();
        let hostile = RenderedReports::new(&hostile_report, &payload);
        for text in hostile.texts() {
            assert!(text.matches('§').count() > 10, "{payload:.80?} is not shown");
            assert_eq!(text.chars().find(|c| is_dangerous(*c)), None, "{payload:.80?}");
        }
        assert_eq!(structure(&hostile.html), structure(&harmless.html), "{payload:.80?}");
        assert_eq!(structure(&hostile.junit), structure(&harmless.junit), "{payload:.80?}");
        assert_eq!(hostile.console.lines().count(), harmless.console.lines().count());
        assert_eq!(hostile.markdown.lines().count(), harmless.markdown.lines().count());
        assert!(!without_code(&hostile.markdown).contains(['<', '\r']), "{payload:.80?}");
        let document: Value = serde_json::from_str(&hostile.json).unwrap();
        assert_eq!(document, serde_json::to_value(json_document(&hostile_report, None)).unwrap());
    }
}

#[test]
fn structure_reveals_injected_tags_and_attributes() {
    let harmless = structure("<p class=\"a\">x</p>");
    assert_eq!(structure("<p class=\"a &gt; b\">&lt;b&gt;</p>"), harmless);
    for injected in ["<p class=\"a\"><b>x</b></p>", "<p class=\"a\" onload=\"\">x</p>"] {
        assert_ne!(structure(injected), harmless);
    }
}
