//! Formats the lab's messages, timers and trace events.

use super::level;
use super::message::{Ask, Asked, Came, End, Heard, Outcome, Said, Tried, Trouble, Written};
use super::spec::NAMED_MAX;
use super::step::Step;
use super::{Message, Note, Request, Timer};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::number::many;
use shardlab_base::told::{Lane, Mark, Told};
use shardlab_base::{NodeId, NodeTable};
use shardlab_isolation::Change;
use shardlab_raft as raft;

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    match message {
        Message::Ask(asked) => {
            let Asked { client, ask, .. } = &**asked;
            let what = match ask {
                Ask::Read(row, false) => format!("read {row}"),
                Ask::Read(row, true) => format!("read {row} for update"),
                Ask::Write(row, Change::To(value)) => format!("write {row} = {value}"),
                Ask::Write(row, Change::By(more)) => format!("write {row} = {row} + {more}"),
                Ask::Scan(row, count) => format!("read {} from {row}", many(*count, "row")),
                Ask::Least => String::from("read the least value"),
                Ask::Insert(row, value) => format!("insert {row} = {value}"),
                Ask::Commit(_) => String::from("commit"),
            };
            format!("client {}: {what}", client + 1)
        }
        Message::Tell(heard) => {
            let Heard { client, said: answer, .. } = &**heard;
            format!("to client {}: {}", client + 1, said(*answer))
        }
        Message::Raft(message) => raft::tell::message(message),
        Message::Type(typed) => format!("{}: {}", typed.session, typed.step.text()),
        Message::Answered(session, _) => format!("to {session}: done"),
        Message::Elsewhere(Some(leader)) => format!("{} leads", nodes.name(*leader)),
        Message::Elsewhere(None) => String::from("nobody leads that I know of"),
    }
}

fn said(said: Said) -> String {
    match said {
        Said::Row(Some(value)) => value.to_string(),
        Said::Row(None) => String::from("no such row"),
        Said::Done => String::from("done"),
        Said::Ended(end) => ended(end).into(),
        Said::Elsewhere(_) => String::from("another machine leads"),
    }
}

fn ended(end: End) -> &'static str {
    match end {
        End::Committed => "committed",
        End::Refused => "refused",
        End::Silent => "no answer",
        End::Unknown => "unknown whether it is committed",
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Next(_) => "a client begins a transaction",
        Timer::Again(_) => "a client tries again",
        Timer::Timeout(_) => "a client has waited too long",
        Timer::Raft(timer) => raft::tell::timer(timer),
        Timer::Type => "a step was not answered",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Do(deed) => format!("{}: {}", deed.session, deed.step.text()),
    }
}

fn listed(rows: &[Written]) -> String {
    let row = |it: &Written| match it.value {
        Some(value) => format!("{} = {value}", it.row),
        None => format!("no {}", it.row),
    };
    rows.iter().map(row).collect::<Vec<_>>().join(", ")
}

#[must_use]
pub fn trouble(trouble: &Trouble) -> String {
    match trouble {
        Trouble::Updated(by) => format!("{by} has changed the row since the snapshot"),
        Trouble::Dependencies => {
            String::from("no order of the transactions would explain what all of them saw")
        }
        Trouble::Deadlock => String::from("it waited for whom waits for it"),
        Trouble::Exists => String::from("there is such a row"),
        Trouble::Locked(by) => format!("{by} holds the row, and it was not to wait"),
        Trouble::NoSavepoint => String::from("there is no such savepoint"),
        Trouble::Aborted => String::from("the transaction has failed before, and has to be ended"),
        Trouble::Nothing => String::from("it is in no transaction"),
        Trouble::Begun => String::from("it is in a transaction already"),
        Trouble::Full => String::from("there are too many names of rows"),
        Trouble::Level => String::from("there is no such level in this database"),
        Trouble::Wounded(by) => format!("{by} is older, and needed its lock"),
        Trouble::Died(by) => format!("{by} is older, so it may not wait for it"),
        Trouble::ReadOnly => String::from("the transaction is read-only"),
        Trouble::NoSnapshot => String::from("that snapshot is too old, or in the future"),
        Trouble::Timestamps => {
            String::from("a time needs \"timestamps hybrid\", a commit \"timestamps oracle\"")
        }
        Trouble::Gone => String::from("the database was off meanwhile: it has to connect anew"),
    }
}

