//! Builds protocol messages, and plays both sides of a connection to a tracker.

use shardlab_record::{Event, Tracker, TransactionMode};

pub(crate) const INT4: u32 = 23;

pub(crate) fn message(tag: u8, body: &[u8]) -> Vec<u8> {
    [&[tag][..], &(body.len() as u32 + 4).to_be_bytes(), body].concat()
}

/// A message whose body consists of strings, each followed by NUL.
pub(crate) fn strings(tag: u8, fields: &[&str]) -> Vec<u8> {
    message(tag, (fields.join("\0") + "\0").as_bytes())
}

pub(crate) fn query(sql: &str) -> Vec<u8> {
    strings(b'Q', &[sql])
}

pub(crate) fn type_list(oids: &[u32]) -> Vec<u8> {
    let count = (oids.len() as u16).to_be_bytes();
    count.into_iter().chain(oids.iter().flat_map(|oid| oid.to_be_bytes())).collect()
}

pub(crate) fn parse(name: &str, sql: &str, oids: &[u32]) -> Vec<u8> {
    message(b'P', &[format!("{name}\0{sql}\0").into_bytes(), type_list(oids)].concat())
}

pub(crate) fn bind(portal: &str, statement: &str, values: &[&str]) -> Vec<u8> {
    let values: Vec<_> = values.iter().map(|value| Some(value.as_bytes())).collect();
    bind_in_format(portal, statement, 0, &values)
}

pub(crate) fn bind_in_format(
    portal: &str,
    statement: &str,
    format: u8,
    values: &[Option<&[u8]>],
) -> Vec<u8> {
    let mut body = format!("{portal}\0{statement}\0").into_bytes();
    body.extend([0, 1, 0, format, 0, values.len() as u8]);
    for value in values {
        body.extend(value.map_or(-1, |bytes| bytes.len() as i32).to_be_bytes());
        body.extend(value.unwrap_or_default());
    }
    body.extend([0, 0]);
    message(b'B', &body)
}

pub(crate) fn execute(portal: &str) -> Vec<u8> {
    message(b'E', format!("{portal}\0\0\0\0\0").as_bytes())
}

pub(crate) fn sync() -> Vec<u8> {
    message(b'S', b"")
}

/// Encodes responses that are separated by commas. A single character is the tag of an empty
/// message, `idle` and `block` are ReadyForQuery, and `!23505` is an error, which may have further
/// fields, as in `!22P02 P9`. Any other text is a command tag.
pub(crate) fn responses(script: &str) -> Vec<u8> {
    let encode = |response: &str| match response.as_bytes() {
        [tag] => message(*tag, b""),
        [b'!', ..] => {
            strings(b'E', &["SERROR", &response.replace('!', "C").replace(' ', "\0"), ""])
        }
        b"idle" => message(b'Z', b"I"),
        b"block" => message(b'Z', b"T"),
        _ => strings(b'C', &[response]),
    };
    script.split(", ").flat_map(encode).collect()
}

/// Shows a tracker all of the responses, and leaves their events in it.
pub(crate) fn observe_all(tracker: &mut Tracker, mut responses: &[u8]) {
    while !responses.is_empty() {
        responses = tracker.observe_responses(responses);
    }
}

/// A tracker that is given one byte at a time, so that every message spans reads.
pub(crate) struct Conversation(pub(crate) Tracker);

impl Conversation {
    pub(crate) fn new() -> Self {
        Self(Tracker::new(TransactionMode::Server))
    }

    pub(crate) fn send(&mut self, requests: &[Vec<u8>]) -> &mut Self {
        requests.concat().chunks(1).for_each(|byte| self.0.observe_requests(byte));
        self
    }

    /// Returns the events that the responses cause.
    pub(crate) fn receive(&mut self, script: &str) -> Vec<String> {
        responses(script).chunks(1).for_each(|byte| observe_all(&mut self.0, byte));
        self.0.drain_events().map(|event| describe(&event)).collect()
    }
}

pub(crate) fn describe(event: &Event) -> String {
    match event {
        Event::Call(call) => format!("{} [{}]", call.template, call.arguments.join(", ")),
        Event::TransactionEnd => "end".into(),
        Event::Unanalyzed(reason) => format!("{reason:?}"),
        Event::Rejected => "rejected".into(),
    }
}
