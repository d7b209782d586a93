//! Timeline view of a transfer, with one lane per participant. Times are relative to the transfer's
//! start.

use super::fact::BankFact;
use super::measure::Story;
use super::message::{End, What};
use super::tell;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{NodeId, NodeTable, Span, Time};

/// The status as known to the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum State {
    Open,
    Committed,
    Aborted,
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TransferFact {
    pub name: String,
    pub what: String,
    pub state: State,
    pub said: String,
    /// Time until the last participant finished, or until now.
    pub took: Span,
    pub decided: Option<Span>,
    pub lanes: Vec<LaneFact>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LaneFact {
    pub name: String,
    /// The interval in which locks were held; ends now if they still are.
    pub locked: Option<(Span, Span)>,
    /// When the branch was compensated, or else applied.
    pub done: Option<Span>,
    pub doubted: bool,
    pub said: String,
}

fn lane(story: &Story, node: NodeId, began: Time, now: Time, nodes: &NodeTable) -> LaneFact {
    let own = || story.steps.iter().filter(|step| step.2 == node);
    let at =
        |is: fn(&What) -> bool| own().rfind(|step| is(&step.3)).map(|step| step.0.since(began));
    let promised = at(|what| matches!(what, What::Prepared));
    let applied = at(|what| matches!(what, What::Applied(..)));
    let dropped = at(|what| matches!(what, What::Dropped));
    let undone = at(|what| matches!(what, What::Undone(..)));
    let doubted = at(|what| matches!(what, What::Doubted)).is_some();
    let refused = own().find_map(|step| match step.3 {
        What::Refused(why) => Some(why),
        _ => None,
    });
    let taken_over = at(|what| matches!(what, What::Leads(_)));
    let holder = own().rev().find_map(|step| match step.3 {
        What::Waits(holder) => Some(holder),
        _ => None,
    });
    let is_ordered = story.steps.iter().any(|step| matches!(step.3, What::Sequenced(_)));
    let until = applied.or(dropped).or(taken_over).unwrap_or_else(|| now.since(began));
    let locked = promised.map(|from| (from, until));
    let held = locked.map(|(from, until)| Span(until.0.saturating_sub(from.0)));
    let said = match (refused, held) {
        (Some(End::Conflict), _) => String::from("no: an account was locked, or had changed"),
        (Some(End::Short), _) => String::from("no: there was not enough money"),
        (Some(End::Missing), _) => String::from("no: it knew nothing of an account"),
        (Some(End::Moved), _) => String::from("no: an account had gone to another shard"),
        (Some(_), _) => String::from("no: it came too late"),
        (None, Some(Span::ZERO)) if applied.is_some() => String::from("done in its turn"),
        (None, Some(held)) if applied.is_some() => format!("yes; locked for {held}, then done"),
        (None, Some(held)) if dropped.is_some() => format!("yes; locked for {held}, then given up"),
        (None, Some(_)) if taken_over.is_some() => String::from("yes; a new leader found it ended"),
        (None, Some(held)) if doubted => format!("yes; in doubt, locked for {held} so far"),
        (None, Some(held)) => format!("yes; locked for {held} so far"),
        (None, None) if undone.is_some() => String::from("done, then undone"),
        (None, None) if applied.is_some() => String::from("done, without a lock"),
        (None, None) if is_ordered => String::from("ordered, and not run yet"),
        (None, None) => match holder {
            Some(holder) => format!("in line behind {}", tell::name(holder)),
            None => String::from("not asked yet"),
        },
    };
    LaneFact { name: nodes.name(node), locked, done: undone.or(applied), doubted, said }
}

impl TransferFact {
    #[must_use]
    pub fn of(story: &Story, shards: &[NodeId], now: Time, nodes: &NodeTable) -> Self {
        let began = story.steps.first().map_or(now, |step| step.0);
        let ended = story.steps.iter().find_map(|step| match step.3 {
            What::Heard(end, took) => Some((end, took)),
            _ => None,
        });
        let state = match ended {
            None => State::Open,
            Some((End::Committed, _)) => State::Committed,
            Some((End::Silent, _)) => State::Unknown,
            Some(_) => State::Aborted,
        };
        let said = match ended {
            None => String::from("on its way"),
            Some((End::Committed, took)) => format!("{} after {took}", tell::end(End::Committed)),
            Some((end, took)) => format!("{} (after {took})", tell::end(end)),
        };
        let decided = story.steps.iter().find(|step| matches!(step.3, What::Decided(_)));
        let lanes: Vec<LaneFact> =
            shards.iter().map(|shard| lane(story, *shard, began, now, nodes)).collect();
        let is_open = |lane: &LaneFact| {
            lane.locked.is_some_and(|(_, until)| until == now.since(began)) && lane.done.is_none()
        };
        let last = story.steps.last().map_or(now, |step| step.0);
        let end = if lanes.iter().any(is_open) || state == State::Open { now } else { last };
        Self {
            name: tell::name(story.transfer.txn),
            what: tell::legs(&story.transfer.legs),
            state,
            said,
            took: end.since(began),
            decided: decided.map(|step| step.0.since(began)),
            lanes,
        }
    }
}

impl BankFact {
    #[must_use]
    pub fn said(&self) -> String {
        let accounts = || self.shards.iter().flat_map(|shard| &shard.accounts);
        let locked = accounts().filter(|account| account.held.is_some()).count();
        let doubt = accounts().filter(|account| account.in_doubt).count();
        let seen = match self.seen - self.total {
            0 => String::new(),
            more if more > 0 => format!(" Whoever adds them up now finds {more} too much."),
            less => format!(" Whoever adds them up now misses {}.", -less),
        };
        let held = match (locked, doubt) {
            (0, _) => String::from("No account is locked."),
            (some, 0) => format!("Locked accounts: {some}."),
            (some, doubt) => format!("Locked accounts: {some}, of which {doubt} in doubt."),
        };
        match (&self.deadlock, self.stock) {
            (Some([one, other]), _) => format!("Deadlock: {one} and {other} wait for each other."),
            (_, Some((left, 0))) => {
                format!("Account 1 has {left} in all, as every shard knows.{seen}")
            }
            (_, Some((left, drift))) => {
                format!("Account 1 has {left} in all; a shard believes in {drift} more.{seen}")
            }
            (None, None) => format!("{held}{seen}"),
        }
    }

    /// Describes the last audit and returns whether it found the correct total.
    #[must_use]
    pub fn audited(&self) -> Option<(String, bool)> {
        let parts: Vec<String> = self.audit.iter().map(ToString::to_string).collect();
        let (sum, total) = (self.audit.iter().sum::<i64>(), self.total);
        let wrong = if sum == total { String::new() } else { format!(", not {total}") };
        let said = format!("The last audit found {} = {sum}{wrong}.", parts.join(" + "));
        (!parts.is_empty()).then_some((said, sum == total))
    }
}
