//! Coordinates scans. Keys are hash-partitioned, so every node is queried.
//!
//! All but N − R nodes must respond, which guarantees R replicas of every key. A full page says
//! nothing about later keys, so the result ends with the earliest full page. If tombstones leave it
//! short, the client continues from there (Cassandra's short read protection). Scans perform no
//! read repair.

use super::Node;
use crate::machine::ProcessTurn;
use crate::message::{Message, Timer};
use crate::record::Record;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_runtime::client::Rows;
use shardlab_storage::{Key, Value};

#[derive(Clone, Debug)]
pub(super) struct Scanning {
    client: NodeId,
    op: u32,
    from: Key,
    count: u16,
    needed: u32,
    answers: BTreeMap<NodeId, Rc<[Record]>>,
}

impl Node {
    pub(super) fn scan(
        &mut self,
        client: NodeId,
        op: u32,
        (from, count): (Key, u16),
        turn: &mut ProcessTurn<'_>,
    ) {
        let (token, me) = (self.next_token(), turn.id);
        let layout = &self.config.layout;
        let homes = layout.preference(&from).homes.len() as u32;
        let needed = layout.nodes().count() as u32 + self.config.spec.reads() - homes;
        turn.arm(Timer::Wait(token), self.config.spec.wait);
        for node in layout.nodes().filter(|node| *node != me) {
            turn.send(node, Message::ReadRange { token, from: from.clone(), count });
        }
        let own = self.range(&from, count);
        self.scans
            .insert(token, Scanning { client, op, from, count, needed, answers: BTreeMap::new() });
        if let Some(records) = own {
            self.ranged(me, token, records, turn);
        }
    }

    /// Up to `count` local records starting at `from`; `None` while rebuilding.
    pub(super) fn range(&mut self, from: &Key, count: u16) -> Option<Rc<[Record]>> {
        let is_whole = !self.is_refilling();
        is_whole.then(|| self.records.by_text(from.text()).take(count.into()).cloned().collect())
    }

    pub(super) fn ranged(
        &mut self,
        node: NodeId,
        token: u32,
        records: Rc<[Record]>,
        turn: &mut ProcessTurn<'_>,
    ) {
        let Some(scan) = self.scans.get_mut(&token) else { return };
        scan.answers.insert(node, records);
        if scan.answers.len() as u32 >= scan.needed
            && let Some(scan) = self.scans.remove(&token)
        {
            turn.disarm(Timer::Wait(token));
            turn.fence();
            turn.send(scan.client, Message::Rows { op: scan.op, rows: scan.rows() });
        }
    }

    pub(super) fn close_scan(&mut self, token: u32, turn: &mut ProcessTurn<'_>) {
        if let Some(Scanning { client, op, needed, answers, .. }) = self.scans.remove(&token) {
            turn.send(client, Message::Failed { op, got: answers.len() as u32, needed });
        }
    }
}

impl Scanning {
    /// Merges the responses over the key range that all of them cover.
    fn rows(&self) -> Rc<Rows> {
        let count = usize::from(self.count);
        let full = self.answers.values().filter(|records| records.len() == count);
        let last = full.filter_map(|records| Some(records.last()?.key.text())).min();
        let mut merged: BTreeMap<&str, Record> = BTreeMap::new();
        let all = self.answers.values().flat_map(|records| records.iter());
        for record in all.filter(|it| last.is_none_or(|last| it.key.text() <= last)) {
            let known = merged.entry(record.key.text()).or_insert_with(|| record.clone());
            if known.cells != record.cells {
                Rc::make_mut(&mut known.cells).merge(&record.cells);
            }
        }
        let alive = merged.values().filter_map(Record::item).filter(|it| it.value != Value::Gone);
        let next = last.map(|last| Key::new(&format!("{last}\0")));
        Rows::new(&self.from, alive.take(count).collect(), next, Vec::new())
    }
}
