//! Sends a snapshot to a follower that needs entries which the leader has compacted (section 7 of
//! the paper). See the [crate's terms](crate#terms).
//!
//! A snapshot can be large, so it travels in chunks, and `SendWindow` decides how many are in
//! flight. The follower accepts them only in order, and answers each with the length of the prefix
//! that it has. On the last chunk it replaces its log by the snapshot, and acknowledges that as it
//! would an append. In the simulation a chunk carries only its size, and the whole snapshot is
//! attached to the last.
//!
//! Writes continue during a transfer. Suppose that a follower is receiving the snapshot at index
//! 100, and the leader compacts its log up to 200. The follower would then need a second snapshot,
//! and perhaps a third. The leader therefore keeps the entries after 100, as long as the follower
//! keeps responding and those entries are no larger than the snapshot plus
//! `Config::max_inflight_bytes`.

mod window;

use super::disk::Write;
use super::entry::{Payload, Snapshot};
use super::entry_id::{EntryId, Index};
use super::message::{Body, RaftEvent};
use super::node::{MembershipEntry, Node, NodeContext};
use super::progress::{Peer, Progress, ProgressState};
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};
pub use window::SendWindow;

/// How long a snapshot receiver may stay silent and still delay compaction, as a percentage of the
/// maximum election timeout.
const MAX_SILENCE_PERCENT: u32 = 1_000;

/// How much of a snapshot a follower has received. It is not persisted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IncomingSnapshot {
    pub last_included: EntryId,
    pub received_bytes: u64,
}

impl<P: Payload> Node<P> {
    #[must_use]
    pub fn incoming_snapshot(&self) -> Option<IncomingSnapshot> {
        self.incoming_snapshot
    }

    /// Begins a transfer to the peer at this position in `LeaderState::peers`.
    #[cold]
    pub(super) fn send_snapshot(&mut self, peer_index: usize, ctx: &mut NodeContext<'_, P>) {
        let Some(snapshot) = self.snapshot.clone() else { return };
        let Some(Peer { node, progress }) = self.leader_state.peers.get_mut(peer_index) else {
            return;
        };
        // The follower has not responded since the last quorum check, so chunks would pile up.
        if !progress.recently_active {
            return;
        }
        let node = *node;
        ctx.trace(RaftEvent::SnapshotSent {
            to: node,
            last_included: snapshot.last_included,
            bytes: snapshot.bytes(),
        });
        let window = Box::new(SendWindow::new(ctx.now));
        progress.state = ProgressState::Snapshot { snapshot, window };
        progress.snapshot_sent = true;
        self.send_snapshot_chunks(node, ctx);
    }

    /// Whether compaction should wait for a follower that was sent a snapshot and still needs the
    /// entries after it. Discarding them would force another snapshot, and under steady writes that
    /// could repeat forever.
    ///
    /// To bound the log, returns false once the follower has been silent for too long, or the log
    /// is larger than the snapshot plus `max_inflight_bytes`.
    #[cold]
    pub(super) fn is_log_needed_for_catch_up(&self, now: Time) -> bool {
        // Compaction keeps the last `retained_entries` applied entries, so only a follower that is
        // further behind than that would need another snapshot.
        self.log.bytes() <= self.max_catch_up_bytes()
            && self
                .snapshot_receivers(now)
                .any(|progress| progress.matched.0 + self.config.retained_entries < self.applied.0)
    }

    /// Lowers `base`, the last entry that a compaction would discard, so that snapshot receivers
    /// can continue from the log. A receiver that needs over `max_catch_up_bytes` is left behind.
    ///
    /// For example, if `base` is 200 and two receivers resume after 100 and 150, the result is 100.
    /// If the entries after 100 are too large, it is 150, and the first needs another snapshot.
    pub(super) fn retain_log_for_catch_up(&mut self, base: Index, now: Time) -> Index {
        // `snapshot_sent` marks the followers for which entries are kept. One that has moved past
        // `base` loses nothing by this compaction, so its mark is cleared.
        for Peer { progress, .. } in &mut self.leader_state.peers {
            progress.snapshot_sent &= progress.next <= base;
        }
        let can_retain_after = |index: &Index| {
            let bytes = self.log.iter_from(index.next()).map(|indexed| indexed.entry.bytes());
            *index >= self.log.base().index && bytes.sum::<u64>() <= self.max_catch_up_bytes()
        };
        let resume_points = self.snapshot_receivers(now).map(Progress::resume_index);
        let retained_base = resume_points.filter(can_retain_after).fold(base, Index::min);
        // A follower that is left behind loses its mark too, because it needs a new snapshot.
        for Peer { progress, .. } in &mut self.leader_state.peers {
            progress.snapshot_sent &= progress.resume_index() >= retained_base;
        }
        retained_base
    }

    /// Beyond this much log, a new snapshot is the cheaper way to catch up.
    fn max_catch_up_bytes(&self) -> u64 {
        self.config.max_inflight_bytes
            + self.snapshot.as_ref().map_or(0, |snapshot| snapshot.bytes())
    }

    /// The responsive followers that are receiving a snapshot or the entries after it.
    fn snapshot_receivers(&self, now: Time) -> impl Iterator<Item = &Progress<P>> {
        // Tolerate several election timeouts of silence: on a slow link, heartbeats can queue
        // behind one chunk for longer than a timeout.
        let max_silence = self.config.election_timeout.max.scaled(MAX_SILENCE_PERCENT);
        let followers = self.leader_state.peers.iter().map(|peer| &peer.progress);
        followers.filter(move |progress| {
            let is_responsive =
                progress.last_contact.is_some_and(|contact| now.since(contact) <= max_silence);
            progress.snapshot_sent && is_responsive
        })
    }

