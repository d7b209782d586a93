//! Ends a disk fault or a slowdown without undoing the scenario's own `disk` and `node` statements.
//!
//! A node remembers only the latest value of each such setting, which a fault overwrites. The
//! recovery therefore sets the value of the last statement that has run by then. For example, under
//! `at 5s disk n1 size 1MB`, a `full` fault that ends at 4s lifts the limit, and one that ends at
//! 6s restores 1 MB.
//!
//! The effect of a statement that awaits an event or names the leader is not known in advance. Once
//! one may have changed a node, that node recovers to its initial setting, because the timed
//! statements alone could bring back a fault that the scenario has ended. The parser warns of this.

use super::FaultKind;
use crate::scenario::ast::{Command, Scenario, When};
use crate::scenario::check::leader_qualifier;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;

/// A property of a node or its disk that a nemesis changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeProperty {
    Capacity,
    /// The time for which a disk with a lying fsync can still lose a write that it has
    /// acknowledged.
    DurabilityLag,
    Slowdown,
}

impl NodeProperty {
    /// The keyword of the statement that sets the property.
    fn keyword(self) -> &'static str {
        if self == Self::Slowdown { "node" } else { "disk" }
    }

    fn healthy_option(self) -> &'static str {
        match self {
            Self::Capacity => "size none",
            Self::DurabilityLag => "honest",
            Self::Slowdown => "slow 1x",
        }
    }

    /// The option that sets this property as `command` does, if it does.
    fn option_in(self, command: &Command) -> Option<String> {
        // In a `DiskChange`, `None` leaves a property alone, and `Some(None)` makes it healthy.
        let option = match (self, command) {
            (Self::Capacity, Command::Disk(_, change)) => match change.capacity? {
                Some(0) => Some(String::from("full")),
                capacity => capacity.map(|bytes| format!("size {bytes}B")),
            },
            (Self::DurabilityLag, Command::Disk(_, change)) => {
                change.durability_lag?.map(|lag| format!("lie {}us", lag.0))
            }
            (Self::Slowdown, Command::SetNodeCosts(_, change)) => {
                let percent = change.slowdown_percent?;
                Some(format!("slow {}.{:02}x", percent / 100, percent % 100))
            }
            _ => return None,
        };
        Some(option.unwrap_or_else(|| String::from(self.healthy_option())))
    }
}

/// The value that a statement gives to one property of the nodes with one name.
#[derive(Clone, Debug)]
struct NodeSetting {
    when: When,
    /// A name such as `n1`, `a.n1` or `leader`; `None` for all nodes.
    target: Option<String>,
    property: NodeProperty,
    /// Scenario text, such as `size 64000B`.
    option: String,
}

impl NodeSetting {
    fn targets_leader(&self) -> bool {
        self.target.as_deref().is_some_and(|name| leader_qualifier(name).is_some())
    }

    fn may_affect(&self, node: &str) -> bool {
        let is_node = |name: &str| name.rsplit('.').next() == Some(node);
        self.target.as_deref().is_none_or(is_node)
            || (self.targets_leader() && self.when != When::Start)
    }

    /// Whether the scenario's text alone tells when the statement runs and which node it changes.
    fn is_predictable(&self) -> bool {
        !self.targets_leader() && !matches!(self.when, When::On { .. })
    }
}

impl When {
    /// The last execution up to `now` or, for a trigger, the first possible one.
    pub(super) fn last_execution(&self, now: Time) -> Option<Time> {
        match *self {
            Self::Start => Some(Time::ZERO),
            Self::At(at) | Self::On { from: at, .. } => (at <= now).then_some(at),
            Self::Every { interval, from, until } => {
                let limit = now.min(until.unwrap_or(now));
                let elapsed = limit.0.checked_sub(from.0)?;
                Some(Time(limit.0 - elapsed.checked_rem(interval.0)?))
            }
        }
    }
}

/// The settings that the scenario itself makes, in source order.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeHistory {
    settings: Vec<NodeSetting>,
}

impl NodeHistory {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let mut settings = Vec::new();
        for statement in super::written_statements(scenario) {
            let (Command::Disk(names, _) | Command::SetNodeCosts(names, _)) = &statement.command
            else {
                continue;
            };
            let nodes = names.iter().flat_map(|name| scenario.resolve_nodes(name));
            let mut targets: Vec<Option<&str>> = nodes.map(Some).collect();
            if names.is_empty() {
                targets.push(None);
            }
            for property in
                [NodeProperty::Capacity, NodeProperty::DurabilityLag, NodeProperty::Slowdown]
            {
                let Some(option) = property.option_in(&statement.command) else { continue };
                settings.extend(targets.iter().map(|target| NodeSetting {
                    when: statement.when.clone(),
                    target: target.map(String::from),
                    property,
                    option: option.clone(),
                }));
            }
        }
        Self { settings }
    }

    /// Whether the end of `fault` would undo a statement whose effect is not known in advance.
    pub(super) fn may_be_undone_by(&self, fault: FaultKind) -> bool {
        let property = match fault {
            FaultKind::Full => NodeProperty::Capacity,
            FaultKind::Lie => NodeProperty::DurabilityLag,
            FaultKind::SlowNode => NodeProperty::Slowdown,
            _ => return false,
        };
        self.settings
            .iter()
            .any(|setting| setting.property == property && !setting.is_predictable())
    }

    /// The commands that end a fault at `now` on the nodes of all clusters that are named `node`.
    pub(super) fn recovery_commands(
        &self,
        node: &str,
        property: NodeProperty,
        now: Time,
    ) -> Vec<String> {
        let mut executed: Vec<&NodeSetting> = self
            .settings
            .iter()
            .filter(|setting| setting.property == property && setting.may_affect(node))
            .filter(|setting| setting.when.last_execution(now).is_some())
            .collect();
        if !executed.iter().all(|setting| setting.is_predictable()) {
            executed.retain(|setting| setting.when == When::Start);
        }
        executed
            .sort_by_key(|setting| (setting.when != When::Start, setting.when.last_execution(now)));
        // Replay the settings in order of execution. One for `n1` or for all nodes applies in every
        // cluster, and so replaces the earlier ones for single clusters.
        let mut common = property.healthy_option();
        // The exceptions in single clusters, by qualified name such as `a.n1`.
        let mut overrides = BTreeMap::new();
        for setting in executed {
            if let Some(name) = setting.target.as_deref().filter(|name| *name != node) {
                overrides.insert(name, setting.option.as_str());
            } else {
                common = setting.option.as_str();
                overrides.clear();
            }
        }
        let in_force = [(node, common)].into_iter().chain(overrides);
        in_force.map(|(name, option)| format!("{} {name} {option}", property.keyword())).collect()
    }
}
