//! Warns about faults of a nemesis that have no effect under any seed. Without the warning, a
//! scenario could seem to survive a fault that never touched it, such as clock skew in a cluster
//! that never reads its wall clock.

use super::node_history::NodeHistory;
use super::targets::NemesisTargets;
use super::{FaultKind, NemesisSpec};
use crate::scenario::ast::{Command, Scenario};
use crate::scenario::diagnostics::{SourceLocation, report};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::{Diagnostic, Line};

/// Warns about faults that are valid but ineffective. A fault that needs another kind of cluster,
/// such as a leadership transfer without Raft, is reported by `scenario::check` instead.
pub(in crate::scenario) fn check_faults(
    scenario: &Scenario,
    lines: &[Line<'_>],
    diagnostics: &mut Vec<Diagnostic>,
) {
    if scenario.cluster_names().next().is_none() {
        return;
    }
    let targets = NemesisTargets::from_scenario(scenario);
    let history = NodeHistory::new(scenario);
    for statement in &scenario.statements {
        let Command::Nemesis(spec) = &statement.command else { continue };
        if targets.nodes.is_empty() {
            let message = "nemesis has no effect: there are no nodes to target";
            report(diagnostics, SourceLocation::of_statement(statement).warning(message));
            continue;
        }
        if let Some(message) = timing_warning(scenario, spec) {
            report(diagnostics, SourceLocation::of_statement(statement).warning(message));
        }
        for fault in &spec.faults {
            let keyword = fault.keyword();
            let message = match targets.no_effect_reason(spec, *fault) {
                Some(reason) => format!("fault `{keyword}` has no effect: {reason}"),
                None if history.may_be_undone_by(*fault) => format!(
                    "the end of fault `{keyword}` undoes the `disk` or `node` statements that name \
                     the leader or await an event; name a node and a time instead"
                ),
                None => continue,
            };
            report(
                diagnostics,
                SourceLocation::of_word(lines, statement, keyword).warning(message),
            );
        }
    }
}

/// A warning if the nemesis acts for less time than its statement suggests.
fn timing_warning(scenario: &Scenario, spec: &NemesisSpec) -> Option<String> {
    // In an endless run, choosing other faults marks even a finished nemesis with `stopping`.
    // Following the advice would then add faults to the past.
    if !scenario.is_endless() && spec.stops_at.is_some_and(|stop| stop > spec.until) {
        let until = spec.until;
        return Some(format!("`stopping` has no effect: faults end at {until}; set `until never`"));
    }
    // The faults that were expanded into statements get this warning like any other statement.
    let end = scenario.end?;
    if spec.is_endless() && spec.from >= end {
        return Some(format!("the run ends at {end}, before this nemesis begins"));
    }
    let is_cut_short = scenario.later_faults.is_some() && !spec.is_endless() && spec.until > end;
    is_cut_short
        .then(|| format!("the run ends at {end}, so later faults and recoveries will not execute"))
}

impl NemesisTargets {
    /// Returns `None` unless the fault certainly has no effect.
    fn no_effect_reason(&self, spec: &NemesisSpec, fault: FaultKind) -> Option<&'static str> {
        let is_single_node = self.nodes.len() == 1;
        let includes = |fault: FaultKind| spec.faults.contains(&fault);
        match fault {
            FaultKind::Skew | FaultKind::Jump if !self.uses_wall_clock => Some(
                "no node depends on its wall clock; timeouts and leases use the monotonic \
                 clock",
            ),
            FaultKind::Wipe | FaultKind::Corrupt | FaultKind::Lie
                if self.tolerated_disk_losses == 0 =>
            {
                Some("the cluster tolerates no disk loss, so the fault is never injected")
            }
            FaultKind::Lie if !self.any_node_may_crash => {
                Some("unsynced writes are only lost in a crash, and no node crashes")
            }
            FaultKind::Partition | FaultKind::OneWay | FaultKind::Replay if is_single_node => {
                Some("a single-node cluster has no links between nodes")
            }
            FaultKind::Transfer | FaultKind::Members if is_single_node && self.supports(fault) => {
                Some("a single-node cluster has no other members")
            }
            FaultKind::Burst if !self.supports(fault) => {
                Some("no load has a rate, such as `100/s`, that it could multiply")
            }
            FaultKind::Leave if !self.supports_join => Some("cluster membership is fixed"),
            FaultKind::Leave if !includes(FaultKind::Join) && !includes(FaultKind::Mix) => {
                Some("it only removes nodes added by the `join` fault, which is not enabled")
            }
            _ => None,
        }
    }
}
