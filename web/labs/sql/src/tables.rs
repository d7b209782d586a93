//! Data distribution: node status and each table's rows per shard.

use leptos::either::Either;
use leptos::prelude::*;
use leptos::svg;
use shardlab_lab_sql::fact::{ShardFact, SqlFact, TableFact};
use shardlab_lab_sql::{order, view_model};
use shardlab_layout::unit;
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::views::word::short_name;

use super::ask;

const HIGH: u64 = 16;
const WIDE: usize = 44;

pub fn nodes(player: Player, fact: &SqlFact) -> impl IntoView + use<> {
    let one = |name: &str, is_on: bool, doing: &str| {
        let class = match (is_on, doing.is_empty()) {
            (false, _) => "fault",
            (true, true) => "rest",
            (true, false) => "good",
        };
        // The heading already shows the cluster name.
        let short = short_name(name);
        let said = match (is_on, doing.is_empty()) {
            (false, _) => format!("{short} is off"),
            (true, true) => short.to_owned(),
            (true, false) => format!("{short} {doing}"),
        };
        let name = name.to_owned();
        let choose = move |_| player.choose(Chosen::Node(name.clone()), false);
        view! { <li><button type="button" class=format!("state {class}") on:click=choose>{said}</button></li> }
    };
    let (gateway, is_on) = &fact.gateway;
    let busy = if fact.busy.0 + fact.busy.1 > 0 { "works" } else { "" };
    let shards = fact
        .shards
        .iter()
        .map(|shard| one(&shard.name, shard.is_on, if shard.reading > 0 { "reads" } else { "" }));
    view! {
        <ul class="sql-nodes" aria-label="Nodes" data-role="sql-nodes">
            {one(gateway, *is_on, busy)}{shards.collect_view()}
        </ul>
        {(!fact.open.is_empty()).then(|| view! { <p data-role="sql-open">{format!("{}.", fact.open.join(", "))}</p> })}
    }
}

pub fn tables(player: Player, cluster: usize, fact: &SqlFact) -> impl IntoView + use<> {
    if fact.tables.is_empty() {
        return Either::Left(view! { <p class="quiet">"There is no table yet."</p> });
    }
    let tables = fact.tables.iter().map(|it| {
        let rekey = (!it.keys.is_empty()).then(|| rekey(player, cluster, fact, it));
        view! { <figure>{table(it, &fact.shards)}{rekey}</figure> }
    });
    Either::Right(
        view! { <div class="sql-tables" data-role="sql-tables">{tables.collect_view()}</div> },
    )
}

/// Buttons that change the shard key of a table and then repeat the recent queries.
fn rekey(
    player: Player,
    cluster: usize,
    fact: &SqlFact,
    table: &TableFact,
) -> impl IntoView + use<> {
    let person = match fact.name.as_str() {
        "" => ask::PEOPLE[0].to_owned(),
        party => format!("{party}.{}", ask::PEOPLE[0]),
    };
    let one = |at: usize| {
        let column = table.keys.get(at);
        let (person, text) = (person.clone(), order::resharding(&fact.tables, table, column));
        let take = move |_| {
            let mut statements = vec![text.clone()];
            statements.extend(player.read(|session| view_model::recent_queries(session, cluster)));
            ask::run(player, &person, &statements.join(";\n"));
            player.play();
        };
        let label = column.map_or("copy to all shards", |it| it).to_owned();
        view! { <button type="button" class="button small" on:click=take>{label}</button> }
    };
    view! {
        <details data-role="sql-rekey">
            <summary>"Change shard key"</summary>
            <div class="button-row">{(0..=table.keys.len()).map(one).collect_view()}</div>
        </details>
    }
}

fn table(fact: &TableFact, shards: &[ShardFact]) -> impl IntoView + use<> {
    let is_off = |at: usize| shards.get(at).is_some_and(|shard| !shard.is_on);
    let most = fact.rows.iter().copied().max().unwrap_or(0).max(1);
    let bytes = |count: u64| unit::bytes(count as f64);
    let few = fact.rows.len() <= 16;
    let wide = if few { WIDE } else { 12 };
    let bars = fact.rows.iter().enumerate().map(|(at, rows)| {
        let (x, high) = (at * wide, (rows * HIGH).div_ceil(most));
        let (middle, top) = (x + wide / 2, 14 + HIGH - high);
        view! {
            <rect class=is_off(at).then_some("off") x=x + 2 y=top width=wide - 4 height=high>{svg::title().child(bytes(fact.bytes[at]))}</rect>
            {few.then(|| view! {
                <text x=middle y=top - 3>{unit::count(*rows as f64)}</text>
                <text x=middle y=HIGH + 26>{format!("n{}", at + 1)}</text>
            })}
        }
    });
    let (width, height) = (fact.rows.len() * wide, HIGH + 30);
    let listed = fact.rows.iter().enumerate();
    let listed: Vec<String> = listed
        .map(|(at, rows)| format!("n{}: {rows} ({})", at + 1, bytes(fact.bytes[at])))
        .collect();
    let label = format!("Rows of {} on each node: {}", fact.name, listed.join(", "));
    let all: u64 = fact.rows.iter().sum();
    let skew = (all > 0)
        .then(|| format!("; max/mean {:.2}", (most * fact.rows.len() as u64) as f64 / all as f64));
    view! {
        <figcaption><b>{fact.name.clone()}</b>{format!(" ({})", fact.columns)}</figcaption>
        <p>{format!("{}, {}", unit::rows(fact.count), fact.spread)}{skew}</p>
        <p data-role="sql-bytes">{format!("{} in all, {} at most on one node", bytes(fact.bytes.iter().sum()), bytes(fact.bytes.iter().copied().max().unwrap_or(0)))}</p>
        <svg viewBox=format!("0 0 {width} {height}") width=width role="img" aria-label=label>{bars.collect_view()}</svg>
    }
}
