//! The card with the few settings that are worth changing while a cluster runs.
//!
//! `shardlab_builder::quick` selects the settings and words their changes. This module renders them
//! as sliders and menus, and shows the reason below one whose change was refused.

mod slider;

use leptos::prelude::*;
use shardlab_builder::parts::with_requirement;
use shardlab_builder::quick::{self, Cure, EARLIEST_CHANGE, Setting, Widget};
use shardlab_builder::{Change, live};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{PlannedStatement, Session};
use shardlab_ui::widgets::button::Button;

use super::builder::control::menu;
use super::builder::{Form, Origin};
use crate::lab::what_if::watch_is_comparing;
use slider::slider;

/// The settings at the playhead. The settings form reads them too, in order not to repeat them.
pub(super) fn watch_settings(player: Player) -> Memo<Vec<Setting>> {
    let is_comparing = watch_is_comparing();
    let past = Memo::new(move |_| {
        player.revision.track();
        player.read(if is_comparing.get() { quick::start } else { quick::past })
    });
    Memo::new(move |_| {
        let (past, text) = (past.get(), player.text.get());
        if is_comparing.get() {
            quick::initial_settings(&past, &text)
        } else {
            quick::settings(&past, &text)
        }
    })
}

#[component]
pub fn QuickSettings(player: Player) -> impl IntoView {
    let form = Form::new(player);
    let settings = watch_settings(player);
    let cure = Memo::new(move |_| {
        player.text.track();
        player.coarse_revision.track();
        let settings = settings.get();
        player.read(|session| quick::cure(session, &quick::past(session), &settings))
    });
    let row = move |initial: Setting| {
        let label = initial.control.label;
        let setting = Memo::new(move |_| {
            let settings = settings.read();
            settings.iter().find(|other| other.control.label == label).unwrap_or(&initial).clone()
        });
        setting_row(player, form, setting)
    };
    view! {
        <section class="rail-card quick-settings" data-role="quick-settings"
            hidden=move || settings.read().is_empty()>
            <h2 class="visually-hidden">"Settings"</h2>
            <For each=move || settings.get() key=|setting| setting.control.label children=row />
            {cure_row(player, cure)}
        </section>
    }
}

/// Adds a statement to `text` at the playhead, and plays on to show its effect.
fn inject(player: Player, text: &str, statement: String) {
    if player.read(Session::seek_target) < EARLIEST_CHANGE {
        player.seek(EARLIEST_CHANGE.0);
    }
    player.replace_and_inject(text, &[PlannedStatement::now(statement)]);
}

fn change(player: Player, form: Form, setting: &Setting, value: &str) {
    if value == setting.control.value {
        return;
    }
    let (text, label) = (player.text.get_untracked(), setting.control.label);
    let origin = Origin::Control(label);
    let statement = setting.statement(&player.read(quick::past), &text, value);
    let Some(statement) = statement.filter(|_| !untrack(|| form.is_comparing())) else {
        return form.submit(setting.section, origin, Change::Set { label, value });
    };
    let playhead = player.read(Session::seek_target);
    let outcome = live::check(player.labs.simulation_registry, &text, playhead, &statement);
    if outcome.is_ok() {
        inject(player, &text, statement);
    }
    form.report(setting.section, origin, outcome.map(|()| None));
}

fn setting_row(player: Player, form: Form, setting: Memo<Setting>) -> AnyView {
    let initial = setting.get_untracked();
    let (title, origin) = (initial.title(), Origin::Control(initial.control.label));
    let element_id = format!("quick-{}", title.replace(' ', "-"));
    let set =
        Callback::new(move |value: String| change(player, form, &setting.get_untracked(), &value));
    let input = if initial.widget == Widget::Menu {
        menu(element_id.clone(), Memo::new(move |_| setting.get().control), set)
    } else {
        slider(player, element_id.clone(), setting, set)
    };
    let section = Memo::new(move |_| setting.read().section);
    view! {
        <div class="quick-setting" data-control=title>
            <label for=element_id>
                {title}
                <small hidden=move || !setting.read().reruns>" reruns from the start"</small>
            </label>
            {input}
            <p class="quick-note" role="status">{move || setting.read().note.clone()}</p>
        </div>
        {move || form.feedback_view(section.get(), origin)}
    }
    .into_any()
}

/// One button applies and removes the cure, so that it keeps the keyboard focus.
fn cure_row(player: Player, cure: Memo<Option<Cure>>) -> impl IntoView {
    let press = move |()| {
        if let Some(Cure { statement, requires, .. }) = cure.get_untracked() {
            let (labs, text) = (player.labs.simulation_registry, player.text.get_untracked());
            inject(player, &with_requirement(labs, &text, /* cluster */ "", requires), statement);
        }
    };
    let label = Signal::derive(move || cure.get().unwrap_or_default().label.to_owned());
    view! {
        <div class="quick-cure" hidden=move || cure.read().is_none()>
            <Button label class="small" data_role="quick-cure" on_press=press />
            <span>{move || cure.get().unwrap_or_default().note}</span>
        </div>
    }
}
