//! Model-based MVCC tests with crashes, and TinyKV's read cases (TX1).

use super::key::{KEY_MAX, LAST, decode, encode};
use super::{Mvcc, Refusal, Timestamp};
use crate::disk::engine::contents;
use crate::disk::tests::settings;
use crate::disk::{Answer, Change, Engine, Entry, Files, Key, Mistakes, Op, Out, Read, Setting};
use shardlab_base::Rng;
use std::collections::{BTreeMap, VecDeque};
use std::vec::Vec;

const KEYS: Key = 24;

/// Checks every response against the full version history.
struct Rig {
    setting: Setting,
    engine: Engine,
    mvcc: Mvcc,
    safe: Files,
    seen: Files,
    under_way: VecDeque<Vec<Change>>,
    reads: Vec<Read>,
    /// All acknowledged versions, the oldest first.
    list: Vec<Entry>,
    /// Operations without an answer, each with the timestamp at which it reads.
    open: BTreeMap<u32, (Op, Timestamp)>,
    last: Option<Answer>,
}

impl Rig {
    fn open(setting: Setting, safe: Files) -> Self {
        let (engine, _) = Engine::open(setting, Mistakes::default(), &safe);
        let (mvcc, mut list) = Mvcc::open(&contents(setting, &safe), Mistakes::default());
        list.sort_by_key(|it| it.seq);
        let (under_way, reads, open, last) = Default::default();
        Self { setting, engine, mvcc, seen: safe.clone(), safe, under_way, reads, list, open, last }
    }

    fn naive(&self, key: Key, at: Timestamp) -> Option<Entry> {
        self.list
            .iter()
            .rfind(|it| it.key == key && it.seq <= at)
            .filter(|it| it.len.is_some())
            .copied()
    }

    fn newest(&self) -> Timestamp {
        self.list.last().map_or(0, |it| it.seq)
    }

    fn ask(&mut self, op: Op, at: Option<Timestamp>) -> Result<(), Refusal> {
        let ticket = self.open.keys().last().map_or(0, |last| last + 1);
        let out = self.mvcc.ask(&mut self.engine, ticket, op, at)?;
        self.open.insert(ticket, (op, at.unwrap_or(self.newest())));
        self.take(out);
        Ok(())
    }

    fn release(&mut self, snapshot: Timestamp) {
        let out = self.mvcc.release(&mut self.engine, snapshot);
        self.take(out);
    }

    fn take(&mut self, out: Out) {
        out.changes.iter().for_each(|change| self.seen.apply(change.clone()));
        self.under_way.extend(Some(out.changes).filter(|it| !it.is_empty()));
        self.reads.extend(out.reads);
        for (ticket, answer, _) in out.answers {
            match (self.open.remove(&ticket).expect("one answer"), &answer) {
                ((Op::Get(key), at), _) => assert_eq!(answer, Answer::Found(self.naive(key, at))),
                ((Op::Scan(from, count), at), _) => {
                    let all = (from..KEYS).filter_map(|key| self.naive(key, at));
                    assert_eq!(answer, Answer::Scanned(all.take(count as usize).collect()));
                }
                ((op, _), Answer::Written(it)) => {
                    assert_eq!(op, it.len.map_or(Op::Delete(it.key), |len| Op::Put(it.key, len)));
                    assert!(it.seq > self.newest());
                    self.list.push(*it);
                }
                (asked, _) => panic!("{asked:?}: {answer:?}"),
            }
            self.last = Some(answer);
        }
    }

    /// Completes a read or the oldest write; false if idle.
    fn step(&mut self, rng: &mut Rng) -> bool {
        let out = if !self.reads.is_empty() && (self.under_way.is_empty() || rng.chance(700_000)) {
            let read = self.reads.swap_remove(rng.below(self.reads.len() as u64) as usize);
            self.mvcc.fetched(&mut self.engine, read.id, &self.seen.read(&read))
        } else {
            let Some(changes) = self.under_way.pop_front() else { return false };
            changes.into_iter().for_each(|change| self.safe.apply(change));
            self.mvcc.landed(&mut self.engine)
        };
        self.take(out);
        true
    }

    fn settle(&mut self) {
        let mut rng = Rng::derive(1, 1);
        assert!((0..100_000).any(|_| !self.step(&mut rng)) && self.open.is_empty());
    }

    /// Recovers from a crash and checks that no acknowledged version is lost.
    fn crashed(&self, rng: &mut Rng) -> Self {
        let mut files = self.safe.clone();
        for change in self.under_way.iter().flatten().cloned() {
            match rng.below(3) {
                0 => {}
                1 => files.apply(change),
                _ => files.apply(change.torn()),
            }
        }
        let after = Self::open(self.setting, files);
        for key in 0..KEYS {
            let is_later = after.list.iter().any(|it| it.key == key && it.seq > self.newest());
            assert!(is_later || after.naive(key, LAST) == self.naive(key, LAST), "key {key}");
        }
        after
    }
}

