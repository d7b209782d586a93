//! The laws of a quorum store, folded from the notes of its machines.
//!
//! Writes are told apart by their versions, which clients give them; copies by their dots. A law that nothing
//! put to the test says so: it does not count as held.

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
/// Everything is watched together with the measures.
pub use shardlab_runtime::lab::Unwatched as Laws;
use shardlab_storage::{CowMap, Key};
use state::{Open, State};

/// One law.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Law {
    /// A read whose copies overlap those of the last write sees it.
    SeesLast,
    /// Nothing acknowledged is lost while fewer copies are lost than had it.
    Kept,
    /// The homes of each key hold the same values.
    Converged,
    /// What was deleted is not read again.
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

/// A law was broken.
#[derive(Clone, Debug)]
pub struct Violation {
    /// Which.
    pub law: Law,
    /// By which event it was seen.
    pub seq: u32,
    /// What was seen.
    pub words: String,
}

/// How often each law was put to the test.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tested {
    /// Reads that had to see the last write.
    pub reads: u64,
    /// Of these, reads that one region alone has answered.
    pub near: u64,
    /// Of all these, reads that missed it.
    pub missed: u64,
    /// Copies of acknowledged writes that were lost.
    pub losses: u64,
    /// Acknowledged writes that lost every copy that they had, which is no fault of the store.
    pub gone: u64,
    /// Keys whose homes differed for a while and then agreed again.
    pub healed: u64,
    /// Reads of a key after a delete that they had to see.
    pub deletes: u64,
}

/// The laws of one store.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    keys: CowMap<State>,
    open: BTreeMap<(NodeId, u32), Open>,
    tested: Tested,
    differing: u64,
    violations: Vec<Violation>,
    count: u64,
}

/// So many violations are told in words.
const TOLD: usize = 16;

impl Watch {
    /// What was broken, the first ones in words.
    #[must_use]
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }

    /// How often each law was put to the test.
    #[must_use]
    pub fn tested(&self) -> Tested {
        self.tested
    }

    /// Keys whose homes hold different values.
    #[must_use]
    pub fn differing(&self) -> u64 {
        self.differing
    }

    /// The event of the first read that missed what it had to see.
    #[must_use]
    pub fn missed_at(&self) -> Option<u32> {
        self.violations.iter().find(|it| it.law == Law::SeesLast).map(|it| it.seq)
    }

    /// The keys whose homes differ, with what each home holds.
    pub fn apart(&self) -> impl Iterator<Item = (&Key, &[(NodeId, Rc<Cells>)])> {
        let apart = self.keys.iter().filter(|state| state.differs.is_some());
        apart.map(|state| (&state.key, &*state.holders))
    }

    /// Whether a law holds so far.
    #[must_use]
    pub fn holds(&self, law: Law) -> bool {
        match law {
            Law::Converged => self.differing == 0,
            law => !self.violations.iter().any(|violation| violation.law == law),
        }
    }

    /// Why a law says nothing: what it is about never happened.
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

    /// What was seen of a law.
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

    /// Reads a note.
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
                // No disk is lost by that: it excuses nothing.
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

    /// The process of a node has ended: if it is a client, its operations are answered to nobody.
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
