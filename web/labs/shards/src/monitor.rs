//! The monitoring panel: gauges, their history and thresholds, and recent alerts.

use leptos::prelude::*;
use shardlab_lab_shards::monitor::{COPIES, GAUGES, Reading, alerts};
use shardlab_lab_shards::view_model;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::chart::Tables;

const LISTED: usize = 8;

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
    let readings = player.watch(move |session| view_model::readings(session, cluster));
    let fallback = || view! { <p class="quiet">"Gauges are read once a second."</p> };
    view! {
        <Show when=move || !readings.read().is_empty() fallback>
            {move || name.get().map(|name| view! { <b>{name}</b> })}
            <Tables title="Gauges">
                <table class="metrics gauges">
                    <thead><tr><th scope="col">"Gauge"</th><th scope="col">"Each second"</th><th scope="col">"Now"</th></tr></thead>
                    <tbody>{move || gauge_rows(&readings.read())}</tbody>
                </table>
            </Tables>
            <ul class="reasons" aria-label="Alerts, the newest first" data-role="alerts">{move || alert_items(player, &readings.read())}</ul>
        </Show>
    }
}

fn gauge_rows(readings: &[Reading]) -> impl IntoView + use<> {
    let last = readings.last().copied().unwrap_or_default();
    let rows = GAUGES.iter().enumerate().map(|(at, gauge)| {
        let limit = match at {
            COPIES => "alerts if unthrottled in a busy time".to_owned(),
            _ => format!("alerts above {}", (gauge.number)(gauge.limit).shown()),
        };
        let value = (gauge.number)(last.values[at]).shown();
        view! {
            <tr class=last.alerts(at).then_some("fault") data-role="gauge">
                <th scope="row">{gauge.name}<br/><small>{limit}</small></th>
                <td>{course(readings, at)}</td>
                <td>{value}{last.alerts(at).then(|| view! { <br/><b>"alert"</b> })}</td>
            </tr>
        }
    });
    rows.collect_view()
}

fn alert_items(player: Player, readings: &[Reading]) -> impl IntoView + use<> {
    let items = alerts(readings).into_iter().rev().take(LISTED).map(|alert| {
        let at = alert.at.0;
        let go = move |_| {
            player.pause();
            player.seek(at);
        };
        view! { <li><button type="button" class="link" on:click=go>{unit::moment(at)}</button>" "{alert.text}</li> }
    });
    items.collect_view()
}

/// A bar for each second, and the threshold as a line.
fn course(readings: &[Reading], at: usize) -> impl IntoView + use<> {
    let (gauge, count) = (&GAUGES[at], readings.len());
    let most = readings.iter().map(|it| it.values[at]).max().unwrap_or(0);
    let height = |value: i64| (value as f64 * 100.0 / most.max(gauge.limit).max(1) as f64) as u64;
    let mut bars = [String::new(), String::new()];
    for (second, it) in readings.iter().enumerate() {
        bars[usize::from(it.alerts(at))] +=
            &format!("M{second} 100v-{}h.9V100z", height(it.values[at]));
    }
    let [calm, alert] = bars;
    view! {
        <svg viewBox=format!("0 0 {count} 100") preserveAspectRatio="none" role="img" aria-label=format!("at most {}", (gauge.number)(most).shown())>
            <path d=calm></path>
            <path class="above" d=alert></path>
            <path class="limit" d=format!("M0 {}h{count}", 100 - height(gauge.limit))></path>
        </svg>
    }
}
