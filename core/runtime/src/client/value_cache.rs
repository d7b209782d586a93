//! Generates the operations of a workload for stores that support compare-and-swap.
//!
//! A compare-and-swap with a random expected value would almost never succeed. The client therefore
//! remembers the last value that it observed for each key, and expects that one. For example, after
//! reading `x = 1.3` it generates `cas x 1.3 2.7`, which succeeds unless another client has written
//! `x` in between.
//!
//! Each text value names its write, so that a checker can tell which write a read has seen: `2.7`
//! is the seventh write of the workload's second client. The count continues across restarts.
//!
//! If the scenario sets a value size, the text is padded to it. A put or compare-and-swap whose
//! text cannot have that size, because it is too large or too small, writes *filler* instead.
//! Filler has a size and a random stamp, but no stored contents.

use super::workload::Workload;
use super::{MAX_APPEND_BYTES, Op, OpKind, Outcome};
use alloc::format;
use alloc::string::String;
use shardlab_base::Rng;
use shardlab_base::cow_log::CowLog;
use shardlab_base::layered_map::LayeredMap;
use shardlab_storage::{Key, Value};

/// The last value that a client observed for each key, by key hash (`Key::position`).
#[derive(Clone, Debug, Default)]
pub struct ValueCache {
    values: LayeredMap<Value>,
    /// Observed `(key hash, value)` pairs that are not yet in `values`. They are applied lazily,
    /// because most clients never compare-and-swap.
    pending: CowLog<(u64, Value)>,
}

/// Further keys are not remembered, so a compare-and-swap expects them to be absent.
const MAX_CACHED_KEYS: usize = 1_000;
/// The number of observations at which `pending` is applied even if nothing needs it.
const MAX_PENDING: usize = 256;
/// Larger values are opaque filler instead of text.
const MAX_READABLE_BYTES: u32 = 100;

/// Pads `unique_id` to `bytes`. Never truncates, because IDs must stay unique.
fn padded(unique_id: &str, bytes: usize) -> String {
    // A format width would panic above 65,535, and an append can be longer.
    String::from(unique_id) + &".".repeat(bytes.saturating_sub(unique_id.len()))
}

/// A value of exactly the workload's size: the padded ID if that is possible, and otherwise filler.
fn sized_value(unique_id: &str, workload: &Workload, rng: &mut Rng) -> Value {
    if workload.value_bytes <= MAX_READABLE_BYTES
        && unique_id.len() <= workload.value_bytes as usize
    {
        Value::Text(padded(unique_id, workload.value_bytes as usize).into())
    } else {
        workload.random_value(rng)
    }
}

/// The text of an append: the ID, padded to an explicit value size, and a separating space.
fn append_suffix(unique_id: &str, workload: &Workload) -> Value {
    if !workload.has_explicit_value_size {
        return Value::Text(format!("{unique_id} ").into());
    }
    // An append above `MAX_APPEND_BYTES` is refused. Stopping one byte above that limit causes the
    // same refusal without building a huge string.
    let bytes = (workload.value_bytes as usize).min(MAX_APPEND_BYTES + 1);
    let bytes_before_space = bytes.saturating_sub(1);
    Value::Text(format!("{} ", padded(unique_id, bytes_before_space)).into())
}

impl ValueCache {
    /// Completes an operation of the given kind with its values. A write increments `write_count`.
    pub fn generate_op(
        &mut self,
        kind: OpKind,
        key: Key,
        workload: &Workload,
        write_count: &mut u64,
        rng: &mut Rng,
    ) -> Op {
        if kind.is_read() {
            return Op { kind, key, value: None, expected: None };
        }
        *write_count += 1;
        let client_number = workload.client_slot.index + 1;
        let unique_id = format!("{client_number}.{write_count}");
        let (value, expected) = match kind {
            OpKind::Get | OpKind::Scan(_) | OpKind::Delete => (None, None),
            // A put may have a large default size. Otherwise only an explicit size is honored.
            OpKind::Put
                if workload.has_explicit_value_size
                    || workload.value_bytes > MAX_READABLE_BYTES =>
            {
                (Some(sized_value(&unique_id, workload, rng)), None)
            }
            OpKind::Put => (Some(Value::Text(unique_id.into())), None),
            OpKind::Cas => {
                let value = if workload.has_explicit_value_size {
                    sized_value(&unique_id, workload, rng)
                } else {
                    Value::Text(unique_id.into())
                };
                (Some(value), Some(self.last_observed(&key)))
            }
            OpKind::Append => (Some(append_suffix(&unique_id, workload)), None),
        };
        Op { kind, key, value, expected }
    }

