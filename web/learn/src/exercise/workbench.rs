//! The page of one exercise, and the state that its parts share.
//!
//! ```text
//! ┌─ title ─────────────────────── toolbar: test, Run, Grade ─┐
//! │ Task │ Node API │ Last run │ Grading ║ node.js            │
//! │                                      ║                    │
//! │ the selected panel                   ║ the editor         │
//! │                                      ║ details of the run │
//! └──────────────────────────────────────╨────────────────────┘
//! ```

use leptos::ev;
use leptos::prelude::*;
use leptos_use_event_listener::use_event_listener;
use shardlab_exercises::{Catalog, Exercise};
use shardlab_ui::lab::RequestedCodeLocation;
use shardlab_ui::widgets::code_editor;
use shardlab_ui::widgets::live_region::LiveRegion;
use shardlab_ui::widgets::notice::{Notice, NoticeBar, NoticeLevel};
use shardlab_ui::widgets::splitter::{PanelWidth, Splitter};
use shardlab_ui_program::{CodeErrors, Position};

use super::draft::Draft;
use super::grade::{self, Grading};
use super::panels::{self, Panels};
use super::run::{self, Runs};
use super::{api_reference, breadcrumb, editor, index, numbered_title, task, toolbar};
use crate::model::library::Library;
use crate::pages::heading;
use crate::store;

/// The default and the limits of the width of the column that has the tabs, in pixels.
const SIDE_WIDTH: f64 = 660.0;
const SIDE_WIDTHS: std::ops::RangeInclusive<f64> = 380.0..=1000.0;

/// A cheap, copyable handle to the state of the page.
#[derive(Clone, Copy)]
pub(super) struct Workbench {
    pub(super) library: &'static Library,
    pub(super) catalog: &'static Catalog,
    pub(super) exercise: &'static Exercise,
    pub(super) draft: Draft,
    pub(super) panels: Panels,
    pub(super) runs: Runs,
    pub(super) grading: Grading,
    /// The errors that the editor marks.
    pub(super) errors: RwSignal<CodeErrors>,
    /// Setting this moves the editor's cursor.
    pub(super) cursor_target: RwSignal<Option<code_editor::Position>>,
    pub(super) notice: RwSignal<Option<Notice>>,
    /// The latest result for screen readers, which would miss it in a hidden panel.
    announcement: RwSignal<String>,
}

impl Workbench {
    /// Tells a result to screen readers, even if it is the same as the last one.
    pub(super) fn announce(self, message: &str) {
        self.announcement.update(|last| *last = distinct_from(last, message));
    }

    pub(super) fn go_to_code(self, Position { line, column }: Position) {
        self.panels.show(panels::CODE);
        // A hidden editor can neither scroll nor take the focus.
        request_animation_frame(move || {
            self.cursor_target.try_set(Some(code_editor::Position { line, column }));
        });
    }

    /// Puts another program into the editor. `source` completes the sentence "The editor now has …".
    pub(super) fn replace_program(self, program: &str, source: impl Into<String>) {
        self.draft.replace(program, source.into());
        self.errors.set(CodeErrors::default());
        self.panels.show(panels::CODE);
    }

    /// Marks a result as outdated while the editor has another text than `program`.
    pub(super) fn outdated_note(self, program: String, advice: &'static str) -> impl IntoView {
        let is_outdated = Memo::new(move |_| *self.draft.text.read() != program);
        view! {
            <span class="learn-tag build-outdated" data-role="outdated"
                hidden=move || !is_outdated.get()>
                "Outdated: "{advice}
            </span>
        }
    }

    /// Lets the lab's views, such as the details of a message, link to lines of the program.
    fn follow_code_links(self) {
        let requested = RwSignal::new(None);
        provide_context(RequestedCodeLocation(requested));
        Effect::new(move || match requested.get() {
            // The learner's program is the first block of a scenario.
            Some(location) if location.block == 0 => {
                self.go_to_code(Position { line: location.line, column: location.column });
            }
            Some(_) => self.notice.set(Some(Notice::new(
                NoticeLevel::Info,
                "That line belongs to the test. Open the run in the playground to read its code.",
            ))),
            None => {}
        });
    }
}

/// A live region speaks only when its text changes, so a repetition gets a trailing no-break space.
fn distinct_from(last: &str, message: &str) -> String {
    if last == message { format!("{message}\u{a0}") } else { message.to_owned() }
}

pub(super) fn page(
    library: &'static Library,
    catalog: &'static Catalog,
    exercise: &'static Exercise,
) -> AnyView {
    let bench = Workbench {
        library,
        catalog,
        exercise,
        draft: Draft::open(catalog, exercise),
        panels: Panels::new(),
        runs: Runs::new(),
        grading: Grading::default(),
        errors: RwSignal::default(),
        cursor_target: RwSignal::default(),
        notice: RwSignal::default(),
        announcement: RwSignal::default(),
    };
    bench.follow_code_links();
    grade::supervise_worker(bench);
    shardlab_ui::shell::when_uncovered(move || {
        store::update(|progress| progress.last_exercise = Some(exercise.id.clone()));
    });
    // The editor handles this shortcut itself while it has the focus.
    let _ = use_event_listener(window(), ev::keydown, move |event| {
        let is_shortcut = event.key() == "Enter" && (event.ctrl_key() || event.meta_key());
        if is_shortcut && !event.default_prevented() {
            event.prevent_default();
            run::start(bench);
        }
    });
    layout(bench)
}

fn layout(bench: Workbench) -> AnyView {
    let Workbench { exercise, panels, .. } = bench;
    let side_width = PanelWidth::stored("width.exercise", SIDE_WIDTH, SIDE_WIDTHS);
    view! {
        <div class="build" data-columns=move || panels.columns.get()
            style=("--side-width", move || format!("{:.0}px", side_width.pixels.get()))>
            <div class="build-header">
                <div class="build-title">
                    {breadcrumb()}
                    {heading(&numbered_title(exercise))}
                    {index::status_tag(exercise)}
                </div>
                {toolbar::view(bench)}
                <NoticeBar notice=bench.notice />
            </div>
            {panels.tab_row()}
            {panels.panel(panels::TASK, task::view(bench))}
            {panels.panel(panels::API, api_reference(bench.catalog))}
            {panels.panel(panels::GRADE, grade::report::view(bench))}
            {panels.panel(panels::RUN, run::panel::view(bench))}
            <Splitter label="Width of the task and the run" width=side_width />
            {panels.panel(panels::CODE, editor::view(bench))}
            <LiveRegion announcement=bench.announcement />
        </div>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn every_repetition_changes_the_announcement_but_not_its_words() {
        let mut last = String::new();
        for _ in 0..3 {
            let next = distinct_from(&last, "The run passed.");
            assert_ne!(next, last);
            assert_eq!(next.trim_end(), "The run passed.");
            last = next;
        }
    }
}
