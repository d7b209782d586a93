//! Formats messages, timers and trace events.

mod locks;

use super::app::Happened;
use super::configuration::{CONTROLLER, Configuration, Reason, ShardId};
use super::controller::{Order, Refusal, Which};
use super::message::{Message, Note, Request, Timer};
use super::region::apart::Ground;
use super::region::plan::{Cause, Opinion, spread_words};
use super::store::{Adoption, Snapshot};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::{Number, many};
use shardlab_base::told::{Lane, Mark, Told};
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::Role;
use shardlab_raft::host::{GroupId, Label};
use shardlab_runtime::client::tell::outcome_text;
use shardlab_runtime::client::{Op, Outcome, Verb};

#[must_use]
pub fn group(id: GroupId) -> String {
    if id == CONTROLLER { String::from("the controller") } else { format!("g{}", id.0) }
}

#[must_use]
pub fn reason(of: &Configuration, nodes: &NodeTable) -> String {
    match of.reason {
        Reason::Split(old, new, cause) => {
            let first = of.regions.as_ref().and_then(|it| it.stretch(new));
            let at = first.map_or_else(String::new, |(key, _)| format!(" at {key}"));
            format!("s{} is cut{at}, s{} begins there{}", old.0, new.0, causes(cause))
        }
        Reason::Merge(left, gone) => format!("s{} is joined to s{}", gone.0, left.0),
        Reason::Relieve(shard, to, seen) => {
            format!("s{} goes to {}: {}", shard.0, group(to), spread_words(&seen))
        }
        Reason::Level(shard, to, sizes) => {
            let [most, least] = sizes.map(|it| shardlab_base::number::Number::bytes(it).shown());
            format!(
                "s{} goes to {}, which has {least}, from a group with {most}",
                shard.0,
                group(to)
            )
        }
        Reason::Gather(shard, to) => {
            format!("s{} goes to {}, to be joined with its neighbour", shard.0, group(to))
        }
        Reason::Replace(id, [from, to], seen) => {
            format!(
                "a replica of {} goes from {} to {}: {}",
                group(id),
                nodes.name(from),
                nodes.name(to),
                ground(&seen)
            )
        }
        Reason::Drain(node, true) => format!("{} is drained of its replicas", nodes.name(node)),
        Reason::Drain(node, false) => format!("{} may have replicas again", nodes.name(node)),
        Reason::Founded => String::from("the first one"),
        Reason::Join(id) => format!("{} joins", group(id)),
        Reason::Ready(id) => format!("{} is ready for its share", group(id)),
        Reason::Leave(id) => format!("{} leaves", group(id)),
        Reason::Move(shard, to) => format!("s{} is laid on {}", shard.0, group(to)),
        Reason::Cancel(shard, back) => format!("s{} stays with {}", shard.0, group(back)),
        Reason::Pause(shard) => format!("the copy of s{} is to stand still", shard.0),
        Reason::Resume(shard) => format!("the copy of s{} is to go on", shard.0),
        Reason::Throttle(limit) => limits(limit),
        Reason::NewDisk(node, _) => format!("{} came back with an empty disk", nodes.name(node)),
    }
}

fn ground(ground: &Ground) -> String {
    match ground {
        Ground::Load(seen) => {
            format!("the busiest machine bears {}, the mean is {}", seen.most, seen.mean)
        }
        Ground::Away => String::from("its machine does not answer"),
        Ground::Near => String::from("it is too near to another one"),
        Ground::Drained => String::from("its machine is drained"),
    }
}

fn causes(cause: Cause) -> String {
    match cause {
        Cause::Wanted => String::new(),
        Cause::Size(bytes) => format!(", as it has {}", Number::bytes(bytes).shown()),
        Cause::Load(load) => format!(", as it bears {load} operations a second"),
    }
}

