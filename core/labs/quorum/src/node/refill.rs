//! Rebuilds a wiped replica from its peers, page by page, before it serves reads.
//!
//! A write may survive on just one of its W replicas. If a wiped replica answered at once, it could
//! form a read quorum with replicas that never had the write. It therefore refuses reads of a key
//! until all other replicas have sent their records, including expired tombstones. Pages count only
//! for the incarnation that requested them. Cassandra has operators replace the node, which streams
//! before serving; Dynamo and Riak answer immediately.
//!
//! Every disk starts with an initialization marker that a wipe removes. This distinguishes a wiped
//! node from an empty one without a write that could tear. The marker is restored once all pages
//! are durable.

use super::Node;
use crate::machine::{Durable, ProcessTurn};
use crate::message::{Message, Refilled, Timer, Why, Write};
use crate::record::Record;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Span};
use shardlab_storage::Key;

const AGAIN: Span = Span::millis(250);
/// Page size.
const RECORDS_MAX: usize = 256;

/// For each peer with pages outstanding, the last ring position received.
pub(super) type Refilling = BTreeMap<NodeId, u64>;

impl Node {
    /// Does nothing unless the disk was wiped.
    pub(super) fn begin_refill(&mut self, disk: &Durable, turn: &mut ProcessTurn<'_>) {
        if !disk.emptied {
            return;
        }
        let others = self.config.layout.nodes().filter(|node| *node != turn.id);
        self.refilling = others.map(|node| (node, 0)).collect();
        self.refill_token = self.next_token();
        self.ask_for_refill(turn);
    }

    pub(super) fn ask_for_refill(&mut self, turn: &mut ProcessTurn<'_>) {
        if self.refilling.is_empty() {
            self.become_whole(turn);
            return;
        }
        let token = self.refill_token;
        for (node, after) in self.refilling.iter() {
            turn.send(*node, Message::Refill { token, after: *after });
        }
        turn.arm(Timer::Refill, AGAIN);
    }

    /// Writes the marker only after all pages are durable. Otherwise a power failure could keep the
    /// marker and lose the last records.
    fn become_whole(&mut self, turn: &mut ProcessTurn<'_>) {
        match self.whole_after {
            Some(number) if number > turn.landed => turn.arm(Timer::Refill, AGAIN),
            Some(_) => {
                self.whole_after = None;
                self.save(Write::Whole, turn);
            }
            None => {}
        }
    }

    /// Sends the page of shared records after ring position `after`; 0 requests the first page.
    pub(super) fn refill(
        &mut self,
        from: NodeId,
        token: u32,
        after: u64,
        turn: &mut ProcessTurn<'_>,
    ) {
        let is_behind = |record: &&Record| after == 0 || record.key.position() > after;
        let records: Rc<[Record]> =
            self.with_past(from, turn).filter(is_behind).take(RECORDS_MAX).cloned().collect();
        let until = match records.last() {
            Some(last) if records.len() == RECORDS_MAX => last.key.position(),
            Some(_) | None => u64::MAX,
        };
        turn.send(from, Message::Refilled(Box::new(Refilled { token, after, until, records })));
    }

    pub(super) fn refilled(
        &mut self,
        from: NodeId,
        (after, until): (u64, u64),
        records: &[Record],
        turn: &mut ProcessTurn<'_>,
    ) {
        if self.refilling.get(&from) != Some(&after) {
            return;
        }
        self.take_in_all(from, records, Why::Refill, turn);
        if until < u64::MAX {
            self.refilling.insert(from, until);
            let token = self.refill_token;
            turn.send(from, Message::Refill { token, after: until });
            return;
        }
        self.refilling.remove(&from);
        if self.refilling.is_empty() {
            self.whole_after = Some(self.ordered);
            turn.arm(Timer::Refill, Span::ZERO);
        }
    }

    /// Whether no replica of `key` has rebuild pages outstanding.
    pub(super) fn is_whole(&self, key: &Key) -> bool {
        if self.refilling.is_empty() {
            return true;
        }
        let homes = self.config.layout.preference(key).homes;
        !homes.iter().any(|home| self.refilling.contains_key(home))
    }
}
