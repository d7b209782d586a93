//! The settings form ("More settings"), which edits the scenario text.
//!
//! The form has no state of its own. `shardlab_builder` derives its sections and controls from the
//! text, and turns each change into a new text. This module renders them, and shows the reason next
//! to a control whose change was refused.

pub(super) mod control;
pub mod run_length;

pub use control::stepped_menu;

use leptos::prelude::*;
use shardlab_builder::live::{self, Past};
use shardlab_builder::quick::Setting;
use shardlab_builder::{Change, Kind, Section, SectionId, apply, what_if};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Session, Time};
use shardlab_ui::url::NEW_ROUTE;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;

use super::quick_settings::watch_settings;
use crate::format_as_sentence;
use crate::lab::what_if::actions::EarlierActions;
use crate::lab::what_if::{WhatIfState, watch_is_comparing};
use crate::saved::Autosave;
use control::control_row;
use run_length::RunLength;

pub(crate) const PANEL_ID: &str = "builder";

/// The part of a section that made a change, and beside which the feedback on it is shown.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Origin {
    /// The Add, Remove and Duplicate buttons.
    Buttons,
    /// The control with this label.
    Control(&'static str),
}

/// An error or warning about the latest change.
#[derive(Clone)]
struct Feedback {
    section: SectionId,
    origin: Origin,
    message: String,
    /// The feedback disappears once the scenario differs from this text.
    scenario: String,
}

/// The handle through which the controls submit changes and show feedback.
#[derive(Clone, Copy)]
pub(super) struct Form {
    player: Player,
    feedback: RwSignal<Option<Feedback>>,
    what_if: Option<WhatIfState>,
}

impl Form {
    pub(super) fn new(player: Player) -> Self {
        Self { player, feedback: RwSignal::new(None), what_if: use_context() }
    }

    /// During a what-if, every change applies to the changed run, from its start. Reactive.
    pub(super) fn is_comparing(self) -> bool {
        self.what_if.is_some_and(WhatIfState::is_open)
    }

    /// Makes the change at the playhead if it can, or else from the start. Returns any warning.
    fn perform(self, id: SectionId, change: Change<'_>) -> Result<Option<String>, String> {
        let player = self.player;
        let (labs, text) = (player.labs.simulation_registry, player.text.get_untracked());
        let playhead = player.read(Session::seek_target);
        let past = player.read(|session| Past::new(session.scenario(), playhead));
        if let Some(statement) = past.statement(&text, id, change)
            && !untrack(|| self.is_comparing())
        {
            live::check(labs, &text, playhead, &statement)?;
            player.inject_statement(&statement);
            return Ok(None);
        }
        // A copy of a cluster is there to be compared within one run.
        let what_if = self
            .what_if
            .filter(|state| !matches!(change, Change::Duplicate) || untrack(|| state.is_open()));
        let edited = match what_if.and_then(WhatIfState::base) {
            Some(base) => what_if::apply(labs, base, id, change)?,
            None => apply(labs, &text, id, change)?,
        };
        player.replace_scenario(&edited.text);
        Ok(edited.warning)
    }

    pub(super) fn submit(self, id: SectionId, origin: Origin, change: Change<'_>) {
        self.report(id, origin, self.perform(id, change));
    }

    /// Shows the warning or the error of a change, or else clears the previous one.
    pub(super) fn report(
        self,
        id: SectionId,
        origin: Origin,
        outcome: Result<Option<String>, String>,
    ) {
        let Self { player, feedback, .. } = self;
        let message = outcome.unwrap_or_else(|reason| Some(format!("not changed: {reason}")));
        let scenario = player.text.get_untracked();
        feedback.set(message.map(|message| Feedback { section: id, origin, message, scenario }));
    }

    pub(super) fn feedback_view(self, id: SectionId, origin: Origin) -> impl IntoView {
        move || {
            let feedback = self.feedback.get()?;
            let is_current = feedback.section == id
                && feedback.origin == origin
                && feedback.scenario == *self.player.text.read();
            let message = format_as_sentence(&feedback.message.replace('`', ""));
            is_current.then(|| view! {
                <p class="builder-feedback" role="alert" data-role="builder-feedback">{message}</p>
            })
        }
    }
}

