//! Human-readable descriptions of messages, timers and trace events.

use super::message::{End, Leg, Purpose, Txn, What};
use super::moving::Place;
use super::snapshot::LATEST;
use super::{Message, Note, Request, Timer};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::told::{Lane, Mark, Told};
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft as raft;

#[must_use]
pub fn name(txn: Txn) -> String {
    let word = if txn.is_move() { "relocation" } else { "transfer" };
    format!("{word} {}.{}", txn.client % Txn::MOVERS + 1, txn.turn)
}

#[must_use]
pub fn audit_name(audit: Txn) -> String {
    format!("audit {}.{}", audit.client + 1, audit.turn)
}

/// Formats legs as, for example, `10 from 3 to 7`.
#[must_use]
pub fn legs(legs: &[Leg]) -> String {
    if let [Leg { account, place: Place::Leaves(_, to), .. }, ..] = *legs {
        return format!("account {} to n{}", account + 1, u32::from(to) + 1);
    }
    let names = |of: fn(&&Leg) -> bool| -> Vec<String> {
        legs.iter().filter(of).map(|leg| (leg.account + 1).to_string()).collect()
    };
    let amount: i64 = legs.iter().filter(|leg| leg.by > 0).map(|leg| leg.by).sum();
    let (from, to) = (names(|leg| leg.by < 0), names(|leg| leg.by > 0));
    match (from.is_empty(), to.is_empty()) {
        (false, false) => format!("{amount} from {} to {}", from.join(" and "), to.join(" and ")),
        (true, _) => format!("{amount} to {}", to.join(" and ")),
        (false, true) => {
            let taken: i64 = legs.iter().map(|leg| -leg.by).sum();
            format!("{taken} from {}", from.join(" and "))
        }
    }
}

#[must_use]
pub fn end(end: End) -> &'static str {
    match end {
        End::Committed => "committed",
        End::Conflict => "aborted, as an account was locked or had changed",
        End::Short => "aborted, as there is not enough money",
        End::Late => "aborted, as a shard was silent for too long",
        End::Silent => "no answer",
        End::Fallen => "aborted, as the coordinator has fallen since",
        End::Ahead => "aborted, as its timestamp is too far ahead to wait for",
        End::Missing => "aborted, as a shard knows nothing of an account",
        End::Moved => "aborted, as an account has gone to another shard",
    }
}

fn why(end: End) -> &'static str {
    match end {
        End::Committed => "yes",
        End::Conflict => "no, an account is locked or has changed",
        End::Short => "no, there is not enough money",
        End::Missing => "no, I know nothing of an account",
        End::Moved => "no, an account has gone to another shard",
        End::Late | End::Silent | End::Fallen | End::Ahead => "no, that comes too late",
    }
}

fn asked(own: &[Leg]) -> String {
    match *own {
        [Leg { account, place: Place::Arrives(_), by }] => {
            format!("can you take account {}, with {by}?", account + 1)
        }
        [leg] if leg.goes_to().is_some() => format!("can you give {}?", legs(own)),
        [Leg { account, place: Place::Leaves(..), .. }] => {
            format!("do you have account {}?", account + 1)
        }
        _ => format!("can you do {}?", legs(own)),
    }
}

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    let (txn, text) = match message {
        Message::Pay(transfer, _) => (transfer.txn, format!("move {}", legs(&transfer.legs))),
        Message::Answer(txn, how, _) => (*txn, String::from(end(*how))),
        Message::Prepare(work) => (work.txn, asked(&work.legs)),
        Message::Vote(txn, how) => (*txn, String::from(why(*how))),
        Message::Decide(txn, true, _) => (*txn, String::from("commit")),
        Message::Decide(txn, false, _) => (*txn, String::from("abort")),
        Message::Done(txn, true) => (*txn, String::from("done")),
        Message::Done(txn, false) => (*txn, String::from("too late, it was aborted")),
        Message::Doubt(txn) => (*txn, String::from("how did it end?")),
        Message::Stamp(txn, _) => (*txn, String::from("a timestamp, please")),
        Message::Stamped(txn, stamp, _) => (*txn, format!("timestamp {stamp}")),
        Message::Step(work) => (work.txn, format!("do {}", legs(&work.legs))),
        Message::Undo(work) => (work.txn, format!("undo {}", legs(&work.legs))),
        Message::Stepped((txn, _), how) => (*txn, String::from(why(*how))),
        Message::Recall(txn) => (*txn, String::from("have you promised your part?")),
        Message::Undone((txn, _)) => (*txn, String::from("undone")),
        Message::VoteAt(txn, how, stamp) => (*txn, format!("{}; timestamp {stamp}", why(*how))),
        Message::Leaves(txn, balance, _) => (*txn, format!("yes; it has {balance}")),
        Message::Elsewhere(txn, account, to) => {
            (*txn, format!("account {} has gone to n{}", account + 1, u32::from(*to) + 1))
        }
        Message::Read(it) if it.at == LATEST => (it.audit, String::from("what do you have?")),
        Message::Read(it) => (it.audit, format!("what did you have at timestamp {}?", it.at)),
        Message::Sum(it) if it.1.uncertain == 0 => (it.0.audit, it.1.sum.to_string()),
        Message::Sum(it) => (it.0.audit, format!("a commit at {} is uncertain", it.1.uncertain)),
        Message::TooOld(audit) => (*audit, String::from("that is too long ago")),
        Message::Cut(audit, _) => (*audit, String::from("its place in the order")),
        Message::Run(it) => {
            (it.transfer.txn, format!("number {} is {}", it.number, legs(&it.transfer.legs)))
        }
        Message::Covered(txn, true) => (*txn, String::from("there is enough money")),
        Message::Covered(txn, false) => (*txn, String::from("there is not enough money")),
        Message::Reread(txn) => (*txn, String::from("is there enough money?")),
        Message::Counters(it) => {
            return format!("I have paid out {}, and granted you {}", it.0.sold, it.1.given);
        }
        Message::Raft(message) => return raft::tell::message(message),
        Message::Leader(_) => return String::from("I lead my group now"),
    };
    let name = match message {
        Message::Stamp(_, Purpose::Read) | Message::Stamped(_, _, Purpose::Read) => audit_name(txn),
        Message::Read(_) | Message::Sum(_) | Message::TooOld(_) | Message::Cut(..) => {
            audit_name(txn)
        }
        _ => name(txn),
    };
    format!("{name}: {text}")
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Next(Txn::MOVERS..) => "a client begins a relocation",
        Timer::Next(_) => "a client begins a transfer",
        Timer::Again(_) => "a client tries again",
        Timer::Silent(_) => "a client waits no longer",
        Timer::Waited(_) => "the coordinator waits no longer",
        Timer::Doubt(_) => "a shard has heard no decision",
        Timer::Audit(_) => "an auditor waits no longer",
        Timer::Wake => "a lock was let go",
        Timer::Reconcile => "a shard tells the others its counters",
        Timer::Raft(timer) => raft::tell::timer(timer),
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Pay(all) => format!("move {}", legs(all)),
        Request::Audit => String::from("add up all accounts"),
        Request::Resolve(true) => String::from("commit all that is in doubt"),
        Request::Resolve(false) => String::from("abort all that is in doubt"),
    }
}

