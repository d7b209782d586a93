//! Checks the quorum invariants against trace events.
//!
//! Writes are identified by their client-assigned versions and dots. An invariant that a run never
//! exercises is reported as untested rather than as holding.

mod copies;
mod disks;
mod operations;
mod state;

use super::measure::Measures;
use super::message::Note;
use super::record::Cells;
use crate::Process;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::many;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Known;
/// No separate monitor: `QuorumMetrics` drives the checker.
pub use shardlab_runtime::lab::Unwatched as Laws;
use shardlab_storage::{CowMap, Key};
use state::{Open, State};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Law {
    /// A read whose quorum intersects that of the last acknowledged write observes it.
    SeesLast,
    /// An acknowledged write survives unless every disk that acknowledged it is lost.
    Kept,
    /// The replicas of each key hold the same values at the end of the run.
    Converged,
    /// A read whose quorum intersects that of a delete never returns the deleted value.
    DeletedStays,
}

impl Invariant<Process> for Law {
    fn named(word: &str) -> Option<Self> {
        Some(match word {
            "sees-last" => Self::SeesLast,
            "kept" => Self::Kept,
            "converged" => Self::Converged,
            "deleted-stays" => Self::DeletedStays,
            _ => return None,
        })
    }

    fn is_at_end(self) -> bool {
        match self {
            Self::Converged => true,
            Self::SeesLast | Self::Kept | Self::DeletedStays => false,
        }
    }

    fn holds(self, store: Known<'_, Laws, Measures>) -> bool {
        store.measures.laws.holds(self)
    }

    fn idle(self, store: Known<'_, Laws, Measures>) -> Option<&'static str> {
        store.measures.laws.idle(self)
    }

    fn measured(self, stores: &[Known<'_, Laws, Measures>], _: &NodeTable) -> String {
        let worst = stores.iter().find(|store| !self.holds(**store)).or(stores.first());
        worst.map_or_else(String::new, |store| store.measures.laws.measured(self))
    }

    fn evidence(self, stores: &[Known<'_, Laws, Measures>]) -> Vec<u32> {
        let broken = stores.iter().flat_map(|store| store.measures.laws.violations());
        broken.filter(|it| it.law == self).map(|it| it.seq).take(1).collect()
    }
}

#[derive(Clone, Debug)]
pub struct Violation {
    pub law: Law,
    /// Sequence number of the event that exposed the violation.
    pub seq: u32,
    pub words: String,
}

/// How often each invariant was exercised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tested {
    /// Reads required to observe the last write.
    pub reads: u64,
    /// The subset of `reads` served by a local quorum.
    pub near: u64,
    /// The subset of `reads` that missed the write.
    pub missed: u64,
    /// Copies of acknowledged writes that were lost.
    pub losses: u64,
    /// Acknowledged writes that lost every copy to disk faults; not a violation.
    pub gone: u64,
    /// Times a key converged after diverging for at least `MIN_DIVERGENCE`.
    pub healed: u64,
    /// Reads required to observe a delete.
    pub deletes: u64,
}

#[derive(Clone, Debug, Default)]
pub struct Watch {
    keys: CowMap<State>,
    open: BTreeMap<(NodeId, u32), Open>,
    tested: Tested,
    differing: u64,
    violations: Vec<Violation>,
    count: u64,
}

/// Beyond this limit only the first violation of each invariant is recorded.
const TOLD: usize = 16;

impl Watch {
    #[must_use]
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }

    #[must_use]
    pub fn tested(&self) -> Tested {
        self.tested
    }

    /// Number of keys whose replicas currently disagree.
    #[must_use]
    pub fn differing(&self) -> u64 {
        self.differing
    }

    /// Event sequence number of the first `ReadsLatestWrite` violation.
    #[must_use]
    pub fn missed_at(&self) -> Option<u32> {
        self.violations.iter().find(|it| it.law == Law::SeesLast).map(|it| it.seq)
    }

    /// Keys whose replicas disagree, with each replica's values.
    pub fn apart(&self) -> impl Iterator<Item = (&Key, &[(NodeId, Rc<Cells>)])> {
        let apart = self.keys.iter().filter(|state| state.differs.is_some());
        apart.map(|state| (&state.key, &*state.holders))
    }

    #[must_use]
    pub fn holds(&self, law: Law) -> bool {
        match law {
            Law::Converged => self.differing == 0,
            law => !self.violations.iter().any(|violation| violation.law == law),
        }
    }

    #[must_use]
    pub fn idle(&self, law: Law) -> Option<&'static str> {
        if !self.holds(law) {
            return None;
        }
        let tested = self.tested;
        let (count, words) = match law {
            Law::SeesLast => {
                (tested.reads, "no read followed an acknowledged write whose copies it overlapped")
            }
            Law::Kept => (tested.losses, "no copy of an acknowledged write was lost"),
            Law::Converged => {
                (tested.healed, "no home was behind for a tenth of a second and caught up")
            }
            Law::DeletedStays => (tested.deletes, "no read followed a delete that it had to see"),
        };
        (count == 0).then_some(words)
    }

