//! Operations that wait for blocks from the disk.

use super::engine::{Cost, Op};
use super::entry::{Entry, Key};
use super::files::{Place, Read};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// An operation that is not done yet.
#[derive(Clone, Debug)]
pub struct Task {
    pub ticket: u32,
    pub op: Op,
    pub cost: Cost,
    /// Scan results so far.
    pub found: Vec<Entry>,
    /// Resume key of a scan.
    pub next: Key,
    /// Immutable blocks already read, pinned against cache eviction.
    pub held: Vec<(Place, Rc<[Entry]>)>,
}

impl Task {
    #[must_use]
    pub fn new(ticket: u32, op: Op) -> Self {
        let (found, held) = (Vec::new(), Vec::new());
        Self { ticket, op, cost: Cost::default(), found, next: op.key(), held }
    }
}

/// In-flight reads; requests for the same block are coalesced.
#[derive(Clone, Debug, Default)]
pub struct Waiting {
    tasks: BTreeMap<u32, (Place, Vec<Task>)>,
    next: u32,
}

impl Waiting {
    pub fn number(&mut self) -> u32 {
        self.next = self.next.wrapping_add(1);
        self.next
    }

    pub fn wait(&mut self, mut task: Task, place: Place, bytes: u64, reads: &mut Vec<Read>) {
        task.cost.fetched += 1;
        if let Some((_, tasks)) = self.tasks.values_mut().find(|(known, _)| *known == place) {
            tasks.push(task);
            return;
        }
        let id = self.number();
        reads.push(Read { id, from: place, count: 1, bytes });
        self.tasks.insert(id, (place, Vec::from([task])));
    }

    pub fn take(&mut self, id: u32) -> Option<(Place, Vec<Task>)> {
        self.tasks.remove(&id)
    }
}
