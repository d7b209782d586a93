//! Names and classifies an action from its commands.
//!
//! The same command can be a fault or its cure: `slow n2 20x` and `slow n2 none` differ only in a
//! number, and a skew is undone by the opposite skew. A command for which there is no phrase here
//! is quoted from the scenario.

mod operations;

use super::ActionKind::{self, Cure, Fault, Request, Setting, Topology};
use super::{Voice, list, start_sentence};
use shardlab_layout::unit::{self, truncate};
use shardlab_layout::wording::readable;
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::{ActionView, ExecutedCommand, Role, Session};
use std::collections::BTreeSet;
use std::mem::discriminant;

const MAX_TITLE_CHARS: f64 = 64.0;
/// Leaves room for "You ran" in a title.
const MAX_QUOTED_BYTES: usize = 56;
/// A longer list of names would push the verb out of a title.
const MAX_NAMES_BYTES: usize = 50;
/// The slowdown, in percent, of a healthy machine or link.
const NORMAL_SPEED: u32 = 100;

/// The name of an action, and the kind that gives its mark a color.
pub(super) struct Heading {
    pub(super) kind: ActionKind,
    pub(super) title: String,
}

/// A deed in both voices, such as "crashed n2" and "n2 crashed".
struct Phrase {
    kind: ActionKind,
    active: String,
    narrated: String,
}

impl Phrase {
    /// `verb` must serve as both the past tense and the participle. `rest` ends either form.
    fn with_rest(kind: ActionKind, verb: &str, object: &str, rest: &str) -> Self {
        let subject = object.trim_prefix("the ");
        Self {
            kind,
            active: format!("{verb} {object}{rest}"),
            narrated: start_sentence(&format!("{subject} {verb}{rest}")),
        }
    }

    fn new(kind: ActionKind, verb: &str, object: &str) -> Self {
        Self::with_rest(kind, verb, object, "")
    }

    /// Quotes a command, but leaves out its options if the title would cut them short.
    fn quoted(kind: ActionKind, source: &str) -> Self {
        let is_too_long = source.len() > MAX_QUOTED_BYTES || source.ends_with(',');
        let source = source.split(',').next().filter(|_| is_too_long).unwrap_or(source);
        Self { kind, active: format!("ran {source}"), narrated: source.into() }
    }
}

/// The statement's first line, with its timing clause.
fn source_line<'s>(session: &'s Session, executed: &ExecutedCommand) -> Option<&'s str> {
    let start = session.statement_of(executed)?.span.start as usize;
    let line_start = session.text().get(..start)?.rfind('\n').map_or(0, |newline| newline + 1);
    session.text()[line_start..].lines().next()
}

pub(super) fn heading(
    session: &Session,
    action: &ActionView,
    earlier: &[ActionView],
    voice: Voice,
) -> Heading {
    let has_effect = action.commands.iter().any(|executed| !executed.is_no_op);
    let mut phrases: Vec<Phrase> = Vec::new();
    for executed in action.commands.iter().filter(|executed| !(has_effect && executed.is_no_op)) {
        let namer = Namer { session, action, executed, earlier };
        let phrase = namer.joint_phrase().unwrap_or_else(|| namer.phrase());
        if phrases.iter().all(|listed| listed.active != phrase.active) {
            phrases.push(phrase);
        }
    }
    // A user's simultaneous cures come from "Heal all", whereas a script may leave faults in place.
    let is_click = !matches!(voice, Voice::Narrator);
    if is_click && phrases.len() > 1 && phrases.iter().all(|phrase| phrase.kind == Cure) {
        phrases = vec![Phrase::new(Cure, "healed", "the cluster")];
    }
    // A click that heals and then does something else is named after the latter.
    let main = phrases.iter().find(|phrase| phrase.kind != Cure && phrase.kind != Request);
    let Some(main) = main.or(phrases.first()) else {
        return Heading { kind: Setting, title: String::new() };
    };
    let is_random = action.commands.iter().all(|executed| {
        source_line(session, executed)
            .is_none_or(|line| line.split_whitespace().any(|word| word == "nemesis"))
    });
    let others = Vec::from_iter(phrases.iter().filter(|phrase| phrase.active != main.active));
    let voice = if is_random { Voice::Narrator } else { voice };
    Heading { kind: main.kind, title: title(main, &others, voice) }
}

