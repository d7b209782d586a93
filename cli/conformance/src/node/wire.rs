//! The wire format between node processes: postcard bytes, as a base64 string in JSON.
//!
//! Both ends run the same binary, so the format has no version.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postcard::UnexpectedEnd;
use postcard::de_flavors::{Flavor, Slice};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

/// Returns the `payload` of an `internal` message.
pub(super) fn encode(message: &impl Serialize) -> Json {
    // Message types have a summary variant that stands in for large messages in simulator traces.
    // That variant cannot be serialized, but it is never sent either.
    let bytes =
        postcard::to_vec(message).expect("only the message summaries in traces fail to serialize");
    STANDARD.encode(bytes).into()
}

/// Returns `None` for malformed, truncated or too deeply nested input, and for trailing bytes.
pub(super) fn decode<M: DeserializeOwned>(json: &Json) -> Option<M> {
    let bytes = STANDARD.decode(json.as_str()?).ok()?;
    let input = StackLimited { bytes: Slice::new(&bytes), stack_base: stack_address() };
    let mut deserializer = postcard::Deserializer::from_flavor(input);
    let message = M::deserialize(&mut deserializer).ok()?;
    deserializer.finalize().ok()?.is_empty().then_some(message)
}

/// Far more than any real message needs, and far less than a thread has.
const MAX_STACK_BYTES: usize = 256 * 1024;

/// A postcard byte source that ends early once decoding has used `MAX_STACK_BYTES` of stack.
/// Some message types are recursive, and postcard has no depth limit of its own.
struct StackLimited<'de> {
    bytes: Slice<'de>,
    stack_base: usize,
}

/// Approximates the stack pointer by the address of a local variable.
fn stack_address() -> usize {
    let local = 0_u8;
    (&raw const local).addr()
}

impl<'de> Flavor<'de> for StackLimited<'de> {
    type Remainder = &'de [u8];
    type PopError = UnexpectedEnd;
    type FinalizeError = !;

    /// Every level of nesting reads a tag or a length through this method.
    fn pop(&mut self) -> Result<u8, UnexpectedEnd> {
        if stack_address().abs_diff(self.stack_base) > MAX_STACK_BYTES {
            return Err(UnexpectedEnd);
        }
        self.bytes.pop()
    }

    fn size_hint(&self) -> Option<usize> {
        self.bytes.size_hint()
    }

    fn try_take_n(&mut self, count: usize) -> Result<&'de [u8], UnexpectedEnd> {
        self.bytes.try_take_n(count)
    }

    fn finalize(self) -> Result<&'de [u8], !> {
        self.bytes.finalize()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::hash::Hash;

    use super::*;
    use shardlab::LABS;
    use shardlab::base::hash::StableHasher;
    use shardlab::labs::{raft, shards};
    use shardlab::scenario::parse;
    use shardlab::session::Limits;
    use shardlab::session::script::Script;
    use shardlab::session::timeline::Timeline;

    fn assert_round_trip<M: Serialize + DeserializeOwned + Hash + std::fmt::Debug>(message: &M) {
        let json = encode(message);
        let decoded: M = decode(&json).unwrap_or_else(|| panic!("cannot decode {message:?}"));
        assert_eq!(
            (StableHasher::of(&decoded), encode(&decoded)),
            (StableHasher::of(message), json),
            "{message:?}"
        );
    }

    /// Truncated and padded encodings are rejected, and a huge varint at any offset does not panic.
    fn assert_handles_corruption<M: Serialize + DeserializeOwned>(message: &M) {
        let bytes = postcard::to_vec(message).expect("a message serializes");
        let huge = postcard::to_vec(&u64::MAX).expect("a number serializes");
        let read = |parts: &[&[u8]]| decode::<M>(&STANDARD.encode(parts.concat()).into());
        assert!(read(&[&bytes, &[0]]).is_none());
        for offset in 0..bytes.len() {
            assert!(read(&[&bytes[..offset]]).is_none());
            read(&[&bytes[..offset], &huge, &bytes[offset + 1..]]);
        }
    }

    /// Round-trips every message of a simulation and returns the kinds seen.
    fn round_trip_messages(cluster_declaration: &str, commands: &str) -> BTreeSet<&'static str> {
        let scenario = parse(
            LABS,
            &format!(
                "{cluster_declaration}, snapshot every 1kB\nload 40 keys\ntraffic c: 60/s, 40% get 40% put 20% cas\n\
             at 1s crash n2\nat 3s restart n2\n{commands}\nend 5s"
            ),
        ).scenario;
        let (files, precomputed) = (Default::default(), Default::default());
        let script = Script::new(scenario, files, precomputed, Limits::BATCH);
        let mut timeline = Timeline::new(&script);
        let (mut kinds, mut next_unchecked_seq) = (BTreeSet::new(), 0);
        // Inspect in-flight messages after each event, because the trace may keep only summaries.
        // `extend` simulates one more event and returns true at the end of the run. The frontier
        // is the simulation state after that event.
        while !timeline.extend(&script, 1) {
            let world = &timeline.frontier().world;
            for flight in world.in_flight().filter(|flight| flight.send_seq >= next_unchecked_seq) {
                let message = flight.message;
                // `get` downcasts the message to the message type of that kind of process.
                if let Some(message) = message.get::<raft::Process>() {
                    assert_round_trip(message);
                    if kinds.insert(message.kind()) {
                        assert_handles_corruption(message);
                    }
                } else if let Some(message) = message.get::<shards::Process>() {
                    assert_round_trip(message);
                    if kinds.insert(message.kind()) {
                        assert_handles_corruption(message);
                    }
                }
            }
            next_unchecked_seq = world.next_event_seq();
        }
        kinds
    }

    #[test]
    fn messages_round_trip() {
        let moves = "at 1500ms move s0 to g2\nat 2s move s1 to g1\nat 2500ms join g3";
        // Each case lists message kinds that the run must produce. The `moves` option selects how
        // shards (`s0`) migrate between Raft groups (`g2`); `regions` are key-range shards.
        for (cluster_declaration, commands, expected) in [
            ("raft 3 nodes", "at 4s join n4", &["snapshot", "append"][..]),
            (
                "shards 4 machines, 2 groups, 4 shards, moves dual-write, verify",
                moves,
                &["snapshot", "chunk", "migration complete"],
            ),
            (
                "shards 4 machines, 2 groups, 2 regions, moves on-demand",
                moves,
                &["load report", "configuration"],
            ),
        ] {
            let kinds = round_trip_messages(cluster_declaration, commands);
            assert!(
                expected.iter().all(|kind| kinds.contains(kind)),
                "{cluster_declaration}: {kinds:?}"
            );
        }
    }

    #[test]
    fn deep_nesting_is_rejected() {
        #[derive(serde::Deserialize)]
        struct Nested {
            _inner: Option<Box<Self>>,
        }
        // Postcard encodes `Some` as 1 and `None` as 0.
        let nested = |depth| STANDARD.encode([vec![1; depth], vec![0]].concat()).into();
        assert!(decode::<Nested>(&nested(32)).is_some());
        assert!(decode::<Nested>(&nested(1_000_000)).is_none());
    }

    #[test]
    fn malformed_input_is_rejected() {
        for text in ["{}", "[]", "null", r#""""#, r#""AA==""#, r#""?""#] {
            let json = serde_json::from_str(text).expect("valid JSON");
            assert!(decode::<shardlab::labs::shards::Message>(&json).is_none(), "{text}");
        }
    }
}
