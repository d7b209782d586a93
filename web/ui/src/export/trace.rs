//! Exports a run's trace as JSON, for analysis with other tools.
//!
//! The session keeps only part of its trace, so the export replays the run over many frames. Each
//! frame's text goes to JavaScript at once, since WebAssembly memory never shrinks.

use std::ops::Range;

use leptos::prelude::*;
use shardlab_layout::unit;
use shardlab_runtime::session::{EventStream, EventView, Session, StreamStatus};
use wasm_bindgen::JsValue;

use super::{blob_url, download_url};
use crate::widgets::notice::{Notice, NoticeLevel};

const EVENTS_PER_FRAME: u32 = 2_000;
/// The browser holds the whole file in memory.
const MAX_EXPORTED_EVENTS: u32 = 1_000_000;
const CLI_HINT: &str = "The command shardlab run --trace writes a trace of any length.";

/// Saves the latest events as a JSON array with one event per line, and reports to `notice`.
pub fn download_trace(session: &Session, notice: RwSignal<Option<Notice>>) {
    let seqs = session.event_count().saturating_sub(MAX_EXPORTED_EVENTS)..session.event_count();
    notice.set(Some(Notice::new(NoticeLevel::Info, "Replaying the run to export its trace…")));
    let stream = EventStream::replay(session, seqs.start);
    let parts = js_sys::Array::of1(&JsValue::from_str("["));
    TraceExport { stream, seqs, parts, notice }.schedule();
}

/// An unfinished export, kept between frames.
struct TraceExport {
    stream: EventStream,
    seqs: Range<u32>,
    /// The file's text so far.
    parts: js_sys::Array,
    notice: RwSignal<Option<Notice>>,
}

impl TraceExport {
    fn schedule(mut self) {
        request_animation_frame(move || {
            // Leaving the page cancels the export.
            if self.notice.try_with_untracked(|_| ()).is_none() {
                return;
            }
            let status = self.append_batch();
            if self.stream.next_seq() == self.seqs.end {
                self.notice.set(Some(self.save().unwrap_or_else(failure)));
            } else if status == StreamStatus::InProgress {
                self.schedule();
            } else {
                self.notice.set(Some(failure()));
            }
        });
    }

    fn append_batch(&mut self) -> StreamStatus {
        let (mut text, first_seq) = (String::new(), self.seqs.start);
        let status = self.stream.read_before(self.seqs.end, EVENTS_PER_FRAME, |event| {
            text.push_str(if event.seq == first_seq { "\n" } else { ",\n" });
            text.push_str(&event_json(&event));
        });
        self.parts.push(&JsValue::from_str(&text));
        status
    }

    fn save(&self) -> Option<Notice> {
        self.parts.push(&JsValue::from_str("\n]\n"));
        let url = blob_url(&self.parts, "application/json")?;
        let total = unit::with_commas(self.seqs.end.into());
        if self.seqs.start == 0 {
            download_url("trace.json", &url);
            return Some(Notice::new(NoticeLevel::Success, format!("Exported {total} events.")));
        }
        download_url(&format!("trace-from-event-{}.json", self.seqs.start), &url);
        let exported = unit::with_commas(MAX_EXPORTED_EVENTS.into());
        let message = format!("Exported only the last {exported} of {total} events. {CLI_HINT}");
        Some(Notice::new(NoticeLevel::Info, message))
    }
}

fn failure() -> Notice {
    let message = format!("The export exceeded the page's time or memory limit. {CLI_HINT}");
    Notice::new(NoticeLevel::Error, message)
}

fn event_json(event: &EventView) -> String {
    let cause = event.cause.map_or_else(|| "null".to_owned(), |cause| cause.to_string());
    format!(
        "{{\"seq\":{},\"at_us\":{},\"location\":{},\"cause\":{cause},\"kind\":{},\"text\":{}}}",
        event.seq,
        event.at.0,
        json_string(&event.node_name),
        json_string(event.kind),
        json_string(&event.text),
    )
}

/// Quotes `text` as a JSON string.
fn json_string(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for character in text.chars() {
        match character {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            control if (control as u32) < 0x20 => {
                out.push_str(&format!("\\u{:04x}", control as u32));
            }
            other => out.push(other),
        }
    }
    out.push('"');
    out
}

#[cfg(test)]
mod tests {
    use super::json_string;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn escapes_special_characters() {
        assert_eq!(json_string("a\"b\\c\n\u{1}"), "\"a\\\"b\\\\c\\n\\u0001\"");
    }
}
