//! Compares the windowed check with that of the whole history, on the histories of a random store.

use super::*;
use crate::session::history::record::{KeyAccess, Moment, Request, Response, text_of};
use alloc::format;
use shardlab_base::Rng;
use shardlab_storage::Value;

#[derive(Clone, Copy, Debug)]
struct Workload {
    steps: u32,
    steps_per_segment: u32,
    clients: u64,
    keys: u64,
    /// The number of distinct written values.
    values: u64,
    /// The number of request kinds in use, in the order of `Store::access`.
    kinds: u64,
    batch_percent: u64,
    timeout_percent: u64,
    /// The chance, per step, that a request is executed after it has timed out.
    late_percent: u64,
    /// The first read from this step on returns an earlier value.
    stale_from: u32,
}

const BUSY_KEY: Workload = Workload {
    steps: 6_000,
    steps_per_segment: 100,
    clients: 8,
    keys: 1,
    values: 1 << 40,
    kinds: 2,
    batch_percent: 0,
    timeout_percent: 5,
    late_percent: 0,
    stale_from: u32::MAX,
};

struct Store {
    workload: Workload,
    rng: Rng,
    /// Every value that each key has had.
    versions: BTreeMap<Key, Vec<Value>>,
}

impl Store {
    fn access(&mut self, key_index: u64, kinds: u64) -> KeyAccess {
        let key = Key::new(&format!("k{}", key_index % self.workload.keys));
        let value = Value::Text(format!("{} ", self.rng.below(self.workload.values)).into());
        let versions = self.versions.entry(key.clone()).or_insert(alloc::vec![Value::Tombstone]);
        let request = match self.rng.below(kinds) {
            0 => Request::Get,
            1 => Request::Put(value),
            2 => Request::Append(value),
            3 => Request::Delete,
            _ => Request::Cas { expected: versions[versions.len() - 1].clone(), new: value },
        };
        KeyAccess { key, request, response: Response::Unknown }
    }

    fn call(&mut self, now: Moment) -> Record {
        let key_index = self.rng.below(self.workload.keys);
        let is_batch = self.rng.below(100) < self.workload.batch_percent;
        let kinds = if is_batch { self.workload.kinds.min(4) } else { self.workload.kinds };
        let first = self.access(key_index, kinds);
        let mut record = Record::single(u64::from(now.seq), "c".into(), first, now);
        record.accesses.extend(is_batch.then(|| self.access(key_index + 1, kinds)));
        Record { is_batch, ..record }
    }

    fn execute(&mut self, mut record: Record) -> Record {
        for access in &mut record.accesses {
            let versions = self.versions.get_mut(&access.key).expect("the key has been called");
            let current = versions[versions.len() - 1].clone();
            access.response = match &access.request {
                Request::Get if record.call.seq >= self.workload.stale_from => {
                    self.workload.stale_from = u32::MAX;
                    let age = self.rng.below(versions.len().min(20) as u64) as usize;
                    Response::Found(versions[versions.len() - 1 - age].clone())
                }
                Request::Get => Response::Found(current),
                Request::Cas { expected, .. } if *expected != current => Response::Mismatch,
                Request::Append(suffix) => {
                    let text = format!("{}{}", text_of(&current), text_of(suffix));
                    versions.push(Value::Text(text.into()));
                    Response::Done
                }
                _ => {
                    versions.extend(access.replacement());
                    Response::Done
                }
            };
        }
        record
    }
}

