//! The editor's panel: the program, the state of its saving, and the ways to replace or download it.

use leptos::html;
use leptos::prelude::*;
use shardlab_exercises::Exercise;
use shardlab_ui::export::download_text;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::widgets::menu::Menu;
use shardlab_ui::widgets::notice::{Notice, NoticeLevel};
use shardlab_ui_program::CodeEditor;
use web_sys::Event;

use super::run;
use super::workbench::Workbench;
use crate::model::work::{MAX_PROGRAM_BYTES, MAX_REPLACED_DRAFTS};
use crate::store::{self, PROGRESS};
use crate::text_file::{self, TextFile};

/// Names the replaced drafts, beginning with the latest.
const REPLACED_DRAFTS: [&str; MAX_REPLACED_DRAFTS] = ["last", "second-to-last", "third-to-last"];

/// A program with which the learner can replace theirs.
#[derive(Clone, PartialEq)]
struct StartingPoint {
    label: String,
    /// Completes the sentence "The editor now has …".
    source: String,
    program: String,
}

impl StartingPoint {
    fn new(label: impl Into<String>, source: impl Into<String>, program: &str) -> Self {
        Self { label: label.into(), source: source.into(), program: program.to_owned() }
    }

    fn button(self, bench: Workbench) -> impl IntoView {
        let Self { label, source, program } = self;
        view! {
            <Button label data_role="start-from"
                on_press=move |()| bench.replace_program(&program, &source) />
        }
    }
}

pub(super) fn view(bench: Workbench) -> AnyView {
    let draft = bench.draft;
    let has_conflict = Memo::new(move |_| draft.has_conflict());
    let is_unsaved = move || has_conflict.get() || store::has_unsaved_changes();
    let has_starter = *draft.text.read_untracked() == bench.exercise.starter;
    let download = move |()| {
        download_text(&file_name(bench.exercise), "text/javascript", &draft.saved_text());
    };
    view! {
        <div class="build-file">
            <code>{file_name(bench.exercise)}</code>
            <small class:fault=is_unsaved data-role="save-status">
                {move || if is_unsaved() { "Not saved" } else { "Saved in this browser" }}
            </small>
            {starting_point_menu(bench)}
            <Button label="Download" icon="export" class="plain" data_role="download-program"
                on_press=download />
        </div>
        <div role="status">
            <Show when=move || has_conflict.get()>{conflict_note(bench)}</Show>
            {replacement_note(bench)}
        </div>
        <div class="build-editor">
            <CodeEditor language=shardlab_ui_program::JAVASCRIPT text=draft.text label="Your program" errors=bench.errors
                opens_at_todo=has_starter go_to=bench.cursor_target
                on_change=move |text| draft.edit(text) on_run=move |()| run::start(bench) />
        </div>
        {bench.runs.dock()}
    }
    .into_any()
}

fn file_name(exercise: &Exercise) -> String {
    format!("{}.js", exercise.id)
}

fn starting_points(bench: Workbench) -> Vec<StartingPoint> {
    let Workbench { catalog, exercise, .. } = bench;
    let progress = PROGRESS.read();
    let mut points = vec![StartingPoint::new("The starter", "the starter", &exercise.starter)];
    if let Some(solution) = &progress.work(&exercise.id).solution {
        let source = "your last passing version";
        points.push(StartingPoint::new("My last passing version", source, solution));
    }
    for (position, draft) in REPLACED_DRAFTS.iter().zip(&progress.work(&exercise.id).replaced) {
        let name = |owner: &str| format!("{owner} {position} replaced program");
        points.push(StartingPoint::new(name("My"), name("your"), draft));
    }
    if let Some(previous) = exercise.previous.as_ref().and_then(|id| catalog.exercise(id)) {
        let to_previous = |owner: &str| format!("{owner} solution to “{}”", previous.title);
        if let Some(solution) = &progress.work(&previous.id).solution {
            points.push(StartingPoint::new(to_previous("My"), to_previous("your"), solution));
        }
        let (label, source) = (to_previous("The reference"), to_previous("the reference"));
        points.push(StartingPoint::new(label, source, &previous.reference));
    }
    points
}

fn starting_point_menu(bench: Workbench) -> impl IntoView {
    let points = Memo::new(move |_| starting_points(bench));
    // The field is outside the menu, which closes before the file has been chosen.
    let file_field = NodeRef::<html::Input>::new();
    let choose_file = move |()| {
        if let Some(field) = file_field.get_untracked() {
            field.click();
        }
    };
    let on_file = move |event: Event| {
        text_file::read_chosen(&event, MAX_PROGRAM_BYTES, move |file| open_file(bench, file));
    };
    view! {
        <Menu label="Start from" icon="restart" show_label=true>
            {move || points.get().into_iter().map(|point| point.button(bench)).collect_view()}
            <Button label="A file on this device …" on_press=choose_file />
        </Menu>
        <input type="file" accept=".js,.txt" hidden node_ref=file_field data-role="open-program"
            on:change=on_file />
    }
}

fn open_file(bench: Workbench, TextFile { name, text }: TextFile) {
    // The learner may have left the page while the file was being read.
    if bench.notice.is_disposed() {
        return;
    }
    match text {
        Ok(program) => bench.replace_program(&program, format!("the file {name}")),
        Err(reason) => {
            let message = format!("{name} was not opened, because {reason}.");
            bench.notice.set(Some(Notice::new(NoticeLevel::Error, message)));
        }
    }
}

fn conflict_note(bench: Workbench) -> impl IntoView {
    view! {
        <div class="learn-note fault build-banner" data-role="conflict">
            <p>"Another tab has changed this program. This tab saves nothing until you choose."</p>
            <Button label="Load that version" class="small" data_role="load-other"
                on_press=move |()| { focus("panel-code"); bench.draft.load_other_version(); } />
            <Button label="Keep this version" class="small" data_role="keep-own"
                on_press=move |()| { focus("panel-code"); bench.draft.keep_own_version(); } />
        </div>
    }
}

fn replacement_note(bench: Workbench) -> impl IntoView {
    let source = Memo::new(move |_| Some(bench.draft.replacement.read().as_ref()?.source.clone()));
    let note = move |source: String| {
        view! {
            <div class="learn-note build-banner" data-role="replaced">
                <p>{format!("The editor now has {source}.")}</p>
                <Button label="Undo" icon="undo" class="small" data_role="undo-replacement"
                    on_press=move |()| { focus("panel-code"); bench.draft.undo_replacement(); } />
            </div>
        }
    };
    move || source.get().map(note)
}
