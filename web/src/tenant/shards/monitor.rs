//! The panel of an operator: each gauge as it stands, its course against its threshold, and the alerts so far.

use shardlab_view::prelude::*;

use crate::layout::unit;
use crate::player::Player;
use crate::views::chart::tables;
use shardlab::labs::shards;
use shardlab::labs::shards::monitor::{COPIES, GAUGES, Reading, alerts};

/// So many of the last alerts are listed.
const LISTED: usize = 8;

/// The gauges of all stores.
pub fn monitor(player: Player) -> View {
    let stores = player.watch(|session| {
        let views = session.views::<shards::Process>();
        views
            .filter_map(|it| {
                Some((it.site.name().to_owned(), it.counts()?.readings(it.site.now())))
            })
            .collect::<Vec<_>>()
    });
    view! { {move || stores.with(|all| all.iter().map(|(name, readings)| one(player, name, readings)).collect_view())} }
}

fn one(player: Player, name: &str, readings: &[Reading]) -> View {
    let Some(last) = readings.last() else {
        return view! { <p class="quiet">"Gauges are read once a second."</p> };
    };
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
    let told = alerts(readings).into_iter().rev().take(LISTED).map(|alert| {
        let at = alert.at.0;
        let go = move |_| {
            player.pause();
            player.seek(at);
        };
        view! { <li><button type="button" class="link" on:click=go>{unit::moment(at)}</button>" "{alert.text}</li> }
    });
    view! {
        {(!name.is_empty()).then(|| view! { <b>{name.to_owned()}</b> })}
        {tables(Signal::from("Gauges"), view! { <table class="metrics gauges">
            <thead><tr><th scope="col">"Gauge"</th><th scope="col">"Each second"</th><th scope="col">"Now"</th></tr></thead>
            <tbody>{rows.collect_view()}</tbody>
        </table> })}
        <ul class="reasons" aria-label="Alerts, the newest first" data-role="alerts">{told.collect_view()}</ul>
    }
}

/// A bar for each second, and the threshold as a line.
fn course(readings: &[Reading], at: usize) -> View {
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