/// A verb phrase that follows the session's name.
#[must_use]
pub fn came(outcome: &Outcome) -> String {
    match &outcome.came {
        Came::Begun => match outcome.begins {
            Some(level) => format!("begins, {}", level::name(level).1),
            None => String::from("begins"),
        },
        Came::Rows(rows) if rows.is_empty() => String::from("finds no row"),
        Came::Rows(rows) => {
            let rows = rows.iter().map(|row| format!("{} = {}", row.name, row.value));
            format!("reads {}", rows.collect::<Vec<_>>().join(", "))
        }
        Came::Changed(0) => String::from("changes no row"),
        Came::Changed(_) if outcome.wrote.len() <= 8 => {
            format!("writes {}", listed(&outcome.wrote))
        }
        Came::Changed(count) => format!("writes {}", many(*count, "row")),
        Came::Waits(other) => format!("waits for {other}, to {}", outcome.step.text()),
        Came::Failed(why) => match &outcome.met.text {
            Some(met) => format!("fails: {}; {met}", trouble(why)),
            None => format!("fails: {}", trouble(why)),
        },
        Came::Marked => match &outcome.step {
            Step::Savepoint(name) => format!("sets savepoint {name}"),
            Step::RollbackTo(name) => format!("goes back to savepoint {name}"),
            step => format!("does: {}", step.text()),
        },
        Came::Ended(true) => String::from("commits"),
        Came::Ended(false) if outcome.step == Step::Commit => {
            String::from("cannot commit: its transaction had failed")
        }
        Came::Ended(false) => String::from("takes back what it did"),
    }
}

fn kind(outcome: &Outcome) -> &'static str {
    match &outcome.came {
        Came::Begun => "began",
        Came::Rows(_) => "read",
        Came::Changed(_) => "wrote",
        Came::Waits(_) => "blocked",
        Came::Marked => "marked",
        Came::Failed(Trouble::Aborted) => "failed",
        Came::Failed(_) if outcome.ends => "aborted",
        Came::Failed(_) => "failed",
        Came::Ended(true) => "committed",
        Came::Ended(false) => "aborted",
    }
}

#[must_use]
pub fn note(note: &Note, nodes: &NodeTable) -> Told {
    match note {
        Note::Raft(note) => {
            let (lane, kind, text) = raft::tell::note(note, nodes);
            Told::new(lane, kind, text)
        }
        Note::Opened(rows) if rows.is_empty() => {
            Told::new(Lane::Wire, "opened", String::from("is open, without any row"))
        }
        Note::Opened(rows) if rows.len() > NAMED_MAX => {
            Told::new(Lane::Wire, "opened", format!("is open with {}", many(rows.len(), "row")))
        }
        Note::Opened(rows) => {
            Told::new(Lane::Wire, "opened", format!("is open with {}", listed(rows)))
        }
        Note::Did(outcome) => {
            let text = format!("{} {}", outcome.session, came(outcome));
            Told::new(Lane::Note, kind(outcome), text)
        }
        Note::Found(_, commit) => {
            let by = commit.told.as_ref().map_or("a client", |(outcome, _)| &outcome.session);
            Told::new(Lane::Wire, "found", format!("finds in its log what {by} has committed"))
        }
        Note::Kept(left) if left.rows.is_empty() => {
            Told::new(Lane::Wire, "kept", String::from("a client commits without a change"))
        }
        Note::Kept(left) => {
            let row = |(name, value): &(Arc<str>, Option<i64>)| match value {
                Some(value) => format!("{name} = {value}"),
                None => format!("no {name}"),
            };
            let rows = left.rows.iter().map(row).collect::<Vec<_>>().join(", ");
            Told::new(Lane::Wire, "kept", format!("a client commits {rows}"))
        }
        Note::TookBack(back) => {
            let rows = back.versions.iter().map(|(row, _)| &**row).collect::<Vec<_>>().join(", ");
            let text = format!("{} takes back its changes of {rows}", back.session);
            Told::new(Lane::Note, "undone", text)
        }
        Note::Tried(tried) => {
            let Tried { client, end, again, why, .. } = &**tried;
            let again = if *again { ", which tried again" } else { "" };
            let mut text = format!("client {}{again}: {}", client + 1, ended(*end));
            if let Some(why) = why.text.as_deref() {
                text.extend(["; ", why]);
            }
            Told::new(Lane::Operation, "tried", text)
        }
    }
}

/// The `when` keyword that an event triggers, and the node concerned.
#[must_use]
pub fn happening(note: &Note, node: NodeId) -> Option<(&'static str, NodeId)> {
    match note {
        Note::Raft(note) => raft::tell::happening(note).map(|word| (word, node)),
        Note::Opened(_) | Note::Kept(_) | Note::Tried(_) | Note::TookBack(_) | Note::Found(..) => {
            None
        }
        Note::Did(outcome) => match kind(outcome) {
            kind @ ("blocked" | "committed" | "aborted") => Some((kind, node)),
            _ => None,
        },
    }
}

/// Whether an event is marked on the timeline.
#[must_use]
pub fn mark(note: &Note) -> Mark {
    match note {
        Note::Raft(note) if raft::tell::happening(note).is_some() => Mark::Placed,
        Note::Opened(_)
        | Note::Kept(_)
        | Note::Tried(_)
        | Note::TookBack(_)
        | Note::Raft(_)
        | Note::Found(..) => Mark::Quiet,
        Note::Did(outcome) => match &outcome.came {
            Came::Waits(_) | Came::Failed(_) => Mark::Placed,
            Came::Begun | Came::Rows(_) | Came::Changed(_) | Came::Marked | Came::Ended(_) => {
                Mark::Quiet
            }
        },
    }
}