#[component]
pub fn Builder(player: Player) -> impl IntoView {
    let form = Form::new(player);
    let is_comparing = watch_is_comparing();
    let past = Memo::new(move |_| {
        player.revision.track();
        let time = if is_comparing.get() { Time::ZERO } else { player.read(Session::seek_target) };
        player.read(|session| Past::new(session.scenario(), time))
    });
    let sections = Memo::new(move |_| past.get().sections(&player.text.read()));
    let quick_settings = watch_settings(player);
    let ids = move || Vec::from_iter(sections.read().iter().map(|section| section.id));
    let watch_section = move |id: SectionId| {
        Memo::new(move |_| sections.read().iter().find(|section| section.id == id).cloned())
    };
    let used_labs = player.watch_text(move |session| {
        Vec::from_iter(player.labs.views().map(|lab| lab.is_used_by(session)))
    });
    let lab_sections = move || {
        let used = player.labs.views().zip(used_labs.get()).filter(|(_, is_used)| *is_used);
        used.filter_map(|(lab, _)| lab.builder).map(|view| untrack(|| view(player))).collect_view()
    };
    let autosave = use_context::<Autosave>();
    view! {
        <div class="builder" id=PANEL_ID tabindex="-1" data-role="builder">
            {move || form.what_if.filter(|_| is_comparing.get()).map(|state| view! { <EarlierActions state /> })}
            <For each=ids key=|id| *id let:id>
                <FormSection form=form id=id section=watch_section(id) quick_settings />
            </For>
            {lab_sections}
            <RunLength player=player />
            <div class="builder-notes">
                <p>
                    "Running traffic and parts such as caches change at the playhead. Any other \
                     change reruns the scenario from its start, as a what-if. To crash or add a node \
                     mid-run, use the diagram."
                </p>
                <p role="status" data-role="save-status">
                    {move || autosave.map(Autosave::status)}
                </p>
                <a class="button small" href=shardlab_ui::url::href(NEW_ROUTE)>
                    "Start another or open your work"
                </a>
            </div>
        </div>
    }
}

/// One section's heading, buttons and controls. `section` is `None` just after its removal.
#[component]
fn FormSection(
    form: Form,
    id: SectionId,
    section: Memo<Option<Section>>,
    quick_settings: Memo<Vec<Setting>>,
) -> impl IntoView {
    let title = section.get_untracked().map_or("", |section| section.title);
    let detail = move || section.get().map_or_default(|section| section.detail);
    let controls = move || section.get().map_or_default(|section| section.controls);
    let control = move |label| {
        Memo::new(move |_| {
            controls().into_iter().find(|control| control.label == label).unwrap_or_default()
        })
    };
    // A workload replaces the earlier ones, whose sections must not repeat its controls either.
    let is_covered_by = move |quick: SectionId| {
        quick == id
            || (quick.kind == Kind::Workload && id.kind == quick.kind && id.index < quick.index)
    };
    let is_quick = move |label: &'static str| {
        Memo::new(move |_| {
            !form.is_comparing()
                && quick_settings
                    .read()
                    .iter()
                    .any(|quick| is_covered_by(quick.section) && quick.control.label == label)
        })
    };
    let button = move |label: &'static str, change: Change<'static>| {
        let press = move |()| {
            form.submit(id, Origin::Buttons, change);
            // The other buttons disappear when pressed.
            if !matches!(change, Change::Duplicate) {
                focus(PANEL_ID);
            }
        };
        view! {
            <Button label=label class="small" data_role=format!("builder-{}", label.to_lowercase())
                on_press=press />
        }
    };
    view! {
        <div class="builder-section" role="group" aria-label=move || format!("{title} {}", detail())
            data-section=title>
            <div class="builder-heading">
                <h2>{title}" "<span>{detail}</span></h2>
                <Show when=move || controls().is_empty()>{button("Add", Change::Add)}</Show>
                <Show when=move || section.get().is_some_and(|section| section.can_remove)>
                    {button("Remove", Change::Remove)}
                </Show>
                {id.kind.is_cluster().then(|| button("Duplicate", Change::Duplicate))}
            </div>
            {form.feedback_view(id, Origin::Buttons)}
            <For each=controls key=|control| control.label let:initial>
                {control_row(form, id, control(initial.label), is_quick(initial.label))}
            </For>
            {(id.kind == Kind::Regions).then(|| view! {
                <p class="muted">
                    "Spreads the nodes over regions 15 ms apart. Clients stay close to all of them."
                </p>
            })}
        </div>
    }
}
