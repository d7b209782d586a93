//! The message to which a selected event belongs, and its body in a readable form.

use crate::system::protocol::sanitize;
use crate::{Message, Process};
use alloc::string::String;
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;

const MAX_BODY_CHARS: usize = 4_000;

/// A message between two members of a program cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MessageView {
    pub sender: String,
    pub receiver: String,
    /// JSON with one field on each line; `None` for a message of Raft.
    pub body: Option<String>,
    pub(super) to: NodeId,
    pub(super) send_seq: u32,
    /// The selected event, from which on the message's fate is sought. A duplicated message
    /// arrives twice, and the user may have selected the second arrival.
    pub(super) selected_seq: u32,
}

/// The message that event `seq` sends, delivers or loses, if that belongs to this lab.
#[must_use]
pub fn message(session: &Session, seq: u32) -> Option<MessageView> {
    let trace = session.trace();
    let selected = trace.get(seq)?;
    let send = match selected.kind {
        SimEventKind::Delivered { .. } | SimEventKind::Lost { .. } => trace.get(selected.cause)?,
        _ => selected,
    };
    let SimEventKind::Sent { to, message, .. } = &send.kind else { return None };
    let body = match message.get::<Process>()? {
        Message::Program(envelope) => {
            Some(one_field_per_line(&sanitize(envelope.body.text(), MAX_BODY_CHARS)))
        }
        Message::Raft(_) => None,
    };
    let (sender, receiver) = (session.node_name(send.node), session.node_name(*to));
    Some(MessageView { sender, receiver, body, to: *to, send_seq: send.seq, selected_seq: seq })
}

/// The type of the message that event `seq` sends. Returns `None` for a message of the built-in
/// Raft, since those far outnumber the ones that a program has written.
#[must_use]
pub fn message_type(session: &Session, seq: u32) -> Option<String> {
    let SimEventKind::Sent { message, .. } = &session.trace().get(seq)?.kind else { return None };
    let is_from_raft = matches!(message.get::<Process>(), Some(Message::Raft(_)));
    (!is_from_raft).then(|| message.kind().into())
}

/// Spaces out a compact JSON object. This does not parse the text, which may have been cut short,
/// and it keeps the fields in the order in which the program wrote them.
fn one_field_per_line(json: &str) -> String {
    let mut spaced = String::new();
    let (mut depth, mut is_in_string, mut is_escaped) = (0_i32, false, false);
    for character in json.chars() {
        if is_in_string {
            is_in_string = is_escaped || character != '"';
            is_escaped = !is_escaped && character == '\\';
            spaced.push(character);
            continue;
        }
        match character {
            '"' => is_in_string = true,
            '{' | '[' => depth += 1,
            '}' | ']' => depth -= 1,
            _ => {}
        }
        match (character, depth) {
            ('{', 1) => spaced.push_str("{\n  "),
            (',', 1) => spaced.push_str(",\n  "),
            ('}', 0) => spaced.push_str("\n}"),
            (',' | ':', _) => spaced.extend([character, ' ']),
            _ => spaced.push(character),
        }
    }
    spaced
}

#[cfg(test)]
mod tests {
    use super::one_field_per_line;

    #[test]
    fn only_the_outermost_fields_get_lines() {
        let spaced = one_field_per_line(r#"{"type":"a\",{\\","list":[1,{"b":2}]}"#);
        let lines = ["{", r#"  "type": "a\",{\\","#, r#"  "list": [1, {"b": 2}]"#, "}"];
        assert_eq!(spaced, lines.join("\n"));
    }
}
