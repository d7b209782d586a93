//! Warnings about a finished run: statements without effect, and commands that were rejected or
//! never completed.
//!
//! Statically detectable cases are reported by `scenario::no_effect`. These depend on run state,
//! such as whether a message was in flight or a leader existed.

use super::Session;
use super::name::split;
use super::number::Reading;
use crate::lab::Wish;
use crate::scenario::check::{leader_of, names_of};
use crate::scenario::replicas::mistaken;
use crate::scenario::{Claim, Command, Diagnostic, Expected, Statement, When};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};
use shardlab_sim::Meddling;

const REMARKS_MAX: usize = 100;

/// An administrative command to one cluster. `goal` is `None` if its target node does not exist.
struct Ordered<'s> {
    statement: &'s Statement,
    party: usize,
    wish: Option<Wish>,
}

impl Session {
    /// Empty until the run has ended.
    #[must_use]
    pub fn remarks(&self) -> Vec<Diagnostic> {
        let mut found = Vec::new();
        if self.is_complete() {
            self.idle(&mut found);
            self.refused(&mut found);
            self.waiting(&mut found);
            self.shares(&mut found);
        }
        found
    }

    /// One-based line on which a source span starts.
    fn line_of(&self, (start, _): (u32, u32)) -> u32 {
        let before = self.text.bytes().take(start as usize);
        before.filter(|byte| *byte == b'\n').count() as u32 + 1
    }

    /// Warns when percentages and plain numbers are confused: `failed < 100%` means fewer than one
    /// operation.
    fn shares(&self, found: &mut Vec<Diagnostic>) {
        let source = self.source(self.timeline.front());
        for expectation in &self.script.scenario.expectations {
            let Claim::Measure { metric, expected, .. } = &expectation.claim else { continue };
            let mut parts = expectation.text.split([' ', '.']).rev();
            let is_share = |word: &str| word.ends_with('%') || word.ends_with("ppm");
            let bound = match expected {
                Expected::Metric(_) => continue,
                Expected::Number(bound) | Expected::Range(_, bound) => *bound,
            };
            let number = source.number(metric);
            if !parts.any(is_share) {
                // A share of 200% or more is almost certainly a missing `%`.
                if number.is_some_and(|it| it.unit == Reading::Share) && bound >= 2_000_000 {
                    let (word, bound) = (&metric.word, bound / 1_000_000);
                    let message =
                        format!("{word} is a share: {bound} means {bound}00%. Write {bound}%.");
                    remark(found, (expectation.span, self.line_of(expectation.span)), message);
                }
                continue;
            }
            let what = match number.map(|number| number.unit) {
                Some(Reading::Count) => "a count",
                Some(Reading::Bytes) => "a number of bytes",
                Some(Reading::Rate) => "a rate",
                Some(Reading::Share | Reading::Ratio | Reading::Time) | None => continue,
            };
            let word = &metric.word;
            let message = format!(
                "{word} is {what} and no share: 100% means 1 here. Write a number without %."
            );
            remark(found, (expectation.span, self.line_of(expectation.span)), message);
        }
    }

