//! The target must end up with exactly the source's data.

use super::*;
use crate::configuration::Reason;
use crate::data::Step;
use crate::way::{Source, WAYS, Way};
use shardlab_base::Rng;
use shardlab_runtime::client::Op;
use shardlab_storage::{Item, Value, Version};

const SHARD: ShardId = ShardId(0);

fn awaiting() -> Store {
    let configuration = |number, owner| {
        let (owners, groups) = (Rc::from([Some(GroupId(owner))]), Rc::default());
        Rc::new(Configuration {
            number,
            reason: Reason::Founded,
            owners,
            groups,
            regions: None,
            estate: crate::estate::Estate::default(),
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

fn loaded() -> Data {
    let item = |at: u64| Item {
        key: Key::new(&alloc::format!("k{at}")),
        version: Version(at),
        value: Value::Text("v".into()),
    };
    Data::loaded((1..=30).map(item).collect::<Vec<_>>().iter())
}

fn next(store: &Store, data: &Data, way: Way, room: u64) -> Piece {
    let (after, source) = (store.mark(SHARD, 2), Source { data, stream: None, doubled: None });
    let load = way.migration().next(source, &after, true, room).expect("it goes on");
    let piece = Piece {
        shard: SHARD,
        number: 2,
        from: GroupId(1),
        to: GroupId(2),
        after,
        upto: load.upto,
        items: load.items.into(),
        backdated: Vec::new(),
        clients: None,
        ending: load.ending,
        whole: load.whole,
        wanted: None,
        keys: data.keys(),
        doubled: false,
        sum: load.whole.then(|| checksum(data.items())),
    };
    piece.within(room)
}

#[test]
fn many_clients_come_in_small_pieces_and_each_once_whatever_comes_again() {
    let mut data = loaded();
    for client in 0..90 {
        let key = Key::new(&alloc::format!("of{client}"));
        let lock = Step::Lock(key.clone(), Rc::default());
        let what =
            Op { verb: Verb::Put, key, value: Some(Value::Text("v".into())), expected: None };
        let call = Call { client, op: 1, what, region: None, at: None, step: None };
        match client % 3 {
            0 => drop(data.apply(&call)),
            1 => drop(data.step(&call, &lock)),
            _ => drop(data.step(&call, &Step::RollBack)),
        }
    }
    for (seed, (way, ..)) in (0..100).zip(WAYS.iter().cycle()) {
        let (mut store, mut sent, mut rng) = (awaiting(), Vec::new(), Rng::derive(seed, 1));
        if *way == Way::DualWrite {
            store.install(&Rc::new(Piece { doubled: true, ..next(&store, &data, *way, 1) }));
            store.install(&Rc::new(Piece {
                ending: None,
                clients: None,
                ..next(&store, &data, *way, u64::MAX)
            }));
        }
        while !store.has_taken(SHARD, 2) {
            let room = rng.between(50, 400);
            let piece = next(&store, &data, *way, room);
            assert!(piece.bytes() <= 24 + 2 * room && sent.len() < 500, "{way:?}");
            sent.push(Rc::new(piece));
            for at in [rng.below(sent.len() as u64) as usize, sent.len() - 1, sent.len() - 1] {
                store.install(&sent[at]);
            }
        }
        let held = &store.shard(SHARD).expect("it is there").data;
        assert_eq!((held.ending(), held.keys()), (data.ending(), 60), "{way:?}");
    }
}

#[test]
fn a_copy_that_lacks_a_key_is_made_again() {
    let data = loaded();
    for way in [Way::StopCopy, Way::OnDemand] {
        let (mut store, mut is_lost, mut differed) = (awaiting(), false, 0);
        while !store.has_taken(SHARD, 2) {
            let mut piece = next(&store, &data, way, 100);
            if let Some((_, others)) = piece.items.split_last().filter(|_| !is_lost) {
                (piece.items, is_lost) = (others.into(), true);
            }
            let taken = store.install(&Rc::new(piece)).expect("it fits");
            differed += u32::from(matches!(taken, Taken::Differs));
            assert!(differed < 2, "{way:?} never arrives");
        }
        let held = &store.shard(SHARD).expect("it is there").data;
        assert_eq!((differed, held.keys()), (1, 30), "{way:?}");
    }
}