#[must_use]
pub fn opinion(opinion: &Opinion) -> String {
    match opinion {
        Opinion::Uncut(shard, why) => {
            format!("s{} is busy, and is not cut: {}", shard.0, why.words())
        }
        Opinion::Apart(why) => format!("small neighbours are not joined: {}", why.words()),
        Opinion::Machines(true) => {
            String::from("nothing moves: no machine bears much more than the others")
        }
        Opinion::Machines(false) => String::from(
            "a machine bears more than the others, and no move of a leader or a replica helps",
        ),
        Opinion::Crowded(id) => format!(
            "a replica of {} stays on a machine that is drained: no other machine can take it",
            group(*id)
        ),
        Opinion::Even => String::from("nothing moves: no group bears much more than the others"),
        Opinion::Useless => String::from(
            "nothing moves: one group bears more than others, and no move would change that",
        ),
    }
}

fn limits(limit: Option<u64>) -> String {
    match limit {
        Some(limit) => {
            format!("copies take at most {}/s from each machine", Number::bytes(limit).shown())
        }
        None => String::from("copies take what they get"),
    }
}

fn op(op: &Op) -> String {
    let value = op.value.as_ref().filter(|_| op.verb != Verb::Delete);
    let value = value.map_or_else(String::new, |value| format!(" {}", value.shown()));
    format!("{} {}{value}", op.verb.word(), op.key.text())
}

fn content(piece: &super::copy::Piece) -> String {
    match (piece.keys_in_it(), piece.items.len() as u64) {
        _ if piece.clients.is_some() => String::from("a part of what it knows of its clients"),
        (keys, all) if keys == all => many(keys, "key"),
        (keys, all) => format!("{all} versions of {}", many(keys, "key")),
    }
}

fn snapshot(read: &Snapshot) -> String {
    match &read.outcome {
        Outcome::Refused => {
            format!("too old, versions before {} were collected", read.horizon.span())
        }
        outcome => outcome_text(outcome),
    }
}

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    let kind = message.kind();
    match message {
        Message::Groups(envelope) => self::message(&Message::Label(Label::of(envelope, 0)), nodes),
        Message::Label(label) => {
            let mut groups: Vec<String> = Vec::new();
            for id in label.groups() {
                let name = group(*id);
                if !groups.contains(&name) {
                    groups.push(name);
                }
            }
            match groups.is_empty() {
                true => String::from("alive"),
                false => format!("{kind}: {}", groups.join(" ")),
            }
        }
        Message::Call(id, call) => match call.at {
            Some(at) => format!("{}: {} as of {}", group(*id), op(&call.what), at.span()),
            None => format!("{}: {}", group(*id), locks::call(call)),
        },
        Message::Forward(it) => {
            format!("{}, for {}: {}", group(it.group), nodes.name(it.client), locks::call(&it.call))
        }
        Message::Answer { outcome, .. } => outcome_text(outcome),
        Message::Stepped(it) => locks::fate(it),
        Message::Locked(_, key) => format!("{} is locked by another write", key.text()),
        Message::NotLeader { group: id, leader, .. } | Message::Elsewhere { group: id, leader } => {
            match leader {
                Some(leader) => format!("{} leads {}", nodes.name(*leader), group(*id)),
                None => format!("I do not lead {}", group(*id)),
            }
        }
        Message::NotServed { number, .. } => {
            format!("that shard is not served here by configuration {number}")
        }
        Message::Ask { after, .. } => format!("is there anything behind configuration {after}?"),
        Message::Order(_, order) => ordered(order),
        Message::Configurations(list) => match list.last() {
            Some(last) => configured(last, nodes),
            None => String::from("nothing new"),
        },
        Message::Piece(it) if it.doubled => {
            let keys = it.items.iter().map(|item| item.key.text().into());
            let keys: Vec<String> = keys.collect();
            format!(
                "{} was written in s{}, {} is to have it, too",
                keys.join(" "),
                it.shard.0,
                group(it.to)
            )
        }
        Message::Piece(it) if it.only_asks() => format!("how far is your copy of s{}?", it.shard.0),
        Message::Piece(it) => {
            format!("s{} for {}: {}, {} B", it.shard.0, group(it.to), content(it), it.bytes())
        }
        Message::Copied { shard, mark, .. } => match &mark.cursor {
            Some(key) => format!("the copy of s{} is at {}", shard.0, key.text()),
            None => format!("the copy of s{} has version {}", shard.0, mark.upto),
        },
        Message::Doubled { shard, version, .. } => {
            format!("version {version} of s{} is on our disks, too", shard.0)
        }
        Message::Fetch { shard, key, .. } => format!("{} of s{} is wanted", key.text(), shard.0),
        Message::Recall { shard, number, .. } => {
            format!("the move of s{} by configuration {number} is cancelled", shard.0)
        }
        Message::Forgone { shard, number, .. } => {
            format!("we never take s{} by configuration {number}", shard.0)
        }
        Message::Weigh(_) => String::from("how large and how busy are your shards?"),
        Message::Idle => String::from("I lead no group"),
        Message::Lead(id, _) => format!("let another replica lead {}", group(*id)),
        Message::Spare(id) => format!("does {} still need my replica?", group(*id)),
        Message::Retire(id, _) => format!("{} does not need your replica", group(*id)),
        Message::Weighed(report) => {
            let load: u64 = report.shards.iter().filter_map(|it| Some(it.load?.0)).sum();
            format!("{} bears {load} operations a second", group(report.group))
        }
        Message::Taken { shard, number, .. } => {
            format!("s{} of configuration {number} is on our disks", shard.0)
        }
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Groups(_) => "a group has something to do",
        Timer::Work => "a leader has something to propose",
        Timer::Poll => "ask for a new configuration",
        Timer::Pace => "copies may go on",
        Timer::Again => "send again what was refused",
        Timer::Next => "the next operation",
        Timer::Timeout(_) => "no answer yet",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Do(it) => op(it),
        Request::Pair(it) => format!("{} and {}", op(&it[0]), op(&it[1])),
        Request::Past(it, ago) => format!("{} as it was {ago} ago", op(it)),
        Request::Work(Some(_)) => String::from("work"),
        Request::Work(None) => String::from("stop working"),
        Request::Order(_, order) => ordered(order),
    }
}

