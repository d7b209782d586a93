//! Rebuilds a wiped or corrupted replica from its peers, page by page, before it serves reads.
//!
//! A write may survive on just one of its W replicas. If a wiped replica answered at once, it could
//! form a read quorum with replicas that never had the write. It therefore refuses reads of a key
//! until all other replicas have sent their records, including expired tombstones. Pages count only
//! for the incarnation that requested them. Cassandra has operators replace the node, which streams
//! before serving; Dynamo and Riak answer immediately.
//!
//! For example, x is acknowledged by n1 and n2, and n1 is wiped. A read from n1 and n3 would miss
//! x. n1 therefore refuses that read until both n2 and n3 have sent their last page.
//!
//! A corrupt record is the same loss on a smaller scale. Its key cannot be trusted either, so the
//! node keeps its other records but rebuilds in the same way.
//!
//! Every disk starts with an initialization marker that a wipe removes (`disk.wiped`). This
//! distinguishes a wiped node from a new, empty one. The marker is preinstalled because writing it
//! at first startup could tear. `Write::RebuildComplete` restores it once all pages are durable.
//!
//! The [crate documentation](crate) defines the terms.

use super::Node;
use crate::system::machine::{Durable, ProcessContext};
use crate::system::message::{
    Message, PositionRange, RebuildPage, ReplicationReason, Timer, Write,
};
use crate::system::record::Record;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId};
use shardlab_storage::Key;

const RETRY_INTERVAL: Duration = Duration::millis(250);
const RECORDS_PER_PAGE: usize = 256;

/// For each peer with pages outstanding, the last ring position received.
pub(super) type RebuildCursors = BTreeMap<NodeId, u64>;

impl Node {
    /// Does nothing unless the disk was wiped or corrupted.
    pub(super) fn start_rebuild(&mut self, disk: &Durable, ctx: &mut ProcessContext<'_>) {
        if !disk.needs_rebuild() {
            return;
        }
        let peers = self.config.layout.nodes().filter(|node| *node != ctx.id);
        self.rebuild_cursors = peers.map(|node| (node, 0)).collect();
        if self.rebuild_cursors.is_empty() {
            // A node without peers has no pages to wait for.
            self.rebuild_write_seq = Some(self.writes_issued);
        }
        self.rebuild_token = self.next_token();
        self.request_rebuild_pages(ctx);
    }

    /// Asks each unfinished peer for its next page. The timer repeats this, since messages get
    /// lost.
    pub(super) fn request_rebuild_pages(&mut self, ctx: &mut ProcessContext<'_>) {
        if self.rebuild_cursors.is_empty() {
            self.finish_rebuild(ctx);
            return;
        }
        let token = self.rebuild_token;
        for (node, after) in self.rebuild_cursors.iter() {
            ctx.send(*node, Message::Rebuild { token, after: *after });
        }
        ctx.set_timer(Timer::Rebuild, RETRY_INTERVAL);
    }

    /// Restores the marker, but only after all pages are durable. Otherwise a power failure could
    /// keep the marker and lose the last records.
    fn finish_rebuild(&mut self, ctx: &mut ProcessContext<'_>) {
        // `rebuild_write_seq` is the number of disk writes issued when the last page was merged.
        match self.rebuild_write_seq {
            Some(write_seq) if write_seq > ctx.completed_writes => {
                ctx.set_timer(Timer::Rebuild, RETRY_INTERVAL);
            }
            Some(_) => {
                self.rebuild_write_seq = None;
                self.persist(Write::RebuildComplete { corrupt_records: self.corrupt_records }, ctx);
            }
            // The marker has already been written.
            None => {}
        }
    }

    /// Sends a page of the records that `from` also replicates, starting after ring position
    /// `after`; 0 requests the first page. `token` identifies the requester's incarnation.
    pub(super) fn on_rebuild_request(
        &mut self,
        from: NodeId,
        token: u32,
        after: u64,
        ctx: &mut ProcessContext<'_>,
    ) {
        let is_after_cursor =
            |record: &&Record| PositionRange::beyond(after).contains(record.key.position());
        let records: Rc<[Record]> = self
            .shared_records_with_expired(from, ctx)
            .filter(is_after_cursor)
            .take(RECORDS_PER_PAGE)
            .cloned()
            .collect();
        let range = PositionRange::of_page(after, &records, RECORDS_PER_PAGE);
        ctx.send(from, Message::RebuildReply(Box::new(RebuildPage { token, range, records })));
    }

    /// Merges a page, and asks its sender for the next one.
    pub(super) fn on_rebuild_page(
        &mut self,
        from: NodeId,
        page: &RebuildPage,
        ctx: &mut ProcessContext<'_>,
    ) {
        // A page that does not start at the cursor is a duplicate.
        if self.rebuild_cursors.get(&from) != Some(&page.range.after) {
            return;
        }
        self.merge_from_peer(from, &page.records, ReplicationReason::Rebuild, ctx);
        if !page.range.is_last_page() {
            self.rebuild_cursors.insert(from, page.range.until);
            let token = self.rebuild_token;
            ctx.send(from, Message::Rebuild { token, after: page.range.until });
            return;
        }
        self.rebuild_cursors.remove(&from);
        if self.rebuild_cursors.is_empty() {
            self.rebuild_write_seq = Some(self.writes_issued);
            ctx.set_timer(Timer::Rebuild, Duration::ZERO);
        }
    }

    /// Whether no replica of `key` has rebuild pages outstanding.
    pub(super) fn is_rebuilt(&self, key: &Key) -> bool {
        if self.rebuild_cursors.is_empty() {
            return true;
        }
        self.has_rebuilt_from(&self.config.layout.preference_list(key).replicas)
    }

    /// Whether none of `replicas` has rebuild pages outstanding.
    pub(crate) fn has_rebuilt_from(&self, replicas: &[NodeId]) -> bool {
        !replicas.iter().any(|replica| self.rebuild_cursors.contains_key(replica))
    }
}
