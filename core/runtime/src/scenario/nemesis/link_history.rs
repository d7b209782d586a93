//! Ends a fault on the links without undoing their other settings.
//!
//! A link remembers only its latest loss rate or slowdown. Resetting it after a fault would also
//! erase the value that the scenario configured, and end any overlapping fault early. A recovery
//! therefore repeats the settings that are still in effect, in their original order.
//!
//! For example, under `network loss 2%`, a `lose` fault ends with `lose 2%`. If n1 recovers while
//! n2 is still slow, `slow n1 1x` is followed by `slow n2 10x`, since the two share a link.

use super::commands::PERCENT;
use crate::scenario::ast::{Command, Scenario, Statement, When};
use crate::scenario::check::leader_qualifier;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sim::LinkChange;

/// The factor `1x` in percent, the unit of a slowdown.
pub(super) const NO_SLOWDOWN: u32 = 100;

/// A property of links that a nemesis changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LinkProperty {
    Loss,
    Duplication,
    Reordering,
    Slowdown,
}

impl LinkProperty {
    const ALL: [Self; 4] = [Self::Loss, Self::Duplication, Self::Reordering, Self::Slowdown];

    fn keyword(self) -> &'static str {
        match self {
            Self::Loss => "lose",
            Self::Duplication => "duplicate",
            Self::Reordering => "reorder",
            Self::Slowdown => "slow",
        }
    }

    fn value_in(self, change: &LinkChange) -> Option<u32> {
        match self {
            Self::Loss => change.loss_ppm,
            Self::Duplication => change.duplicate_ppm,
            Self::Reordering => change.reorder_ppm,
            Self::Slowdown => change.slowdown_percent,
        }
    }

    fn healthy_value(self) -> u32 {
        if self == Self::Slowdown { NO_SLOWDOWN } else { 0 }
    }

    fn format_value(self, value: u32) -> String {
        if self == Self::Slowdown {
            let (whole, hundredths) = (value / NO_SLOWDOWN, value % NO_SLOWDOWN);
            if hundredths == 0 { format!("{whole}x") } else { format!("{whole}.{hundredths:02}x") }
        } else if value.is_multiple_of(PERCENT) {
            format!("{}%", value / PERCENT)
        } else {
            format!("{value}ppm")
        }
    }
}

/// The value that a fault or a statement gives to some links for a span of time.
#[derive(Clone, Debug)]
pub(super) struct LinkSetting {
    pub(super) property: LinkProperty,
    /// Scenario text such as `n1` or `n1 -> n2`; `None` for all links.
    pub(super) links: Option<String>,
    /// In the unit of the property's field in `LinkChange`.
    pub(super) value: u32,
    pub(super) at: Time,
    pub(super) end: Time,
}

impl LinkSetting {
    pub(super) fn command(&self) -> String {
        let (keyword, value) = (self.property.keyword(), self.property.format_value(self.value));
        match &self.links {
            Some(links) => format!("{keyword} {links} {value}"),
            None => format!("{keyword} {value}"),
        }
    }
}

/// Sorts commands as they will run. Generated times are rounded down to milliseconds. Within one,
/// the scenario's own statements run first, and then those of each nemesis in turn.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RunOrder {
    runs_at: Time,
    /// The index of the nemesis that generated the command, if any.
    nemesis: Option<usize>,
    unrounded_at: Time,
}

impl RunOrder {
    fn configured(at: Time) -> Self {
        Self { runs_at: at, nemesis: None, unrounded_at: at }
    }

    pub(super) fn generated(at: Time, nemesis: usize) -> Self {
        Self { runs_at: round_to_millis(at), nemesis: Some(nemesis), unrounded_at: at }
    }
}

pub(super) fn round_to_millis(time: Time) -> Time {
    Time(time.0 / 1_000 * 1_000)
}

