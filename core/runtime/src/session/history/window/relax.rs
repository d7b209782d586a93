//! Builds the relaxed history of a window, whose violations are certain.
//!
//! Once writes are retired, the checker no longer knows all the values that they may have left. To
//! avoid a false alarm, it *blinds* each access that may depend on their order: a read is dropped,
//! and a compare-and-set becomes a plain put, or is dropped if it wrote nothing. An access that may
//! have seen an expired write is blinded too.
//!
//! Blinding ends at the key's *anchor*, a pin that was called after all other retired writes had
//! taken effect. The operations that are called after its return see the anchor's value or a later
//! one, whatever the order of the retired writes. The relaxed history therefore begins with a write
//! of the anchor's value.
//!
//! For example, the overlapping `put x 1` and `put x 2` are retired, and a later `get x = 1`
//! becomes the anchor. A read that overlaps the anchor is blinded. A `get x = 2` that follows the
//! anchor is kept, and is a violation. The parent module defines *pin* and *retire*.
//!
//! Invariant: any linearization of the whole history yields one of the relaxed history.

use super::Window;
use super::expired::{ExpiredLengths, ExpiredWrites};
use super::key_state::{Anchor, KeyState};
use crate::session::history::record::{
    CARRY_CLIENT_NAME, KeyAccess, Record, Request, Response, text_of,
};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_storage::Key;

/// Decides which accesses to one key are blinded.
struct KeyRelaxation<'w> {
    state: &'w KeyState,
    anchor: Option<Anchor>,
    has_appends: bool,
    /// The number of leading bytes of the value that nothing can have changed since the anchor.
    fixed_len: usize,
}

impl<'w> KeyRelaxation<'w> {
    fn new(state: &'w KeyState) -> Self {
        // If no retired pin is an anchor, the first suitable pin in the window serves as one. A key
        // without retired writes needs none.
        let anchor = state.anchor.as_deref().cloned().or_else(|| {
            let pins = state.records.iter().filter(|record| state.can_anchor(record));
            let first_pin = pins.min_by_key(|record| record.end)?;
            Anchor::of(first_pin, &state.key).filter(|_| state.last_write_seq.is_some())
        });
        let mut has_appends = false;
        let mut may_be_replaced = !state.expired_lengths.values.is_empty();
        for access in state.records.iter().flat_map(|record| record.accesses_to(&state.key)) {
            has_appends |= matches!(access.request, Request::Append(_));
            may_be_replaced |= access.replacement().is_some();
        }
        let fixed_len = match &anchor {
            Some(anchor) if !may_be_replaced => text_of(&anchor.value).len(),
            _ => 0,
        };
        Self { state, anchor, has_appends, fixed_len }
    }

    /// A write of the anchor's value, unless the window already has one.
    fn anchor_write(&self) -> Option<Record> {
        let (anchor, key) = (self.anchor.as_ref()?, &self.state.key);
        if anchor.writer.is_some() && self.state.anchor.is_none() {
            return None;
        }
        let client = anchor.writer.as_deref().unwrap_or(CARRY_CLIENT_NAME);
        let write = Record::initial_write(client, key, anchor.value.clone(), anchor.call);
        Some(Record { end: anchor.end, ..write })
    }

    /// Whether `record` was called too early for the anchor to hide the retired writes from it.
    fn may_see_retired_write(&self, record: &Record) -> bool {
        self.state.last_write_seq.is_some()
            && self.anchor.as_ref().is_none_or(|anchor| record.call <= anchor.end)
    }

    /// Whether the value that `access` saw may begin with an expired put's value, or contain an
    /// expired append's text.
    fn may_see_expired_write(&self, access: &KeyAccess, expired: &ExpiredWrites) -> bool {
        let ExpiredLengths { values, suffixes } = &self.state.expired_lengths;
        // A false comparison may have seen any value.
        if access.response == Response::Mismatch {
            return !self.state.expired_lengths.is_empty();
        }
        let Some(seen) = access.seen_text() else { return false };
        let (key, seen) = (&access.key, seen.as_bytes());
        let begins_with_expired_value = values.iter().any(|&len| {
            let fits = len == seen.len() || (self.has_appends && len < seen.len());
            fits && expired.may_contain(key, &seen[..len])
        });
        let appended = seen.get(self.fixed_len..).unwrap_or_default();
        begins_with_expired_value
            || suffixes.iter().any(|&len| expired.may_occur_in(key, appended, len))
    }
}

impl Window {
    pub(super) fn relaxed_history(&self, expired: &ExpiredWrites) -> Vec<Rc<Record>> {
        let keys: BTreeMap<&Key, KeyRelaxation<'_>> =
            self.keys.iter().map(|(key, state)| (key, KeyRelaxation::new(state))).collect();
        let mut history: Vec<Rc<Record>> =
            keys.values().filter_map(KeyRelaxation::anchor_write).map(Rc::new).collect();
        for record in self.records.values() {
            history.extend(map_accesses(record, |access| {
                let relaxation = &keys[&access.key];
                let is_doubtful = relaxation.may_see_retired_write(record)
                    || relaxation.may_see_expired_write(access, expired);
                if is_doubtful { blind(access) } else { Some(access.clone()) }
            }));
        }
        history
    }
}

/// The part of a relaxed history that concerns `key`, with the results after `last_seq` blinded.
pub(super) fn project(history: &[Rc<Record>], key: &Key, last_seq: u32) -> Vec<Rc<Record>> {
    let called = history.iter().filter(|record| record.call.seq <= last_seq);
    let projected = called.filter_map(|record| {
        map_accesses(record, |access| {
            if access.key != *key {
                None
            } else if record.end.seq > last_seq {
                blind(access)
            } else {
                Some(access.clone())
            }
        })
    });
    projected.collect()
}

/// The effect of an access without its claim about the stored value.
fn blind(access: &KeyAccess) -> Option<KeyAccess> {
    if !access.reads() {
        return Some(access.clone());
    }
    Some(KeyAccess { request: Request::Put(access.replacement()?), ..access.clone() })
}

/// Replaces or drops each access. Returns `None` if none is left.
fn map_accesses(
    record: &Record,
    map: impl FnMut(&KeyAccess) -> Option<KeyAccess>,
) -> Option<Rc<Record>> {
    let accesses: Vec<KeyAccess> = record.accesses.iter().filter_map(map).collect();
    (!accesses.is_empty())
        .then(|| Rc::new(Record { accesses, client: record.client.clone(), ..*record }))
}