/// The name of one request among the commands of `action`.
pub(super) fn request_name(
    session: &Session,
    action: &ActionView,
    executed: &ExecutedCommand,
) -> String {
    let namer = Namer { session, action, executed, earlier: &[] };
    let full_name = truncate(namer.phrase().narrated, MAX_TITLE_CHARS);
    let Command::Lab(targeted) = &*executed.command else { return full_name };
    // The title quotes up to two statements, so their sessions suffice to tell them apart.
    let client = targeted.command.info().session.filter(|_| action.commands.len() <= 2);
    let name = client.map_or(full_name, str::to_owned);
    match &targeted.cluster {
        Some(cluster) => format!("{cluster}: {name}"),
        None => name,
    }
}

/// Names a second deed, but only counts any greater number.
fn title(main: &Phrase, others: &[&Phrase], voice: Voice) -> String {
    let first = match voice {
        Voice::User => format!("You {}", main.active),
        Voice::Narrator => main.narrated.clone(),
    };
    let first = truncate(first, MAX_TITLE_CHARS);
    let rest = match others {
        [] => return first,
        [second] if voice == Voice::User => format!(" and {}", second.active),
        [second] if first.ends_with('…') => format!(" {}", second.narrated),
        [second] => format!(". {}", second.narrated),
        _ => format!(", along with {} other steps", others.len()),
    };
    first + &truncate(rest, MAX_TITLE_CHARS)
}

/// Finds the phrase for one command.
struct Namer<'a> {
    session: &'a Session,
    action: &'a ActionView,
    executed: &'a ExecutedCommand,
    earlier: &'a [ActionView],
}

