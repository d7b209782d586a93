//! Handles requests from workload clients.

use super::database::{Database, Out};
use super::machine::{Kept, Write};
use super::message::{Ask, Asked, End, Heard, Left, Met, Note, Said};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_isolation::{Answer, Busy, Failure, Filter, Statement, Step, TransactionId};

#[derive(Clone, Debug)]
pub(super) struct Served {
    /// Attempt ID and statement index.
    last: (u32, u32),
    pub(super) id: Option<TransactionId>,
    /// The first transaction since the last commit. Retries inherit its age.
    first_try: Option<TransactionId>,
}

impl Database {
    pub(super) fn serve(&mut self, from: NodeId, asked: &Asked, turn: Out<'_, '_>) {
        let Asked { client, turn: tried, step, ask } = asked;
        let who = (from, *client);
        let known = self.served.get(&who).map(|served| served.last);
        let late = |(last, _): (u32, u32)| (tried.wrapping_sub(last) as i32) < 0;
        if known.is_some_and(|last| late(last) || last.0 == *tried && last.1 >= *step) {
            // A duplicate, or part of an abandoned attempt.
            return;
        }
        if *step == 0 {
            // A new attempt aborts the client's previous transaction.
            if let Some(open) = self.served.get(&who).and_then(|served| served.id) {
                self.engine.abort(open);
                self.ended(open, false);
            }
            let id = self.engine.begin(self.level);
            let first = self.served.get(&who).and_then(|served| served.first_try).unwrap_or(id);
            self.engine.keep_age(id, first);
            self.askers.insert(id, *client);
            self.served
                .insert(who, Served { last: (*tried, 0), id: Some(id), first_try: Some(first) });
        }
        self.tick(turn);
        let Some(served) = self.served.get_mut(&who).filter(|it| it.last.0 == *tried) else {
            // This may be a duplicate of a commit that succeeded before the database reopened.
            let end = if matches!(ask, Ask::Commit(_)) { End::Unknown } else { End::Refused };
            return self.say(who, (*tried, *step), Said::Ended(end), turn);
        };
        served.last.1 = *step;
        let Some(id) = served.id else {
            return self.say(who, (*tried, *step), Said::Ended(End::Refused), turn);
        };
        let statement = match ask {
            Ask::Commit(_) => None,
            Ask::Least => Some(Statement::Read(Filter::All)),
            Ask::Scan(row, count) => {
                self.key(row).map(|key| Statement::Read(Filter::Range(key, *count)))
            }
            Ask::Insert(row, value) => self.key(row).map(|key| Statement::Insert(key, *value)),
            Ask::Read(row, false) => self.key(row).map(|key| Statement::Read(Filter::Key(key))),
            Ask::Read(row, true) => {
                self.key(row).map(|key| Statement::Lock(Filter::Key(key), Busy::Wait))
            }
            Ask::Write(row, change) => {
                self.key(row).map(|key| Statement::Update(Filter::Key(key), *change))
            }
        };
        let came = match (ask, statement) {
            (Ask::Commit(_), _) => self.engine.commit(id),
            (_, Some(statement)) => self.engine.execute(id, statement),
            // The row limit is reached.
            (_, None) => Step::Failed(Failure::Busy),
        };
        match (ask, came) {
            (Ask::Commit(by), Step::Done(Answer::Ended(true))) => {
                self.commit(who, id, *by, turn);
            }
            (_, came) => self.answer(who, id, came, turn),
        }
        self.go_on(turn);
    }

    /// Sends a statement's result, unless it is blocked.
    pub(super) fn answer(
        &mut self,
        who: (NodeId, u32),
        id: TransactionId,
        came: Step,
        turn: Out<'_, '_>,
    ) {
        let Some(served) = self.served.get_mut(&who) else { return };
        let at = served.last;
        let said = match came {
            Step::Waits(_) => return,
            Step::Done(Answer::Rows(rows)) => Said::Row(rows.iter().map(|(_, value)| *value).min()),
            Step::Done(Answer::Changed(_)) => Said::Done,
            Step::Done(Answer::Ended(_) | Answer::Marked) | Step::Failed(_) => {
                Said::Ended(End::Refused)
            }
        };
        let mut why = Met::default();
        if said == Said::Ended(End::Refused) {
            served.id = None;
            why = self.met(id).unwrap_or_default();
            self.engine.abort(id);
            self.ended(id, false);
        }
        self.reply(who.0, Heard { client: who.1, turn: at.0, step: at.1, said, why }, turn);
    }

    /// Logs the end of a transaction. The checker receives it with the next commit.
    fn ended(&mut self, id: TransactionId, is_kept: bool) {
        if let Some(story) = &mut self.story {
            story.accesses.extend(self.engine.accesses());
            story.ended.push((id, is_kept));
            story.tracked = self.engine.tracked_reads();
        }
    }

    /// Persists a committed transaction, then acknowledges it.
    fn commit(&mut self, who: (NodeId, u32), id: TransactionId, by: i64, turn: Out<'_, '_>) {
        let Some(served) = self.served.get_mut(&who) else { return };
        let at = served.last;
        (served.id, served.first_try) = (None, None);
        let written = self.engine.written(id);
        let kept = written.into_iter().map(|(key, value)| (self.name(key), value));
        let kept: Vec<_> = kept.collect();
        self.engine.collect();
        self.askers.extract_if(..self.engine.first_known(), |_, _| true).for_each(drop);
        self.ended(id, true);
        let story = self.story.as_mut().map(core::mem::take).unwrap_or_default();
        let note = Note::Kept(Rc::new(Left { rows: kept.clone(), by, story }));
        if self.early {
            turn.note(note);
            self.say(who, at, Said::Ended(End::Committed), turn);
            turn.save(Write::Rows(Kept(kept)));
            return;
        }
        if !kept.is_empty() || self.confirms {
            turn.save(Write::Rows(Kept(kept)));
        }
        turn.fence();
        turn.note(note);
        self.say(who, at, Said::Ended(End::Committed), turn);
    }

    fn say(&self, who: (NodeId, u32), at: (u32, u32), said: Said, turn: Out<'_, '_>) {
        let why = Met::default();
        self.reply(who.0, Heard { client: who.1, turn: at.0, step: at.1, said, why }, turn);
    }

    /// Waits for pending writes, so that no response depends on non-durable state.
    fn reply(&self, to: NodeId, heard: Heard, turn: Out<'_, '_>) {
        if !self.early {
            turn.fence();
        }
        turn.send(to, heard.into());
    }
}