/// In each step, which takes half a second, one client calls, is served, or ends its operation.
fn segments(workload: Workload, seed: u64) -> Vec<Segment> {
    let mut store = Store { workload, rng: Rng::derive(seed, 1), versions: BTreeMap::new() };
    let mut calls: BTreeMap<u64, Record> = BTreeMap::new();
    let mut results: BTreeMap<u64, Record> = BTreeMap::new();
    let (mut segments, mut finished, mut delayed) = (Vec::new(), Vec::new(), VecDeque::new());
    for seq in 1..=workload.steps {
        let now = Moment { seq, at: Time(u64::from(seq) * 500_000) };
        if store.rng.below(100) < workload.late_percent
            && let Some(call) = delayed.pop_front()
        {
            store.execute(call);
        }
        let client = store.rng.below(workload.clients);
        let times_out = store.rng.below(100) < workload.timeout_percent;
        match (calls.remove(&client), results.remove(&client)) {
            (None, _) => {
                calls.insert(client, store.call(now));
            }
            (Some(call), result) if times_out => {
                delayed.extend(result.is_none().then(|| call.clone()));
                finished.push(Rc::new(Record { end: now, ..call }));
            }
            (Some(call), None) => {
                results.insert(client, store.execute(call.clone()));
                calls.insert(client, call);
            }
            (Some(_), Some(result)) => finished.push(Rc::new(Record { end: now, ..result })),
        }
        if seq.is_multiple_of(workload.steps_per_segment) {
            let in_flight = |call: &Record| Rc::new(Record { is_in_flight: true, ..call.clone() });
            segments.push(Segment {
                finished: core::mem::take(&mut finished),
                in_flight: calls.values().map(in_flight).collect(),
                oldest_scan: None,
                end: now.at,
            });
        }
    }
    segments
}

fn check_whole(segments: &[Segment]) -> Verdict {
    let finished = segments.iter().flat_map(|segment| &segment.finished);
    let records = finished.chain(&segments[segments.len() - 1].in_flight).cloned().collect();
    Search::new(records, BUDGET).checker.decide()
}

fn check_windows(segments: &[Segment], overlap: usize) -> Verdict {
    let mut checker = WindowChecker::new(overlap);
    for segment in segments {
        checker.check(segment, &Recorder::default());
        assert!(checker.latest.records.len() < 150, "old operations should be retired");
    }
    match (&checker.latest.violation, checker.coverage.first_undecided) {
        (Some(_), _) => Verdict::NotLinearizable,
        (None, Some(_)) => Verdict::Unknown,
        (None, None) => Verdict::Linearizable,
    }
}

#[test]
fn windows_never_contradict_the_whole_history() {
    let (mut passes, mut violations, mut undecided) = (0, 0, 0);
    for seed in 0..1_000 {
        let mut rng = Rng::derive(seed, 2);
        let workload = Workload {
            steps: 200,
            steps_per_segment: 3 + rng.below(20) as u32,
            clients: 1 + rng.below(5),
            keys: 1 + rng.below(3),
            values: if rng.below(3) == 0 { 3 } else { 1 << 20 },
            kinds: 2 + rng.below(4),
            batch_percent: 30 * rng.below(2),
            timeout_percent: 4 * rng.below(3),
            late_percent: 2 * rng.below(3),
            stale_from: rng.below(300) as u32,
        };
        let segments = segments(workload, seed);
        match (check_windows(&segments, rng.below(6) as usize), check_whole(&segments)) {
            (Verdict::Unknown, _) | (_, Verdict::Unknown) => undecided += 1,
            (Verdict::Linearizable, Verdict::Linearizable) => passes += 1,
            (Verdict::NotLinearizable, Verdict::NotLinearizable) => violations += 1,
            verdicts => panic!("seed {seed}: {verdicts:?} for {workload:?}"),
        }
    }
    assert!(
        passes > 250 && violations > 200 && undecided < 200,
        "{passes} {violations} {undecided}"
    );
}

#[test]
fn a_busy_key_with_timeouts_is_decided_in_small_windows() {
    for seed in 0..5 {
        assert_eq!(check_windows(&segments(BUSY_KEY, seed), 16), Verdict::Linearizable);
        let stale = segments(Workload { stale_from: 5_000, timeout_percent: 0, ..BUSY_KEY }, seed);
        assert_eq!(check_windows(&stale, 16), check_whole(&stale), "seed {seed}");
    }
}

