//! The sections of the settings form that add, edit and remove parts.
//!
//! Each part of the scenario gets a form that is generated from its `PartKind`, so a new kind of
//! part needs no view of its own. The forms keep no state: they read the scenario's text, and each
//! change rewrites it. A running part that allows it is changed by a statement at the playhead.
//! The crate root defines the terms.

use leptos::prelude::*;
use shardlab_builder::live::{self, Past};
use shardlab_builder::parts::{self, Part, PartChange};
use shardlab_builder::validate;
use shardlab_lab_sql::Process;
use shardlab_lab_sql::parts::{KINDS, PartKind};
use shardlab_lab_sql::view::view_model;
use shardlab_ui::lab::PartDraft;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Session, Time};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::widgets::transient_list::transient_list;

use super::options::Options;

const KIND_MENU_ID: &str = "part-kind";
/// The table in `PartKind::example`.
const EXAMPLE_TABLE: &str = "posts";

pub(super) fn keywords() -> Vec<&'static str> {
    KINDS.iter().map(|kind| kind.command.keyword).collect()
}

pub(super) fn kind_of(keyword: &str) -> Option<&'static PartKind> {
    KINDS.iter().find(|kind| kind.command.keyword == keyword)
}

fn past_of(session: &Session) -> Past {
    Past::new(session.scenario(), session.seek_target())
}

/// Applies the edits of one section, or shows why it cannot.
#[derive(Clone, Copy)]
pub(crate) struct Editor {
    player: Player,
    /// The text to edit in place of the player's scenario.
    draft: Option<PartDraft>,
    error: RwSignal<Option<String>>,
}

impl Editor {
    pub(crate) fn new(player: Player) -> Self {
        Self { player, draft: None, error: RwSignal::new(None) }
    }

    pub(super) fn for_draft(player: Player, draft: PartDraft) -> Self {
        Self { draft: Some(draft), ..Self::new(player) }
    }

    /// An editor of the same text, whose errors can be shown beside another field.
    pub(super) fn with_own_feedback(self) -> Self {
        Self { error: RwSignal::new(None), ..self }
    }

    /// Replaces the scenario's text with `edit` of it, unless that introduces an error. Returns
    /// whether the edit was applied.
    pub(crate) fn submit(self, edit: impl FnOnce(&str) -> Result<String, String>) -> bool {
        if let Some(draft) = self.draft {
            let edited = edit(&draft.text.get_untracked());
            let submitted = edited.and_then(|text| draft.submit.run(text));
            let reason = |message: String| shardlab_builder::without_quotation(&message).to_owned();
            return self.accept(submitted.map_err(reason)).is_some();
        }
        let text = self.player.text.get_untracked();
        let labs = self.player.labs.simulation_registry;
        let edited = edit(&text).and_then(|edited| validate(labs, &text, edited));
        self.accept(edited).inspect(|edited| self.player.change_design(&edited.text)).is_some()
    }

    /// Inserts a statement at the playhead, unless it has an error. Returns whether it did.
    fn inject(self, statement: &str) -> bool {
        let player = self.player;
        let (text, playhead) = (player.text.get_untracked(), player.read(Session::seek_target));
        let checked = live::check(player.labs.simulation_registry, &text, playhead, statement);
        self.accept(checked).inspect(|()| player.inject_statement(statement)).is_some()
    }

    /// Shows the error of a check, or clears the previous one.
    fn accept<T>(self, checked: Result<T, String>) -> Option<T> {
        let message = checked.as_ref().err().map(|message| message.replace('`', ""));
        self.error.set(message.map(|message| format!("Not changed: {message}.")));
        checked.ok()
    }

    pub(super) fn clear_error(self) {
        self.error.set(None);
    }

    /// The statement that makes the change at the playhead, if the part is running and allows it.
    fn timed_statement(self, index: usize, change: PartChange<'_>) -> Option<String> {
        let all = self.player.read(past_of).parts(&self.player.text.get_untracked(), &keywords());
        let current = all.get(index)?;
        let kind = kind_of(&current.part.keyword)?;
        let obstacle = match change {
            PartChange::Remove => kind.removal_obstacle(),
            _ => kind.change_obstacle(),
        };
        current.statement(change).filter(|_| obstacle.is_none())
    }