    /// Warns about statements that never had an effect. Nemesis faults are grouped by kind.
    fn idle(&self, found: &mut Vec<Diagnostic>) {
        let statements = &self.script.scenario.statements;
        let nemeses = self.nemeses();
        let tally = self.timeline.front().tally(&self.script);
        // (line, keyword, executions, no-ops, representative statement)
        let mut kinds: Vec<(u32, &'static str, u32, u32, &Statement)> = Vec::new();
        for (statement, (times, idle)) in statements.iter().zip(tally) {
            let drawn = nemeses.contains(&statement.line);
            let Some(word) = word(&statement.what, drawn) else { continue };
            let same = kinds
                .iter_mut()
                .find(|(line, other, ..)| (*line, *other) == (statement.line, word));
            match same {
                Some((_, _, all, in_vain, _)) => (*all, *in_vain) = (*all + times, *in_vain + idle),
                None => kinds.push((statement.line, word, times, idle, statement)),
            }
        }
        for (line, word, times, idle, statement) in kinds {
            let is_told = mistaken(&self.script.scenario, statement).is_some();
            if times == 0 || idle < times || is_told {
                continue;
            }
            let drawn = nemeses.contains(&line);
            let why = why(&statement.what, drawn);
            let message = match drawn {
                true => format!("\"{word}\" changed nothing in this run: {why}."),
                false => format!("This changed nothing: {why}."),
            };
            say(found, statement, message);
        }
    }

    fn nemeses(&self) -> Vec<u32> {
        let all = self.script.scenario.statements.iter();
        all.filter(|it| matches!(it.what, Command::Nemesis(_))).map(|it| it.line).collect()
    }

    /// A rejection carries no source line. Attributes it to the command of the last second whose
    /// names it quotes, or else to the latest command.
    fn refused(&self, found: &mut Vec<Diagnostic>) {
        let refusals = self.timeline.refusals();
        if refusals.is_empty() {
            return;
        }
        // Rejections of nemesis commands are expected and not the author's error.
        let drawn = self.nemeses();
        let by_hand = |ordered: &&Ordered<'_>| !drawn.contains(&ordered.statement.line);
        let orders = self.orders();
        for refusal in refusals {
            let event = refusal.seq.and_then(|seq| self.timeline.trace().get(seq));
            let node = event.and_then(|event| self.timeline.front().nodes.get(event.node));
            let given = |ordered: &&Ordered<'_>| {
                node.is_none_or(|node| node.cluster == ordered.party)
                    && self.last_time(ordered.statement, refusal.at).is_some()
            };
            let quoted = refusal.text.split('"').nth(1).unwrap_or_default();
            let last = orders.iter().filter(given).max_by_key(|Ordered { statement, .. }| {
                let at = self.last_time(statement, refusal.at);
                let is_fresh = at.is_some_and(|at| refusal.at.since(at) < Span::seconds(1));
                let said = self.text.get(statement.span.0 as usize..statement.span.1 as usize);
                let words = said.filter(|_| is_fresh).unwrap_or_default().split_whitespace();
                let names = words.filter(|word| word.ends_with(|it: char| it.is_ascii_digit()));
                (names.filter(|word| quoted.split(' ').any(|it| it == *word)).count(), at)
            });
            // Drop the node name, since several nodes may reject the same command.
            let why = refusal.text.split_once(' ').map_or("", |(_, why)| why);
            let is_told = |line: u32| {
                found
                    .iter()
                    .any(|it| it.line == line && !why.is_empty() && it.message.contains(why))
            };
            if let Some(ordered) = last.filter(by_hand)
                && !is_told(ordered.statement.line)
            {
                say(found, ordered.statement, format!("It was refused: {}.", refusal.text));
            }
        }
    }

    /// Warns about commands still pending at the end of the run.
    fn waiting(&self, found: &mut Vec<Diagnostic>) {
        let run = self.timeline.front();
        let orders = self.orders();
        let told: Vec<u32> = found.iter().map(|remark| remark.line).collect();
        for (at, ordered) in orders.iter().enumerate() {
            let Some(given) = self.last_time(ordered.statement, run.now()) else { continue };
            let Some(wish) = &ordered.wish else { continue };
            let about = about(wish);
            // Skip commands that were superseded, rejected or never received.
            let ended = told.contains(&ordered.statement.line);
            let overruled = orders.iter().enumerate().any(|(other, later)| {
                let time = self.last_time(later.statement, run.now());
                time.is_some_and(|time| (time, other) > (given, at))
                    && later.party == ordered.party
                    && later.wish.as_ref().is_some_and(|later| overrules(later, wish))
            });
            if overruled || ended {
                continue;
            }
            let built = run.built.get(ordered.party);
            let why = built.and_then(|it| it.waits(&run.world, &run.nodes, ordered.party, wish));
            if let Some(why) = why {
                let who = about.map(|node| format!("{}: ", run.nodes.name(node)));
                let who = who.unwrap_or_default();
                say(
                    found,
                    ordered.statement,
                    format!("It has not come about by the end of the run: {who}{why}."),
                );
            }
        }
    }

