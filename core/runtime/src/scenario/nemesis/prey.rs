//! The nodes that a nemesis targets, and their fault tolerance.

use super::{MIX, NemesisSpec};
use crate::client::Verb;
use crate::lab::Deeds;
use crate::scenario::command::{Command, Scenario, Statement, When};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Span;

#[derive(Clone, Debug, Default)]
pub(super) struct Prey {
    /// Names of the initial nodes.
    pub(super) nodes: Vec<String>,
    /// The supported subset of `LAB_SPECIFIC_FAULTS`.
    pub(super) own: Vec<&'static str>,
    pub(super) grows: bool,
    pub(super) bears: usize,
    /// Time to re-replicate a lost disk; `None` without automatic repair.
    pub(super) heals: Option<Span>,
    /// Writes are acknowledged without replicas that are down.
    pub(super) goes_on: bool,
    pub(super) reads_wall: bool,
    pub(super) falls: bool,
    /// Initial capacity of each node's disk, in bytes.
    pub(super) sizes: Vec<Option<u64>>,
}

impl Prey {
    pub(super) fn of(scenario: &Scenario) -> Self {
        let most = scenario.asked().map(|cluster| cluster.head.nodes).max().unwrap_or(0);
        let known =
            |calamity: &&str| scenario.asked().any(|it| it.kind.lab().faults.contains(calamity));
        let mut prey = Self {
            nodes: (1..=most).map(|number| format!("n{number}")).collect(),
            own: OF_SOME.iter().copied().filter(known).collect(),
            grows: scenario.asked().any(|it| it.kind.lab().grows),
            bears: usize::MAX,
            heals: scenario.asked().map(|it| it.kind.capabilities().heals()).min().flatten(),
            goes_on: scenario.asked().any(|it| it.kind.lab().skips_down_replicas),
            reads_wall: scenario
                .asked()
                .any(|it| it.kind.capabilities().reads_wall(&it.head, deeds(scenario))),
            falls: falls(scenario),
            sizes: alloc::vec![None; most as usize],
        };
        for statement in &scenario.statements {
            let (When::Start, Command::Disk(names, change)) = (&statement.when, &statement.what)
            else {
                continue;
            };
            for (size, node) in prey.sizes.iter_mut().zip(&prey.nodes) {
                if names.is_empty() || names.contains(node) {
                    *size = change.size.unwrap_or(*size);
                }
            }
        }
        for cluster in scenario.asked() {
            let Some(bears) = cluster.kind.capabilities().bears(&cluster.head) else { continue };
            prey.bears = prey.bears.min(bears as usize);
        }
        prey
    }

    pub(super) fn knows(&self, calamity: &str) -> bool {
        match calamity {
            "join" | "leave" => self.grows,
            _ => !OF_SOME.contains(&calamity) || self.own.contains(&calamity),
        }
    }
}

fn deeds(scenario: &Scenario) -> Deeds {
    let mut deeds = Deeds::default();
    for statement in &scenario.statements {
        match &statement.what {
            Command::Delete(..) => deeds.deletes = true,
            Command::Operate(_, ops, _) => {
                deeds.deletes |= ops.iter().any(|op| op.verb == Verb::Delete);
            }
            Command::Traffic(it) => {
                deeds.deletes |= it.gets + it.puts + it.appends + it.swaps + it.scans < 1_000_000;
            }
            Command::Join(..)
            | Command::Learn(_)
            | Command::Leave(_)
            | Command::Weight(..)
            | Command::Split(..)
            | Command::Merge(..)
            | Command::Move(..) => deeds.moves = true,
            Command::Nemesis(spec) => {
                let moving = |word: &&str| matches!(*word, "join" | "leave" | MIX);
                deeds.moves |= spec.calamities.iter().any(moving);
            }
            _ => {}
        }
    }
    deeds
}

/// Whether a node crashes explicitly, or through a nemesis under some seed.
fn falls(scenario: &Scenario) -> bool {
    let nemeses = scenario.statements.iter().filter_map(|it| match &it.what {
        Command::Nemesis(spec) => Some((it.line, spec)),
        _ => None,
    });
    let nemeses: Vec<(u32, &NemesisSpec)> = nemeses.collect();
    let words = || nemeses.iter().flat_map(|(_, spec)| &spec.calamities);
    let by_hand = |statement: &Statement| match &statement.what {
        // Generated statements depend on the seed.
        _ if nemeses.iter().any(|(line, _)| *line == statement.line) => false,
        Command::Crash(_) | Command::Restart(_) | Command::Wipe(_) => true,
        Command::Disk(_, change) => {
            change.fails.is_some_and(|share| share > 0) || change.size.flatten().is_some()
        }
        _ => false,
    };
    words().any(|word| FALLS.contains(word)) || scenario.statements.iter().any(by_hand)
}

const FALLS: [&str; 7] = ["crash", "tear", "full", "wipe", "corrupt", "blackout", MIX];

const OF_SOME: [&str; 4] = ["transfer", "members", "snapshot", "campaign"];
