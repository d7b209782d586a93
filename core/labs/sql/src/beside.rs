//! Replays transactional statements on the single-node reference database, one session per client.

use super::law::Laws;
use super::message::{Came, Outcome};
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_sql::gateway::SCATTERS;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{Control, Modes, Statement};
use shardlab_sql::shard::LOST;
use shardlab_sql::{Dialect, Progress};

/// Whether a statement commits or prepares a transaction, or ends a prepared one.
fn commits(statement: &Statement) -> bool {
    matches!(
        statement,
        Statement::Control(Control::Commit | Control::Prepare(_) | Control::Finish(..))
    )
}

fn statement(text: &str) -> Option<Statement> {
    parse(text, Dialect::Postgres).ok()?.pop().map(|(statement, _)| statement)
}

impl Laws {
    /// The client's session ID. Session 0 is reserved for non-transactional statements.
    fn session(&mut self, person: &Rc<str>) -> u32 {
        let at = self.people.iter().position(|known| known == person).unwrap_or_else(|| {
            self.people.push(person.clone());
            self.people.len() - 1
        });
        at as u32 + 1
    }

    /// Executes a statement, then resumes any sessions that it unblocked.
    fn does(&mut self, session: u32, statement: &Statement) {
        if let Progress::Done(answer) = self.one.start(session, statement) {
            self.answers.insert(session, answer);
        }
        self.drain();
    }

    fn drain(&mut self) {
        while let Some((session, answer)) = self.one.go_on() {
            self.answers.insert(session, answer);
        }
    }

    /// Replays a statement as the gateway starts it. Commit points wait for `on_statement_end`.
    pub(super) fn begins(&mut self, person: &Rc<str>, text: &str, alone: bool) {
        let session = self.session(person);
        let Some(statement) = statement(text).filter(|it| !commits(it)) else { return };
        self.answers.remove(&session);
        if alone {
            self.does(session, &Statement::Control(Control::Begin(Modes::default())));
            self.answers.remove(&session);
        }
        self.does(session, &statement);
    }

    /// Checks a completed statement and describes the mismatch, if any.
    pub(super) fn ends(&mut self, outcome: &Outcome) -> Option<String> {
        let Outcome { person, text, came, within, .. } = outcome;
        let session = self.session(person);
        let commit = Statement::Control(Control::Commit);
        let ends = statement(text).filter(commits);
        let failed = match came {
            Came::Open(_) | Came::Part(..) => return None,
            Came::Silent(_) => true,
            Came::Refused(problem) => {
                problem.message == LOST || problem.message == SCATTERS || problem.is_stop()
            }
            Came::Done(_) => false,
        };
        if failed {
            self.abort(person, ends.is_some() || *within == Some(true));
            return None;
        }
        if let Some(ends) = &ends {
            self.does(session, ends);
        }
        let wrong = match self.answers.remove(&session) {
            Some(answer) => self.compare(text, came, answer),
            None => Some(String::from("an answer, though another transaction was in its way")),
        };
        if *within == Some(true) {
            self.does(session, &commit);
            self.answers.remove(&session);
        }
        wrong
    }

    /// Fails a client's transaction, and optionally ends its block.
    pub(super) fn abort(&mut self, person: &Rc<str>, ends_block: bool) {
        let session = self.session(person);
        self.answers.remove(&session);
        self.one.spoil(session, ends_block);
        self.drain();
    }

    /// Aborts all transactions except those of the `committed` clients.
    pub(super) fn restart(&mut self, committed: &[Rc<str>]) {
        for at in 0..self.people.len() {
            if !committed.contains(&self.people[at]) {
                self.one.spoil(at as u32 + 1, true);
            }
        }
        self.drain();
    }
}
