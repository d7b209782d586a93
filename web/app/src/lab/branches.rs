//! The Branches panel. A branch is a saved copy of the scenario, with which the user can compare
//! the run after editing it.
//!
//! Runs are deterministic, so two traces are identical up to the first event that an edit affects.
//! The panel finds that event by simulating the branch and comparing the traces event by event, a
//! batch in each animation frame. The branch can also be drawn beside the run, on the same clock.

use leptos::either::EitherOf4;
use leptos::prelude::*;

use super::stage::{HaltNotice, Stage};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{EventView, Session, TraceDiff, TraceDiffStatus};
use shardlab_ui::views::event::EventList;
use shardlab_ui::widgets::button::Button;

/// One of the session's branches, with its position so that it can be reopened.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct SavedBranch {
    /// The position among the session's branches, oldest first.
    pub index: u32,
    pub name: String,
    /// The branch's scenario.
    pub text: String,
}

/// Lists the branches. `compared_branch` is set to the one that the user chooses to compare.
#[component]
pub fn Branches(player: Player, compared_branch: RwSignal<Option<SavedBranch>>) -> impl IntoView {
    let list = player.watch_whole_run(Session::branches);
    // Saving one branch too many drops the oldest, after which an index means another branch.
    Effect::new(move || {
        let branches = list.get();
        let has_moved = |compared: SavedBranch| {
            branches.get(compared.index as usize).is_none_or(|saved| saved.source != compared.text)
        };
        if compared_branch.get_untracked().is_some_and(has_moved) {
            compared_branch.set(None);
        }
    });
    let rows = move || {
        let numbered = list.get().into_iter().zip(0_u32..);
        let branches = numbered.map(|(saved, index)| SavedBranch {
            index,
            name: saved.name,
            text: saved.source,
        });
        branches.map(|branch| view! { <Branch player branch compared_branch /> }).collect_view()
    };
    view! {
        <div class="branches" data-role="branches">
            <p class="muted">"Fork this run, change something, and see where the two diverge."</p>
            <Button label="Fork this run" icon="branch" class="small" shortcut="B" data_role="fork"
                on_press=move |()| player.save_branch() />
            <ul>{rows}</ul>
        </div>
    }
}

#[component]
fn Branch(
    player: Player,
    branch: SavedBranch,
    compared_branch: RwSignal<Option<SavedBranch>>,
) -> impl IntoView {
    let index = branch.index;
    let name = branch.name.clone();
    let is_compared = Memo::new(move |_| {
        compared_branch.with(|compared_branch| {
            compared_branch.as_ref().is_some_and(|compared| compared.index == index)
        })
    });
    let text = StoredValue::new(branch.text.clone());
    let compare = move |()| {
        compared_branch.set(if is_compared.get_untracked() { None } else { Some(branch.clone()) });
    };
    let label =
        Memo::new(move |_| if is_compared.get() { "Stop comparing" } else { "Compare" }.to_owned());
    let open = move |()| {
        compared_branch.set(None);
        player.switch_branch(index);
    };
    view! {
        <li class="branch" data-branch=index>
            <header class="panel-section-head">
                <h3>{name}</h3>
                <Button label="Open" class="small" data_role="branch-open" on_press=open />
                <Button label=label class="small" data_role="branch-compare" on_press=compare />
            </header>
            <Show when=move || is_compared.get()><Divergence player=player text=text.get_value() /></Show>
        </li>
    }
}

const EVENTS_PER_FRAME: u32 = 2_000;

/// An unfinished comparison, kept between frames.
type PendingDiff = StoredValue<Option<TraceDiff>, LocalStorage>;

/// Compares one batch of events per frame, until the diff finishes or `pending` is disposed.
fn compare_incrementally(player: Player, pending: PendingDiff, status: RwSignal<TraceDiffStatus>) {
    request_animation_frame(move || {
        let Some(Some(mut comparison)) = pending.try_update_value(Option::take) else { return };
        let new_status = player.read(|session| comparison.step(session, EVENTS_PER_FRAME));
        if matches!(new_status, TraceDiffStatus::InProgress(_)) {
            pending.set_value(Some(comparison));
            compare_incrementally(player, pending, status);
        }
        status.set(new_status);
    });
}

/// The first event at which the current run and a branch differ.
#[component]
fn Divergence(player: Player, text: String) -> impl IntoView {
    let status = RwSignal::new(TraceDiffStatus::InProgress(0));
    Effect::new(move || {
        player.text.track();
        player.halted_at.track();
        let comparison = player.read(|session| TraceDiff::new(session, &text));
        // The diff is owned by this effect run, so the next edit cancels it.
        compare_incrementally(player, StoredValue::new_local(Some(comparison)), status);
    });
    view! {
        <div class="branch-difference" data-role="difference">
            {move || describe_diff(player, status.get())}
        </div>
    }
}

fn describe_diff(player: Player, status: TraceDiffStatus) -> impl IntoView {
    match status {
        TraceDiffStatus::InProgress(matching_events) => {
            let count = unit::with_commas(matching_events.into());
            EitherOf4::A(view! { <p>{format!("Comparing: {count} events match so far.")}</p> })
        }
        TraceDiffStatus::Halted(matching_events) => {
            let count = unit::with_commas(matching_events.into());
            let text = format!(
                "{count} events match; one run is halted before a long-running statement, \
                 or has run out of memory."
            );
            EitherOf4::B(view! { <p>{text}</p> })
        }
        TraceDiffStatus::Identical => EitherOf4::C(view! { <p>"The traces are identical."</p> }),
        TraceDiffStatus::Diverged(divergence) => EitherOf4::D(view! {
            <p>{format!("First divergence: event {}.", divergence.seq)}</p>
            <h4>"Current run"</h4>
            <EventList player=player events=Vec::from_iter(divergence.ours) />
            <h4>"Fork"</h4>
            <p>{describe_fork_event(divergence.theirs)}</p>
        }),
    }
}

/// The fork's event is plain text, because a click in an `EventList` would select the current run's
/// event with the same sequence number.
fn describe_fork_event(event: Option<EventView>) -> String {
    let Some(event) = event else { return "The run has ended.".to_owned() };
    format!("{} {} {}", unit::event_timestamp(event.at.0), event.node_name, readable(&event.text))
}

/// A branch's stage (the drawing of its clusters), synchronized with the main player's clock.
#[component]
pub fn BranchStage(player: Player, branch: SavedBranch) -> impl IntoView {
    let branch_player = player.open_with_same_files(&branch.text);
    Effect::new(move || branch_player.follow(player));
    branch_player.request_frames();
    let label = format!("Fork: {}", branch.name);
    view! {
        <div class="compared-branch" data-role="compared-branch">
            <p class="compared-branch-name">{branch.name}</p>
            <Stage player=branch_player label=label />
            <HaltNotice player=branch_player />
        </div>
    }
}
