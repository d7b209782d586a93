//! Warns about nemesis faults that have no effect under any seed.

use super::targets::NemesisTargets;
use super::{MIX, NemesisSpec};
use crate::scenario::ast::{Command, Scenario};
use crate::scenario::check::{report, span_of};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::text::{Diagnostic, Line};

/// Faults that expand to unsupported commands are reported by `check` instead.
pub(in crate::scenario) fn check_faults(
    scenario: &Scenario,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    if scenario.cluster_names().next().is_none() {
        return;
    }
    let targets = NemesisTargets::of(scenario);
    for statement in &scenario.statements {
        let Command::Nemesis(spec) = &statement.command else { continue };
        let line = statement.line;
        if targets.nodes.is_empty() {
            let (start, end) = statement.span;
            let message =
                "Nothing happens: a nemesis harms the nodes of clusters, and there is none.";
            let message = message.into();
            report(
                diagnostics,
                Diagnostic { line, start, end, message, suggestion: None, is_warning: true },
            );
            continue;
        }
        for fault in &spec.faults {
            let Some(reason) = targets.no_effect_reason(spec, fault) else { continue };
            let (start, end) = span_of(lines, statement, fault);
            let does = if *fault == "lie" { "harms" } else { "does" };
            let message = format!("\"{fault}\" {does} nothing here: {reason}.");
            report(
                diagnostics,
                Diagnostic { line, start, end, message, suggestion: None, is_warning: true },
            );
        }
    }
}

impl NemesisTargets {
    /// Returns `None` unless the fault certainly has no effect.
    fn no_effect_reason(&self, spec: &NemesisSpec, fault: &str) -> Option<&'static str> {
        let is_single_node = self.nodes.len() == 1;
        let includes = |fault: &str| spec.faults.contains(&fault);
        match fault {
            "skew" | "jump" if !self.uses_wall_clock => {
                Some("no node decides by its wall clock; timeouts and leases go by another one")
            }
            "wipe" | "corrupt" | "lie" if self.tolerated_disk_losses == 0 => {
                Some("no disk may be lost, as the cluster bears the loss of none")
            }
            "lie" if !self.may_crash => {
                Some("a crash loses what a disk calls safe too early, and nothing turns a node off")
            }
            "cut" | "one-way" | "double" if is_single_node => {
                Some("there is one node, and no link between nodes")
            }
            "transfer" | "members" if is_single_node && self.supports(fault) => {
                Some("there is one node, which leads alone")
            }
            "leave" if !self.supports_join => Some("nodes neither come nor go"),
            "leave" if !includes("join") && !includes(MIX) => {
                Some("only who has joined leaves again, and nobody joins without the word join")
            }
            _ => None,
        }
    }
}
