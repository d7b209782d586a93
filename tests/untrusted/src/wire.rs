//! PostgreSQL's wire protocol, as the server of `shardlab sql --listen` and the proxy of `shardlab
//! record` read it.
//!
//! Nearly every mutation of a message would contradict its length field, and so end the connection.
//! Each part of an input is therefore a tag and a body, between which the length is inserted. For
//! example, the part `S` is a Sync message. A part that begins with `!` is sent as it is.

use std::num::NonZeroUsize;

use shardlab::sql::Dialect;
use shardlab_record::{Event, Tracker, TransactionMode, ValuePolicy};

use crate::{parts, sql::cluster};

const LENGTH_BYTES: usize = 4;
const RAW_PREFIX: u8 = b'!';
/// Marks the parts that the server sends to the proxy.
const RESPONSE_PREFIX: u8 = b'<';
const ERROR_TAG: u8 = b'E';
/// The field of an ErrorResponse that has the SQLSTATE of an internal error.
const INTERNAL_ERROR_FIELD: &[u8] = b"CXX000";

/// The server answers with whole messages, of which none is an internal error, and the proxy can
/// follow the resulting conversation. The first part is the startup message, which has no tag.
pub fn server(input: &[u8]) {
    let parts = parts(input);
    let startup = match parts[0] {
        [RAW_PREFIX, bytes @ ..] => bytes.to_vec(),
        body => with_length(body),
    };
    let requests: Vec<u8> = parts[1..].iter().flat_map(|part| encode(part)).collect();
    let conversation = [startup.as_slice(), &requests].concat();
    let responses = shardlab_server::replay(cluster(3, Dialect::Postgres), &conversation);
    check_responses(&responses);
    let messages = [Traffic::Request(requests), Traffic::Response(responses)];
    track(&messages, TransactionMode::Server, usize::MAX);
}

fn check_responses(mut responses: &[u8]) {
    while let Some((tag, rest)) = responses.split_first() {
        let length = u32::from_be_bytes(*rest.first_chunk().expect("a message has a length"));
        let body = &rest[LENGTH_BYTES..length as usize];
        let is_internal = *tag == ERROR_TAG
            && body.split(|byte| *byte == 0).any(|field| field == INTERNAL_ERROR_FIELD);
        assert!(!is_internal, "{}", body.escape_ascii());
        responses = &rest[length as usize..];
    }
}

/// The proxy's events do not depend on how the sockets divide the bytes, and the values of every
/// call can be replaced by pseudonyms. A part that begins with `<` comes from the server.
pub fn proxy(input: &[u8]) {
    let traffic = parts(input).into_iter().map(|part| match part {
        [RESPONSE_PREFIX, response @ ..] => Traffic::Response(encode(response)),
        request => Traffic::Request(encode(request)),
    });
    let traffic: Vec<Traffic> = traffic.collect();
    let savepoints = TransactionMode::Savepoints { depth: NonZeroUsize::MIN };
    for (mode, keeps_values) in [(TransactionMode::Server, false), (savepoints, true)] {
        let events = track(&traffic, mode, usize::MAX);
        assert_eq!(track(&traffic, mode, /* chunk_bytes */ 3), events);
        for event in events {
            if let Event::Call(mut call) = event {
                ValuePolicy::new(keeps_values).apply(&mut call);
            }
        }
    }
}

/// Bytes that pass through the proxy in one direction.
enum Traffic {
    Request(Vec<u8>),
    Response(Vec<u8>),
}

fn track(traffic: &[Traffic], mode: TransactionMode, chunk_bytes: usize) -> Vec<Event> {
    let mut tracker = Tracker::new(mode);
    for bytes in traffic {
        match bytes {
            Traffic::Request(bytes) => {
                bytes.chunks(chunk_bytes).for_each(|chunk| tracker.observe_requests(chunk));
            }
            Traffic::Response(bytes) => {
                for mut chunk in bytes.chunks(chunk_bytes) {
                    while !chunk.is_empty() {
                        chunk = tracker.observe_responses(chunk);
                    }
                }
            }
        }
    }
    tracker.disconnect();
    tracker.drain_events().collect()
}

/// The bytes that a part stands for.
fn encode(part: &[u8]) -> Vec<u8> {
    match part {
        [] => Vec::new(),
        [RAW_PREFIX, bytes @ ..] => bytes.to_vec(),
        [tag, body @ ..] => [vec![*tag], with_length(body)].concat(),
    }
}

fn with_length(body: &[u8]) -> Vec<u8> {
    let length = (LENGTH_BYTES + body.len()) as u32;
    [&length.to_be_bytes(), body].concat()
}