    /// Remembers the value that an outcome reveals about the operation's key.
    pub fn record_outcome(&mut self, op: &Op, outcome: &Outcome) {
        let value = match outcome {
            Outcome::Written(item) | Outcome::Found(item) => item.value.clone(),
            Outcome::CasMismatch(value) => value.clone(),
            Outcome::Absent => Value::Tombstone,
            Outcome::Refused | Outcome::Unknown | Outcome::Rows(_) => return,
        };
        self.pending.push((op.key.position(), value));
        if self.pending.len() >= MAX_PENDING {
            self.apply_pending();
        }
    }

    /// The value that the client saw last; a tombstone if it remembers none.
    fn last_observed(&mut self, key: &Key) -> Value {
        self.apply_pending();
        self.values.get(&key.position()).cloned().unwrap_or(Value::Tombstone)
    }

    fn apply_pending(&mut self) {
        for (position, value) in self.pending.iter_from(0) {
            if self.values.len() < MAX_CACHED_KEYS || self.values.get(position).is_some() {
                self.values.insert(*position, value.clone());
            }
        }
        self.pending.truncate(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::workload::{
        ClientSlot, DEFAULT_VALUE_BYTES, KeyDistribution, KeyGenerator, WritePattern,
    };
    use shardlab_base::Duration;

    /// The values of the first three operations of one kind.
    fn values(kind: OpKind, explicit_size: Option<u32>) -> [Value; 3] {
        let workload = Workload {
            mean_interval: Duration::millis(1),
            get_ppm: 0,
            put_ppm: 0,
            append_ppm: 0,
            cas_ppm: 0,
            scan_ppm: 0,
            write_pattern: WritePattern::Blind,
            keys: KeyGenerator::new("k{n}", 1, KeyDistribution::Uniform),
            value_bytes: explicit_size.unwrap_or(DEFAULT_VALUE_BYTES),
            has_explicit_value_size: explicit_size.is_some(),
            closed_loop: false,
            is_steady: false,
            backlog: None,
            client_slot: ClientSlot::SOLE,
        };
        let mut rng = Rng::derive(1, 1);
        let mut cache = ValueCache::default();
        // The IDs are then 1.9, 1.10 and 1.11, which differ in length.
        let mut write_count = 8;
        [(); 3].map(|()| {
            let op = cache.generate_op(kind, Key::new("k"), &workload, &mut write_count, &mut rng);
            op.value.expect("a write has a value")
        })
    }

    #[test]
    fn explicit_value_size_applies_unless_too_small_for_an_append_id() {
        for kind in [OpKind::Put, OpKind::Cas, OpKind::Append] {
            for bytes in [5, 6, 10, 100, 101, 10_000] {
                let values = values(kind, Some(bytes));
                let all_sized = values.iter().all(|value| value.bytes() == u64::from(bytes));
                assert!(all_sized, "{kind:?} {bytes}: {values:?}");
                assert!(values[0] != values[1] && values[1] != values[2], "{values:?}");
            }
        }
        // The ID does not fit in 2 bytes. A put falls back to filler; an append exceeds the size
        // to keep its ID and the trailing space.
        let sizes = |kind| values(kind, Some(2)).map(|value| value.bytes());
        assert_eq!(sizes(OpKind::Put), [2; 3]);
        assert_eq!(sizes(OpKind::Append), [4, 5, 5]);
    }

    #[test]
    fn an_append_can_be_longer_than_a_format_width() {
        assert_eq!(values(OpKind::Append, Some(70_000)).map(|value| value.bytes()), [70_000; 3]);
    }

    #[test]
    fn default_values_are_short() {
        let text = |text: &str| Value::Text(text.into());
        assert_eq!(values(OpKind::Put, None), ["1.9", "1.10", "1.11"].map(text));
        assert_eq!(values(OpKind::Append, None), ["1.9 ", "1.10 ", "1.11 "].map(text));
    }
}
