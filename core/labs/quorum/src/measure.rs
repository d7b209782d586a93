//! Per-cluster metrics derived from trace events.

use super::law::Watch;
use super::message::{Booted, Note, Why};
use super::record::Record;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::Measure;
use shardlab_runtime::metric::Common;
use shardlab_storage::{Item, Key};

#[derive(Clone, Debug, Default)]
pub struct Measures {
    pub laws: Watch,
    /// Most siblings returned by one read.
    pub siblings: u64,
    pub repairs: u64,
    /// Keyed by holder and hint ID.
    kept: BTreeMap<(NodeId, u64), Key>,
    /// Process exits per node already reported to the checker.
    ended: BTreeMap<NodeId, u32>,
    pub hints: u64,
    pub handed: u64,
    pub expired: u64,
    pub compared: u64,
    /// Records updated by read repair or anti-entropy.
    pub records: u64,
    pub collected: u64,
    pub unmet: u64,
}

impl Measures {
    fn keep(&mut self, node: NodeId, number: u64, record: &Record, at: Time, common: &mut Common) {
        if let Some(item) = record.item() {
            common.ledger.keep(node, number, &item, at);
            self.kept.insert((node, number), item.key);
        }
    }

    fn release(&mut self, node: NodeId, number: u64, at: Time, common: &mut Common) {
        if let Some(key) = self.kept.remove(&(node, number)) {
            common.ledger.release(node, number, &key, at);
        }
    }
}

impl Measure for Measures {
    type Note = Note;

    fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Note, common: &mut Common) {
        for (ended, times) in common.ended.iter().filter(|_| self.ended != common.ended) {
            if self.ended.get(ended) != Some(times) {
                self.laws.ended(*ended);
            }
        }
        self.ended.clone_from(&common.ended);
        self.laws.fold(node, at, seq, note);
        match note {
            Note::Stored(record, why) => {
                if let Some(item) = record.item() {
                    common.ledger.hold(node, &item, at);
                }
                self.records += u64::from(*why == Why::Repair);
            }
            Note::Booted(it) => {
                let Booted { records, hints, .. } = &**it;
                let items: Vec<Item> = records.iter().filter_map(Record::item).collect();
                common.ledger.resync(node, items.iter(), at);
                let own: Vec<u64> =
                    self.kept.keys().filter(|kept| kept.0 == node).map(|kept| kept.1).collect();
                for number in own {
                    self.kept.remove(&(node, number));
                }
                for (number, record) in hints.iter() {
                    self.keep(node, *number, record, at, common);
                }
            }
            Note::Collected(record) => {
                self.collected += 1;
                common.ledger.drop_key(node, &record.key, at);
            }
            Note::Removed(key) => common.ledger.drop_key(node, key, at),
            Note::Siblings { count, .. } => self.siblings = self.siblings.max(u64::from(*count)),
            Note::Repairs { .. } => self.repairs += 1,
            Note::Kept { number, record, .. } => {
                // Replacing a hint with a tombstone reuses its ID and is not a new hint.
                self.hints += u64::from(!self.kept.contains_key(&(node, *number)));
                self.release(node, *number, at, common);
                self.keep(node, *number, record, at, common);
            }
            Note::HandedOver { number, .. } => {
                self.handed += 1;
                self.release(node, *number, at, common);
            }
            Note::Expired { numbers } => {
                self.expired += numbers.len() as u64;
                for number in numbers.iter() {
                    self.release(node, *number, at, common);
                }
            }
            Note::Compared { .. } => self.compared += 1,
            Note::Unmet { .. } => self.unmet += 1,
            Note::Reads { .. }
            | Note::Writes(_)
            | Note::Raised { .. }
            | Note::Saw { .. }
            | Note::Acked { .. }
            | Note::Near { .. }
            | Note::GaveUp { .. }
            | Note::Coordinated(_) => {}
        }
    }

    fn evidence(&self, word: &str, _: &Common) -> Option<u32> {
        match word {
            "missed-reads" => self.laws.missed_at(),
            _ => None,
        }
    }

    fn nothing(&self, word: &str) -> Option<&'static str> {
        match word {
            "missed-reads" => self.laws.idle(super::law::Law::SeesLast),
            _ => None,
        }
    }

    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        _: Time,
    ) -> Option<Number> {
        let sum = |f: fn(&Self) -> u64| -> u64 { each.clone().map(f).sum() };
        Some(Number::count(match word {
            "siblings" => each.clone().map(|m| m.siblings).max().unwrap_or(0),
            "read-repairs" => sum(|m| m.repairs),
            "hints" => sum(|m| m.hints),
            "handed-over" => sum(|m| m.handed),
            "expired-hints" => sum(|m| m.expired),
            "compared" => sum(|m| m.compared),
            "repaired-records" => sum(|m| m.records),
            "collected" => sum(|m| m.collected),
            "unmet" => sum(|m| m.unmet),
            "behind" => sum(|m| m.laws.differing()),
            "judged-reads" => sum(|m| m.laws.tested().reads),
            "missed-reads" => sum(|m| m.laws.tested().missed),
            _ => return None,
        }))
    }
}
