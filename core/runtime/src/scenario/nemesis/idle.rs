//! Warns about nemesis faults that have no effect under any seed.

use super::prey::Prey;
use super::{MIX, NemesisSpec};
use crate::scenario::check::{place_of, say};
use crate::scenario::command::{Command, Scenario};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::text::{Diagnostic, Line};

/// Faults that expand to unsupported commands are reported by `check` instead.
pub(in crate::scenario) fn remarks(
    scenario: &Scenario,
    lines: &[Line<'_>],
    problems: &mut Vec<Diagnostic>,
) {
    if scenario.parties().next().is_none() {
        return;
    }
    let prey = Prey::of(scenario);
    for statement in &scenario.statements {
        let Command::Nemesis(spec) = &statement.what else { continue };
        let line = statement.line;
        if prey.nodes.is_empty() {
            let (start, end) = statement.span;
            let message =
                "Nothing happens: a nemesis harms the nodes of clusters, and there is none.";
            let message = message.into();
            say(problems, Diagnostic { line, start, end, message, suggestion: None, mild: true });
            continue;
        }
        for word in &spec.calamities {
            let Some(why) = prey.idle(spec, word) else { continue };
            let (start, end) = place_of(lines, statement, word);
            let does = if *word == "lie" { "harms" } else { "does" };
            let message = format!("\"{word}\" {does} nothing here: {why}.");
            say(problems, Diagnostic { line, start, end, message, suggestion: None, mild: true });
        }
    }
}

impl Prey {
    /// Returns `None` unless the fault certainly has no effect.
    fn idle(&self, spec: &NemesisSpec, word: &str) -> Option<&'static str> {
        let alone = self.nodes.len() == 1;
        let names = |word: &str| spec.calamities.contains(&word);
        match word {
            "skew" | "jump" if !self.reads_wall => {
                Some("no node decides by its wall clock; timeouts and leases go by another one")
            }
            "wipe" | "corrupt" | "lie" if self.bears == 0 => {
                Some("no disk may be lost, as the cluster bears the loss of none")
            }
            "lie" if !self.falls => {
                Some("a crash loses what a disk calls safe too early, and nothing turns a node off")
            }
            "cut" | "one-way" | "double" if alone => {
                Some("there is one node, and no link between nodes")
            }
            "transfer" | "members" if alone && self.knows(word) => {
                Some("there is one node, which leads alone")
            }
            "leave" if !self.grows => Some("nodes neither come nor go"),
            "leave" if !names("join") && !names(MIX) => {
                Some("only who has joined leaves again, and nobody joins without the word join")
            }
            _ => None,
        }
    }
}
