//! Pauses the writes to a migrating shard shortly before its cutover, under `atomic-slot`.
//!
//! That strategy cuts over only when the target has every write, which may never happen while
//! clients keep writing. Once little is left to send, the source's leader therefore holds new
//! writes in memory, and keeps serving reads. After the cutover, it handles the held writes again
//! like new requests, and so rejects or forwards them.
//!
//! The pause affects only progress, not safety. A held write has been neither logged nor
//! acknowledged, so if the leader crashes, its client simply retries.
//!
//! A slow target must not block writes indefinitely, so pauses are limited and spaced out. For
//! example, if a pause begins at 1 s and the target does not catch up, writes resume at about
//! 1.2 s, and the next pause begins at 1.6 s at the earliest.
//!
//! The [crate documentation](crate) defines the terms.

use super::{KvHandler, RoutedRequest, Server};
use crate::configuration::ShardId;
use crate::system::machine::ProcessContext;
use crate::system::message::ShardEvent;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_raft::host::GroupId;

/// After this long, writes resume and the cutover is postponed.
const MAX_WRITE_PAUSE: Duration = Duration::millis(200);
/// Minimum time between the starts of two pauses.
const PAUSE_INTERVAL: Duration = Duration::millis(600);

impl KvHandler {
    /// Holds a write if its shard's writes are paused, and returns whether it did.
    pub(super) fn defer_if_paused(
        &mut self,
        routed: &RoutedRequest,
        ctx: &mut ProcessContext<'_>,
    ) -> bool {
        let RoutedRequest { group, shard, ref request, .. } = *routed;
        let since = self.writes_paused_since.get(&(group, shard));
        let is_paused = since.is_some_and(|since| ctx.now.since(*since) < MAX_WRITE_PAUSE);
        if !is_paused || request.operation.kind.is_read() {
            return false;
        }
        if !self.paused_writes.iter().any(|paused| paused.is_same_operation(routed)) {
            ctx.trace(ShardEvent::WritePaused { group, shard, key: request.operation.key.clone() });
            self.paused_writes.push(routed.clone());
        }
        true
    }

    /// Resumes the writes of pauses that have lasted too long. A pause is remembered until
    /// `PAUSE_INTERVAL` has passed, which keeps the next one from starting.
    pub(super) fn expire_pauses(server: &mut Server, now: Time) {
        server.handler.writes_paused_since.retain(|_, since| now.since(*since) < PAUSE_INTERVAL);
        let expired: Vec<(GroupId, ShardId)> = server
            .handler
            .writes_paused_since
            .iter()
            .filter(|(_, since)| now.since(**since) >= MAX_WRITE_PAUSE)
            .map(|(group_and_shard, _)| *group_and_shard)
            .collect();
        Self::resume_writes(server, |write| expired.contains(&(write.group, write.shard)));
    }

    /// Ends the group's pauses at once.
    pub(super) fn end_pauses(server: &mut Server, group: GroupId) {
        server.handler.writes_paused_since.retain(|(paused_group, _), _| *paused_group != group);
        Self::resume_writes(server, |write| write.group == group);
    }

    fn resume_writes(server: &mut Server, can_resume: impl Fn(&RoutedRequest) -> bool) {
        if server.handler.paused_writes.is_empty() {
            return;
        }
        let (resumed, paused): (Vec<RoutedRequest>, Vec<RoutedRequest>) =
            core::mem::take(&mut server.handler.paused_writes).into_iter().partition(can_resume);
        server.handler.paused_writes = paused;
        for write in resumed {
            write.retry(server);
        }
    }
}