/// A link setting that a nemesis has drawn.
#[derive(Clone, Copy)]
pub(super) struct LinkFault<'s> {
    pub(super) setting: &'s LinkSetting,
    /// Index among the scenario's nemeses.
    pub(super) nemesis: usize,
}

/// The link settings that the scenario itself makes.
#[derive(Clone, Debug)]
pub(super) struct LinkHistory {
    settings: Vec<LinkSetting>,
}

impl LinkHistory {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let properties = LinkProperty::ALL.into_iter();
        let settings = properties.flat_map(|property| configured_settings(scenario, property));
        Self { settings: settings.collect() }
    }

    /// The commands that end a fault, given the other faults that have not ended.
    pub(super) fn recovery_commands<'s>(
        &'s self,
        ended: LinkFault<'_>,
        unfinished: impl Iterator<Item = LinkFault<'s>>,
    ) -> Vec<String> {
        let fault = ended.setting;
        let now = RunOrder::generated(fault.end, ended.nemesis);
        let configured =
            self.settings.iter().map(|setting| (RunOrder::configured(setting.at), setting));
        let configured = configured.filter(|(_, setting)| setting.end > now.runs_at);
        let generated = unfinished
            .filter(|other| round_to_millis(other.setting.end) > now.runs_at)
            .map(|other| (RunOrder::generated(other.setting.at, other.nemesis), other.setting));
        let mut active: Vec<(RunOrder, &LinkSetting)> = configured
            .chain(generated)
            .filter(|(start, setting)| *start < now && setting.property == fault.property)
            .collect();
        active.sort_by_key(|(start, _)| *start);
        let reset = LinkSetting { value: fault.property.healthy_value(), ..fault.clone() };
        let mut in_effect = Vec::from([&reset]);
        in_effect.extend(active.into_iter().map(|(_, setting)| setting));
        // A setting is overridden by a later one for the same links, or for all links.
        let mut covered_links = BTreeSet::new();
        let mut commands = Vec::new();
        for setting in in_effect.into_iter().rev() {
            if covered_links.insert(&setting.links) {
                commands.push(setting.command());
            }
            if setting.links.is_none() {
                break;
            }
        }
        commands.reverse();
        commands
    }
}

/// The scenario's own settings of a property. They all end with the first that recurs, awaits an
/// event or names the leader. From then on the links recover to full health, because repeating only
/// the other settings could bring back a fault that the scenario has ended.
fn configured_settings(scenario: &Scenario, property: LinkProperty) -> Vec<LinkSetting> {
    // The scenario may already hold generated statements, which share the line of their nemesis.
    let is_nemesis = |statement: &&Statement| matches!(statement.command, Command::Nemesis(_));
    let nemesis_lines: BTreeSet<u32> =
        scenario.statements.iter().filter(is_nemesis).map(|nemesis| nemesis.line).collect();
    let mut settings = Vec::new();
    let mut end = Time::NEVER;
    for statement in &scenario.statements {
        if !nemesis_lines.contains(&statement.line)
            && let Command::Link { from, to, bidirectional, change } = &statement.command
            && let Some(value) = property.value_in(change)
        {
            let at = match statement.when {
                When::Start => Time::ZERO,
                When::At(at) | When::Every { from: at, .. } | When::On { from: at, .. } => at,
            };
            let has_known_time = matches!(statement.when, When::Start | When::At(_));
            if !has_known_time || from.iter().chain(to).any(|name| leader_qualifier(name).is_some())
            {
                end = end.min(at);
                continue;
            }
            let links = format_links(from, to, *bidirectional);
            settings.push(LinkSetting { property, links, value, at, end });
        }
    }
    settings.into_iter().map(|setting| LinkSetting { end, ..setting }).collect()
}

fn format_links(from: &[String], to: &[String], bidirectional: bool) -> Option<String> {
    if to.is_empty() {
        return (!from.is_empty()).then(|| from.join(" "));
    }
    let separator = if bidirectional { "|" } else { "->" };
    Some(format!("{} {separator} {}", from.join(" "), to.join(" ")))
}