#[test]
fn reads_are_those_of_a_list_of_versions_and_all_garbage_goes() {
    let seeds = 0..shardlab_test_scale::count(settings().len() as u64, 12);
    for (seed, (name, setting)) in seeds.zip(settings().into_iter().cycle()) {
        let (mut rig, mut rng) = (Rig::open(setting, Files::default()), Rng::derive(seed, 8));
        let mut snapshots = Vec::new();
        for round in 1..=1_500 {
            // One key is hot, so that it has more versions than a sweep takes at once.
            let key = if rng.chance(300_000) { 7 } else { rng.below(KEYS) };
            let at = snapshots.get(rng.below(3) as usize).copied();
            match rng.below(100) {
                0..35 => rig.ask(Op::Put(key, rng.below(20) as u32), None).expect("taken"),
                35..50 => rig.ask(Op::Delete(key), None).expect("taken"),
                50..75 => rig.ask(Op::Get(key), at).expect("taken"),
                75..97 => rig.ask(Op::Scan(key, rng.below(9) as u32), at).expect("taken"),
                97 => snapshots.push(rig.mvcc.snapshot()),
                _ if snapshots.is_empty() => {}
                _ => rig.release(snapshots.swap_remove(0)),
            }
            while (rig.open.len() > 8 || rng.chance(700_000)) && rig.step(&mut rng) {}
            let after = rig.crashed(&mut rng);
            if round % 700 == 0 {
                (rig, snapshots) = (after, Vec::new());
            }
        }
        snapshots.into_iter().for_each(|snapshot| rig.release(snapshot));
        rig.settle();
        let live: Vec<Entry> = (0..KEYS).filter_map(|key| rig.naive(key, LAST)).collect();
        let left: Vec<Entry> =
            contents(setting, &rig.safe).iter().filter(|it| it.len.is_some()).map(decode).collect();
        assert_eq!((rig.mvcc.versions(), left), (live.len() as u64, live), "{name} {seed}");
    }
}

#[test]
fn scan_key_version_encoding() {
    let versions = [0, 1, 256, KEY_MAX]
        .map(|key| [LAST, 256, 2, 1].map(|seq| [Some(0), None].map(|len| Entry { key, seq, len })));
    let versions = versions.as_flattened().as_flattened();
    assert!(versions.is_sorted_by(|one, other| encode(one) < encode(other)));
    for version in versions {
        assert_eq!(decode(&Entry { key: encode(version), seq: 9, len: Some(0) }), *version);
    }
}

/// Key 2 is written at 10 and 30; key 4 at 20, deleted at 40 and written at 60; key 6 at 50. A snapshot keeps all of it.
fn written(setting: Setting) -> Rig {
    let mut rig = Rig::open(setting, Files::default());
    rig.mvcc.snapshot();
    let put = |key| Op::Put(key, 1);
    for (at, op) in (1..).zip([put(2), put(4), put(2), Op::Delete(4), put(6), put(4)]) {
        rig.ask(op, Some(10 * at)).expect("taken");
    }
    rig.settle();
    rig
}

#[test]
fn what_has_no_right_answer_is_refused() {
    let mut rig = written(settings()[0].1);
    assert_eq!(rig.ask(Op::Get(2), Some(61)), Err(Refusal::TooNew));
    assert_eq!(rig.ask(Op::Delete(2), Some(60)), Err(Refusal::TooOld));
    assert_eq!(rig.ask(Op::Delete(2), Some(LAST + 1)), Err(Refusal::TooNew));
    assert_eq!(rig.ask(Op::Get(KEY_MAX + 1), None), Err(Refusal::Key));
    rig.release(0);
    assert_eq!(rig.ask(Op::Get(2), Some(59)), Err(Refusal::TooOld));
}

/// The timestamps of the versions that a read finds.
fn found(setting: Setting, op: Op, at: Timestamp) -> Vec<Timestamp> {
    let mut rig = written(setting);
    rig.ask(op, Some(at)).expect("taken");
    rig.settle();
    match rig.last {
        Some(Answer::Found(found)) => found.iter().map(|it| it.seq).collect(),
        Some(Answer::Scanned(found)) => found.iter().map(|it| it.seq).collect(),
        other => panic!("{other:?}"),
    }
}

macro_rules! reads {
    ($($name:ident: $op:expr, $($at:literal => $found:expr),*;)*) => {$(
        #[test]
        fn $name() {
            for (_, setting) in settings() {
                $(assert_eq!(found(setting, $op, $at), Vec::<Timestamp>::from($found));)*
            }
        }
    )*};
}

reads! {
    get_value: Op::Get(6), 50 => [50], 60 => [50];
    get_empty: Op::Get(2), 0 => [];
    get_none: Op::Get(3), 60 => [];
    get_versions: Op::Get(2), 9 => [], 10 => [10], 29 => [10], 30 => [30], 60 => [30];
    get_deleted: Op::Get(4), 39 => [20], 40 => [], 59 => [], 60 => [60];
    scan_empty: Op::Scan(7, 9), 60 => [];
    scan_limit_zero: Op::Scan(0, 0), 60 => [];
    scan_all: Op::Scan(0, 9), 25 => [10, 20], 60 => [30, 60, 50];
    scan_limit: Op::Scan(0, 2), 55 => [30, 50], 60 => [30, 60];
    scan_deleted: Op::Scan(3, 9), 39 => [20], 40 => [], 50 => [50];
}
