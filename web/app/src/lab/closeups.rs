//! Shows the [close-up](shardlab_ui::closeup) or the load picture of each cluster, side by side,
//! and the statements view, which covers all clusters at once.

use std::convert::identity;

use leptos::prelude::*;
use serde::Serialize;
use shardlab_ui::lab::{LabUi, Labs};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

use crate::panels::download::after_downloads;

/// More close-ups would be too narrow to read.
const MAX_CLOSEUPS: usize = 2;

/// Selects one of a lab's pictures, which is drawn for the cluster with a given index.
type PictureOf = fn(&LabUi) -> Option<fn(Player, usize) -> AnyView>;

const CLOSEUP: PictureOf = |lab| lab.closeup;
const LOAD_PICTURE: PictureOf = |lab| lab.load_picture;

/// A cluster whose lab can draw the selected picture.
#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
struct Subject {
    /// The index of the lab in `Labs::entries`.
    lab: usize,
    cluster: usize,
    name: String,
}

fn subjects(labs: &Labs, session: &Session, picture_of: PictureOf) -> Vec<Subject> {
    let mut subjects = Vec::new();
    let has_picture =
        |lab: usize, ui| picture_of(ui).is_some() || labs.entries[lab].pictures.is_some();
    for (lab, lab_ui) in labs.views().enumerate().filter(|(lab, ui)| has_picture(*lab, ui)) {
        for cluster in (lab_ui.clusters)(session) {
            let name = session.scenario().clusters[cluster].name.clone();
            subjects.push(Subject { lab, cluster, name });
        }
    }
    subjects
}

/// Whether the scenario has close-ups, and few enough to show them all.
#[must_use]
pub fn has_closeup(labs: &Labs, session: &Session) -> bool {
    (1..=MAX_CLOSEUPS).contains(&subjects(labs, session, CLOSEUP).len())
}

/// Whether the scenario has load pictures, and few enough to show them all.
#[must_use]
pub fn has_load_picture(labs: &Labs, session: &Session) -> bool {
    (1..=MAX_CLOSEUPS).contains(&subjects(labs, session, LOAD_PICTURE).len())
}

#[component]
pub fn Closeups(player: Player) -> impl IntoView {
    let frames = frames(player, CLOSEUP, "closeup", "Close-up");
    view! { <div class="closeups" data-role="closeups">{frames}</div> }
}

#[component]
pub fn LoadPictures(player: Player) -> impl IntoView {
    let frames = frames(player, LOAD_PICTURE, "load-area", "Load");
    view! { <div class="closeups" data-role="load-pictures">{frames}</div> }
}

#[component]
pub fn Statements(player: Player) -> impl IntoView {
    let exists = player.watch_text(move |session| player.labs.statements_view(session).is_some());
    move || match exists.get().then(|| player.read(|session| player.labs.statements_view(session)))
    {
        Some(Some(statements)) => untrack(|| (statements.view)(player)),
        _ => view! { <p class="muted">"This scenario has no SQL cluster."</p> }.into_any(),
    }
}

/// One frame for each cluster. `class` and `label` belong to the element around its picture.
fn frames(
    player: Player,
    picture_of: PictureOf,
    class: &'static str,
    label: &'static str,
) -> AnyView {
    let subjects = player.watch_text(move |session| subjects(player.labs, session, picture_of));
    let frame = move |Subject { lab, cluster, name }: Subject| {
        let picture = after_downloads(
            move || player.labs.entries[lab].pictures?.if_missing(),
            identity,
            move || picture_of(player.labs.view(lab)).map(|draw| draw(player, cluster)).into_any(),
        );
        view! {
            <div class="closeup-frame">
                <h3 hidden=move || subjects.read().len() == 1>{name}</h3>
                <div class=class tabindex="0" role="group" aria-label=label>{picture}</div>
            </div>
        }
    };
    view! {
        <For each=move || subjects.get() key=Subject::clone children=frame />
        <Show when=move || subjects.read().is_empty()>
            <p class="muted">"This scenario has no cluster with such a picture."</p>
        </Show>
    }
    .into_any()
}
