//! Log replication, commitment (paper §5.3, §5.4.2) and check-quorum on the leader.

use super::bug::Bug;
use super::disk::Write;
use super::entry::{Entry, Payload, What};
use super::entry_id::{EntryId, Index};
use super::membership::ReplicaId;
use super::message::{Body, Note, Refusal, Timer};
use super::node::{LeaderState, Node, NodeTurn, Role};
use super::progress::{Progress, Stage};
use super::quorum::{self, Tally};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};

impl<P: Payload> Node<P> {
    pub(super) fn begin_reign(&mut self, turn: &mut NodeTurn<'_, P>) {
        let next = self.log.last().index.next();
        let stored = self.leading.stored;
        let uncommitted = self.log.from(self.commit.next()).map(|(_, entry)| entry.bytes()).sum();
        self.leading = LeaderState { start: next, uncommitted, ..LeaderState::default() };
        // With no append in flight, the whole log is durable.
        self.leading.stored = match self.disk.appends.is_empty() {
            true => self.log.last().index,
            false => stored,
        };
        self.reach_out(next);
        turn.arm(Timer::Heartbeat, self.config.heartbeat);
        if self.config.check_quorum {
            turn.arm(Timer::Quorum, self.config.election.0);
        }
    }

    /// Makes the progress list match the membership. New peers are probed from `next`.
    pub(super) fn reach_out(&mut self, next: Index) {
        let members = self.members().clone();
        self.leading.progress.retain(|(node, _)| members.contains(*node));
        for node in members.everybody().filter(|node| *node != self.id) {
            if let Err(place) = self.leading.progress.binary_search_by_key(&node, |(id, _)| *id) {
                let mut progress = Progress::new(members.replica_of(node), next);
                progress.active = true;
                self.leading.progress.insert(place, (node, progress));
            }
        }
    }

    pub(super) fn progress_of(&mut self, node: NodeId) -> Option<&mut Progress<P>> {
        self.leading.progress.iter_mut().find(|(id, _)| *id == node).map(|(_, progress)| progress)
    }

    /// Appends and replicates all of `commands`, or none. Returns the id of the last entry.
    ///
    /// # Errors
    ///
    /// Fails if the node is not the leader, is transferring leadership, or exceeds
    /// `max_uncommitted_bytes`.
    pub fn propose(
        &mut self,
        commands: Vec<P::Command>,
        turn: &mut NodeTurn<'_, P>,
    ) -> Result<EntryId, Refusal> {
        self.must_lead()?;
        if self.leading.transfer.is_some() {
            return Err(Refusal::Transferring);
        }
        if self.leading.uncommitted > self.config.uncommitted_bytes {
            return Err(Refusal::Full);
        }
        self.append_own(commands.into_iter().map(What::Command).collect(), turn);
        self.finish(turn);
        Ok(self.log.last())
    }

    pub(super) fn append_own(&mut self, whats: Vec<What<P>>, turn: &mut NodeTurn<'_, P>) {
        let term = self.term;
        let prev = self.log.last();
        let after = prev.index;
        let entries: Rc<[Entry<P>]> =
            whats.into_iter().map(|what| Entry::new(term, what)).collect();
        self.leading.uncommitted += entries.iter().map(Entry::bytes).sum::<u64>();
        self.take_entries(&entries);
        if self.members_since() > after {
            self.note_members(turn);
            self.reach_out(after.next());
            // The new quorum may already confirm pending reads.
            self.confirm(turn);
        }
        turn.note(Note::Appended { after, entries: entries.clone() });
        self.leading.slice = Some((after.next(), entries.clone()));
        // Replicate in parallel with the local write (dissertation §10.2.1).
        self.send_all(turn);
        let hard = self.hard_if_dirty();
        let number = self.save(Write::Append { hard, prev, entries });
        let last = self.log.last();
        if self.makes(Bug::AckUnsynced) {
            self.leading.stored = last.index;
            self.advance(turn);
        } else {
            self.disk.appends.push_back((number, last));
        }
    }

    pub(super) fn send_all(&mut self, turn: &mut NodeTurn<'_, P>) {
        for at in 0..self.leading.progress.len() {
            self.send_more(at, turn);
        }
    }

    pub(super) fn send_to(&mut self, node: NodeId, turn: &mut NodeTurn<'_, P>) {
        if let Ok(at) = self.leading.progress.binary_search_by_key(&node, |(id, _)| *id) {
            self.send_more(at, turn);
        }
    }

    /// Sends missing entries until flow control pauses the peer.
    fn send_more(&mut self, at: usize, turn: &mut NodeTurn<'_, P>) {
        let last = self.log.last().index;
        loop {
            let Some((node, progress)) = self.leading.progress.get(at) else { return };
            let (node, next) = (*node, progress.next);
            if progress.is_full(self.config.window, self.config.window_bytes) || next > last {
                return;
            }
            let Some(term) = self.log.term(next.before()).filter(|_| next > self.log.base().index)
            else {
                self.send_snapshot(at, turn);
                return;
            };
            let entries = self.slice(next);
            let prev = EntryId::new(next.before(), term);
            let upto = Index(prev.index.0 + entries.len() as u64);
            let bytes = entries.iter().map(Entry::bytes).sum();
            let commit = self.commit;
            let progress = &mut self.leading.progress[at].1;
            let acked = prev.index <= progress.matched;
            progress.sent(upto, bytes);
            progress.told = progress.told.max(commit.min(upto));
            self.say(node, Body::Append { prev, entries, commit, acked }, turn);
        }
    }

