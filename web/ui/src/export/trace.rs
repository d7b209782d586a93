//! Exports a run's trace as JSON, for analysis with other tools.

use shardlab_runtime::session::{EventView, Session};

/// Events are formatted in batches, so that a long trace is not held in memory twice.
const EVENTS_PER_BATCH: u32 = 4096;

/// Formats the trace as a JSON array with one event per line.
#[must_use]
pub fn trace_json(session: &Session) -> String {
    let mut text = String::from("[\n");
    let mut from = 0;
    let mut separator = "";
    loop {
        let events = session.events(from, EVENTS_PER_BATCH);
        let Some(last) = events.last() else { break };
        for event in &events {
            text.push_str(separator);
            text.push_str(&event_json(event));
            separator = ",\n";
        }
        from = last.seq + 1;
    }
    text.push_str("\n]\n");
    text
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

    #[test]
    fn escapes_special_characters() {
        assert_eq!(json_string("a\"b\\c\n\u{1}"), "\"a\\\"b\\\\c\\n\\u0001\"");
    }
}
