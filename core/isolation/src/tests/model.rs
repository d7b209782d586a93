//! Model test of MVCC against a plain list of all versions.

use crate::{
    Assignment, Engine, Filter, IsolationLevel, Key, KeyValue, ReadOnlyMode, Statement,
    StatementOutput, StatementStatus, Timestamp, TransactionId, TxnError, Value,
};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::Rng;

const KEY_COUNT: u64 = 200;
const ABORT_PROBABILITY_PPM: u32 = 200_000;

/// A committed write of one key.
#[derive(Clone, Copy)]
struct ModelVersion {
    commit_ts: Timestamp,
    key: Key,
    /// `None` for a delete.
    value: Option<Value>,
}

/// The expected result of a read. `versions` is in commit order.
fn model_read(versions: &[ModelVersion], read_ts: Timestamp, filter: Filter) -> StatementStatus {
    let visible = versions.iter().filter(|ModelVersion { commit_ts, key, .. }| {
        *commit_ts <= read_ts && filter.covers_key(*key)
    });
    let rows: BTreeMap<_, _> =
        visible.map(|ModelVersion { key, value, .. }| (*key, *value)).collect();
    let rows = rows.into_iter().filter_map(|(key, value)| Some(KeyValue::new(key, value?)));
    StatementStatus::Done(StatementOutput::Rows(
        rows.filter(|row| filter.matches(row.key, row.value)).collect(),
    ))
}

#[test]
fn historical_reads_match_model() {
    let (mut collected_versions, mut rejected_snapshots, mut compared_reads) = (0, 0, 0);
    for seed in 0..12 {
        let rng_stream = 20;
        let mut rng = Rng::derive(seed, rng_stream);
        // Every fifth key starts absent, so that it can be inserted.
        let rows =
            (0..KEY_COUNT as Key).filter(|key| key % 5 > 0).map(|key| KeyValue::new(key, key));
        let mut engine = Engine::new(rows.clone());
        let mut versions: Vec<_> = rows
            .map(|row| ModelVersion {
                commit_ts: engine.now(),
                key: row.key,
                value: Some(row.value),
            })
            .collect();
        let mut readers: Vec<(TransactionId, Timestamp)> = Vec::new();
        for step in 0..1_000 {
            if seed % 2 == 1 {
                // A wall clock that jumps back and forth.
                engine.advance_clock_to(Timestamp::from_wall_micros(step + rng.below(20)));
            }
            let (key, value) = (rng.below(KEY_COUNT) as Key, rng.below(50) as Value);
            let latest = versions.iter().rfind(|version| version.key == key);
            let exists = latest.is_some_and(|version| version.value.is_some());
            // Seeds 0 to 3 never delete; the others delete in a fifth of the writes to a row.
            let (statement, new_value) = match exists {
                false => (Statement::Insert(key, value), Some(value)),
                true if seed > 3 && value < 10 => (Statement::Delete(Filter::Key(key)), None),
                true => (Statement::Update(Filter::Key(key), Assignment::To(value)), Some(value)),
            };
            let writer = engine.begin(IsolationLevel::RepeatableRead);
            assert_eq!(
                engine.execute(writer, statement),
                StatementStatus::Done(StatementOutput::RowsAffected(1)),
                "readers should not block the writer"
            );
            let filters = [
                Filter::Key(key),
                Filter::Range { first: key - 40, count: 2 * value as u32 },
                Filter::ValueEquals(value),
                Filter::All,
            ];
            if let Some((id, read_ts)) = readers.get(rng.below(4) as usize) {
                let filter = filters[rng.below(4) as usize];
                assert_eq!(
                    engine.execute(*id, Statement::Read(filter)),
                    model_read(&versions, *read_ts, filter),
                    "{seed} {step}"
                );
                compared_reads += 1;
            }
            if rng.bernoulli(ABORT_PROBABILITY_PPM) {
                engine.abort(writer);
            } else {
                engine.commit(writer);
                assert!(versions.last().is_some_and(|version| version.commit_ts < engine.now()));
                versions.push(ModelVersion { commit_ts: engine.now(), key, value: new_value });
            }
            // Randomly collect garbage, close the oldest reader, or open one at a recent commit.
            match rng.below(8) {
                0 => collected_versions += engine.collect_garbage(),
                1 | 2 if !readers.is_empty() => engine.abort(readers.remove(0).0),
                3 | 4 => {
                    let ModelVersion { commit_ts: read_ts, .. } =
                        versions[versions.len() - 1 - rng.below(12) as usize];
                    match engine.begin_read_only(
                        IsolationLevel::RepeatableRead,
                        ReadOnlyMode::AsOf(read_ts),
                    ) {
                        Ok(id) => readers.push((id, read_ts)),
                        Err(failure) => {
                            // Garbage collection may only discard snapshots older than every
                            // reader.
                            assert!(
                                failure == TxnError::SnapshotUnavailable
                                    && readers.iter().all(|(_, active_ts)| read_ts < *active_ts)
                            );
                            rejected_snapshots += 1;
                        }
                    }
                }
                _ => {}
            }
        }
    }
    assert!(
        collected_versions > 1_000 && rejected_snapshots > 100 && compared_reads > 2_000,
        "{collected_versions} {rejected_snapshots} {compared_reads}"
    );
}