    /// The next batch to send. Followers at the same index share one allocation.
    fn slice(&mut self, from: Index) -> Rc<[Entry<P>]> {
        let last = self.log.last().index;
        if let Some((start, entries)) = &self.leading.slice
            && *start == from
            && from.0 + entries.len() as u64 == last.0 + 1
            && (entries.len() == 1
                || entries.iter().map(Entry::bytes).sum::<u64>() <= self.config.append_bytes)
        {
            return entries.clone();
        }
        let entries = self.log.slice(from, self.config.append_bytes);
        self.leading.slice = Some((from, entries.clone()));
        entries
    }

    pub(super) fn beat(&mut self, turn: &mut NodeTurn<'_, P>) {
        self.leading.round += 1;
        let round = self.leading.round;
        self.leading.rounds.push_back((round, turn.now));
        while self.leading.rounds.len() > ROUNDS_MAX {
            self.leading.rounds.pop_front();
        }
        self.say_beat(round, turn);
        self.confirm(turn);
    }

    pub(super) fn say_beat(&mut self, round: u64, turn: &mut NodeTurn<'_, P>) {
        for at in 0..self.leading.progress.len() {
            let commit = self.commit_of(at);
            let (node, progress) = &mut self.leading.progress[at];
            progress.told = progress.told.max(commit.index);
            let node = *node;
            let stamp = self.vouches(at);
            self.say(node, Body::Heartbeat { commit, round, stamp }, turn);
        }
    }

    /// The last committed entry that the peer has acknowledged, or the zero id if it is compacted.
    fn commit_of(&self, at: usize) -> EntryId {
        let matched = self.leading.progress.get(at).map_or(Index(0), |(_, it)| it.matched);
        let index = self.commit.min(matched);
        self.log.term(index).map_or(EntryId::default(), |term| EntryId::new(index, term))
    }

    /// The last time leadership was confirmed, if the peer has all committed entries; otherwise
    /// zero.
    fn vouches(&self, at: usize) -> Time {
        let holds = self.leading.progress.get(at).is_some_and(|(_, p)| p.matched >= self.commit);
        let led_at = self.leading.led_at.filter(|_| holds && self.has_committed_own());
        led_at.unwrap_or(Time::ZERO)
    }

    pub(super) fn on_beat(&mut self, turn: &mut NodeTurn<'_, P>) {
        if self.role == Role::Leader {
            turn.arm(Timer::Heartbeat, self.config.heartbeat);
            self.beat(turn);
            self.tend_returned(turn);
            self.tend_wanted(turn);
        }
    }

    pub(super) fn on_appended(&mut self, from: NodeId, upto: Index, turn: &mut NodeTurn<'_, P>) {
        let last = self.log.last().index;
        if self.role != Role::Leader || upto > last {
            return;
        }
        let timeout = self.config.election.0;
        let Some(progress) = self.progress_of(from) else { return };
        progress.is_there(turn.now);
        let news = progress.took(upto);
        progress.run(last, turn.now, timeout);
        if news {
            self.advance(turn);
        }
        self.tend_wanted(turn);
        if self.role == Role::Leader {
            self.send_to(from, turn);
            self.tell_commit_to(from, turn);
            self.hand_over(from, turn);
        }
    }

    #[cold]
    pub(super) fn on_rejected(
        &mut self,
        from: NodeId,
        prev: Index,
        hint: EntryId,
        acked: bool,
        turn: &mut NodeTurn<'_, P>,
    ) {
        if self.role != Role::Leader {
            return;
        }
        if acked {
            self.found_out(from, turn);
            return;
        }
        // Skip local entries with terms above the hint's, which cannot match.
        let agreed = self.log.last_not_after(hint.index, hint.term);
        let Some(progress) = self.progress_of(from) else { return };
        progress.is_there(turn.now);
        if progress.refused(prev, agreed.index) {
            self.send_to(from, turn);
        }
    }

    pub(super) fn on_alive(
        &mut self,
        from: NodeId,
        replica: ReplicaId,
        round: u64,
        turn: &mut NodeTurn<'_, P>,
    ) {
        if self.role != Role::Leader {
            return;
        }
        self.meet_replica(from, replica, round, turn);
        if self.progress_of(from).is_none_or(|progress| progress.replica != replica) {
            return;
        }
        let (window, bytes) = (self.config.window, self.config.window_bytes);
        let last = self.log.last().index;
        let Some(progress) = self.progress_of(from) else { return };
        progress.is_there(turn.now);
        progress.heard(window, bytes, last);
        if round <= progress.round && self.makes(Bug::ReusedRead) {
            self.confirm_by_name(from, round, turn);
        }
        // Ignore replies to rounds that have not started. `ReusedRead` uses client ids as rounds
        // and cannot tell.
        let begun = round <= self.leading.round || self.makes(Bug::ReusedRead);
        let Some(progress) = self.progress_of(from) else { return };
        // Common case: nothing to send.
        let has_all = progress.matched >= last && matches!(progress.stage, Stage::Replicate);
        if begun && round > progress.round {
            progress.round = round;
            self.confirm(turn);
        }
        if has_all {
            return;
        }
        self.nudge(from, turn);
        self.send_to(from, turn);
        self.feel(from, turn);
        self.remind(from, turn);
    }