fn ordered(order: &Order) -> String {
    match order {
        Order::Join { .. } => String::from("let a group join"),
        Order::Ready(id) => format!("{} is ready", group(*id)),
        Order::Leave(_) => String::from("let a group leave"),
        Order::Cancel(shard) => format!("cancel the move of s{}", shard.0),
        Order::Pause(shard) => format!("let the copy of s{} stand still", shard.0),
        Order::Resume(shard) => format!("let the copy of s{} go on", shard.0),
        Order::Throttle(limit) => limits(*limit),
        Order::Drain(_, true) => String::from("drain a machine"),
        Order::Drain(_, false) => String::from("let a machine have replicas again"),
        Order::NewDisk(..) => String::from("my disk was emptied"),
        Order::Split(key, _) => format!("cut a region at {key}"),
        Order::If(_, order) => ordered(order),
        Order::Of(key, order) => match &**order {
            Order::Cancel(_) => format!("cancel the move of the region of {key}"),
            Order::Pause(_) => format!("let the copy of the region of {key} stand still"),
            Order::Resume(_) => format!("let the copy of the region of {key} go on"),
            other => ordered(other),
        },
        Order::Lay(key, to) => format!("lay the region of {key} on {}", group(*to)),
        Order::Merge(key) => format!("join the region of {key} to the one before it"),
        Order::Relieve(shard, to, _) | Order::Level(shard, to, _) | Order::Gather(shard, to) => {
            format!("let s{} go to {}", shard.0, group(*to))
        }
        Order::Replace(id, ..) => format!("move a replica of {}", group(*id)),
        Order::Move(shard, to) => format!("lay s{} on {}", shard.0, group(*to)),
    }
}

fn shards(list: impl Iterator<Item = ShardId>) -> String {
    let names: Vec<String> = list.map(|shard| format!("s{}", shard.0)).collect();
    names.join(" ")
}

fn configured(next: &Configuration, nodes: &NodeTable) -> String {
    format!("configuration {}: {}", next.number, reason(next, nodes))
}

