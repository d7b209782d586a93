//! The inspector panel that shows a store as an operator's dashboard would.
//!
//! A table lists each gauge with its alert threshold, a sparkline of its history and its present
//! value. The recent alerts follow, and a click on one seeks to its time. A gauge's samples and
//! threshold are raw integers; its `to_number` adds the unit for display.

use leptos::prelude::*;
use shardlab_lab_shards::check::monitor::{GAUGES, GaugeSample, MIGRATION_RATE_INDEX};
use shardlab_lab_shards::view::view_model;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_runtime::lab::Alert;
use shardlab_ui::player::Player;
use shardlab_ui::views::chart::Tables;

const MAX_ALERTS_SHOWN: usize = 8;

/// The gauges and alerts of every store.
#[component]
pub(crate) fn Monitor(player: Player) -> impl IntoView {
    let clusters = player.watch_text(view_model::clusters);
    view! {
        <For each=move || clusters.get() key=|cluster| *cluster let:cluster>
            <Gauges player cluster />
        </For>
    }
}

#[component]
fn Gauges(player: Player, cluster: usize) -> impl IntoView {
    let name = player.watch_text(move |session| view_model::name(session, cluster));
    let samples = player.watch(move |session| view_model::gauge_samples(session, cluster));
    let alerts = player.watch(move |session| view_model::alerts(session, cluster));
    let fallback = || view! { <p class="muted">"Gauges are sampled once per second."</p> };
    view! {
        <Show when=move || !samples.read().is_empty() fallback>
            {move || name.get().map(|name| view! { <b>{name}</b> })}
            <Tables title="Gauges">
                <table class="metrics gauges">
                    <thead>
                        <tr>
                            <th scope="col">"Gauge"</th>
                            <th scope="col">"History"</th>
                            <th scope="col">"Now"</th>
                        </tr>
                    </thead>
                    <tbody>{move || gauge_rows(&samples.read())}</tbody>
                </table>
            </Tables>
            <ul class="reasons" aria-label="Alerts, newest first" data-role="alerts">
                {move || alert_items(player, alerts.get())}
            </ul>
        </Show>
    }
}

fn gauge_rows(samples: &[GaugeSample]) -> impl IntoView + use<> {
    let last = samples.last().copied().unwrap_or_default();
    let rows = GAUGES.iter().enumerate().map(|(gauge_index, gauge)| {
        let alert_condition = match gauge_index {
            MIGRATION_RATE_INDEX => "alerts if unthrottled under heavy client traffic".to_owned(),
            _ => format!("alerts above {}", (gauge.to_number)(gauge.threshold).format()),
        };
        let value = (gauge.to_number)(last.values[gauge_index]).format();
        view! {
            <tr class=last.is_alerting(gauge_index).then_some("fault") data-role="gauge">
                <th scope="row">{gauge.name}<br/><small>{alert_condition}</small></th>
                <td>{sparkline(samples, gauge_index)}</td>
                <td>
                    {value}
                    {last.is_alerting(gauge_index).then(|| view! { <br/><b>"alert"</b> })}
                </td>
            </tr>
        }
    });
    rows.collect_view()
}

fn alert_items(player: Player, alerts: Vec<Alert>) -> impl IntoView + use<> {
    let items = alerts.into_iter().rev().take(MAX_ALERTS_SHOWN).map(|alert| {
        let at_micros = alert.at.0;
        let seek = move |_| {
            player.pause();
            player.seek(at_micros);
        };
        view! {
            <li>
                <button type="button" class="link" on:click=seek>
                    {unit::timestamp(at_micros)}
                </button>
                " "{readable(&alert.text)}
            </li>
        }
    });
    items.collect_view()
}

/// A bar for each second, and the threshold as a line.
fn sparkline(samples: &[GaugeSample], gauge_index: usize) -> impl IntoView + use<> {
    let (gauge, count) = (&GAUGES[gauge_index], samples.len());
    let max = samples.iter().map(|sample| sample.values[gauge_index]).max().unwrap_or(0);
    // The scale includes the threshold, so that its line is always visible.
    let full_scale = max.max(gauge.threshold).max(1);
    let height = |value: i64| (value as f64 * 100.0 / full_scale as f64) as u64;
    // SVG paths of the bars, which are 0.9 wide and rise from the baseline at y = 100.
    let (mut normal, mut alert) = (String::new(), String::new());
    for (second, sample) in samples.iter().enumerate() {
        let path = if sample.is_alerting(gauge_index) { &mut alert } else { &mut normal };
        *path += &format!("M{second} 100v-{}h.9V100z", height(sample.values[gauge_index]));
    }
    view! {
        <svg viewBox=format!("0 0 {count} 100") preserveAspectRatio="none" role="img"
            aria-label=format!("maximum {}", (gauge.to_number)(max).format())
        >
            <path d=normal></path>
            <path class="above" d=alert></path>
            <path class="limit" d=format!("M0 {}h{count}", 100 - height(gauge.threshold))></path>
        </svg>
    }
}
