//! A node's disk, which holds the program's keys and Raft's log.

use crate::system::protocol::DiskChanges;
use crate::system::replica::JsonLog;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::Rng;
use shardlab_raft as raft;

/// The size of a record's framing, so that many tiny keys still fill the disk.
const RECORD_BYTES: u64 = 64;

/// The state that survives a crash.
#[derive(Clone, Debug, Default)]
pub struct Durable {
    pub(crate) keys: StoredKeys,
    pub(crate) raft: raft::Durable<JsonLog>,
}

/// What the program has stored. The values are JSON.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredKeys {
    values: Rc<BTreeMap<Rc<str>, Rc<str>>>,
    bytes: u64,
}

impl StoredKeys {
    pub(crate) fn apply(&mut self, changes: &DiskChanges) {
        let values = Rc::make_mut(&mut self.values);
        for (key, new_value) in changes {
            let old_value = match new_value {
                Some(value) => values.insert(key.clone(), value.clone()),
                None => values.remove(key),
            };
            self.bytes += new_value.as_ref().map_or(0, |value| record_bytes(key, value));
            self.bytes -= old_value.map_or(0, |value| record_bytes(key, &value));
        }
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (&Rc<str>, &Rc<str>)> {
        self.values.iter()
    }
}

fn record_bytes(key: &str, value: &str) -> u64 {
    RECORD_BYTES + (key.len() + value.len()) as u64
}

/// All that one step writes. The simulator requires a step's writes to form one batch.
#[derive(Clone, Debug, Default)]
pub struct Write {
    pub(crate) keys: DiskChanges,
    pub(crate) raft: Option<raft::Write<JsonLog>>,
}

impl Write {
    pub(crate) fn apply(self, durable: &mut Durable) {
        durable.keys.apply(&self.keys);
        if let Some(write) = self.raft {
            write.apply(&mut durable.raft);
        }
    }

    /// The API promises that a sync is atomic, so an interrupted one leaves nothing.
    pub(crate) fn tear(self, rng: &mut Rng) -> Option<Self> {
        Some(Self { keys: DiskChanges::new(), raft: Some(self.raft?.tear(rng)?) })
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.raft.as_ref().map_or(0, raft::Write::bytes) + changed_bytes(&self.keys)
    }
}

pub(crate) fn changed_bytes(changes: &DiskChanges) -> u64 {
    changes.iter().map(|(key, value)| record_bytes(key, value.as_deref().unwrap_or(""))).sum()
}
