//! Statements that change settings during a run.
//!
//! A change names only the settings that differ. After `traffic c: 100/s, keys zipf`, the statement
//! `at 5s change-traffic c: 500/s` keeps the Zipf distribution. A trigger can run a change at any
//! time, so it is merged with the settings in force when it executes. The check in this module
//! rejects in advance the changes for which no earlier statement provides anything to change.

use super::ast::{ClusterSpec, Command, Scenario, Statement, TrafficSpec, When};
use super::diagnostics::{SourceLocation, report};
use super::parse::MAX_DIAGNOSTICS;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::text::Diagnostic;

/// A group of fields of a [`TrafficSpec`] that change together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrafficSetting {
    /// The rate of an open loop, or the think time of a closed one.
    Pace,
    /// Whether an open loop is `steady`.
    Spacing,
    Backlog,
    Mix,
    Keys,
    HotKey,
    Clients,
    ValueSize,
}

/// A `change-traffic` statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrafficChange {
    /// The traffic's name and cluster, and the new values of the `named` settings.
    pub values: TrafficSpec,
    pub named: Vec<TrafficSetting>,
}

impl TrafficChange {
    #[must_use]
    pub fn names(&self, setting: TrafficSetting) -> bool {
        self.named.contains(&setting)
    }

    #[must_use]
    pub fn applies_to(&self, cluster: &str) -> bool {
        is_in_scope(self.values.cluster.as_deref(), cluster)
    }

    /// Overwrites the named settings of `spec`.
    pub fn apply(&self, spec: &mut TrafficSpec) {
        let new = &self.values;
        for setting in &self.named {
            match setting {
                TrafficSetting::Pace => {
                    spec.rate_millionths = new.rate_millionths;
                    spec.think_time = new.think_time;
                }
                TrafficSetting::Spacing => spec.is_steady = new.is_steady,
                TrafficSetting::Backlog => spec.backlog = new.backlog,
                TrafficSetting::Mix => {
                    spec.get_ppm = new.get_ppm;
                    spec.put_ppm = new.put_ppm;
                    spec.append_ppm = new.append_ppm;
                    spec.compare_and_swap_ppm = new.compare_and_swap_ppm;
                    spec.scan_ppm = new.scan_ppm;
                    spec.write_pattern = new.write_pattern;
                }
                TrafficSetting::Keys => {
                    spec.distribution = new.distribution;
                    spec.key_count = new.key_count.or(spec.key_count);
                }
                TrafficSetting::HotKey => spec.hot_key.clone_from(&new.hot_key),
                TrafficSetting::Clients => spec.clients = new.clients,
                TrafficSetting::ValueSize => spec.value_bytes = new.value_bytes,
            }
        }
    }
}

/// A statement that names no cluster applies to all of them.
fn is_in_scope(scope: Option<&str>, cluster: &str) -> bool {
    scope.is_none_or(|name| name == cluster)
}

/// Reports the changes that cannot work, whatever happens in the run.
pub(super) fn check(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    for statement in &scenario.statements {
        if diagnostics.len() < MAX_DIAGNOSTICS
            && let Some(message) = problem(scenario, statement)
        {
            report(diagnostics, SourceLocation::of_statement(statement).error(message));
        }
    }
}

/// The error message for `statement`, if it is a change that has nothing to apply to.
fn problem(scenario: &Scenario, statement: &Statement) -> Option<String> {
    let earlier = || {
        let statements = scenario.statements.iter();
        statements.filter(move |other| may_precede(other, statement)).map(|other| &other.command)
    };
    match &statement.command {
        Command::ChangeTraffic(change) => {
            let name = &change.values.name;
            let is_started = earlier().any(|command| {
                matches!(command, Command::Traffic(spec) if spec.name == *name
                    && spec.cluster.as_deref().is_none_or(|cluster| change.applies_to(cluster)))
            });
            (!is_started).then(|| format!("no traffic `{name}` starts before this change"))
        }
        Command::ChangeRate { cluster: scope, .. } => {
            let has_rate = |cluster: &ClusterSpec| {
                is_in_scope(scope.as_deref(), &cluster.name)
                    && cluster.capabilities().has_adjustable_rate
            };
            let advice = "`change-rate` needs a cluster that declares its own workload; \
                          otherwise use `change-traffic` or `change-workload`";
            (!scenario.clusters.iter().any(has_rate)).then(|| advice.into())
        }
        Command::Lab(targeted) => scenario.clusters.iter().find_map(|cluster| {
            if !is_in_scope(targeted.cluster.as_deref(), &cluster.name) {
                return None;
            }
            let commands = earlier().filter_map(|command| match command {
                Command::Lab(other) if is_in_scope(other.cluster.as_deref(), &cluster.name) => {
                    Some(&other.command)
                }
                _ => None,
            });
            let reason =
                cluster.lab_spec.unmet_precondition(&targeted.command, Box::new(commands))?;
            Some(match scenario.clusters.len() {
                1 => reason,
                _ => format!("in the cluster `{}`, {reason}", cluster.name),
            })
        }),
        _ => None,
    }
}

/// Whether some execution of `first` may come before one of `second`. A repeated or triggered
/// `second` is assumed to run arbitrarily late. At equal times, the earlier line runs first.
fn may_precede(first: &Statement, second: &Statement) -> bool {
    // Untimed statements run before all others, as `None` sorts before any time.
    let earliest = match first.when {
        When::Start => None,
        When::At(from) | When::Every { from, .. } | When::On { from, .. } => Some(from),
    };
    let latest = match second.when {
        When::Start => None,
        When::At(at) => Some(at),
        When::Every { .. } | When::On { .. } => Some(Time::NEVER),
    };
    (earliest, first.line) < (latest, second.line)
}