fn adopted(id: GroupId, it: &Adoption) -> String {
    let mut text = format!("{} goes by configuration {}", group(id), it.configuration.number);
    if !it.given.is_empty() {
        text += &format!(", gives away {}", shards(it.given.iter().map(|(shard, _)| *shard)));
    }
    if !it.awaited.is_empty() {
        text += &format!(", awaits {}", shards(it.awaited.iter().map(|(shard, _)| *shard)));
    }
    text
}

#[must_use]
pub fn note(note: &Note, nodes: &NodeTable) -> Told {
    let (lane, kind, text) = match note {
        Note::Became { group: id, role, term } => {
            let lane = if *role == Role::Leader { Lane::Note } else { Lane::Wire };
            let does = match role {
                Role::Leader => "leads",
                Role::Candidate => "stands for election in",
                Role::PreCandidate => "asks whether it would win",
                Role::Follower => "follows in",
            };
            (lane, role.word(), format!("{does} {}, term {}", group(*id), term.0))
        }
        Note::TurnedAway { group: id, shard, .. } => {
            (Lane::Wire, "turned-away", format!("{} does not serve s{}", group(*id), shard.0))
        }
        Note::Held { group: id, shard, key } => {
            let text =
                format!("{} asks the old owner of s{} for {}", group(*id), shard.0, key.text());
            (Lane::Wire, "held", text)
        }
        Note::Paused { shard, key, .. } => {
            let text =
                format!("the write of {} waits until s{} has changed hands", key.text(), shard.0);
            (Lane::Wire, "paused", text)
        }
        Note::Sent(it) => (
            Lane::Note,
            "shard-sent",
            format!("{} sends s{} to {}", group(it.from), it.shard.0, group(it.to)),
        ),
        Note::Hands(it) => {
            let ((step, seen), name) = (&**it, |node| nodes.name(node));
            let text = format!(
                "{} is to be led by {}, not {}: {}",
                group(step.region),
                name(step.to),
                name(step.from),
                ground(seen)
            );
            (Lane::Note, "hands-over", text)
        }
        Note::Forwarded { shard, key, to } => {
            let text = match to {
                Some(to) => format!("passes the call for {} on to {}", key.text(), group(*to)),
                None => format!("the call for {} waits until s{} is here", key.text(), shard.0),
            };
            (Lane::Wire, "forwarded", text)
        }
        Note::Ahead(by) => (
            Lane::Note,
            "refused",
            format!("refuses to read a moment that is {by} ahead of its clock"),
        ),
        Note::Retired(id) => {
            (Lane::Note, "retired", format!("deletes its replica of {}", group(*id)))
        }
        Note::Left(opinions) => {
            let all: Vec<String> = opinions.iter().map(opinion).collect();
            (Lane::Note, "left-as-is", all.join("; "))
        }
        Note::Applied { group: id, what, .. } => applied(*id, what, nodes),
    };
    Told::new(lane, kind, text)
}

fn shape(it: &Adoption) -> Option<(&'static str, String)> {
    match it.configuration.reason {
        Reason::Split(old, new, _) if it.started.contains(&new) => {
            Some(("region-cut", format!("s{} becomes s{} and s{}", old.0, old.0, new.0)))
        }
        Reason::Merge(left, gone) if it.stopped.contains(&gone) => {
            Some(("region-joined", format!("s{} and s{} become s{}", left.0, gone.0, left.0)))
        }
        _ => None,
    }
}