impl Namer<'_> {
    /// The phrase for a command that the fault bar pairs with another command of the action.
    fn joint_phrase(&self) -> Option<Phrase> {
        let commands =
            Vec::from_iter(self.action.commands.iter().map(|executed| &*executed.command));
        if let [Command::SetNodeCosts(nodes, costs), Command::Link { from, change, .. }] =
            commands[..]
            && nodes == from
            && costs.slowdown_percent.min(change.slowdown_percent) > Some(NORMAL_SPEED)
        {
            return Some(Phrase::new(Fault, "slowed down", &self.nodes(nodes)));
        }
        // A step that comes with the end of a drift removes the error that has accumulated.
        let Command::Skew { nodes, .. } = &*self.executed.command else { return None };
        let end_of_drift = Command::Drift { nodes: nodes.clone(), drift_ppm: 0 };
        commands
            .contains(&&end_of_drift)
            .then(|| Phrase::new(Cure, "corrected", &self.clock(nodes)))
    }

    fn phrase(&self) -> Phrase {
        let on = |kind, verb: &str| Phrase::new(kind, verb, &self.nodes(&self.shared_names()));
        let on_disk =
            |verb: &str, names: &[String]| Phrase::new(Fault, verb, &self.part_of("disk", names));
        match &*self.executed.command {
            Command::Crash(_) => on(Fault, "crashed"),
            Command::Restart(_) => on(if self.was_stopped() { Cure } else { Fault }, "restarted"),
            Command::Pause(_) => on(Fault, "paused"),
            Command::Resume(_) => on(Cure, "resumed"),
            Command::Wipe(names) => on_disk("wiped", names),
            Command::Corrupt(names) => on_disk("corrupted", names),
            Command::EnableTornWrites(names) => Phrase::with_rest(
                Fault,
                "enabled",
                "torn writes",
                &format!(" on {}", self.nodes(names)),
            ),
            Command::Disk(names, change) => {
                let is_repair = change.failure_ppm == Some(0)
                    || change.capacity == Some(None)
                    || change.durability_lag == Some(None);
                if is_repair {
                    Phrase { kind: Cure, ..on_disk("repaired", names) }
                } else {
                    Phrase { kind: Setting, ..on_disk("changed", names) }
                }
            }
            Command::Skew { nodes, offset_micros } => self.skew(nodes, *offset_micros),
            Command::Drift { nodes, drift_ppm: 0 } => {
                Phrase::new(Cure, "corrected", &self.clock(nodes))
            }
            Command::Drift { nodes, drift_ppm } => {
                let error = unit::percent(f64::from(drift_ppm.unsigned_abs()) / 1e6);
                let direction = if *drift_ppm < 0 { "slow" } else { "fast" };
                Phrase::with_rest(
                    Fault,
                    "set",
                    &self.clock(nodes),
                    &format!(" to run {error} {direction}"),
                )
            }
            Command::SetNodeCosts(_, change) => {
                let alike = self.action.commands.iter().flat_map(|other| match &*other.command {
                    Command::SetNodeCosts(names, costs) if costs == change => names.clone(),
                    _ => Vec::new(),
                });
                speed(&self.nodes(&Vec::from_iter(alike)), change.slowdown_percent)
            }
            Command::Partition { left, right, one_way: true } => {
                let messages = format!("messages from {} to {}", self.side(left), self.side(right));
                Phrase::new(Fault, "blocked", &messages)
            }
            Command::Partition { left, right, .. } => self.partition(left, right),
            Command::Heal => Phrase::new(Cure, "healed", "the network"),
            Command::Link { from, change, .. } => {
                let object = if from.is_empty() { "the network".into() } else { self.nodes(from) };
                let links =
                    if from.is_empty() { object.clone() } else { format!("links of {object}") };
                match change.loss_ppm.max(change.duplicate_ppm).max(change.reorder_ppm) {
                    Some(0) => Phrase::new(Cure, "repaired", &links),
                    Some(_) => Phrase::with_rest(Fault, "made", &links, " unreliable"),
                    None if change.slowdown_percent.is_none() => {
                        Phrase::new(Setting, "changed", &links)
                    }
                    None => speed(&object, change.slowdown_percent),
                }
            }
            Command::Intercept { from, to, .. } => {
                Phrase::new(Fault, "intercepted", &format!("a message from {from} to {to}"))
            }
            Command::Join { .. } => on(Topology, "added"),
            Command::Leave(_) => on(Topology, "removed"),
            Command::Weight { .. } => on(Topology, "reweighted"),
            Command::Lab(targeted) => self.lab_phrase(targeted),
            other => self.key_or_load_phrase(other),
        }
    }

    /// The names in all of the action's commands with this verb, so that they yield one phrase.
    fn shared_names(&self) -> Vec<String> {
        let verb = discriminant(&*self.executed.command);
        let alike = self.action.commands.iter().filter(|other| {
            discriminant(&*other.command) == verb && other.is_no_op == self.executed.is_no_op
        });
        let mut seen = BTreeSet::new();
        let names = alike.flat_map(|other| listed_names(&other.command));
        names.filter(|name| seen.insert(*name)).cloned().collect()
    }

    /// Replaces an alias such as `leader` by the node that it stood for.
    fn nodes(&self, names: &[String]) -> String {
        let commands = &self.action.commands;
        let resolve = |name: &String| commands.iter().find_map(|other| other.targets.get(name));
        let display = |name: &String| match resolve(name).map(Vec::as_slice) {
            Some([node]) if name.ends_with("leader") => self.session.node_name(*node),
            _ if matches!(name.as_str(), "leader" | "coordinator" | "controller" | "oracle") => {
                format!("the {name}")
            }
            _ => readable(name),
        };
        if names.is_empty() {
            return "all machines".into();
        }
        let shown = Vec::from_iter(names.iter().map(display));
        let group_count = shown.iter().filter(|name| name.starts_with("Group ")).count();
        let plural = match group_count {
            0 => "machines",
            _ if group_count == shown.len() => "groups",
            _ => "machines and groups",
        };
        let listed = list(&shown, plural);
        if shown.len() > 1 && listed.len() > MAX_NAMES_BYTES {
            format!("{} {plural}", shown.len())
        } else {
            listed
        }
    }

    fn clock(&self, names: &[String]) -> String {
        self.part_of("clock", names)
    }

    /// `the disk of n1` or `the disks of n1 and n2`.
    fn part_of(&self, part: &str, names: &[String]) -> String {
        let ending = if names.len() == 1 { "" } else { "s" };
        format!("the {part}{ending} of {}", self.nodes(names))
    }

    /// The earlier commands that named one of this command's nodes, oldest first.
    fn history(&self) -> impl Iterator<Item = &Command> {
        let is_target = |node| self.executed.targets.values().any(|nodes| nodes.contains(node));
        let commands = self.earlier.iter().flat_map(|action| &action.commands);
        commands
            .filter(move |earlier| earlier.targets.values().flatten().any(is_target))
            .map(|earlier| &*earlier.command)
    }

    /// Restarting a node is a cure only if that node was not running.
    fn was_stopped(&self) -> bool {
        let mut stopped =
            self.action.effects.iter().flat_map(|effect| &effect.before.stopped_nodes);
        stopped.any(|node| self.executed.targets.values().any(|nodes| nodes.contains(node)))
    }

    fn skew(&self, names: &[String], offset: i64) -> Phrase {
        let earlier_offsets = self.history().filter_map(|command| match command {
            Command::Skew { offset_micros, .. } => Some(*offset_micros),
            _ => None,
        });
        if earlier_offsets.fold(offset, i64::saturating_add) == 0 {
            return Phrase::new(Cure, "corrected", &self.clock(names));
        }
        let direction = if offset < 0 { "back" } else { "ahead" };
        Phrase::with_rest(
            Fault,
            "set",
            &self.clock(names),
            &format!(" {direction} by {}", unit::time(offset.unsigned_abs() as f64)),
        )
    }

    fn partition(&self, left: &[String], right: &[String]) -> Phrase {
        let (near, far) = if left.is_empty() { (right, left) } else { (left, right) };
        // In `partition leader | n1 n2 n3`, the leader is not cut off from itself.
        let targets = &self.executed.targets;
        let near_nodes = Vec::from_iter(near.iter().filter_map(|name| targets.get(name)));
        let mut far = far.to_vec();
        far.retain(|name| targets.get(name).is_none_or(|nodes| !near_nodes.contains(&nodes)));
        let rest =
            if far.is_empty() { String::new() } else { format!(" from {}", self.side(&far)) };
        Phrase::with_rest(Fault, "cut off", &self.side(near), &rest)
    }

    fn side(&self, names: &[String]) -> String {
        let table = self.session.node_table();
        let is_client = |name: &String| {
            let node = self.executed.targets.get(name).and_then(|nodes| nodes.first());
            node.and_then(|node| table.get(*node)).is_some_and(|entry| entry.role == Role::Client)
        };
        let (clients, servers): (Vec<String>, Vec<String>) =
            names.iter().cloned().partition(is_client);
        match clients.len() as u64 {
            0 => self.nodes(names),
            _ if servers.is_empty() => list(&clients, "clients"),
            count => format!("{} with {}", self.nodes(&servers), unit::quantity(count, "clients")),
        }
    }
}

pub(super) fn listed_names(command: &Command) -> &[String] {
    match command {
        Command::Crash(nodes)
        | Command::Restart(nodes)
        | Command::Pause(nodes)
        | Command::Resume(nodes)
        | Command::Leave(nodes)
        | Command::Join { nodes, .. }
        | Command::Weight { nodes, .. } => nodes,
        _ => &[],
    }
}

fn speed(object: &str, slowdown_percent: Option<u32>) -> Phrase {
    let times = |factor: f64, comparative: &str| format!(" {}× {comparative}", unit::count(factor));
    match slowdown_percent {
        None => Phrase::new(Setting, "changed", &format!("the hardware of {object}")),
        Some(NORMAL_SPEED) => Phrase::with_rest(Cure, "restored", object, " to full speed"),
        Some(percent @ 0..NORMAL_SPEED) => Phrase::with_rest(
            Cure,
            "made",
            object,
            &times(100.0 / f64::from(percent.max(1)), "faster"),
        ),
        Some(percent) => {
            Phrase::with_rest(Fault, "made", object, &times(f64::from(percent) / 100.0, "slower"))
        }
    }
}
