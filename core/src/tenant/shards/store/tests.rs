//! A copy that lacks a key is not taken, whether the shard is served meanwhile or not.

use super::*;
use crate::store::{Item, Value, Version};
use crate::tenant::shards::configuration::Reason;
use crate::tenant::shards::way::{Source, Way};

const SHARD: ShardId = ShardId(0);

/// A new owner that awaits the shard.
fn awaiting() -> Store {
    let configuration = |number, owner| {
        let (owners, groups) = (Rc::from([Some(GroupId(owner))]), Rc::default());
        Rc::new(Configuration {
            number,
            reason: Reason::Founded,
            owners,
            groups,
            regions: None,
            estate: crate::tenant::shards::estate::Estate::default(),
        })
    };
    let (first, shards, bugs) = (configuration(1, 1), Vec::new(), Bugs::default());
    let mut store = Store::default();
    store.found(&Founding {
        group: GroupId(2),
        first,
        shards,
        teller: NodeId(0),
        bugs,
        manner: Manner::default(),
    });
    store.adopt(&configuration(2, 2));
    store
}

#[test]
fn a_copy_that_lacks_a_key_is_made_again() {
    let item = |at: u64| Item {
        key: Key::new(&alloc::format!("k{at}")),
        version: Version(at),
        value: Value::Text("v".into()),
    };
    let data = Data::loaded((1..=30).map(item).collect::<Vec<_>>().iter());
    for way in [Way::StopCopy, Way::OnDemand] {
        let (mut store, mut is_lost, mut differed) = (awaiting(), false, 0);
        while !store.has_taken(SHARD, 2) {
            let (after, source) =
                (store.mark(SHARD, 2), Source { data: &data, stream: None, doubled: None });
            let mut load = way.migration().next(source, &after, true, 100).expect("it goes on");
            is_lost = is_lost || load.items.pop().is_some();
            let piece = Piece {
                shard: SHARD,
                number: 2,
                from: GroupId(1),
                to: GroupId(2),
                after,
                upto: load.upto,
                items: load.items.into(),
                backdated: Vec::new(),
                ending: load.ending,
                whole: load.whole,
                wanted: None,
                keys: data.keys(),
                doubled: false,
                sum: load.whole.then(|| checksum(data.items())),
            };
            let taken = store.install(&Rc::new(piece)).expect("it fits");
            differed += u32::from(matches!(taken, Taken::Differs));
            assert!(differed < 2, "{way:?} never arrives");
        }
        let held = &store.shard(SHARD).expect("it is there").data;
        assert_eq!((differed, held.keys()), (1, 30), "{way:?}");
    }
}
