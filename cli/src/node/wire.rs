//! Messages between node processes as a text in JSON, there and back.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;
use shardlab::base::carry::{Carry, packed, unpacked};

pub(super) fn encode(message: &impl Carry) -> Json {
    STANDARD.encode(packed(message)).into()
}

/// Nothing if it is not a message.
pub(super) fn decode<M: Carry>(json: &Json) -> Option<M> {
    unpacked(&STANDARD.decode(json.as_str()?).ok()?)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::hash::Hash;

    use super::*;
    use shardlab::LABS;
    use shardlab::base::hash::Fold;
    use shardlab::labs::{raft, shards};
    use shardlab::scenario::parse;
    use shardlab::session::script::Script;
    use shardlab::session::timeline::Timeline;

    fn returns<M: Carry + Hash + std::fmt::Debug>(message: &M) {
        let json = encode(message);
        let back: M = decode(&json).unwrap_or_else(|| panic!("{message:?} is not read"));
        assert_eq!((Fold::of(&back), encode(&back)), (Fold::of(message), json), "{message:?}");
    }

    /// Carries every message of a run, and gives their kinds.
    fn kinds(store: &str, orders: &str) -> BTreeSet<&'static str> {
        let (scenario, _) = parse(
            LABS,
            &format!(
                "{store}, snapshot every 1kB\nload 40 keys\ntraffic c: 60/s, 40% get 40% put 20% cas\n\
             at 1s crash n2\nat 3s restart n2\n{orders}\nend 5s"
            ),
        );
        let script = Script::new(scenario, Default::default(), Default::default());
        let mut timeline = Timeline::new(&script);
        let (mut kinds, mut seen) = (BTreeSet::new(), 0);
        // They are taken from the wire, as a trace has only the labels of envelopes.
        while !timeline.extend(&script, 1) {
            let world = &timeline.front().world;
            for (_, message) in world.flights().filter(|(flight, _)| flight.sent >= seen) {
                if let Some(message) = message.get::<raft::Process>() {
                    returns(message);
                    kinds.insert(message.kind());
                } else if let Some(message) = message.get::<shards::Process>() {
                    returns(message);
                    kinds.insert(message.kind());
                }
            }
            seen = world.seq();
        }
        kinds
    }

    #[test]
    fn messages_come_back_as_they_went() {
        let moves = "at 1500ms move s0 to g2\nat 2s move s1 to g1\nat 2500ms join g3";
        for (store, orders, wanted) in [
            ("raft 3 nodes", "at 4s join n4", &["snapshot", "append"][..]),
            (
                "shards 4 machines, 2 groups, 4 shards, moves dual-write, verify",
                moves,
                &["snapshot", "shard", "shard taken"],
            ),
            (
                "shards 4 machines, 2 groups, 2 regions, moves on-demand",
                moves,
                &["load", "configuration"],
            ),
        ] {
            let kinds = kinds(store, orders);
            assert!(wanted.iter().all(|it| kinds.contains(it)), "{store}: {kinds:?}");
        }
    }

    #[test]
    fn what_is_torn_is_no_message() {
        for text in ["{}", "[]", "null", r#""""#, r#""AA==""#, r#""?""#] {
            let json = serde_json::from_str(text).expect("it is JSON");
            assert!(decode::<shardlab::labs::shards::Message>(&json).is_none(), "{text}");
        }
    }
}