    /// Submits a change to the part at `index` among the scenario's parts.
    pub(super) fn change(self, index: usize, change: PartChange<'_>) -> bool {
        if self.draft.is_none()
            && let Some(statement) = self.timed_statement(index, change)
        {
            return self.inject(&statement);
        }
        let labs = self.player.labs.simulation_registry;
        self.submit(|text| parts::change(labs, text, &keywords(), index, change))
    }

    /// The reason why the last edit was refused, if it was.
    pub(crate) fn feedback(self) -> impl IntoView {
        move || {
            self.error.get().map(|message| view! {
                <p class="builder-feedback" role="alert" data-role="builder-feedback">{message}</p>
            })
        }
    }
}

/// A part that has a section, because it has not been removed before the playhead.
#[derive(Clone, PartialEq)]
pub(super) struct ShownPart {
    /// The position among all parts of the scenario, including the removed ones.
    pub(super) index: usize,
    pub(super) part: Part,
}

/// The matrices between regions, a section for each part, and one that adds a part.
pub(crate) fn sections(player: Player) -> AnyView {
    let past = Memo::new(move |_| {
        player.revision.track();
        player.read(past_of)
    });
    let all = Memo::new(move |_| past.get().parts(&player.text.read(), &keywords()));
    let shown_parts = move || {
        let shown = all.get().into_iter().enumerate().filter(|(_, live)| !live.is_removed);
        Vec::from_iter(shown.map(|(index, live)| ShownPart { index, part: live.part }))
    };
    view! {
        {crate::regions::matrix::section(player)}
        {part_sections(Editor::new(player), shown_parts)}
        {add_section(player)}
    }
    .into_any()
}

pub(super) fn part_sections(
    editor: Editor,
    shown_parts: impl Fn() -> Vec<ShownPart> + Send + 'static,
) -> AnyView {
    // A section is keyed by position and kind, so it keeps the focus while its options change.
    let key = |shown: &ShownPart| (shown.index, shown.part.keyword.clone());
    let child = move |shown: ReadSignal<ShownPart>| {
        let ShownPart { index, part: Part { keyword, .. } } = shown.get_untracked();
        let part = Memo::new(move |_| shown.get().part);
        kind_of(&keyword)
            .map(|kind| section(editor.with_own_feedback(), index, kind, part))
            .into_any()
    };
    transient_list(shown_parts, key, child)
}

fn section(editor: Editor, index: usize, kind: &'static PartKind, part: Memo<Part>) -> AnyView {
    let remove = move |()| {
        if editor.change(index, PartChange::Remove) {
            focus(KIND_MENU_ID);
        }
    };
    let name_editor = editor.with_own_feedback();
    // A refused name must stay in its field, beside its error, when another option changes.
    let name = Memo::new(move |_| part.get().name);
    let rename = move |event: web_sys::Event| {
        name_editor.change(index, PartChange::Rename(&event_target_value(&event)));
    };
    let options = Options { editor, index, kind, part };
    view! {
        <div class="builder-section" role="group"
            aria-label=move || format!("{} {}", kind.title, part.read().name)
            data-section=kind.title
        >
            <div class="builder-heading">
                <h2>{kind.title}" "<span>{move || part.get().detail}</span></h2>
                <Button label="Remove" class="small" data_role="part-remove" on_press=remove />
            </div>
            <p class="part-note">{kind.command.help.replace('`', "")}"."</p>
            {editor.feedback()}
            <label class="builder-control part-option">
                <span>{if is_named_after_table(kind) { "Table" } else { "Name" }}</span>
                <input class="field" prop:value=move || name.get() on:change=rename />
            </label>
            {name_editor.feedback()}
            {options.fields()}
        </div>
    }
    .into_any()
}

/// Whether a part's name is that of the table which it serves, as in `cache posts`.
pub(super) fn is_named_after_table(kind: &PartKind) -> bool {
    kind.command.keyword == "saga" || kind.example.split([' ', ',']).nth(1) == Some(EXAMPLE_TABLE)
}

/// The name of the table that has the most rows at the playhead.
fn largest_table(session: &Session) -> Option<String> {
    let first_cluster = *session.clusters_of::<Process>().first()?;
    let tables = view_model::cluster(session, first_cluster)?.tables;
    let with_columns = tables.into_iter().filter(|table| !table.columns.is_empty());
    with_columns.max_by_key(|table| table.total_rows).map(|table| table.name)
}

