//! Client metrics before and after a split time: a fault, the middle of a fault-free run, or the
//! playhead.

use leptos::html;
use leptos::prelude::*;

use shardlab_layout::before_after::{ChangeRow, PeriodSummary, compare};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{BeforeAfterView, PeriodStats, Time, TimelineLanes};
use shardlab_ui::views::chart::Tables;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::measure::use_visibility;

const MAX_FAULT_CHOICES: usize = 4;

/// The times (in microseconds) and labels of the first faults. Simultaneous faults count once.
fn first_faults(lanes: &TimelineLanes) -> Vec<(u64, String)> {
    let mut choices: Vec<(u64, String)> = Vec::new();
    for fault in lanes.faults.iter().filter(|fault| fault.at.0 > 0) {
        match choices.last_mut() {
            Some((at, _)) if *at == fault.at.0 => {}
            _ => choices.push((fault.at.0, fault.text.clone())),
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
    /// Incremented whenever more of the trace has been aggregated.
    revision: RwSignal<u64>,
) -> impl IntoView {
    let split_choices = Memo::new(move |_| {
        let mut choices = player.timeline_lanes.with(first_faults);
        if choices.is_empty() {
            choices.push((player.read(|session| session.end().0) / 2, "midpoint".to_owned()));
        }
        choices
    });
    // `None` defaults to the first fault; `Some(None)` follows the playhead.
    let selected = RwSignal::new(None::<Option<u64>>);
    let fixed_split_time = Memo::new(move |_| {
        let first = || split_choices.with(|faults| faults.first().map(|(at, _)| *at));
        selected.get().unwrap_or_else(first)
    });
    let node = NodeRef::<html::Section>::new();
    let visible = use_visibility(node);
    let split_time = Memo::new(move |_| {
        fixed_split_time.get().unwrap_or_else(|| {
            // Follow the playhead, except while this section is off screen during playback.
            player.track_while_visible(visible);
            player.clock.get_untracked()
        })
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
        format!(
            "Before and after {}, excluding {} of warm-up",
            unit::timestamp(split_time.get()),
            unit::timestamp(split_time.get() / 2)
        )
    });
    let button = move |(at, label): (Option<u64>, String)| {
        view! {
            <Button label=label class="small" pressed=Memo::new(move |_| fixed_split_time.get() == at) on_press=move |()| selected.set(Some(at)) />
        }
    };
    let buttons = move || {
        let faults = split_choices.get().into_iter();
        let faults =
            faults.map(|(at, text)| (Some(at), format!("{}: {text}", unit::timestamp(at))));
        faults.chain([(None, "Current time".to_owned())]).map(button).collect_view()
    };
    view! {
        <section class="before-after" node_ref=node data-role="before-after" aria-label="Before and after">
            <Tables title=title>
                <div class="button-row" role="group" aria-label="Split time">{buttons}</div>
                <div class="bars">{move || comparisons.with(|clusters| clusters.iter().map(|cluster| table(cluster, clusters.len() > 1)).collect_view())}</div>
            </Tables>
        </section>
    }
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
    view! {
        <table class="metrics" data-cluster=comparison.name.clone()>
            {show_cluster_name.then(|| view! { <caption>{comparison.name.clone()}</caption> })}
            <thead><tr><td></td><th scope="col">"before"</th><th scope="col">"after"</th><th scope="col">"change"</th></tr></thead>
            <tbody>{compare(&period_summary(&comparison.before), &period_summary(&comparison.after)).into_iter().map(change_row).collect_view()}</tbody>
        </table>
    }
}