    /// Sends an empty append at the end of the log; a rejection reveals lost appends.
    fn feel(&mut self, node: NodeId, turn: &mut NodeTurn<'_, P>) {
        let last = self.log.last();
        let commit = self.commit;
        let Some(progress) = self.progress_of(node) else { return };
        let careful = !progress.forgot && !matches!(progress.stage, Stage::Snapshot { .. });
        if careful && progress.next > last.index && progress.matched < last.index {
            let entries: Rc<[Entry<P>]> = Rc::new([]);
            self.say(node, Body::Append { prev: last, entries, commit, acked: false }, turn);
        }
    }

    /// The highest index that is durable on a quorum.
    fn held(&self) -> Index {
        let members = self.members();
        let leading = &self.leading;
        let matched = |node: NodeId| {
            if node == self.id {
                return leading.stored.0;
            }
            let known = leading.progress.iter().find(|(id, _)| *id == node);
            known
                .filter(|(node, progress)| self.relies_on(*node, progress))
                .map_or(0, |(_, progress)| progress.matched.0)
        };
        if self.makes(Bug::LearnerCounts) {
            return self.held_with_learners(matched);
        }
        quorum::joint_reached(&members.voters, &members.outgoing, matched)
    }

    /// Implements `Bug::LearnerCounts`.
    #[cold]
    fn held_with_learners(&self, matched: impl Fn(NodeId) -> u64) -> Index {
        let members = self.members();
        let mut numbers: Vec<u64> = members.everybody().map(matched).collect();
        numbers.sort_by(|one, two| two.cmp(one));
        let needed = quorum::majority(members.voters.len());
        Index(numbers.get(needed.saturating_sub(1)).copied().unwrap_or(0))
    }

    /// Commits the quorum index if its entry is from the current term.
    pub(super) fn advance(&mut self, turn: &mut NodeTurn<'_, P>) {
        let held = self.held();
        let own = self.log.term(held) == Some(self.term) || self.makes(Bug::CommitOldTerms);
        if held <= self.commit || !own {
            return;
        }
        let freed: u64 = self
            .log
            .from(self.commit.next())
            .take_while(|(index, _)| *index <= held)
            .map(|(_, entry)| entry.bytes())
            .sum();
        self.leading.uncommitted = self.leading.uncommitted.saturating_sub(freed);
        self.commit_to(held, Some(self.members().clone()), turn);
        self.tell_commit(turn);
        self.release_early_reads(turn);
        self.end_change(turn);
    }

    /// Sends the commit index to peers that lack it, without waiting for the next heartbeat.
    fn tell_commit(&mut self, turn: &mut NodeTurn<'_, P>) {
        for at in 0..self.leading.progress.len() {
            self.tell_commit_at(at, turn);
        }
    }

    /// For a follower whose acknowledgement arrived after the commit.
    fn tell_commit_to(&mut self, node: NodeId, turn: &mut NodeTurn<'_, P>) {
        if let Ok(at) = self.leading.progress.binary_search_by_key(&node, |(id, _)| *id) {
            self.tell_commit_at(at, turn);
        }
    }

    fn tell_commit_at(&mut self, at: usize, turn: &mut NodeTurn<'_, P>) {
        let commit = self.commit_of(at);
        let Some((node, progress)) = self.leading.progress.get_mut(at) else { return };
        if commit.index > progress.told && !matches!(progress.stage, Stage::Snapshot { .. }) {
            progress.told = commit.index;
            let node = *node;
            let stamp = self.vouches(at);
            self.say(node, Body::Heartbeat { commit, round: 0, stamp }, turn);
        }
    }

    /// Steps down unless a quorum was active since the last check.
    pub(super) fn on_quorum(&mut self, turn: &mut NodeTurn<'_, P>) {
        if self.role != Role::Leader {
            return;
        }
        let progress = &self.leading.progress;
        let heard = |node: NodeId| {
            let known = progress.iter().find(|(id, _)| *id == node);
            let heard = known
                .is_some_and(|(node, progress)| progress.active && self.relies_on(*node, progress));
            Some(node == self.id || heard)
        };
        if self.tally(heard) != Tally::Won {
            turn.note(Note::QuorumLost { term: self.term });
            self.become_follower(self.term, None, turn);
            return;
        }
        for (_, progress) in &mut self.leading.progress {
            progress.active = false;
        }
        turn.arm(Timer::Quorum, self.config.election.0);
    }
}

const ROUNDS_MAX: usize = 64;
