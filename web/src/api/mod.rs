//! What the page's own worker and the harness call beside the JavaScript package, and a trace as a file.

#[cfg(target_arch = "wasm32")]
pub mod bench;
pub mod family;
pub mod files;
pub mod rehearse;
pub mod shrink;
pub mod table;
pub mod trial;

use shardlab::session::{EventFact, Session};

/// The trace of a session as JSON: one object an event, in order.
#[must_use]
pub fn trace_json(session: &Session) -> String {
    let mut text = String::from("[\n");
    let mut from = 0;
    loop {
        let events = session.events(from, 4096);
        let Some(last) = events.last() else { break };
        let next = last.seq + 1;
        for event in &events {
            if text.len() > 2 {
                text.push_str(",\n");
            }
            text.push_str(&json(event));
        }
        from = next;
    }
    text.push_str("\n]\n");
    text
}

/// An event as an object of JSON.
fn json(event: &EventFact) -> String {
    let cause = event.cause.map_or_else(|| "null".to_owned(), |cause| cause.to_string());
    format!(
        "{{\"seq\":{},\"at_us\":{},\"place\":{},\"cause\":{cause},\"kind\":{},\"text\":{}}}",
        event.seq,
        event.at.0,
        quoted(&event.place),
        quoted(event.kind),
        quoted(&event.text),
    )
}

/// A string of JSON.
fn quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for letter in text.chars() {
        match letter {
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
    use super::quoted;

    #[test]
    fn strings_of_json_are_safe() {
        assert_eq!(quoted("a\"b\\c\n\u{1}"), "\"a\\\"b\\\\c\\n\\u0001\"");
    }
}
