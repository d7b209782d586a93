//! Per-cluster metrics derived from trace events.

use super::map::Task;
use super::message::Note;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::Measure;
use shardlab_runtime::metric::Common;

#[derive(Clone, Debug, Default)]
pub struct Measures {
    pub joins: u64,
    pub leaves: u64,
    /// Splits, merges and moves of the table.
    pub edits: u64,
    /// Keys streamed, by source and destination.
    pub streamed: Rc<BTreeMap<(NodeId, NodeId), u32>>,
    task: Option<Task>,
}

impl Measure for Measures {
    type Note = Note;

    fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Note, common: &mut Common) {
        match note {
            Note::Stored(item) => {
                common.ledger.hold(node, item, at);
            }
            Note::BatchStored(batch) => {
                let counts = self.task != Some(Task::Repair);
                for item in &batch.items {
                    common.ledger.pass(batch.from, node, item, counts, at);
                }
                *Rc::make_mut(&mut self.streamed).entry((batch.from, node)).or_default() +=
                    batch.items.len() as u32;
                common.series.at(at).moved_bytes += batch.bytes();
            }
            Note::Dropped(keys) => {
                for key in keys.iter() {
                    common.ledger.drop_key(node, key, at);
                }
            }
            Note::Began(task) => {
                if let Task::Join(node, _) = task {
                    common.belongs.insert(*node, false);
                }
                if *task != Task::Repair {
                    common.ledger.change();
                }
                self.task = Some(task.clone());
            }
            Note::Done(task) => {
                common.changed_at = Some(seq);
                match task {
                    Task::Join(node, _) => {
                        self.joins += 1;
                        common.belongs.insert(*node, true);
                    }
                    Task::Leave(node) => {
                        self.leaves += 1;
                        common.belongs.insert(*node, false);
                    }
                    Task::Replace(node) => {
                        common.belongs.insert(*node, false);
                    }
                    Task::Edit(_) => self.edits += 1,
                    Task::Weight(..) | Task::Repair => {}
                }
            }
            Note::Streaming { .. } | Note::Waits { .. } | Note::Suspected(_) | Note::Back(_) => {}
        }
    }

    fn evidence(&self, word: &str, common: &Common) -> Option<u32> {
        match word {
            "lost" => common.lost_at,
            "unavailable" | "unavailable-time" => common.unavailable_at,
            "moved" | "moved-keys" | "moved-bytes" | "copied" | "joins" | "leaves" | "edits"
            | "balance" | "spread" => common.changed_at,
            _ => None,
        }
    }

    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        _: Time,
    ) -> Option<Number> {
        let sum = |f: fn(&Self) -> u64| -> u64 { each.clone().map(f).sum() };
        Some(match word {
            "joins" => Number::count(sum(|m| m.joins)),
            "leaves" => Number::count(sum(|m| m.leaves)),
            "edits" => Number::count(sum(|m| m.edits)),
            _ => return None,
        })
    }
}
