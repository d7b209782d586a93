//! Formats the lab's messages, timers and trace events.

use super::message::{Came, Outcome};
use super::{Message, Note, Request, Timer};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::number::{Number, many};
use shardlab_base::told::{Lane, Mark, Told};
use shardlab_base::{NodeId, NodeTable};
use shardlab_sql::shard::{Answer, Request as Wanted};

const LONG: usize = 90;

/// Truncates long text at a word boundary, unless that would drop more than a third.
#[must_use]
pub fn short(text: &str) -> String {
    let plain: Vec<&str> = text.split_whitespace().collect();
    let plain = plain.join(" ");
    match plain.char_indices().nth(LONG) {
        Some((at, _)) => {
            let gap = plain.as_bytes()[..=at].iter().rposition(|it| *it == b' ');
            format!("{}…", &plain[..gap.filter(|gap| gap * 3 >= at * 2).unwrap_or(at)])
        }
        None => plain,
    }
}

fn wanted(wanted: &Wanted) -> String {
    match wanted {
        Wanted::Define(table) => format!("there is a table {}", table.name),
        Wanted::Forget(table) => format!("forget table {table}"),
        Wanted::Run(..) if wanted.rows() == 0 => String::from("which rows do you have?"),
        Wanted::Run(..) => format!("which rows fit these {}?", many(wanted.rows(), "row")),
        Wanted::Find(table, _, keys) => {
            format!("does {table} have {}?", many(keys.len(), "such key"))
        }
        Wanted::Change(table, gone, come) => {
            let (gone, come) = (many(gone.len(), "row"), many(come.len(), "row"));
            format!("{table}: {gone} out, {come} in")
        }
        Wanted::Within(scene, request) => {
            format!("transaction {}: {}", scene.transaction, self::wanted(request))
        }
        Wanted::Prepare(number, changes) if changes.is_empty() => {
            format!("transaction {number}: roll back")
        }
        Wanted::Prepare(number, _) => format!("transaction {number}: can it be committed?"),
        Wanted::Commit(number, ..) => format!("transaction {number}: commit"),
    }
}

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    match message {
        Message::Ask(asked) => wanted(&asked.wanted),
        Message::Tell(told) => match &*told.answer {
            Answer::Done => String::from("done"),
            Answer::Rows(_) | Answer::Groups(_) => {
                let read = many(told.work, "row");
                format!("{}, from {read} that were read", many(told.answer.rows(), "row"))
            }
            Answer::Failed(problem) => problem.message.clone(),
        },
        Message::Read(work) => format!("read {}", many(work.rows, "row")),
        Message::Stop(_) => String::from("another replica has answered"),
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Timeout(_) => "a statement was to be answered by now",
        Timer::Again(_) => "ask silent shards again",
        Timer::Hedge(_) => "ask another replica, too",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Run(deed, _) => format!("{}: {}", deed.person, short(&deed.text)),
    }
}

/// Formats node indexes as `n1 and n3`.
#[must_use]
pub fn names(shards: &[u32]) -> String {
    let names: Vec<String> = shards.iter().map(|shard| format!("n{}", shard + 1)).collect();
    match names.as_slice() {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => names.join(""),
    }
}

fn be(shards: &[u32]) -> &'static str {
    if shards.len() == 1 { "is" } else { "are" }
}

#[must_use]
pub fn came(outcome: &Outcome) -> String {
    let Outcome { came, cost, .. } = outcome;
    match came {
        Came::Done(reply) if reply.columns.is_empty() => reply.done.clone(),
        Came::Done(reply) => {
            let rows = many(reply.rows.len(), "row");
            match cost.shards.len() {
                0 => rows,
                some => format!("{rows} from {some} of {}", many(cost.all, "shard")),
            }
        }
        Came::Part(reply, silent) => {
            let rows = many(reply.rows.len(), "row");
            format!("{rows}, but {} {} silent: their rows are missing", names(silent), be(silent))
        }
        Came::Refused(problem) => problem.message.clone(),
        Came::Silent(shards) if shards.is_empty() => {
            String::from("no answer, as it had to wait for others")
        }
        Came::Silent(shards) => {
            format!("no answer, as {} {} silent", names(shards), be(shards))
        }
        Came::Open(shards) => {
            format!("still open, as {} {} silent: it goes on", names(shards), be(shards))
        }
    }
}

fn listed(people: &[Rc<str>]) -> String {
    people.join(" and ")
}

#[must_use]
pub fn note(note: &Note, _: &NodeTable) -> Told {
    match note {
        Note::Began(person, text) | Note::Within(person, text, ..) => {
            Told::new(Lane::Wire, "began", format!("begins for {person}: {}", short(text)))
        }
        Note::Ended(outcome) => {
            let kind = match outcome.came {
                Came::Done(_) | Came::Part(..) => "answered",
                Came::Refused(_) => "refused",
                Came::Silent(_) | Came::Open(_) => "unanswered",
            };
            let Outcome { person, text, took, .. } = &**outcome;
            let text = format!("{person}, after {took}: {} ({})", came(outcome), short(text));
            Told::new(Lane::Operation, kind, text)
        }
        Note::Waits(person, text, whom) if whom.is_empty() => {
            let text = format!("{person} waits for another transaction: {}", short(text));
            Told::new(Lane::Operation, "waits", text)
        }
        Note::Waits(person, text, whom) => {
            let whom = listed(whom);
            let text = format!("{person} waits for the transaction of {whom}: {}", short(text));
            Told::new(Lane::Operation, "waits", text)
        }
        Note::Aborted { person, .. } => {
            let text =
                format!("aborts the transaction of {person}: one of its statements never ran");
            Told::new(Lane::Operation, "gone", text)
        }
        Note::Back(people) if people.is_empty() => {
            Told::new(Lane::Operation, "gone", String::from("all open transactions are gone"))
        }
        Note::Back(people) => {
            let text = format!("open transactions are gone, but {} will commit", listed(people));
            Told::new(Lane::Operation, "gone", text)
        }
    }
}

/// The `when` keyword that an event triggers, and the node concerned.
#[must_use]
pub fn happening(note: &Note, node: NodeId) -> Option<(&'static str, NodeId)> {
    match note {
        Note::Began(..)
        | Note::Within(..)
        | Note::Waits(..)
        | Note::Back(_)
        | Note::Aborted { .. } => None,
        Note::Ended(outcome) => match outcome.came {
            Came::Done(_) | Came::Part(..) => Some(("answered", node)),
            Came::Refused(_) => None,
            Came::Silent(_) | Came::Open(_) => Some(("unanswered", node)),
        },
    }
}

/// Whether an event is marked on the timeline.
#[must_use]
pub fn mark(note: &Note) -> Mark {
    match note {
        Note::Ended(outcome) => match outcome.came {
            Came::Done(_) => Mark::Quiet,
            Came::Refused(_) | Came::Silent(_) | Came::Open(_) | Came::Part(..) => Mark::Placed,
        },
        Note::Began(..) | Note::Within(..) => Mark::Quiet,
        Note::Waits(..) | Note::Back(_) | Note::Aborted { .. } => Mark::Placed,
    }
}

#[must_use]
pub fn bytes(count: u64) -> String {
    Number::bytes(count).shown().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_statement_is_cut_between_words_where_there_are_any() {
        assert_eq!(short(&"abcdef ".repeat(20)), "abcdef ".repeat(12) + "abcdef…");
        assert_eq!(short(&"abcdefg ".repeat(20)), "abcdefg ".repeat(10) + "abcdefg…");
        assert_eq!(short(&format!("a {}", "é".repeat(99))), format!("a {}…", "é".repeat(88)));
    }
}
