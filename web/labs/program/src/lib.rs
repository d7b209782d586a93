//! Views of the program lab, whose nodes run the user's JavaScript.
//!
//! The stage, the details of a message and the Program panel reach every page through [`UI`]. The
//! pages of the exercises have a layout of their own, so they use the [`CodeEditor`] and the
//! [`Console`] directly. A `Player` whose scenario has a program can be opened only after
//! [`quickjs::load`] has succeeded.
//!
//! A *block* is the source code of one program within the scenario's text. A *member* is anything
//! that runs a program: a node, a client or a service.
//!
//! Invariant: everything that a program produces is untrusted. It is only ever rendered as text, in
//! an element whose size does not depend on it.

#![allow(clippy::needless_pass_by_value, reason = "components own their props")]

pub mod console;
mod message;
mod panel;
mod stage;

use leptos::prelude::*;
use shardlab_lab_program::Process;
use shardlab_lab_program::view::view_model;
use shardlab_ui::download::Download;
use shardlab_ui::lab::LabUi;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

pub use console::Console;
pub use shardlab_lab_program::Position;
pub use shardlab_lab_program::view::view_model::has_history;
use shardlab_ui::widgets::code_editor::Language;
pub use shardlab_ui::widgets::code_editor::{CodeEditor, CodeError, CodeErrors};
pub use shardlab_web_quickjs as quickjs;

/// The language of programs, with help for the functions that a node can call.
pub const JAVASCRIPT: Language = Language::JavaScript {
    api: || {
        let entries =
            shardlab_exercises::api_entries(include_str!("../../../../static/exercises/api.md"));
        serde_wasm_bindgen::to_value(&entries).expect("the entries contain only plain data")
    },
};

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = r#"program 3 nodes """
node.on("init", () => console.log(`Hello from ${node.nodeId()}`));
""""#;

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    stage: stage::layers,
    has_messages: true,
    message_label: Some(view_model::message_type),
    message_details: message::details,
    halted_view: Some(continue_slow_step),
    program_panel: Some(panel::program_panel),
    download: Some(Download {
        name: "the JavaScript engine",
        file: "",
        is_loaded: |_| quickjs::is_loaded(),
        load: |_| Box::pin(quickjs::load()),
    }),
    run_until_suggestions: &["log", "halted", "wrong reply", "leader", "crash"],
    run_until_event_kinds: &["log", "wrong reply", "leader"],
    ..LabUi::DEFAULT
};

/// The page stops a run before a step that takes seconds, as one may on a stalled device. Fuel
/// already bounds a program's step, so there is nothing to ask the user.
fn continue_slow_step(player: Player) -> AnyView {
    Effect::new(move || player.continue_past_halt());
    ().into_any()
}
