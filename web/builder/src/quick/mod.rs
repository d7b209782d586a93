//! The few settings that stay beside the stage while a cluster runs.
//!
//! The settings form has too many controls for a newcomer to find the ones that matter. This module
//! selects at most five of them: the workload, the load, the hot key and those that `featured`
//! lists for each lab. Their values and changes come from `live`, like those of the form.
//!
//! For example, under `traffic web: 50/s` the form's "Requests" menu becomes the "Load" slider, and
//! moving that to 80 yields `change-traffic web: 80/s` at the playhead.
//!
//! `sliders` chooses the stops of the sliders, `workload` reads and replaces SQL workloads, and
//! `cure` offers relief for a hot key.

pub(crate) mod cure;
mod sliders;
pub(crate) mod workload;
mod workload_cost;

pub use cure::{Cure, cure};

use shardlab_base::Time;
use shardlab_runtime::session::Session;

use crate::live::{self, Past, RATE_LABEL};
use crate::statement::{Statement, statements};
use crate::{Change, Choice, ControlView, Kind, Section, SectionId, hot_key};

pub const MAX_SETTINGS: usize = 5;
/// Traffic starts at time zero, so this is the earliest time at which it can change.
pub const EARLIEST_CHANGE: Time = Time(1);

/// The labels of the form's controls that best show what a lab is about.
fn featured(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::Quorum => &["Read quorum (R)", "Write quorum (W)"],
        Kind::Raft => &["Reads"],
        Kind::Ring | Kind::Placement => &["Strategy", "Virtual nodes"],
        Kind::Transactions => &["Isolation"],
        Kind::Commit => &["Protocol"],
        Kind::Storage => &["Reads", "Engine"],
        Kind::Ids => &["Scheme"],
        _ => &[],
    }
}

/// The input through which the user changes a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Widget {
    LoadSlider,
    HotKeySlider,
    Menu,
}

/// One setting with its value at the playhead.
#[derive(Clone, Debug, PartialEq)]
pub struct Setting {
    pub widget: Widget,
    /// The section of the form whose control this setting replaces.
    pub section: SectionId,
    pub control: ControlView,
    /// Whether a change rewrites a declaration, so that the scenario runs again from its start.
    pub reruns: bool,
    /// A consequence of the value in force that the user might not expect.
    pub note: Option<String>,
}

impl Setting {
    fn new(widget: Widget, section: SectionId, control: ControlView) -> Self {
        Self { widget, section, control, reruns: false, note: None }
    }

    #[must_use]
    pub fn title(&self) -> &'static str {
        if self.widget == Widget::LoadSlider { "Load" } else { self.control.label }
    }

    /// The index of the choice in force.
    #[must_use]
    pub fn position(&self) -> usize {
        let ControlView { choices, value, .. } = &self.control;
        choices.iter().position(|choice| choice.value == *value).unwrap_or(0)
    }

    /// The statement that sets `value` at the playhead, unless the setting needs a rerun.
    #[must_use]
    pub fn statement(&self, past: &Past, text: &str, value: &str) -> Option<String> {
        let label = self.control.label;
        let change = past.statement(text, self.section, Change::Set { label, value });
        if label != workload::LABEL {
            return change;
        }
        let rate = workload_cost::adjusted_rate(past, text, &self.control.value, value);
        Some(match (change, rate) {
            (Some(change), Some(rate)) => format!("{change}, {rate}"),
            (Some(change), None) => change,
            (None, rate) => workload::replacement(past, text, value, rate.as_deref()),
        })
    }
}

/// The statements from which the settings at the playhead follow.
#[must_use]
pub fn past(session: &Session) -> Past {
    Past::new(session.scenario(), session.seek_target().max(EARLIEST_CHANGE))
}

/// Like [`past`], for the settings with which the run begins.
#[must_use]
pub fn start(session: &Session) -> Past {
    Past::new(session.scenario(), EARLIEST_CHANGE)
}

/// The settings that a what-if can change from the `start` of the run, which are those in the form.
#[must_use]
pub fn initial_settings(start: &Past, text: &str) -> Vec<Setting> {
    let form = start.sections(text);
    let is_in_form = |setting: &Setting| {
        let section = form.iter().find(|section| section.id == setting.section);
        section.is_some_and(|section| control(section, setting.control.label).is_some())
    };
    let initial = settings(start, text).into_iter().filter(is_in_form);
    initial.map(|setting| Setting { reruns: true, ..setting }).collect()
}

