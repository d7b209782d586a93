//! A table of client metrics before and after a *split time*, which shows what a fault has cost.
//!
//! The user splits the run at one of its first faults or at the playhead. A run without faults
//! offers its midpoint instead.

use leptos::html;
use leptos::prelude::*;

use shardlab_layout::before_after::{ChangeRow, PeriodSummary, compare};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{BeforeAfterView, PeriodStats, Time, TimelineLanes};
use shardlab_ui::views::chart::Tables;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::measure::use_visibility;
use shardlab_ui::widgets::transient_list::transient_list;

const MAX_FAULT_CHOICES: usize = 4;

/// A time at which the user can split the run.
#[derive(Clone, PartialEq)]
struct SplitChoice {
    micros: u64,
    label: String,
}

/// Where the run is split.
#[derive(Clone, Copy, PartialEq)]
enum Split {
    At {
        micros: u64,
    },
    /// The split moves with the playhead.
    Playhead,
}

/// The first faults of the run. Simultaneous faults count once, and those at time zero are
/// skipped, since nothing precedes them.
fn first_faults(lanes: &TimelineLanes) -> Vec<SplitChoice> {
    let mut choices: Vec<SplitChoice> = Vec::new();
    for fault in lanes.faults.iter().filter(|fault| fault.at.0 > 0) {
        if choices.last().is_none_or(|last| last.micros != fault.at.0) {
            choices.push(SplitChoice { micros: fault.at.0, label: readable(&fault.text) });
        }
    }
    choices.truncate(MAX_FAULT_CHOICES);
    choices
}

fn period_summary(stats: &PeriodStats) -> PeriodSummary {
    PeriodSummary {
        duration: stats.duration.0 as f64,
        succeeded: stats.completed as f64,
        failed: stats.failed as f64,
        mean_latency: stats.mean_latency.0 as f64,
        latency_quantiles: stats.percentiles.map(|times| times.map(|latency| latency.0 as f64)),
    }
}

#[component]
pub fn BeforeAfter(
    player: Player,
    /// Incremented whenever more of the run has been simulated.
    revision: RwSignal<u64>,
) -> impl IntoView {
    let split_choices = Memo::new(move |_| {
        let mut choices = player.timeline_lanes.with(first_faults);
        if choices.is_empty() {
            let micros = player.read(|session| session.end().0) / 2;
            choices.push(SplitChoice { micros, label: "midpoint".to_owned() });
        }
        choices
    });
    // `None` until the user chooses, so that the default follows edits of the scenario.
    let selected = RwSignal::new(None::<Split>);
    let split = Memo::new(move |_| {
        // An edit may have moved or removed the fault that the user chose.
        let is_offered = |split: &Split| match *split {
            Split::At { micros } => {
                split_choices.with(|choices| choices.iter().any(|choice| choice.micros == micros))
            }
            Split::Playhead => true,
        };
        selected.get().filter(is_offered).unwrap_or_else(|| {
            let first = split_choices.with(|choices| choices.first().map(|choice| choice.micros));
            first.map_or(Split::Playhead, |micros| Split::At { micros })
        })
    });
    let node = NodeRef::<html::Section>::new();
    let visible = use_visibility(node);
    let split_time = Memo::new(move |_| match split.get() {
        Split::At { micros } => micros,
        Split::Playhead => {
            // Skip the updates while this section is off screen during playback.
            player.track_while_visible(visible);
            player.clock.get_untracked()
        }
    });
    let comparisons = Memo::new(move |_| {
        revision.track();
        // Treat the first half of the time before the split as warm-up and skip it: the initial
        // leader election would make any fault look like an improvement.
        player.read(|session| {
            session.before_after(Time(split_time.get() / 2), Time(split_time.get()))
        })
    });
    let title = Memo::new(move |_| {
        // The engine rounds both times to the resolution of its data.
        let rounded =
            comparisons.with(|views| views.first().map(|view| (view.from.0, view.split.0)));
        let (from, split) = rounded.unwrap_or_else(|| (split_time.get() / 2, split_time.get()));
        format!(
            "Before and after {}, excluding {} of warm-up",
            unit::timestamp(split),
            unit::timestamp(from)
        )
    });
    let buttons = split_buttons(split_choices, split, selected);
    let tables = move || {
        comparisons.with(|clusters| {
            let show_cluster_name = clusters.len() > 1;
            clusters.iter().map(|cluster| table(cluster, show_cluster_name)).collect_view()
        })
    };
    view! {
        <section class="before-after" node_ref=node data-role="before-after"
            aria-label="Before and after">
            <Tables title=title>
                <div class="button-row" role="group" aria-label="Split time">{buttons}</div>
                <div class="bars">{tables}</div>
            </Tables>
        </section>
    }
}

#[derive(Clone, PartialEq)]
struct SplitButton {
    /// The index among the choices, or `None` for the playhead. The time cannot identify a button,
    /// because the midpoint of an endless run keeps moving.
    position: Option<usize>,
    split: Split,
    label: String,
    is_pressed: bool,
}

/// A button for each of `choices` and one for the playhead. The button of `split` is shown as
/// pressed, and pressing another sets `selected`.
fn split_buttons(
    choices: Memo<Vec<SplitChoice>>,
    split: Memo<Split>,
    selected: RwSignal<Option<Split>>,
) -> AnyView {
    let buttons = move || {
        let (choices, current) = (choices.get(), split.get());
        let mut buttons = Vec::new();
        let mut add = |position: Option<usize>, split: Split, label: String| {
            buttons.push(SplitButton { position, split, label, is_pressed: split == current });
        };
        for (position, SplitChoice { micros, label }) in choices.into_iter().enumerate() {
            let label = format!("{}: {label}", unit::timestamp(micros));
            add(Some(position), Split::At { micros }, label);
        }
        add(None, Split::Playhead, "Current time".to_owned());
        buttons
    };
    let render = move |button: ReadSignal<SplitButton>| {
        let label = Memo::new(move |_| button.get().label);
        let pressed = Memo::new(move |_| button.get().is_pressed);
        let press = move |()| selected.set(Some(button.get_untracked().split));
        view! { <Button label=label class="small" pressed=pressed on_press=press /> }.into_any()
    };
    transient_list(buttons, |button: &SplitButton| button.position, render)
}

fn table(comparison: &BeforeAfterView, show_cluster_name: bool) -> impl IntoView + use<> {
    let change_row = |row: ChangeRow| {
        let (class, label) = match row.worse {
            Some(true) => ("worse", " (worse)"),
            Some(false) => ("better", " (better)"),
            None => ("", ""),
        };
        view! {
            <tr>
                <th scope="row">{row.name}</th>
                <td>{row.before}</td>
                <td>{row.after}</td>
                <td class=class>{row.change}{label}</td>
            </tr>
        }
    };
    let changes = compare(&period_summary(&comparison.before), &period_summary(&comparison.after));
    view! {
        <table class="metrics" data-cluster=comparison.name.clone()>
            {show_cluster_name.then(|| view! { <caption>{comparison.name.clone()}</caption> })}
            <thead>
                <tr>
                    <td></td>
                    <th scope="col">"before"</th>
                    <th scope="col">"after"</th>
                    <th scope="col">"change"</th>
                </tr>
            </thead>
            <tbody>{changes.into_iter().map(change_row).collect_view()}</tbody>
        </table>
    }
}
