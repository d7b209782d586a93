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
    /// Whose answer it is.
    pub ticket: u32,
    /// What is to be done.
    pub op: Op,
    /// What it has cost so far.
    pub cost: Cost,
    /// What a scan has found.
    pub found: Vec<Entry>,
    /// Where a scan goes on.
    pub next: Key,
    /// Blocks that it has read; they never change.
    pub held: Vec<(Place, Rc<[Entry]>)>,
}

impl Task {
    /// One that begins.
    #[must_use]
    pub fn new(ticket: u32, op: Op) -> Self {
        let (found, held) = (Vec::new(), Vec::new());
        Self { ticket, op, cost: Cost::default(), found, next: op.key(), held }
    }
}

/// What is read for operations: each block once, however many wait for it.
#[derive(Clone, Debug, Default)]
pub struct Waiting {
    tasks: BTreeMap<u32, (Place, Vec<Task>)>,
    next: u32,
}

impl Waiting {
    /// A new number for a read.
    pub fn number(&mut self) -> u32 {
        self.next = self.next.wrapping_add(1);
        self.next
    }

    /// Lets an operation wait for a block.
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

    /// The operations that have waited for this read, and the place of their block.
    pub fn take(&mut self, id: u32) -> Option<(Place, Vec<Task>)> {
        self.tasks.remove(&id)
    }
}