    /// Sends chunks until the window is full.
    fn send_snapshot_chunks(&mut self, node: NodeId, ctx: &mut NodeContext<'_, P>) {
        let config = self.config.clone();
        while let Some(progress) = self.progress_mut(node)
            && let ProgressState::Snapshot { snapshot, window } = &mut progress.state
            && let Some(chunk) = window.next_chunk(snapshot.bytes(), ctx.now, &config)
        {
            let body = Body::InstallSnapshot {
                last_included: snapshot.last_included,
                offset: chunk.start,
                bytes: chunk.end - chunk.start,
                snapshot: (chunk.end == snapshot.bytes()).then(|| snapshot.clone()),
            };
            self.send(node, body, ctx);
        }
    }

    /// Resends the chunks in flight if they have timed out. Called on a heartbeat reply, which
    /// shows that the follower is reachable.
    pub(super) fn retry_snapshot_chunk(&mut self, node: NodeId, ctx: &mut NodeContext<'_, P>) {
        let config = self.config.clone();
        let Some(progress) = self.progress_mut(node) else { return };
        if let ProgressState::Snapshot { window, .. } = &mut progress.state {
            window.check_timeout(ctx.now, &config);
            self.send_snapshot_chunks(node, ctx);
        }
    }

    /// Handles the reply to the chunk at `chunk_offset`. The follower has the first `received`
    /// bytes.
    #[cold]
    pub(super) fn on_snapshot_ack(
        &mut self,
        from: NodeId,
        snapshot_index: Index,
        received: u64,
        chunk_offset: u64,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let config = self.config.clone();
        let Some(progress) = self.progress_mut(from) else { return };
        progress.record_contact(ctx.now);
        if let ProgressState::Snapshot { snapshot, window } = &mut progress.state
            && snapshot.last_included.index == snapshot_index
        {
            window.on_ack(chunk_offset, received, ctx.now, &config);
            self.send_snapshot_chunks(from, ctx);
        }
    }

    /// Handles a chunk on the follower. `attached_snapshot` is present only in the last one.
    #[cold]
    pub(super) fn on_snapshot_chunk(
        &mut self,
        from: NodeId,
        last_included: EntryId,
        offset: u64,
        bytes: u64,
        attached_snapshot: Option<Rc<Snapshot<P>>>,
        ctx: &mut NodeContext<'_, P>,
    ) {
        // The snapshot is outdated, so tell the leader to continue from the log.
        if last_included.index <= self.commit {
            self.incoming_snapshot = None;
            self.acknowledge(from, self.commit, ctx);
            return;
        }
        if self.log.contains(last_included) {
            // The log already covers the snapshot; keep the entries after it.
            self.incoming_snapshot = None;
            // Only a leader, which counts a quorum, reports the membership that it counted in.
            let quorum_members = None;
            self.commit_to(last_included.index, quorum_members, ctx);
            self.acknowledge(from, last_included.index, ctx);
            return;
        }
        let received = self
            .incoming_snapshot
            .filter(|incoming| incoming.last_included == last_included)
            .map_or(0, |incoming| incoming.received_bytes);
        if offset > received {
            // A chunk is missing: tell the leader where to resume.
            self.send_snapshot_ack(from, last_included, received, offset, ctx);
            return;
        }
        // A duplicate chunk must not shorten the received prefix.
        let received = received.max(offset + bytes);
        // Only the last chunk carries the snapshot. No earlier chunk is missing, as checked above.
        match attached_snapshot {
            Some(snapshot) if offset + bytes >= received => {
                self.install_snapshot(from, &snapshot, ctx);
            }
            _ => {
                self.incoming_snapshot =
                    Some(IncomingSnapshot { last_included, received_bytes: received });
                self.send_snapshot_ack(from, last_included, received, offset, ctx);
            }
        }
    }

    fn send_snapshot_ack(
        &mut self,
        to: NodeId,
        last_included: EntryId,
        received: u64,
        chunk_offset: u64,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let ack = Body::SnapshotAck { index: last_included.index, offset: received, chunk_offset };
        self.send(to, ack, ctx);
    }

    /// Replaces the follower's log and membership by the snapshot, and acknowledges it once it is
    /// durable.
    fn install_snapshot(
        &mut self,
        from: NodeId,
        snapshot: &Rc<Snapshot<P>>,
        ctx: &mut NodeContext<'_, P>,
    ) {
        let last_included = snapshot.last_included;
        self.incoming_snapshot = None;
        ctx.trace(RaftEvent::SnapshotInstalled { last_included, digest: snapshot.digest() });
        self.log.reset(last_included);
        // In-flight disk appends refer to the log that was just discarded.
        self.write_state.inflight_appends.clear();
        self.durable_index = last_included.index;
        let members = snapshot.members.clone();
        self.memberships = [MembershipEntry { index: last_included.index, members }].into();
        self.trace_membership(ctx);
        // `applied` advances at once; the application later restores `unapplied_snapshot`.
        self.commit = last_included.index;
        self.applied = last_included.index;
        ctx.trace(RaftEvent::Committed { upto: last_included.index, quorum_members: None });
        self.snapshot = Some(snapshot.clone());
        self.unapplied_snapshot = Some(snapshot.clone());
        let hard_state = self.take_dirty_hard_state();
        self.queue_write(Write::Install(hard_state, snapshot.clone()));
        self.acknowledge(from, last_included.index, ctx);
    }
}