/// The settings to show, from top to bottom.
#[must_use]
pub fn settings(past: &Past, text: &str) -> Vec<Setting> {
    let (all, form) = (statements(text), past.sections(text));
    let clusters: Vec<_> = form.iter().filter(|section| section.id.kind.is_cluster()).collect();
    let mut settings = Vec::new();
    // A change to only one of several clusters or workloads would spoil their comparison.
    let compares_workloads = all.iter().any(|statement| {
        Kind::of(statement) == Some(Kind::Workload) && live::cluster(statement).is_some()
    });
    if !compares_workloads && clusters.iter().any(|cluster| cluster.id.kind == Kind::Sql) {
        settings.push(workload::menu(past, &all, &form));
    }
    if !compares_workloads {
        settings.extend(traffic_settings(past, &all, &form).unwrap_or_default());
    }
    if let [cluster] = clusters[..] {
        settings.extend(cluster_settings(cluster));
    }
    // Sessions that are played by hand choose their level on the stage, without a rerun.
    let is_endless = all.iter().any(|end| end.starts_with("end") && end.has_any(&["never"]));
    if is_endless && matches!(&settings[..], [only] if only.section.kind == Kind::Transactions) {
        settings.clear();
    }
    settings.truncate(MAX_SETTINGS);
    for setting in &mut settings {
        let is_live = |choice: &Choice| setting.statement(past, text, &choice.value).is_some();
        setting.reruns = !setting.control.choices.last().is_some_and(is_live);
    }
    settings
}

fn control<'s>(section: &'s Section, label: &str) -> Option<&'s ControlView> {
    section.controls.iter().find(|control| control.label == label)
}

/// The sliders of the running traffic or workload.
fn traffic_settings(past: &Past, all: &[Statement<'_>], form: &[Section]) -> Option<Vec<Setting>> {
    let running = past.running(all, Kind::Workload).or_else(|| past.running(all, Kind::Traffic))?;
    let section = form.iter().find(|section| section.id == running.section)?;
    let load = control(section, "Requests").map(|rate| sliders::load(rate, all));
    let hot_key = match control(section, hot_key::LABEL) {
        // One Raft group holds all keys, so no key can unbalance it.
        _ if form[0].id.kind == Kind::Raft => None,
        Some(share) => sliders::hot_key(share),
        None => workload::KeyParameter::of(&running).map(|key| sliders::hot_parameter(&key)),
    };
    let load = load.map(|rate| {
        let is_shared = past.running_traffic_count(all) > 1;
        let note = is_shared.then(|| "Other traffic adds to this load.".to_owned());
        let note = note.or_else(|| sliders::scale_note(&rate.value, all));
        Setting { note, ..Setting::new(Widget::LoadSlider, section.id, rate) }
    });
    let hot_key = hot_key.map(|share| Setting::new(Widget::HotKeySlider, section.id, share));
    Some(load.into_iter().chain(hot_key).collect())
}

/// The menu without the quorums that exceed the cluster's number of replicas.
fn feasible(menu: &ControlView, cluster: &Section) -> ControlView {
    let mut menu = menu.clone();
    if let Some(replicas) = control(cluster, "Replicas (N)") {
        let limit = replicas.value.parse::<u32>().ok();
        // A `consistency` statement can ask for more, and the menu must still show its value.
        let in_force = menu.value.clone();
        menu.choices
            .retain(|choice| choice.value == in_force || choice.value.parse::<u32>().ok() <= limit);
    }
    menu
}

fn cluster_settings(cluster: &Section) -> Vec<Setting> {
    let load = control(cluster, RATE_LABEL)
        .map(|rate| Setting::new(Widget::LoadSlider, cluster.id, sliders::own_load(rate, cluster)));
    let controls = featured(cluster.id.kind).iter().filter_map(|label| control(cluster, label));
    let menus =
        controls.map(|menu| Setting::new(Widget::Menu, cluster.id, feasible(menu, cluster)));
    load.into_iter().chain(menus).collect()
}
