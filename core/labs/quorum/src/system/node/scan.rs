//! Coordinates scans. Keys are hash-partitioned, so every node is queried.
//!
//! With N replicas per key and a read quorum of R, all but N − R nodes must respond, which
//! guarantees R replicas of every key. A node that returns a full page (`count` records) may hold
//! more, so the merged result stops at the smallest last key of any full page. If dropping
//! tombstones then leaves fewer than `count` rows, the client resumes after that key (Cassandra's
//! short read protection). Scans perform no read repair.
//!
//! For example, a scan for two rows gets `a, b` from n1 and `a, c` from n2. The result stops at
//! `b`, because n1 may hold a key between `b` and `c`. If `a` is deleted, the client receives only
//! `b` and asks again for what follows it.
//!
//! The [crate documentation](crate) defines the terms.

use super::Node;
use crate::system::machine::ProcessContext;
use crate::system::message::{Message, Timer};
use crate::system::record::Record;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_runtime::client::ScanRows;
use shardlab_storage::{Key, Value};

/// A scan for up to `count` keys, starting at `from`, with the pages that nodes have returned.
#[derive(Clone, Debug)]
pub(super) struct PendingScan {
    client: NodeId,
    op: u32,
    from: Key,
    count: u16,
    responses_needed: u32,
    responses: BTreeMap<NodeId, Rc<[Record]>>,
}

impl Node {
    pub(super) fn coordinate_scan(
        &mut self,
        client: NodeId,
        op: u32,
        from: Key,
        count: u16,
        ctx: &mut ProcessContext<'_>,
    ) {
        let (token, local_id) = (self.next_token(), ctx.id);
        let layout = &self.config.layout;
        // If at most N − R nodes stay silent, R replicas of every key have responded.
        let replicas = layout.preference_list(&from).replicas.len() as u32;
        let responses_needed =
            layout.nodes().count() as u32 + self.config.spec.read_quorum() - replicas;
        ctx.set_timer(Timer::QuorumTimeout { token }, self.config.spec.quorum_timeout);
        for node in layout.nodes().filter(|node| *node != local_id) {
            let request = Message::ReadRange { token, from: from.clone(), count };
            ctx.send_with(node, request, self.replica_admission());
        }
        let local = self.read_range(&from, count);
        self.scans.insert(
            token,
            PendingScan { client, op, from, count, responses_needed, responses: BTreeMap::new() },
        );
        if let Some(records) = local {
            self.on_range_reply(local_id, token, records, ctx);
        }
    }

    /// Up to `count` local records in key order, starting at `from`. `None` while the node is
    /// rebuilding, that is, copying lost data back from its peers.
    pub(super) fn read_range(&mut self, from: &Key, count: u16) -> Option<Rc<[Record]>> {
        let has_complete_data = !self.is_rebuilding();
        has_complete_data.then(|| {
            self.records.iter_in_text_order(from.text()).take(count.into()).cloned().collect()
        })
    }

    pub(super) fn on_range_reply(
        &mut self,
        node: NodeId,
        token: u32,
        records: Rc<[Record]>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(scan) = self.scans.get_mut(&token) else { return };
        scan.responses.insert(node, records);
        if scan.responses.len() as u32 >= scan.responses_needed
            && let Some(scan) = self.scans.remove(&token)
        {
            ctx.cancel_timer(Timer::QuorumTimeout { token });
            // Delay the reply until this node's pending writes are durable.
            ctx.fence();
            ctx.send(scan.client, Message::ScanReply { op: scan.op, rows: scan.merge_responses() });
        }
    }

    pub(super) fn fail_scan(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        if let Some(PendingScan { client, op, responses_needed, responses, .. }) =
            self.scans.remove(&token)
        {
            ctx.send(
                client,
                Message::Failed { op, received: responses.len() as u32, needed: responses_needed },
            );
        }
    }
}

impl PendingScan {
    /// Merges the responses over the key range that all of them cover.
    fn merge_responses(&self) -> Rc<ScanRows> {
        let count = usize::from(self.count);
        let full_pages = self.responses.values().filter(|records| records.len() == count);
        let last_key = full_pages.filter_map(|records| Some(records.last()?.key.text())).min();
        let mut merged: BTreeMap<&str, Record> = BTreeMap::new();
        let all_records = self.responses.values().flat_map(|records| records.iter());
        let is_covered =
            |record: &&Record| last_key.is_none_or(|last_key| record.key.text() <= last_key);
        for record in all_records.filter(is_covered) {
            let entry = merged.entry(record.key.text()).or_insert_with(|| record.clone());
            if entry.cells != record.cells {
                Rc::make_mut(&mut entry.cells).merge(&record.cells);
            }
        }
        let live_items = merged
            .values()
            .filter_map(Record::newest_item)
            .filter(|item| item.value != Value::Tombstone);
        // Appending a NUL gives the smallest key after `last_key`.
        let resume_key = last_key.map(|last_key| Key::new(&format!("{last_key}\0")));
        // Only labs whose clients scan partition by partition fill in this list.
        let covered_partitions = Vec::new();
        ScanRows::new(&self.from, live_items.take(count).collect(), resume_key, covered_partitions)
    }
}
