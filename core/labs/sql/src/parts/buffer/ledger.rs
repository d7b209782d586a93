//! Matches the batches that a buffer should write with the changes that the shards commit.

use super::protocol::{Counter, Increment, sum};
use crate::parts::keyed::{Key, KeyedChange};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::Value;
use shardlab_sql::value::Row;

/// Covers the rounding of a REAL column, relative to its value.
const FLOAT_TOLERANCE: f64 = 1e-6;

fn as_float(value: &Value) -> Option<f64> {
    match value {
        Value::Integer(number) => Some(*number as f64),
        Value::Real(number) => Some(*number),
        Value::Numeric(number) => Some(number.to_f64()),
        _ => None,
    }
}

#[derive(Clone, Debug)]
pub(super) struct Batch {
    pub(super) counter: Rc<Counter>,
    pub(super) key: Key,
    pub(super) increments: Vec<Rc<Increment>>,
    pub(super) opened_at: Time,
}

impl Batch {
    /// Adding to NULL leaves it NULL, so only numbers are compared.
    fn explains(&self, key: &Key, change: &KeyedChange) -> bool {
        if self.key != *key {
            return false;
        }
        let [before, after] = change.project(&self.counter.columns);
        let value = |row: &Option<Row>, column: usize| {
            row.as_ref().map_or(Value::Integer(0), |it| it[column].clone())
        };
        (0..self.counter.columns.len()).all(|column| {
            match (value(&before, column), value(&after, column)) {
                (Value::Integer(old), Value::Integer(new)) => {
                    new.checked_sub(old) == Some(sum(&self.increments, column))
                }
                (old, new) => as_float(&old).zip(as_float(&new)).is_none_or(|(old, new)| {
                    let error = new - old - sum(&self.increments, column) as f64;
                    error.abs() <= FLOAT_TOLERANCE * old.abs().max(new.abs()) || !error.is_finite()
                }),
            }
        })
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// Each flush in flight, with its change once that has committed.
    pub(super) in_flight: Vec<(Batch, Option<KeyedChange>)>,
    /// Reported as committed by this trace event, although no shard has applied it yet.
    pub(super) unapplied: Vec<(Batch, u32)>,
    /// Abandoned in flight. These may still commit.
    pub(super) in_doubt: Vec<Batch>,
}

impl Ledger {
    /// Whether a change is what a current flush should write, even if that has committed already.
    pub(super) fn expects(&self, key: &Key, change: &KeyedChange) -> bool {
        let in_flight = self.in_flight.iter().map(|(batch, _)| batch);
        let unapplied = self.unapplied.iter().map(|(batch, _)| batch);
        in_flight.chain(unapplied).any(|batch| batch.explains(key, change))
    }

    pub(super) fn credit(&mut self, key: &Key, change: KeyedChange) {
        let explains = |batch: &Batch| batch.explains(key, &change);
        if let Some(index) = self.unapplied.iter().position(|it| explains(&it.0)) {
            self.unapplied.remove(index);
        } else if let Some(index) =
            self.in_flight.iter().position(|it| it.1.is_none() && explains(&it.0))
        {
            self.in_flight[index].1 = Some(change);
        } else if let Some(index) = self.in_doubt.iter().rposition(explains) {
            self.in_doubt.remove(index);
        }
    }

    pub(super) fn take_flush(&mut self, counter: &Counter) -> Option<(Batch, Option<KeyedChange>)> {
        let index = self.in_flight.iter().position(|it| *it.0.counter == *counter)?;
        Some(self.in_flight.remove(index))
    }

    pub(super) fn abandon_flushes(&mut self) {
        self.in_doubt.extend(self.in_flight.drain(..).filter(|it| it.1.is_none()).map(|it| it.0));
    }
}