    /// The commands whose completion is observable, in source order.
    fn orders(&self) -> Vec<Ordered<'_>> {
        let (scenario, run) = (&self.script.scenario, self.timeline.front());
        let mut orders = Vec::new();
        for statement in &scenario.statements {
            let mut add = |party, wish| orders.push(Ordered { statement, party, wish });
            let mut each = |names: &[String], wish: &dyn Fn(NodeId) -> Wish| {
                let names = names.iter().flat_map(|name| scenario.stand_for(name));
                for name in names {
                    let (parties, short) = split(scenario, name);
                    for party in parties {
                        add(party, run.nodes.find(party, short).map(wish));
                    }
                }
            };
            match &statement.what {
                Command::Join(names, _) | Command::Learn(names) => each(names, &Wish::Join),
                Command::Leave(names) => each(names, &Wish::Leave),
                Command::Weight(names, weight) => {
                    each(names, &|node| Wish::Weight(node, *weight));
                }
                Command::Split(of, key) => {
                    for party in super::perform::chosen(scenario, of.as_deref()) {
                        add(party, Some(Wish::Split(key.as_str().into())));
                    }
                }
                Command::Merge(of, key) => {
                    for party in super::perform::chosen(scenario, of.as_deref()) {
                        add(party, Some(Wish::Merge(key.as_str().into())));
                    }
                }
                Command::Move(of, key, to) => {
                    for party in super::perform::chosen(scenario, of.as_deref()) {
                        let is_there = |node: &NodeId| {
                            run.nodes.get(*node).is_some_and(|it| it.cluster == party)
                        };
                        let nodes: Vec<NodeId> =
                            run.nodes.meant(to).into_iter().filter(is_there).collect();
                        if nodes.is_empty() {
                            add(party, None);
                        }
                        for node in nodes {
                            add(party, Some(Wish::Move(key.as_str().into(), node)));
                        }
                    }
                }
                Command::Own(it) => {
                    for party in super::perform::chosen(scenario, it.of.as_deref()) {
                        add(party, Some(Wish::Own(it.own.clone())));
                    }
                }
                _ => {}
            }
        }
        orders
    }

    /// The statement's last execution time up to `upto`. Fired triggers report zero, because their
    /// time is not recorded.
    fn last_time(&self, statement: &Statement, upto: Time) -> Option<Time> {
        match &statement.when {
            When::Start => Some(Time::ZERO),
            When::At(at) => (*at <= upto).then_some(*at),
            When::Every { every, from, until } => {
                let last = until.unwrap_or(upto).min(upto);
                let since = last.0.checked_sub(from.0)?;
                Some(Time(last.0 - since % every.0.max(1)))
            }
            When::On { .. } => {
                let statements = &self.script.scenario.statements;
                let number = statements.iter().position(|other| core::ptr::eq(other, statement))?;
                let fired = self.timeline.front().has_fired(&self.script, number as u32);
                fired.then_some(Time::ZERO)
            }
        }
    }
}

/// The node that is to join or leave, if any.
fn about(wish: &Wish) -> Option<NodeId> {
    match wish {
        Wish::Join(node) | Wish::Leave(node) => Some(*node),
        Wish::Weight(..) | Wish::Split(_) | Wish::Merge(_) | Wish::Move(..) | Wish::Own(_) => None,
    }
}

/// Whether `later` makes `earlier` obsolete.
fn overrules(later: &Wish, earlier: &Wish) -> bool {
    match (later, earlier) {
        (Wish::Weight(later, _), Wish::Weight(earlier, _)) => later == earlier,
        // Only the latest change to a range is checked.
        (
            Wish::Split(later) | Wish::Merge(later) | Wish::Move(later, _),
            Wish::Split(earlier) | Wish::Merge(earlier) | Wish::Move(earlier, _),
        ) => later == earlier,
        // A cluster tracks one lab-specific command at a time.
        (Wish::Own(_), Wish::Own(_)) => true,
        _ => about(earlier).is_some() && about(later) == about(earlier),
    }
}

