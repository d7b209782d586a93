//! The state that the windowed check keeps for one key.
//!
//! A key's retired operations are summarized twice. The strict history needs the value that their
//! chosen order has left, which `commit` maintains. The relaxed history needs facts that hold in
//! every order, which `summarize` maintains: when the writes were over, and an anchor.
//!
//! For example, after the overlapping `put x 1` and `put x 2` are retired in that order, the
//! committed value is 2. There is no anchor until a later pin shows the true value. `relax` defines
//! *anchor* and *blind*, and the parent module the other terms.

use super::expired::ExpiredLengths;
use crate::session::history::record::{
    CARRY_CLIENT_NAME, Moment, PRELOAD_CLIENT_NAME, Record, Request, text_of,
};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_storage::{Key, Keyed, Value};

/// A key's retained operations, and a summary of its retired ones.
#[derive(Clone, Debug)]
pub(super) struct KeyState {
    pub(super) key: Key,
    pub(super) records: Vec<Rc<Record>>,
    /// Whether a client's write has been retired or has expired.
    pub(super) is_modified: bool,
    /// The value that the strict history starts from.
    committed_value: Value,
    /// The linearization point of the last retired operation in the strict history.
    pub(super) committed_at: Moment,
    /// The sequence number by which all retired writes had taken effect, in any linearization.
    pub(super) last_write_seq: Option<u32>,
    /// A retired pin that was called after all other retired writes had taken effect.
    pub(super) anchor: Option<Rc<Anchor>>,
    pub(super) expired_lengths: ExpiredLengths,
}

/// The part of a pin that the relaxed history needs. Every written key keeps one, and a whole
/// `Record` would be more than twice as large.
#[derive(Clone, Debug)]
pub(super) struct Anchor {
    /// The client, unless it has only read the value.
    pub(super) writer: Option<Rc<str>>,
    pub(super) value: Value,
    pub(super) call: Moment,
    pub(super) end: Moment,
}

impl Anchor {
    /// Returns `None` unless `record` pins `key`.
    pub(super) fn of(record: &Record, key: &Key) -> Option<Self> {
        let value = record.pinned_value(key)?;
        let writer = record.may_write(key).then(|| record.client.clone());
        Some(Self { writer, value, call: record.call, end: record.end })
    }
}

impl Keyed for KeyState {
    fn key(&self) -> &Key {
        &self.key
    }
}

impl KeyState {
    /// `load` is the synthetic write of a preloaded key.
    pub(super) fn new(key: &Key, load: Option<Record>) -> Self {
        let loaded_value = load.as_ref().and_then(|write| write.pinned_value(key));
        let loaded_at = load.as_ref().map(|write| write.end);
        Self {
            key: key.clone(),
            records: Vec::new(),
            is_modified: false,
            committed_value: loaded_value.unwrap_or(Value::Tombstone),
            committed_at: loaded_at.unwrap_or(Moment::START),
            last_write_seq: loaded_at.map(|moment| moment.seq),
            anchor: load.and_then(|write| Anchor::of(&write, key)).map(Rc::new),
            expired_lengths: ExpiredLengths::default(),
        }
    }

    /// Whether `new` gives an equivalent state. A key that is only read thus takes no memory.
    pub(super) fn is_initial(&self) -> bool {
        !self.is_modified && self.records.is_empty()
    }

    /// The write with which the strict history begins. A missing key needs none.
    pub(super) fn committed_write(&self) -> Option<Record> {
        let client = if self.is_modified { CARRY_CLIENT_NAME } else { PRELOAD_CLIENT_NAME };
        let value = self.committed_value.clone();
        (value != Value::Tombstone)
            .then(|| Record::initial_write(client, &self.key, value, self.committed_at))
    }

    /// Fixes `record` as the next operation of the strict history, taking effect at `moment`.
    pub(super) fn commit(&mut self, record: &Record, moment: Moment) {
        self.committed_at = moment;
        for access in record.accesses_to(&self.key) {
            if let Some(value) = access.replacement() {
                self.committed_value = value;
            } else if let Request::Append(suffix) = &access.request {
                let text = format!("{}{}", text_of(&self.committed_value), text_of(suffix));
                self.committed_value = Value::Text(text.into());
            }
        }
    }

    /// Whether `record` pins the key to a value that no retired write can have changed afterwards.
    pub(super) fn can_anchor(&self, record: &Record) -> bool {
        self.last_write_seq.is_none_or(|seq| seq < record.call.seq)
            && record.pinned_value(&self.key).is_some()
    }

    /// Summarizes a retired operation that had certainly taken effect by event `effect_seq`.
    pub(super) fn summarize(&mut self, record: &Record, effect_seq: u32) {
        let new_anchor =
            Anchor::of(record, &self.key).filter(|_| self.can_anchor(record)).map(Rc::new);
        if record.may_write(&self.key) {
            // The old anchor survives only if it was called after this write had taken effect.
            let later_anchor = self.anchor.take().filter(|anchor| effect_seq < anchor.call.seq);
            self.anchor = later_anchor.or(new_anchor);
            self.last_write_seq = self.last_write_seq.max(Some(effect_seq));
            self.is_modified = true;
        } else if self.anchor.is_none() && self.last_write_seq.is_some() {
            // A read that follows all retired writes reveals which value they left.
            self.anchor = new_anchor;
        } else if let Some(anchor) = new_anchor.filter(|anchor| self.shows_expired_write(anchor)) {
            // With the old anchor, every later read of this value would be blinded as well.
            self.last_write_seq.get_or_insert(Moment::START.seq);
            self.anchor = Some(anchor);
        }
    }

    /// Whether a retired read found a new value, which an expired write may have stored.
    fn shows_expired_write(&self, read: &Anchor) -> bool {
        !self.expired_lengths.is_empty()
            && self.anchor.as_ref().is_none_or(|anchor| anchor.value != read.value)
    }
}
