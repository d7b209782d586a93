//! `approx_count_distinct`: shards send a HyperLogLog sketch instead of their values. Merging is
//! lossless, so the estimate does not depend on how rows are distributed.

use shardlab_base::hash::{StableHasher, mix};
use shardlab_base::sketch::HyperLogLog;
use shardlab_sql_value::Value;

/// Gives a standard error of 1.6%.
const REGISTERS: usize = 4_096;
/// A 16-bit register index and an 8-bit rank.
const SPARSE_ENTRY_BYTES: usize = 3;

/// A sketch takes one byte per register.
pub(super) const MEMORY_BYTES: u64 = REGISTERS as u64;

#[derive(Clone, Debug)]
pub(super) struct Sketch(HyperLogLog);

impl Sketch {
    pub(super) fn new() -> Self {
        Self(HyperLogLog::new(REGISTERS.ilog2()))
    }

    pub(super) fn add(&mut self, value: &Value) {
        self.0.add(mix(StableHasher::of(value)));
    }

    /// The shorter of a dense and a sparse (16-bit index, rank) encoding.
    pub(super) fn partial_state(&self) -> Value {
        let nonzero_registers =
            self.0.registers().iter().enumerate().filter(|(_, rank)| **rank > 0);
        if nonzero_registers.clone().count() * SPARSE_ENTRY_BYTES >= REGISTERS {
            return Value::Bytes(self.0.registers().into());
        }
        Value::Bytes(
            nonzero_registers
                .flat_map(|(pos, rank)| [(pos >> 8) as u8, pos as u8, *rank])
                .collect(),
        )
    }

    pub(super) fn merge(&mut self, partial: &Value) {
        let Value::Bytes(bytes) = partial else { return };
        if bytes.len() == REGISTERS {
            return bytes
                .iter()
                .enumerate()
                .for_each(|(pos, rank)| self.0.merge_register(pos, *rank));
        }
        for entry in bytes.chunks_exact(SPARSE_ENTRY_BYTES) {
            self.0.merge_register(usize::from(entry[0]) << 8 | usize::from(entry[1]), entry[2]);
        }
    }

    pub(super) fn result(&self) -> Value {
        Value::Integer(self.0.count() as i64)
    }
}