/// Adds a warning on `statement`, unless it is a duplicate.
fn say(found: &mut Vec<Diagnostic>, statement: &Statement, message: String) {
    remark(found, (statement.span, statement.line), message);
}

fn remark(found: &mut Vec<Diagnostic>, ((start, end), line): ((u32, u32), u32), message: String) {
    let remark = Diagnostic { line, start, end, message, suggestion: None, mild: true };
    if found.len() < REMARKS_MAX && !found.contains(&remark) {
        found.push(remark);
    }
}

/// The statement or nemesis keyword under which to report a no-op; `None` for commands never
/// reported.
fn word(command: &Command, drawn: bool) -> Option<&'static str> {
    Some(match command {
        Command::Meddle { .. } if drawn => "double",
        Command::Meddle { meddling, .. } => match meddling {
            Meddling::Drop => "drop",
            Meddling::Delay(_) => "delay",
            Meddling::Double => "duplicate",
        },
        Command::Forge { .. } => "edit",
        Command::Crash(_) => "crash",
        Command::Pause(_) => "pause",
        Command::Resume(_) => "resume",
        Command::Corrupt(_) => "corrupt",
        Command::Join(..) | Command::Learn(_) => "join",
        Command::Leave(_) => "leave",
        Command::Split(..) => "split",
        Command::Merge(..) => "merge",
        Command::Move(..) => "move",
        Command::Quiet(_) => "quiet",
        Command::Own(it) => it.word,
        Command::Heal if !drawn => "heal",
        // These are checked statically or always emit an event.
        Command::Restart(_)
        | Command::Wipe(_)
        | Command::Tear(_)
        | Command::Skew(..)
        | Command::Drift(..)
        | Command::Disk(..)
        | Command::Node(..)
        | Command::Cut { .. }
        | Command::Heal
        | Command::Link { .. }
        | Command::Weight(..)
        | Command::Explain(..)
        | Command::Get(..)
        | Command::Put(..)
        | Command::Delete(..)
        | Command::Operate(..)
        | Command::Traffic(_)
        | Command::Nemesis(_)
        | Command::Say(_)
        | Command::Stop => return None,
    })
}

fn why(command: &Command, drawn: bool) -> String {
    let meddles = matches!(command, Command::Meddle { .. } | Command::Forge { .. });
    if !meddles && names_of(command).any(|name| leader_of(name).is_some()) {
        return String::from("nobody led when it came");
    }
    String::from(match command {
        Command::Meddle { .. } if drawn => {
            "it met no message on any of the links that it drew, whenever it came"
        }
        Command::Meddle { from, to, number, .. } => return no_flight(from, to, *number),
        Command::Forge { from, to, number, .. } => {
            return format!("{}, or it says no such thing", no_flight(from, to, *number));
        }
        Command::Crash(_) => "the node was off already, or had not joined yet",
        Command::Pause(_) => "who was to stand still did not run",
        Command::Resume(_) => "who was to go on did not stand still",
        Command::Corrupt(_) => "there was nothing on the disk to damage",
        Command::Heal => "the network was whole already",
        Command::Own(it) => match &it.own.names().0[..] {
            [] => "who was told to was off, or understands no such order",
            names => {
                let names = names.join(" ");
                return format!(
                    "nobody who could do it ran, or not all of these were there when it came: {names}"
                );
            }
        },
        Command::Leave(_) => "who was to leave was not there yet, or nobody can leave",
        Command::Split(..) | Command::Merge(..) => "who keeps the table was off",
        Command::Move(_, _, to) => {
            return format!("{to} was not there yet, or who keeps the table was off");
        }
        Command::Join(..) | Command::Learn(_) => {
            "who was to join has been here before, or nobody can join"
        }
        _ => "there was nothing to change when it came",
    })
}

fn no_flight(from: &str, to: &str, number: u32) -> String {
    match number {
        0 | 1 => format!("it met no message, as none was on its way from {from} to {to}"),
        _ => format!(
            "it met no message, as fewer than {number} were on their way from {from} to {to}"
        ),
    }
}