/// The example of a part, for the table on which it is most likely to have an effect.
fn example_command(player: Player, kind: &PartKind) -> String {
    let text = player.text.get_untracked();
    let table = parts::workload_table(&player.read(past_of), &text)
        .or_else(|| player.read(largest_table))
        .or_else(|| parts::first_created_table(&text));
    kind.example.replace(EXAMPLE_TABLE, table.as_deref().unwrap_or(EXAMPLE_TABLE))
}

/// The section that adds a part of the chosen kind, as its example, to one cluster or to all.
fn add_section(player: Player) -> AnyView {
    let editor = Editor::new(player);
    // An empty name stands for all clusters.
    let chosen_cluster = RwSignal::new(String::new());
    let clusters = player.watch_text(|session| {
        let indices = session.clusters_of::<Process>().into_iter();
        indices.map(|index| session.scenario().clusters[index].name.clone()).collect::<Vec<_>>()
    });
    let add = move |kind: &'static PartKind| {
        // The chosen cluster may have been removed from the scenario since.
        let chosen = chosen_cluster.get_untracked();
        let cluster =
            if clusters.get_untracked().contains(&chosen) { chosen } else { String::new() };
        let command = example_command(player, kind);
        let text = player.text.get_untracked();
        let labs = player.labs.simulation_registry;
        let equipped = parts::with_requirement(labs, &text, &cluster, kind.requires);
        // A new cache node or worker changes the run from its start, so the part starts there too.
        if equipped != text || player.read(Session::seek_target) == Time::ZERO {
            editor.submit(|_| Ok(parts::add(&equipped, &cluster, &command)));
        } else if cluster.is_empty() {
            editor.inject(&command);
        } else {
            editor.inject(&format!("{cluster}: {command}"));
        }
    };
    // The choice outlives its option, which an edit can remove and an undo restore.
    let cluster_option = move |name: ReadSignal<String>| {
        let name = name.get_untracked();
        let is_chosen = name == chosen_cluster.get_untracked();
        view! { <option selected=is_chosen>{name}</option> }.into_any()
    };
    let cluster_menu = view! {
        <Show when=move || { clusters.read().len() > 1 }>
            <label class="builder-control part-option">
                <span>"Cluster"</span>
                <select class="field"
                    on:change=move |event| chosen_cluster.set(event_target_value(&event))
                >
                    <option value="">"All"</option>
                    {transient_list(move || clusters.get(), String::clone, cluster_option)}
                </select>
            </label>
        </Show>
    };
    new_part_section(editor, &Vec::from_iter(KINDS), Callback::new(add), cluster_menu.into_any())
}

/// A menu of `kinds` above any `further_fields`, with a button that adds the chosen kind.
pub(super) fn new_part_section(
    editor: Editor,
    kinds: &[&PartKind],
    on_add: Callback<&'static PartKind>,
    further_fields: AnyView,
) -> AnyView {
    let initial = kinds.iter().find(|kind| kind.command.keyword == "cache").or(kinds.first());
    let keyword = RwSignal::new(initial.map_or("", |kind| kind.command.keyword).to_owned());
    let add = move |()| {
        if let Some(kind) = kind_of(&keyword.get_untracked()) {
            on_add.run(kind);
        }
    };
    let option = move |kind: &PartKind| {
        view! {
            <option value=kind.command.keyword selected=kind.command.keyword == keyword.get_untracked()>
                {kind.title}
            </option>
        }
    };
    view! {
        <div class="builder-section" role="group" aria-label="New part" data-section="New part">
            <div class="builder-heading">
                <h2>"New part"</h2>
                <Button label="Add" class="small" data_role="part-add" on_press=add />
            </div>
            {editor.feedback()}
            <label class="builder-control part-option">
                <span>"Kind"</span>
                <select class="field" id=KIND_MENU_ID
                    on:change=move |event| keyword.set(event_target_value(&event))
                >
                    {kinds.iter().copied().map(option).collect_view()}
                </select>
                <small>
                    {move || {
                        kind_of(&keyword.read()).map(|kind| kind.command.help.replace('`', ""))
                    }}
                </small>
            </label>
            {further_fields}
        </div>
    }
    .into_any()
}