#[test]
fn scattered_keys_are_decided_in_small_windows() {
    let scattered = Workload { keys: 100, steps_per_segment: 30, timeout_percent: 0, ..BUSY_KEY };
    for seed in 0..5 {
        let stale = segments(Workload { stale_from: 5_000, ..scattered }, seed);
        assert_eq!(check_windows(&stale, OVERLAP), check_whole(&stale), "seed {seed}");
    }
}

#[test]
fn an_expired_write_is_no_violation_and_later_windows_are_still_checked() {
    let value = |text: &str| Value::Text(text.into());
    let get = |text: &str| access_x(Request::Get, Response::Found(value(text)));
    let operations = [
        access_x(Request::Put(value("late")), Response::Unknown),
        access_x(Request::Put(value("1")), Response::Done),
        get("late"),
        access_x(Request::Put(value("2")), Response::Done),
        get("1"),
    ];
    let segments = one_per_segment(operations);
    assert_eq!(check_windows(&segments[..2], 0), Verdict::Linearizable);
    assert_eq!(check_windows(&segments[..4], 0), Verdict::Unknown);
    assert_eq!(check_windows(&segments, 0), Verdict::NotLinearizable);
}

/// An operation on the key `x`.
fn access_x(request: Request, response: Response) -> KeyAccess {
    KeyAccess { key: Key::new("x"), request, response }
}

/// Sequential operations, which are two minutes apart.
fn one_per_segment(operations: impl IntoIterator<Item = KeyAccess>) -> Vec<Segment> {
    let moment = |seq: u32| Moment { seq, at: Time(u64::from(seq) * 60_000_000) };
    let mut segments = Vec::new();
    for (access, index) in operations.into_iter().zip(1_u32..) {
        let call = Record::single(u64::from(index), "c".into(), access, moment(2 * index));
        let end = moment(2 * index + 1);
        let finished = alloc::vec![Rc::new(Record { end, ..call })];
        segments.push(Segment { finished, in_flight: Vec::new(), oldest_scan: None, end: end.at });
    }
    segments
}

/// Forty appends time out, and then the key is read once for each of `reads`.
fn outage_followed_by(reads: &[&str]) -> Vec<Segment> {
    let appends = (0..40).map(|number| {
        access_x(Request::Append(Value::Text(format!("[{number}]").into())), Response::Unknown)
    });
    let gets =
        reads.iter().map(|&text| access_x(Request::Get, Response::Found(Value::Text(text.into()))));
    one_per_segment(appends.chain(gets))
}

#[test]
fn appends_from_the_middle_of_an_outage_are_decided() {
    let check = |reads: &[&str]| check_windows(&outage_followed_by(reads), 0);
    assert_eq!(check(&["[20][15]", "[20][15]"]), Verdict::Linearizable);
    assert_eq!(check(&["[20][15]", "[20][15]", "[20]"]), Verdict::NotLinearizable);
    assert_ne!(check(&["[20][15]", "[20][15]", "[20][15][20]"]), Verdict::Linearizable);
}

#[test]
fn coverage_counts_the_reads_after_an_undecided_window() {
    // The first two reads are retired, so the append that the third one shows is forgotten.
    let segments = outage_followed_by(&["[20]", "[20]", "[20][15]", "[20]"]);
    let mut checker = WindowChecker::new(0);
    for segment in &segments[..43] {
        checker.check(segment, &Recorder::default());
    }
    assert_eq!(checker.coverage.proven_until, segments[41].end);
    assert_eq!(checker.coverage.last_skipped, Some(segments[42].end));
    assert_eq!((checker.coverage.searched_reads, checker.coverage.skipped_reads), (0, 1));
    checker.check(&segments[43], &Recorder::default());
    assert!(checker.latest.violation.is_some(), "the last read has lost an append");
}