#[must_use]
pub fn note(note: &Note, nodes: &NodeTable) -> Told {
    let name = if note.is_of_transfer() { name(note.txn) } else { audit_name(note.txn) };
    let (lane, kind, text) = match &note.what {
        What::Wanted(transfer) => {
            (Lane::Wire, "wanted", format!("wants {name}: {}", legs(&transfer.legs)))
        }
        What::Prepared => (Lane::Wire, "prepared", format!("promises its part of {name}")),
        What::Refused(how) => (Lane::Wire, "refused", format!("{name}: {}", why(*how))),
        What::Doubted => {
            (Lane::Note, "in-doubt", format!("is in doubt about {name} and keeps its locks"))
        }
        What::Decided(true) => (Lane::Wire, "decided", format!("{name} is committed")),
        What::Decided(false) => (Lane::Wire, "gave-up", format!("{name} is aborted")),
        What::Applied(by, _) => {
            (Lane::Wire, "applied", format!("has done its part of {name}: {by:+}"))
        }
        What::Dropped => (Lane::Wire, "dropped", format!("gives up its part of {name}")),
        What::Undone(by, _) => (Lane::Note, "undone", format!("undoes its part of {name}: {by:+}")),
        What::ByHand(commit) => {
            let how = if *commit { "commits" } else { "aborts" };
            (Lane::Note, "by-hand", format!("an operator {how} {name} here"))
        }
        What::NoDoubt => (
            Lane::Note,
            "no-doubt",
            String::from("has nothing to resolve: no transfer holds a lock here"),
        ),
        What::Heard(how, took) => {
            (Lane::Operation, "heard", format!("{name}, after {took}: {}", end(*how)))
        }
        What::Auditing => (Lane::Wire, "auditing", format!("begins {name}")),
        What::Uncertain => {
            (Lane::Wire, "uncertain", format!("{name} meets an uncertain commit and reads again"))
        }
        What::Audited(it) => {
            (Lane::Operation, "audited", format!("{name}, after {}: {} in all", it.took, it.sum()))
        }
        What::Unaudited => (Lane::Operation, "unaudited", format!("{name} has failed")),
        What::Waits(holder) => {
            (Lane::Wire, "lock-wait", format!("{name} waits for {}", self::name(*holder)))
        }
        What::Sequenced(number) => (Lane::Wire, "sequenced", format!("{name} is number {number}")),
        What::Tallied(it) => {
            let text = format!(
                "has a share of {}, and knows of {} paid out",
                it.share,
                it.sold + it.heard
            );
            (Lane::Wire, "tallied", text)
        }
        What::Leads(it) => {
            let text = format!("leads the group of {} in term {}", nodes.name(it.group), it.term);
            (Lane::Note, "took-over", text)
        }
    };
    Told::new(lane, kind, text)
}

/// The `when` keyword that an event triggers, and the node it concerns.
#[must_use]
pub fn happening(note: &Note, node: NodeId) -> Option<(&'static str, NodeId)> {
    let word = match note.what {
        What::Prepared => "prepared",
        What::Doubted => "in-doubt",
        What::Decided(true) => "decided",
        What::Applied(..) => "applied",
        What::Undone(..) => "undone",
        What::Audited(_) => "audited",
        _ => return None,
    };
    Some((word, node))
}

#[must_use]
pub fn mark(note: &Note) -> Mark {
    match note.what {
        What::Doubted | What::Undone(..) | What::ByHand(_) => Mark::Placed,
        What::Leads(ref it) if it.term > 1 => Mark::Placed,
        What::NoDoubt => Mark::Refused,
        _ => Mark::Quiet,
    }
}