    /// The first violation, or a coverage summary if there is none.
    #[must_use]
    pub fn measured(&self, law: Law) -> String {
        if let Some(first) = self.violations.iter().find(|violation| violation.law == law) {
            return first.words.clone();
        }
        let Tested { reads, losses, gone, healed, deletes, .. } = self.tested;
        match law {
            Law::SeesLast => {
                format!("{} had to see the last write, and saw it", many(reads, "read"))
            }
            Law::Kept if gone > 0 => {
                let (lost, writes) = (many(losses, "copy"), many(gone, "acknowledged write"));
                format!("{lost} lost, and {writes} with all that had it")
            }
            Law::Kept => format!("{} lost, and no acknowledged write", many(losses, "copy")),
            Law::Converged => {
                let differing = many(self.differing, "key");
                format!("{differing} whose homes differ, {healed} that agree again")
            }
            Law::DeletedStays => {
                format!("{} after a delete, and none found the value", many(deletes, "read"))
            }
        }
    }

    fn break_law(&mut self, law: Law, seq: u32, words: String) {
        self.count += 1;
        let known = self.violations.iter().any(|violation| violation.law == law);
        if self.violations.len() < TOLD || !known {
            self.violations.push(Violation { law, seq, words });
        }
    }

    fn state(&mut self, key: &Key) -> &mut State {
        self.keys.at(key, || State::new(key))
    }

    pub fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Note) {
        match note {
            Note::Reads { op, key, needs } => self.began((node, *op), key, None, (*needs, false)),
            Note::Writes(it) => {
                self.began((node, it.op), &it.key, Some(it.version), (it.needs, it.hints));
            }
            Note::Raised { op, version } => {
                if let Some(open) = self.open.get_mut(&(node, *op)) {
                    open.writes = Some(*version);
                }
            }
            Note::Coordinated(write) => self.coordinated(write, at, seq),
            Note::Acked { op, dot, copies, hints } => {
                self.acked((node, *op), *dot, *copies, *hints, seq);
            }
            Note::GaveUp { op } => self.gave_up((node, *op)),
            Note::Near { op, homes } => {
                if let Some(open) = self.open.get_mut(&(node, *op)) {
                    open.near = Some(homes.clone());
                }
            }
            Note::Saw { op, versions, alive, copies } => {
                self.saw((node, *op), versions, *alive, *copies, seq);
            }
            Note::Stored(record, _) => self.stored(node, record, at, seq),
            Note::Kept { number, record, .. } => {
                let state = self.state(&record.key);
                state.hints.retain(|(keeper, known, _)| (*keeper, *known) != (node, *number));
                state.hints.push((node, *number, record.cells.clone()));
                state.got(node, &record.cells);
            }
            Note::HandedOver { number, key, .. } => {
                let state = self.state(key);
                state.hints.retain(|(keeper, known, _)| (*keeper, *known) != (node, *number));
            }
            Note::Expired { numbers } => {
                // Hint expiry is not a disk fault, so it cannot excuse a lost write.
                let gone =
                    |keeper: NodeId, number: u64| keeper == node && numbers.contains(&number);
                let mut keys = Vec::new();
                self.keys.change(|state| {
                    let before = state.hints.len();
                    state.hints.retain(|(keeper, number, _)| !gone(*keeper, *number));
                    if state.hints.len() < before {
                        keys.push(state.key.clone());
                    }
                });
                for key in keys {
                    self.look_for_lost(&key, seq);
                }
            }
            Note::Collected(record) => self.collected(node, record, at),
            Note::Removed(key) => {
                let state = self.state(key);
                state.holders.retain(|(holder, _)| *holder != node);
                self.compare(key, at);
            }
            Note::Booted(it) => {
                self.load(&it.records, &it.homes);
                self.booted(node, (&it.records, &it.hints), it.emptied, at, seq);
            }
            Note::Unmet { .. }
            | Note::Siblings { .. }
            | Note::Repairs { .. }
            | Note::Compared { .. } => {}
        }
    }

    /// Abandons the pending operations of a client that has stopped.
    pub fn ended(&mut self, node: NodeId) {
        let own: Vec<(NodeId, u32)> =
            self.open.keys().filter(|(client, _)| *client == node).copied().collect();
        for who in own {
            self.gave_up(who);
        }
    }

    fn gave_up(&mut self, who: (NodeId, u32)) {
        if let Some(open) = self.open.remove(&who)
            && open.writes.is_some()
        {
            let state = self.state(&open.key);
            state.open = state.open.saturating_sub(1);
        }
    }
}
