//! Notices an append that was applied to the wrong value.
//!
//! A put makes all earlier writes of its key irrelevant, so a read only has to return the newest
//! version. An append, however, must preserve them. For example, `append x a` is acknowledged and
//! then lost with the disks. `append x b` now stores `b` as the newest version, and every later read
//! misses `a`, until a put or delete replaces the value.
//!
//! The result of each acknowledged append is therefore compared with the previous acknowledged
//! value. Other appends may have come between the two, so that value only has to be a prefix.

use shardlab_base::Time;
use shardlab_base::layered_map::LayeredMap;
use shardlab_storage::{Item, Key, Value, Version};

/// An acknowledged write that a later append did not preserve.
#[derive(Clone, Copy, Debug)]
pub(super) struct DroppedWrite {
    pub(super) acked_at: Time,
    /// When that append was acknowledged.
    pub(super) dropped_at: Time,
}

#[derive(Clone, Debug)]
struct AckedValue {
    value: Value,
    version: Version,
    acked_at: Time,
    dropped: Option<DroppedWrite>,
}

/// The newest acknowledged value of each key, by the hash of the key.
#[derive(Clone, Debug, Default)]
pub(super) struct AppendChecker {
    newest: LayeredMap<AckedValue>,
}

impl AppendChecker {
    /// Records that a write which began at `started_at` has stored `item`. `suffix` is given for an
    /// append, unless an unacknowledged write may have replaced the value before it.
    pub(super) fn record(
        &mut self,
        item: &Item,
        suffix: Option<&str>,
        started_at: Time,
        now: Time,
    ) {
        let mut dropped = None;
        if let Some(previous) = self.newest.get(&item.key.position()) {
            // The acknowledgements of concurrent writes can arrive in either order.
            let is_concurrent = started_at <= previous.acked_at;
            if is_concurrent && item.version < previous.version {
                return;
            }
            if let Some(suffix) = suffix {
                // The writes of a batch share one version, which leaves their order open.
                let is_later = !is_concurrent || item.version > previous.version;
                dropped = previous.dropped;
                if is_later && !preserves(&item.value, &previous.value, suffix) {
                    dropped.get_or_insert(DroppedWrite {
                        acked_at: previous.acked_at,
                        dropped_at: now,
                    });
                }
            }
        }
        let acked =
            AckedValue { value: item.value.clone(), version: item.version, acked_at: now, dropped };
        self.newest.insert(item.key.position(), acked);
    }

    /// The first write that the key's newest acknowledged value wrongly lacks.
    pub(super) fn dropped_write(&self, key: &Key) -> Option<DroppedWrite> {
        self.newest.get(&key.position())?.dropped
    }
}

/// Whether `result`, without the appended `suffix`, begins with the `previous` value.
fn preserves(result: &Value, previous: &Value, suffix: &str) -> bool {
    let Value::Text(result) = result else { return true };
    let base = result.strip_suffix(suffix).unwrap_or(result);
    match previous {
        Value::Tombstone => true,
        Value::Text(text) => base.starts_with(&**text),
        Value::Filler { .. } => base.starts_with(&previous.format()),
    }
}
