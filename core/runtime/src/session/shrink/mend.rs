//! Pairs recovery statements with their faults: `restart n3` undoes `crash n3`, and `heal` all
//! earlier partitions.
//!
//! The shrinker removes a recovery exactly when it removes all of its faults. Removing only the
//! recovery would make a transient fault permanent; removing only the crash would turn `restart n3`
//! into a power cycle.

use crate::scenario::{ClusterSpec, Command, OwnOrder, Scenario, Statement, When};
use crate::session::build::change_disk;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Span, Time};
use shardlab_sim::{DiskProfile, LinkProfile, WorkChange};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum What {
    /// A crash, or a disk fault that requires a restart.
    Power,
    Still,
    Cut,
    /// A link setting, by index.
    Link(usize),
    /// A disk setting, by index.
    Disk(usize),
    /// A processing cost, by index.
    Work(usize),
    Wall,
    Rate,
    /// State changed by the lab-specific command with this keyword.
    Own(&'static str),
    Gone,
}

/// A fault kind and the affected node or link; `None` means all.
type Ail = (What, Option<String>);

/// A target, and whether the statement recovers it (true) or breaks it (false).
type Effect = (Ail, bool);

/// Each recovery statement's line, with the lines of the faults it undoes.
pub fn mends(scenario: &Scenario) -> Vec<(u32, Vec<u32>)> {
    let (mut timed, mut others): (Vec<(Time, usize)>, Vec<&Statement>) = (Vec::new(), Vec::new());
    for (number, statement) in scenario.statements.iter().enumerate() {
        match statement.when {
            When::Start => {}
            When::At(at) => timed.push((at, number)),
            When::Every { .. } | When::On { .. } => others.push(statement),
        }
    }
    timed.sort();
    let timed: Vec<&Statement> =
        timed.into_iter().map(|(_, number)| &scenario.statements[number]).collect();
    let mut offsets = BTreeMap::new();
    let mut known = |statements: &[&Statement]| -> Vec<(u32, Vec<Effect>)> {
        let effects = |it: &&Statement| (it.line, effects(scenario, &it.what, &mut offsets));
        statements.iter().map(effects).collect()
    };
    let (timed, others) = (known(&timed), known(&others));
    // Repeated and triggered statements may run before or after any other.
    let breaks = |statements: &[(u32, Vec<Effect>)]| -> Vec<(Ail, u32)> {
        let each = statements.iter().flat_map(|(line, effects)| {
            effects.iter().filter(|(_, mends)| !mends).map(|(ail, _)| (ail.clone(), *line))
        });
        each.collect()
    };
    let anywhere = breaks(&others);
    let mut open: Vec<(Ail, u32)> = Vec::new();
    let mut found = Vec::new();
    for (line, effects) in &timed {
        let mut faults = Vec::new();
        for (mended, _) in effects.iter().filter(|(_, mends)| *mends) {
            faults.extend(mended_by(mended, &open));
            faults.extend(mended_by(mended, &anywhere));
            open.retain(|(ail, _)| !covers(mended, ail));
        }
        let broken = effects.iter().filter(|(_, mends)| !mends);
        open.extend(broken.map(|(ail, _)| (ail.clone(), *line)));
        found.push((*line, faults, effects));
    }
    let all: Vec<(Ail, u32)> = anywhere.iter().cloned().chain(breaks(&timed)).collect();
    for (line, effects) in &others {
        let mended = effects.iter().filter(|(_, mends)| *mends);
        let faults = mended.flat_map(|(mended, _)| mended_by(mended, &all)).collect();
        found.push((*line, faults, effects));
    }
    found
        .into_iter()
        // A statement that also injects a fault is not a recovery.
        .filter(|(_, faults, effects)| {
            !faults.is_empty() && effects.iter().all(|(_, mends)| *mends)
        })
        .map(|(line, mut faults, _)| {
            faults.sort();
            faults.dedup();
            (line, faults)
        })
        .collect()
}

fn mended_by<'a>(mended: &'a Ail, broken: &'a [(Ail, u32)]) -> impl Iterator<Item = u32> + 'a {
    broken.iter().filter(|(ail, _)| touches(mended, ail)).map(|(_, line)| *line)
}

/// Whether the recovery undoes the whole fault.
fn covers(mended: &Ail, broken: &Ail) -> bool {
    mended.0 == broken.0
        && match (&mended.1, &broken.1) {
            (None, _) => true,
            (Some(_), None) => false,
            (Some(one), Some(other)) => is_same(one, other),
        }
}

/// Whether the recovery undoes at least part of the fault.
fn touches(mended: &Ail, broken: &Ail) -> bool {
    mended.0 == broken.0 && broken.1.is_none() || covers(mended, broken)
}

/// Whether two names can denote the same node, such as `n1` and `a.n1`.
fn is_same(one: &str, other: &str) -> bool {
    let within = |short: &str, full: &str| {
        full.strip_suffix(short).is_some_and(|party| party.is_empty() || party.ends_with('.'))
    };
    within(one, other) || within(other, one)
}

/// The faults that a command injects or undoes. `offsets` accumulates clock skew per node.
fn effects(
    scenario: &Scenario,
    command: &Command,
    offsets: &mut BTreeMap<String, i64>,
) -> Vec<Effect> {
    let nodes = |names: &[String]| -> Vec<String> {
        let each = names.iter().flat_map(|name| scenario.stand_for(name));
        each.map(String::from).collect()
    };
    let each = |what: What, names: &[String], mends: bool| -> Vec<Effect> {
        nodes(names).into_iter().map(|name| ((what, Some(name)), mends)).collect()
    };
    match command {
        Command::Crash(names) | Command::Wipe(names) | Command::Corrupt(names) => {
            each(What::Power, names, false)
        }
        Command::Pause(names) => each(What::Still, names, false),
        Command::Resume(names) => each(What::Still, names, true),
        Command::Restart(names) => {
            let mut all = each(What::Power, names, true);
            all.extend(each(What::Still, names, true));
            all
        }
        Command::Cut { .. } => Vec::from([((What::Cut, None), false)]),
        Command::Heal => Vec::from([((What::Cut, None), true)]),
        Command::Link { from, to, both, change } => {
            let side = |names: &[String]| {
                let mut names = nodes(names);
                names.sort();
                names.join(" ")
            };
            let is_wide = from.is_empty() && to.is_empty();
            let of = (!is_wide).then(|| format!("{}>{}>{both}", side(from), side(to)));
            let (plain, mut base) = (LinkProfile::default(), LinkProfile::default());
            for command in at_start(scenario) {
                if let Command::Link { from: f, to: t, both: b, change } = command
                    && (f.is_empty() && t.is_empty() || (f, t, b) == (from, to, both))
                {
                    change.apply(&mut base);
                }
            }
            let numbers = [
                change.latency.map(|it| it == base.latency || it == plain.latency),
                change.bandwidth.map(|it| it == base.bandwidth || it == 0),
                change.loss.map(|it| it == base.loss || it == 0),
                change.duplicate.map(|it| it == base.duplicate || it == 0),
                change.reorder.map(|it| it == base.reorder || it == 0),
                change.slow.map(|it| it == base.slow || it == plain.slow),
            ];
            set(What::Link, &[of], &numbers)
        }
        Command::Disk(names, change) => {
            let (plain, mut base) = (DiskProfile::default(), DiskProfile::default());
            for command in at_start(scenario) {
                if let Command::Disk(others, change) = command
                    && (others.is_empty() || others == names)
                {
                    change_disk(&mut base, change);
                }
            }
            let settings = [
                change.write.map(|it| it == base.write || it == plain.write),
                change.sync.map(|it| it == base.sync || it == plain.sync),
                change.depth.map(|it| it == base.depth || it == plain.depth),
                change.grouped.map(|it| it == base.grouped || it == plain.grouped),
                change.bandwidth.map(|it| it == base.bandwidth || it == 0),
                change.lie.map(|it| it == base.lie || it.is_none()),
                change.size.map(|it| it == base.size || it.is_none()),
                change.fails.map(|it| it == base.fails || it == 0),
            ];
            let mut all = set(What::Disk, &some_or_all(nodes(names)), &settings);
            // A failed write halts the process until it is restarted.
            if settings[6] == Some(false) || settings[7] == Some(false) {
                let stopped = some_or_all(nodes(names)).into_iter();
                all.extend(stopped.map(|name| ((What::Power, name), false)));
            }
            all
        }
        Command::Node(names, change) => {
            let mut base = WorkChange {
                message: Some(Span::ZERO),
                entry: Some(Span::ZERO),
                card: Some(0),
                slow: Some(100),
            };
            for command in at_start(scenario) {
                if let Command::Node(others, said) = command
                    && (others.is_empty() || others == names)
                {
                    base.message = said.message.or(base.message);
                    base.entry = said.entry.or(base.entry);
                    base.card = said.card.or(base.card);
                    base.slow = said.slow.or(base.slow);
                }
            }
            let costs = [
                change.message.map(|it| base.message == Some(it) || it == Span::ZERO),
                change.entry.map(|it| base.entry == Some(it) || it == Span::ZERO),
                change.card.map(|it| base.card == Some(it) || it == 0),
                change.slow.map(|it| base.slow == Some(it) || it == 100),
            ];
            set(What::Work, &some_or_all(nodes(names)), &costs)
        }
        Command::Skew(names, by) => {
            let moved = nodes(names).into_iter().map(|name| {
                let offset = offsets.entry(name.clone()).or_default();
                *offset = offset.saturating_add(*by);
                ((What::Wall, Some(name)), *offset == 0)
            });
            moved.collect()
        }
        Command::Drift(names, drift) => each(What::Rate, names, *drift == 0),
        Command::Own(OwnOrder { of, word, own, .. }) => {
            let stand_for = |name: &str| -> Vec<String> {
                let all = scenario.stand_for(name).into_iter();
                all.map(|name| name.rsplit_once('.').map_or(name, |(_, short)| short).into())
                    .collect()
            };
            let meant = |it: &&ClusterSpec| of.as_ref().is_none_or(|of| *of == it.name);
            let clusters = scenario.clusters.iter().filter(meant);
            let restored: Vec<bool> =
                clusters.filter_map(|it| it.kind.restores(own, &it.head, &stand_for)).collect();
            match restored.is_empty() {
                true => Vec::new(),
                false => Vec::from([((What::Own(word), of.clone()), restored.contains(&true))]),
            }
        }
        Command::Leave(names) => each(What::Gone, names, false),
        Command::Join(names, _) | Command::Learn(names) => each(What::Gone, names, true),
        Command::Tear(_)
        | Command::Meddle { .. }
        | Command::Forge { .. }
        | Command::Weight(..)
        | Command::Split(..)
        | Command::Merge(..)
        | Command::Move(..)
        | Command::Explain(..)
        | Command::Get(..)
        | Command::Put(..)
        | Command::Delete(..)
        | Command::Operate(..)
        | Command::Traffic(_)
        | Command::Quiet(_)
        | Command::Nemesis(_)
        | Command::Say(_)
        | Command::Stop => Vec::new(),
    }
}

/// One effect per target and specified setting. `Some(true)` means the setting returns to its
/// baseline.
fn set(what: fn(usize) -> What, of: &[Option<String>], settings: &[Option<bool>]) -> Vec<Effect> {
    let said = settings.iter().enumerate().filter_map(|(at, mends)| Some((at, (*mends)?)));
    said.flat_map(|(at, mends)| of.iter().map(move |of| ((what(at), of.clone()), mends))).collect()
}

/// An empty list becomes the wildcard target `None`.
fn some_or_all(names: Vec<String>) -> Vec<Option<String>> {
    match names.is_empty() {
        true => Vec::from([None]),
        false => names.into_iter().map(Some).collect(),
    }
}

fn at_start(scenario: &Scenario) -> impl Iterator<Item = &Command> {
    let all = scenario.statements.iter().filter(|statement| statement.when == When::Start);
    all.map(|statement| &statement.what)
}
