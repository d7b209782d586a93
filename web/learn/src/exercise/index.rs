//! The list of exercises with the learner's progress, and the links to it from the other pages.

use leptos::prelude::*;
use shardlab_exercises::{Catalog, Exercise, Track};
use shardlab_layout::unit;
use shardlab_ui::widgets::icon::Icon;

use super::{API_PAGE, SECTION_TITLE, href, numbered_title};
use crate::model::progress::Progress;
use crate::model::work::Status;
use crate::prose::{Prose, inline, javascript};
use crate::store::{self, PROGRESS};
use crate::{bundle, pages};

/// Shows a visitor to the home page what solving an exercise looks like.
const SAMPLE: &str = r#"node.on("write", async (request) => {
  await raft.propose(request.body);
  node.reply(request, { type: "write_ok" });
});"#;

pub(super) fn page(catalog: &'static Catalog) -> AnyView {
    let resume = move || {
        let progress = PROGRESS.read();
        let exercise = resume_at(catalog, &progress)?;
        let verb = if progress.last_exercise.is_some() { "Continue" } else { "Start" };
        let label = format!("{verb}: {}", exercise.title);
        Some(
            view! { <a class="button main" data-role="resume" href=href(&exercise.id)>{label}</a> },
        )
    };
    let content = view! {
        <div class="build-introduction">{Prose::default().blocks(&catalog.introduction)}</div>
        <div class="button-row">
            {resume}
            <a class="button" data-role="api-link" href=href(API_PAGE)>"Read the node API"</a>
            {tally(catalog.exercises.iter().collect())}
        </div>
        {catalog.tracks.iter().filter_map(|track| track_section(catalog, track)).collect_view()}
        {store::export_and_import()}
    };
    pages::frame(&catalog.title, content.into_any())
}

/// The last exercise opened or, if it has been passed, the next one that has not.
fn resume_at(catalog: &'static Catalog, progress: &Progress) -> Option<&'static Exercise> {
    let is_last = |exercise: &Exercise| progress.last_exercise.as_ref() == Some(&exercise.id);
    let position = catalog.exercises.iter().position(is_last).unwrap_or(0);
    let (earlier, later) = catalog.exercises.split_at(position);
    later.iter().chain(earlier).find(|next| progress.work(&next.id).status() != Status::Passed)
}

/// Returns `None` if the track has no exercises.
fn track_section(catalog: &'static Catalog, track: &'static Track) -> Option<impl IntoView> {
    let exercises = Vec::from_iter(catalog.exercises_of(track));
    (!exercises.is_empty()).then(|| {
        let cards = exercises.iter().copied().map(card).collect_view();
        view! {
            <section class="learn-group build-track">
                <div>
                    <h2>{track.title.as_str()}</h2>
                    <p>{inline(&track.introduction)}</p>
                    {tally(exercises)}
                </div>
                <ol class="learn-cards">{cards}</ol>
            </section>
        }
    })
}

fn tally(exercises: Vec<&'static Exercise>) -> impl IntoView {
    let total = exercises.len();
    let passed = Memo::new(move |_| {
        let progress = PROGRESS.read();
        let statuses = exercises.iter().map(|exercise| progress.work(&exercise.id).status());
        statuses.filter(|status| *status == Status::Passed).count()
    });
    view! {
        <div class="build-tally">
            <progress aria-hidden="true" max=total value=passed></progress>
            <small class="muted">{move || format!("{} of {total} passed", passed.get())}</small>
        </div>
    }
}

fn card(exercise: &'static Exercise) -> impl IntoView {
    // A warm-up has no number, and the style sheet gives it a mark instead.
    let number = (exercise.number > 0).then(|| exercise.number.to_string());
    view! {
        <li data-exercise=exercise.id.as_str() data-number=number>
            <a href=href(&exercise.id)>{exercise.title.as_str()}</a>
            <p>{inline(&exercise.summary)}</p>
            {status_tag(exercise)}
        </li>
    }
}

/// The facts about an exercise that its tag reports.
#[derive(Clone, Copy, PartialEq)]
struct Standing {
    status: Status,
    saw_reference: bool,
    /// Whether the program in the editor differs from the one that passed.
    has_changed_since: bool,
}

/// Nothing for an exercise that has not been started.
pub(super) fn status_tag(exercise: &'static Exercise) -> impl IntoView {
    let status = Memo::new(move |_| {
        let progress = PROGRESS.read();
        let work = progress.work(&exercise.id);
        let has_changed_since = work.draft.is_some() && work.draft != work.solution;
        Standing { status: work.status(), saw_reference: work.saw_reference, has_changed_since }
    });
    move || {
        let (class, text) = match status.get() {
            Standing { status: Status::NotStarted, .. } => return None,
            Standing { status: Status::Started, .. } => ("learn-tag", "Started"),
            Standing { saw_reference: true, .. } => {
                ("learn-tag good", "✓ Passed with the reference")
            }
            Standing { has_changed_since: true, .. } => {
                ("learn-tag good", "✓ Passed with an earlier version")
            }
            Standing { .. } => ("learn-tag good", "✓ Passed"),
        };
        Some(view! { <span class=class data-role="exercise-status">{text}</span> })
    }
}

/// The section's entry on the home page of the course. It does not load the exercises.
pub(crate) fn invitation() -> impl IntoView {
    let passed = move || {
        let progress = PROGRESS.read();
        let count = progress.programs.values().filter(|work| work.solution.is_some()).count();
        (count > 0).then(|| format!("{} passed", unit::quantity(count as u64, "exercises")))
    };
    view! {
        <aside class="build-invitation" aria-labelledby="build-invitation">
            <div>
                <h2 id="build-invitation">{SECTION_TITLE}</h2>
                <p>
                    "Write the nodes yourself, from a hash ring to distributed transactions. The \
                     simulator attacks your JavaScript with crashes and partitions, and shows you \
                     the smallest run that breaks it."
                </p>
                <div class="button-row">
                    <a class="button" data-role="build-link" href=href("")>
                        <Icon name="code" />"Open the exercises"
                    </a>
                    <small class="muted">{passed}</small>
                </div>
            </div>
            <div>{javascript(SAMPLE)}</div>
        </aside>
    }
}

/// Links to the exercises on the subject of a lesson, once they have loaded. The links are optional,
/// so a failure to load them is not reported.
pub(crate) fn lesson_links(lesson: &'static str) -> impl IntoView {
    let download = LocalResource::new(|| shardlab_ui::files::fetch(bundle::EXERCISES));
    let link = |exercise: &'static Exercise| {
        view! { <li><a href=href(&exercise.id)>{numbered_title(exercise)}</a></li> }
    };
    let list = move || {
        download.get()?.ok()?;
        let exercises = bundle::catalog().ok()?.as_ref().ok()?.exercises.iter();
        let links = Vec::from_iter(exercises.filter(|found| found.lesson == lesson).map(link));
        (!links.is_empty()).then(|| {
            view! {
                <div class="build-links" data-role="lesson-exercises">
                    <strong>"Build it yourself"</strong>
                    <ul>{links}</ul>
                </div>
            }
        })
    };
    (list, view! { <span hidden data-pending=move || download.read().is_none()></span> })
}
