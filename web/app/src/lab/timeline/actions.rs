//! The timeline's axis, with a numbered mark for each action and a shade over its outage.
//!
//! Pressing a mark pauses at its action. The "What happened" card highlights whichever action the
//! playhead rests on, so the two need no shared selection.

use leptos::prelude::*;

use super::{coarse_time, jump_to, pixels};
use shardlab_builder::action_sentence::{ActionKind, ActionReport, Voice, all_reports};
use shardlab_layout::timeline::{MarkGroup, TimeScale, group_numbered_buttons, ticks};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::widgets::transient_list::transient_list;

/// The least distance between ticks. This and all other lengths here are in pixels.
const MIN_TICK_GAP: f64 = 64.0;
/// A wide axis spreads its ticks further, to stay calm.
const MAX_TICKS: f64 = 10.0;
/// A tick this close to a mark would be partly covered by it.
const TICK_CLEARANCE: f64 = 40.0;
/// The estimated width of a character in the label of an outage.
const LABEL_CHAR_WIDTH: f64 = 7.0;

/// The actions of a playground are the user's, whereas an example has scripted ones.
#[must_use]
pub fn voice(session: &Session) -> Voice {
    if session.is_endless() { Voice::User } else { Voice::Narrator }
}

/// The actions up to the frontier, oldest first.
#[must_use]
pub fn watch_actions(player: Player) -> Memo<Vec<ActionReport>> {
    player.shared_memo(|player| {
        Memo::new(move |_| {
            player.run_revision.track();
            player.read(|session| reworded_reports(player, session))
        })
    })
}

/// The reports, with a lab's own words for the requests that it can explain better.
fn reworded_reports(player: Player, session: &Session) -> Vec<ActionReport> {
    let mut reports = all_reports(session, voice(session));
    for wording in player.labs.used_by(session).flat_map(|lab| (lab.narrate)(session)) {
        let mut requests = reports.iter_mut().filter(|report| report.kind == ActionKind::Request);
        if let Some(report) = requests.find(|report| report.at == wording.at) {
            report.title = wording.title;
            report.sentence = wording.sentence;
            report.hue = wording.hue;
        }
    }
    reports
}

/// The value of `data-kind`, which gives an action its color.
#[must_use]
pub fn kind_name(kind: ActionKind) -> &'static str {
    match kind {
        ActionKind::Fault => "fault",
        ActionKind::Cure => "cure",
        ActionKind::Topology => "topology",
        ActionKind::Load | ActionKind::Setting | ActionKind::Request => "other",
    }
}

/// The circle of one action, or a range such as "1–3" for those too close to draw separately.
#[derive(Clone, PartialEq)]
struct ActionMark {
    x: f64,
    micros: u64,
    kind: &'static str,
    hue: Option<usize>,
    label: String,
    description: String,
}

fn place_marks(actions: &[ActionReport], scale: TimeScale) -> Vec<ActionMark> {
    let times: Vec<u64> = actions.iter().map(|action| action.at.0).collect();
    let place = |group: MarkGroup| {
        let members = &actions[group.first..group.first + group.count];
        let first = &members[0];
        let label = match members {
            [_, .., last] => format!("{}–{}", first.number, last.number),
            _ => first.number.to_string(),
        };
        let has_fault = members.iter().any(|action| action.kind == ActionKind::Fault);
        let titles: Vec<&str> = members.iter().map(|action| action.title.as_str()).collect();
        ActionMark {
            x: group.x,
            micros: first.at.0,
            kind: kind_name(if has_fault { ActionKind::Fault } else { first.kind }),
            hue: first.hue.filter(|_| members.iter().all(|action| action.hue == first.hue)),
            description: format!("{label}: {}", titles.join("; ")),
            label,
        }
    };
    group_numbered_buttons(&times, scale).into_iter().map(place).collect()
}

#[component]
pub(super) fn Axis(player: Player, scale: Memo<TimeScale>) -> impl IntoView {
    let actions = watch_actions(player);
    let marks = Memo::new(move |_| place_marks(&actions.read(), scale.get()));
    let labels = move || {
        let (scale, marks) = (scale.get(), marks.get());
        let mut ticks = ticks(scale, MIN_TICK_GAP.max(scale.width / MAX_TICKS));
        ticks.retain(|tick| marks.iter().all(|mark| (mark.x - tick.x).abs() > TICK_CLEARANCE));
        let labels = ticks.into_iter().map(|tick| {
            view! { <span class="tick" style:left=pixels(tick.x)>{tick.label}</span> }
        });
        labels.collect_view()
    };
    // The card lists the same actions as buttons, so the marks need not be tab stops.
    let button = move |mark: ReadSignal<ActionMark>| {
        let description = move || mark.get().description;
        let micros = mark.get_untracked().micros;
        view! {
            <div class="action-mark" data-kind=move || mark.read().kind
                data-action-hue=move || mark.read().hue
                style:left=move || pixels(mark.read().x)>
                <button type="button" class="action-number" data-mark="action" data-at=micros
                    tabindex="-1" title=description aria-label=description
                    on:click=move |_| jump_to(player, micros, None)>
                    {move || mark.get().label}
                </button>
            </div>
        }
        .into_any()
    };
    view! {
        <div class="lane lane-axis" aria-hidden="true">{labels}</div>
        {transient_list(move || marks.get(), |mark: &ActionMark| mark.micros, button)}
    }
}

/// The visible part of an outage.
#[derive(Clone, PartialEq)]
struct Shade {
    left: f64,
    right: f64,
    label: String,
}

/// Shades the outages that have begun by `until`.
fn place_shades(actions: &[ActionReport], until: u64, scale: TimeScale) -> Vec<Shade> {
    let x = |micros: u64| scale.x(micros).clamp(0.0, scale.width);
    let mut shades = Vec::new();
    for outage in actions.iter().filter_map(|action| action.outage.as_ref()) {
        let (left, right) = (x(outage.from.0), x(outage.until.0));
        if outage.from.0 <= until && left < right {
            shades.push(Shade { left, right, label: outage.label.clone() });
        }
    }
    shades
}

/// A label stands above its shade, clear of the curves. It starts with the shade, or else ends with it.
#[component]
pub(super) fn Outages(player: Player, scale: Memo<TimeScale>) -> impl IntoView {
    let actions = watch_actions(player);
    let shades = Memo::new(move |_| {
        let now = coarse_time(player);
        let is_known = player.verdicts_revealed.get() || player.read(Session::is_endless);
        place_shades(&actions.read(), if is_known { u64::MAX } else { now }, scale.get())
    });
    move || {
        let (shades, width) = (shades.get(), scale.get().width);
        let mut free_from = 0.0;
        let mut views = Vec::new();
        for (index, Shade { left, right, label }) in shades.iter().cloned().enumerate() {
            let label_width = label.chars().count() as f64 * LABEL_CHAR_WIDTH;
            let next = shades.get(index + 1).map_or(width, |next| next.left);
            let side = if left + label_width <= next {
                "leading"
            } else if free_from + label_width <= right {
                "trailing"
            } else {
                "visually-hidden"
            };
            free_from = if side == "leading" { right.max(left + label_width) } else { right };
            views.push(view! {
                <div class="outage-shade" data-role="outage" style:left=pixels(left)
                    style:width=pixels(right - left)><span class=side>{label}</span></div>
            });
        }
        views
    }
}
