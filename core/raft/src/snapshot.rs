//! Chunked snapshot transfer (paper §7), with one chunk in flight at a time.

use super::disk::Write;
use super::entry::{Payload, Snapshot};
use super::entry_id::{EntryId, Index};
use super::message::{Body, Note};
use super::node::{Node, NodeTurn};
use super::progress::Stage;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Incoming {
    pub mark: EntryId,
    /// Bytes received.
    pub offset: u64,
}

impl<P: Payload> Node<P> {
    #[must_use]
    pub fn incoming(&self) -> Option<Incoming> {
        self.incoming
    }

    #[cold]
    pub(super) fn send_snapshot(&mut self, at: usize, turn: &mut NodeTurn<'_, P>) {
        let Some(snapshot) = self.snapshot.clone() else { return };
        let Some((node, progress)) = self.leading.progress.get_mut(at) else { return };
        // Chunks for an inactive follower would only pile up.
        if !progress.active {
            return;
        }
        let node = *node;
        turn.note(Note::SnapshotSent { to: node, mark: snapshot.mark, bytes: snapshot.bytes() });
        progress.stage = Stage::Snapshot { snapshot, offset: 0, since: turn.now };
        progress.catches_up = true;
        self.send_piece(node, turn);
    }

    /// Whether a follower still needs the entries after the snapshot that it was sent. Compacting
    /// them would force another snapshot, indefinitely under load. False once the follower is
    /// silent or the log exceeds the snapshot plus one in-flight window.
    #[cold]
    pub(super) fn is_log_needed(&self, now: Time) -> bool {
        let most = self.config.window_bytes + self.snapshot.as_ref().map_or(0, |it| it.bytes());
        // On a slow link, one chunk can delay heartbeats beyond an election timeout.
        let silence = self.config.election.1.scaled(1_000);
        self.log.bytes() <= most
            && self.leading.progress.iter().any(|(_, it)| {
                it.catches_up
                    && it.matched.0 + self.config.kept < self.applied.0
                    && it.heard_at.is_some_and(|at| now.since(at) <= silence)
            })
    }

    fn send_piece(&mut self, node: NodeId, turn: &mut NodeTurn<'_, P>) {
        let most = self.config.piece_bytes;
        let Some(progress) = self.progress_of(node) else { return };
        let Stage::Snapshot { snapshot, offset, .. } = &progress.stage else { return };
        let (mark, offset) = (snapshot.mark, *offset);
        let bytes = snapshot.bytes().saturating_sub(offset).min(most);
        let whole = (offset + bytes >= snapshot.bytes()).then(|| snapshot.clone());
        self.say(node, Body::InstallSnapshot { mark, offset, bytes, whole }, turn);
    }

    pub(super) fn nudge(&mut self, node: NodeId, turn: &mut NodeTurn<'_, P>) {
        let timeout = self.config.election.0;
        let now = turn.now;
        let Some(progress) = self.progress_of(node) else { return };
        if let Stage::Snapshot { since, .. } = &mut progress.stage
            && now.since(*since) >= timeout
        {
            *since = now;
            self.send_piece(node, turn);
        }
    }

    #[cold]
    pub(super) fn on_taken(
        &mut self,
        from: NodeId,
        index: Index,
        taken: u64,
        piece: u64,
        turn: &mut NodeTurn<'_, P>,
    ) {
        let now = turn.now;
        let Some(progress) = self.progress_of(from) else { return };
        progress.is_there(now);
        if let Stage::Snapshot { snapshot, offset, since } = &mut progress.stage
            && snapshot.mark.index == index
        {
            // Only the reply to the latest chunk counts. The offset may decrease if the follower
            // restarted.
            if piece == *offset && taken != *offset {
                *since = now;
                *offset = taken;
                self.send_piece(from, turn);
            }
        }
    }

    #[cold]
    pub(super) fn on_piece(
        &mut self,
        from: NodeId,
        mark: EntryId,
        offset: u64,
        bytes: u64,
        whole: Option<Rc<Snapshot<P>>>,
        turn: &mut NodeTurn<'_, P>,
    ) {
        if mark.index <= self.commit {
            self.incoming = None;
            self.acknowledge(from, self.commit, turn);
            return;
        }
        if self.log.holds(mark) {
            // The log already covers the snapshot; keep the entries after it.
            self.incoming = None;
            self.commit_to(mark.index, None, turn);
            self.acknowledge(from, mark.index, turn);
            return;
        }
        let have = self.incoming.filter(|incoming| incoming.mark == mark).map_or(0, |i| i.offset);
        if offset > have {
            // A chunk is missing: tell the leader where to resume.
            self.taken(from, mark, have, offset, turn);
            return;
        }
        let have = have.max(offset + bytes);
        match whole {
            Some(snapshot) if offset + bytes >= have => self.install(from, &snapshot, turn),
            _ => {
                self.incoming = Some(Incoming { mark, offset: have });
                self.taken(from, mark, have, offset, turn);
            }
        }
    }

    fn taken(
        &mut self,
        to: NodeId,
        of: EntryId,
        have: u64,
        piece: u64,
        turn: &mut NodeTurn<'_, P>,
    ) {
        self.say(to, Body::SnapshotTaken { index: of.index, offset: have, piece }, turn);
    }

    fn install(&mut self, from: NodeId, snapshot: &Rc<Snapshot<P>>, turn: &mut NodeTurn<'_, P>) {
        let mark = snapshot.mark;
        self.incoming = None;
        turn.note(Note::Installed { mark, digest: snapshot.digest() });
        self.log.restart(mark);
        self.disk.appends.clear();
        self.leading.stored = mark.index;
        self.memberships = [(mark.index, snapshot.members.clone())].into();
        self.note_members(turn);
        self.commit = mark.index;
        self.applied = mark.index;
        turn.note(Note::Committed { upto: mark.index, counted: None });
        self.snapshot = Some(snapshot.clone());
        self.installed = Some(snapshot.clone());
        let hard = self.hard_if_dirty();
        self.save(Write::Install(hard, snapshot.clone()));
        self.acknowledge(from, mark.index, turn);
    }
}
