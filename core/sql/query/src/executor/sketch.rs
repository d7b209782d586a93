//! The state of `approx_count_distinct`, which is a HyperLogLog sketch (Flajolet et al., 2007).
//!
//! An exact distinct count makes the shards send all their values. A sketch has a fixed size
//! instead. A value's hash selects a *register*, which keeps the highest *rank* that it has seen:
//! the position of the first one bit in the rest of the hash. About one hash in a thousand has the
//! rank 10, so high ranks indicate many distinct values.
//!
//! Sketches merge by taking the maximum of each register. That loses nothing, so the estimate does
//! not depend on how the rows are distributed. This module adds the encoding for the network.

use shardlab_base::hash::{StableHasher, mix};
use shardlab_base::sketch::HyperLogLog;
use shardlab_sql_value::Value;

/// Gives a standard error of 1.6%.
const REGISTERS: usize = 4_096;
/// A 16-bit register index and an 8-bit rank.
const SPARSE_ENTRY_BYTES: usize = 3;

/// A sketch takes one byte per register.
pub(super) const MEMORY_BYTES: u64 = REGISTERS as u64;

/// A HyperLogLog sketch of SQL values.
#[derive(Clone, Debug)]
pub(super) struct Sketch(HyperLogLog);

impl Sketch {
    pub(super) fn new() -> Self {
        Self(HyperLogLog::new(REGISTERS.ilog2()))
    }

    pub(super) fn add(&mut self, value: &Value) {
        self.0.add(mix(StableHasher::of(value)));
    }

    /// Encodes the sketch in the shorter of two forms. The dense form has one byte per register.
    /// The sparse form has a big-endian index and a rank for each register that is not zero.
    pub(super) fn partial_state(&self) -> Value {
        let nonzero_registers =
            self.0.registers().iter().enumerate().filter(|(_, rank)| **rank > 0);
        if nonzero_registers.clone().count() * SPARSE_ENTRY_BYTES >= REGISTERS {
            return Value::Bytes(self.0.registers().into());
        }
        let entries = nonzero_registers.flat_map(|(index, rank)| {
            let [high, low] = (index as u16).to_be_bytes();
            [high, low, *rank]
        });
        Value::Bytes(entries.collect())
    }

    /// Adds the result of `partial_state`. A sparse encoding is always shorter than a dense one, so
    /// the length tells them apart.
    pub(super) fn merge(&mut self, partial: &Value) {
        let Value::Bytes(bytes) = partial else { return };
        if bytes.len() == REGISTERS {
            for (index, rank) in bytes.iter().enumerate() {
                self.0.merge_register(index, *rank);
            }
        } else {
            let (entries, _) = bytes.as_chunks::<SPARSE_ENTRY_BYTES>();
            for &[high, low, rank] in entries {
                self.0.merge_register(usize::from(u16::from_be_bytes([high, low])), rank);
            }
        }
    }

    pub(super) fn result(&self) -> Value {
        Value::Integer(self.0.count() as i64)
    }
}