fn applied(id: GroupId, what: &Happened, nodes: &NodeTable) -> (Lane, &'static str, String) {
    match what {
        Happened::Nothing => (Lane::Wire, "applied", format!("{}: nothing to do", group(id))),
        Happened::Configured(next) => (Lane::Note, "configured", configured(next, nodes)),
        Happened::Refused(order, why) => {
            let why = match (&**order, why) {
                (Order::Leave(Which::Home(_)), Refusal::NoMember) => {
                    "that machine has no group of its own. Name a group (leave g1), or drain the machine"
                }
                _ => why.words(),
            };
            let text = format!("does not do \"{}\": {why}", ordered(order));
            (Lane::Note, "refused", text)
        }
        Happened::Founded(_) => (Lane::Note, "founded", format!("{} begins", group(id))),
        Happened::Done { shard, again: true, .. } => {
            let text = format!("{}: that was done before in s{}", group(id), shard.0);
            (Lane::Wire, "applied", text)
        }
        Happened::Done { shard, outcome, .. } => {
            let text = format!("{}, s{}: {}", group(id), shard.0, outcome_text(outcome));
            (Lane::Wire, "applied", text)
        }
        Happened::Read(it) => {
            let (lane, at) = (
                if it.outcome == Outcome::Refused { Lane::Note } else { Lane::Wire },
                it.at.span(),
            );
            (
                lane,
                "applied",
                format!("{}, s{} as of {at}: {}", group(id), it.shard.0, snapshot(it)),
            )
        }
        Happened::Stepped(it) => locks::applied(&group(id), it),
        Happened::Locked(lock) => (
            Lane::Wire,
            "locked",
            format!("{}: a call meets the lock on {}", group(id), lock.key.text()),
        ),
        Happened::Collected(horizon, count) => {
            let (versions, horizon) = (many(*count, "old version"), horizon.span());
            (Lane::Wire, "collected", format!("{} collects {versions} up to {horizon}", group(id)))
        }
        Happened::NotServed(shard) => {
            (Lane::Wire, "turned-away", format!("{} does not serve s{}", group(id), shard.0))
        }
        Happened::Adopted(it) => match shape(it) {
            Some((word, text)) => (Lane::Note, word, format!("{}: {text}", group(id))),
            None => (Lane::Note, "adopted", adopted(id, it)),
        },
        Happened::Installed(it) => {
            let text = format!("{} has s{} now", group(id), it.piece.shard.0);
            (Lane::Note, "shard-installed", text)
        }
        Happened::Copied(it) => {
            let text = format!("{} copies s{}: {}", group(id), it.shard.0, content(it));
            (Lane::Wire, "copied", text)
        }
        Happened::Differs(it) => {
            let (shard, from) = (it.shard.0, group(it.from));
            let text = format!(
                "{}: the copy of s{shard} is not what {from} has, and begins again",
                group(id)
            );
            (Lane::Note, "copy-differs", text)
        }
        Happened::Forgone(shard, number) => {
            let text = format!("{} never takes s{} by configuration {number}", group(id), shard.0);
            (Lane::Wire, "forgone", text)
        }
        Happened::Kept(shard, ..) => {
            (Lane::Note, "move-cancelled", format!("{} keeps s{}", group(id), shard.0))
        }
        Happened::Released(it, _) => {
            (Lane::Note, "shard-deleted", format!("{} deletes s{}", group(id), it.shard.0))
        }
    }
}

/// The `when` keyword that an event triggers, and its node.
#[must_use]
pub fn happening(note: &Note, node: NodeId) -> Option<(&'static str, NodeId)> {
    let word = match note {
        Note::Became { role: Role::Leader, .. } => "leader",
        Note::Sent(_) => "shard-sent",
        Note::Applied { what, .. } => match what {
            Happened::Configured(_) => "configured",
            Happened::Adopted(it) => shape(it).map_or("adopted", |(word, _)| word),
            Happened::Installed(..) => "shard-installed",
            Happened::Released(..) => "shard-deleted",
            Happened::Kept(..) => "move-cancelled",
            Happened::Differs(_) => "copy-differs",
            Happened::Stepped(it) => locks::happening(it)?,
            _ => return None,
        },
        Note::Became { .. }
        | Note::TurnedAway { .. }
        | Note::Held { .. }
        | Note::Left(_)
        | Note::Hands(_)
        | Note::Retired(_)
        | Note::Ahead(_)
        | Note::Forwarded { .. }
        | Note::Paused { .. } => return None,
    };
    Some((word, node))
}

/// The event's timeline marker.
#[must_use]
pub fn mark(note: &Note) -> Mark {
    match note {
        Note::Applied { what: Happened::Configured(_) | Happened::Differs(_), .. } => Mark::Plain,
        Note::Applied { what: Happened::Refused(..), .. } => Mark::Refused,
        Note::Sent(_) | Note::Hands(_) => Mark::Plain,
        _ => Mark::Quiet,
    }
}
