//! What transfers came to: the bank's total over time, and their price beside what papers say.

use shardlab_view::prelude::*;

use crate::layout::chart::{Line, Measure, Plot};
use crate::layout::unit;
use crate::player::Player;
use crate::player::fact::Session;
use crate::views::chart::{Chart, tables};
use shardlab::labs::commit::Process;
use shardlab::labs::commit::price::{Price, SPANNER};

/// A line for each bank.
fn total(session: &Session) -> Plot {
    let banks = session.final_views::<Process>().enumerate();
    let lines = banks.filter_map(|(color, view)| {
        let off = view.counts()?.off(view.site.now());
        let point =
            |(at, most): (usize, &u64)| (at as f64 * off.stretch().0 as f64, Some(*most as f64));
        let points = off.most.iter().enumerate().map(point).collect();
        Some(Line { name: view.site.name().to_owned(), color, points })
    });
    Plot {
        title: "How far the bank's total is off for a reader".to_owned(),
        across: Measure { title: "time", unit: "us", log: false },
        up: Measure { title: "money", unit: "", log: false },
        lines: lines.collect(),
        ..Plot::default()
    }
}

fn table(title: &'static str, heads: &[&'static str], rows: Vec<Vec<String>>) -> View {
    let heads = heads.iter().map(|head| view! { <th scope="col">{*head}</th> });
    let row = |cells: Vec<String>| {
        let mut cells = cells.into_iter();
        let name = cells.next();
        view! { <tr><th scope="row">{name}</th>{cells.map(|it| view! { <td>{it}</td> }).collect_view()}</tr> }
    };
    let all = view! {
        <table class="metrics">
            <thead><tr>{heads.collect_view()}</tr></thead>
            <tbody>{rows.into_iter().map(row).collect_view()}</tbody>
        </table>
    };
    tables(Signal::from(title), all)
}

fn prices(all: &[Price]) -> View {
    let range = |(least, most): (u32, u32)| {
        if least == most { least.to_string() } else { format!("{least} to {most}") }
    };
    let counted = |price: &Price| {
        let cell = |at: usize| {
            let measured = price.counts[at].shown();
            match price.formulas {
                Some(all) => format!("{measured} ({} = {})", all[at].0, all[at].1),
                None => measured,
            }
        };
        vec![price.name.clone(), range(price.shards), cell(0), cell(1)]
    };
    let timed = |name: &str, shards: (u32, u32), [mean, p99]: [u64; 2]| {
        vec![name.to_owned(), range(shards), unit::time(mean as f64), unit::time(p99 as f64)]
    };
    let own = all.iter().map(|it| timed(&it.name, it.shards, it.times.map(|it| it.0)));
    let theirs =
        SPANNER.iter().map(|(shards, times)| timed("Spanner's paper", (*shards, *shards), *times));
    view! {
        <div data-role="transfer-prices">
            {table("The price of a transfer", &["Protocol", "Shards, n", "Messages", "Forced writes"], all.iter().map(counted).collect())}
            <p class="quiet">
                "In brackets: the cost without conflicts and faults. Gray and Lamport count 3n − 3 messages and n + 1 writes "
                "for two-phase commit with the coordinator at a shard; to let it forget, each shard confirms and writes once more."
            </p>
        </div>
        <div data-role="transfer-times">
            {table("Latency by participants", &["Protocol", "Shards", "Mean", "p99"], own.chain(theirs).collect())}
            <p class="quiet">"Spanner's rows are its table 4, measured on another network: only the growth can be compared."</p>
        </div>
    }
}

/// The chart and the tables, once a transfer was committed.
pub(super) fn charts(player: Player) -> View {
    let all = player
        .watch_slowly(|it| it.final_views::<Process>().filter_map(Price::of).collect::<Vec<_>>());
    let (plot, is_there) =
        (player.watch_slowly(total), Signal::memo(move || !all.with(Vec::is_empty)));
    view! {
        <Show when=move || is_there.get()>
            <Chart player=player plot=plot timed=true />
            {move || all.with(|all| prices(all))}
        </Show>
    }
}
