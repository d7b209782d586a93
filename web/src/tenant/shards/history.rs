//! The panel of configurations: each with its reason, and what moved by it.

use shardlab_view::prelude::*;

use super::word;
use crate::layout::unit;
use crate::player::Player;
use crate::views::chart::tables;
use crate::widgets::focus::focus;
use shardlab::labs::shards;
use shardlab::labs::shards::fact::{ConfigurationFact, MoveFact, StoreFact, store};

/// All configurations, the newest first.
pub fn history(player: Player) -> View {
    let stores = player.watch(|session| {
        session.views::<shards::Process>().filter_map(store).collect::<Vec<StoreFact>>()
    });
    let best = move || stores.with(|stores| word::best(stores));
    let all = Signal::memo(move || {
        let all = stores.get().into_iter().flat_map(|store| {
            let name = store.name;
            store.configurations.into_iter().map(move |it| (name.clone(), it))
        });
        all.collect::<Vec<_>>()
    });
    view! {
        {move || best().map(|said| view! { <p data-role="shards-best">{said}</p> })}
        <ol id="configurations" tabindex="-1" class="configurations" data-role="configurations">
            {move || all.with(|all| all.iter().map(|(of, it)| one(player, of, it)).collect_view())}
        </ol>
    }
}

fn one(player: Player, of: &str, fact: &ConfigurationFact) -> View {
    let at = fact.at.0;
    let go = move |_| {
        player.pause();
        player.seek(at);
    };
    let moves = fact.moves.iter().map(|it| row(player, of, it));
    view! {
        <li data-role="configuration">
            <p>
                <b>{word::to_store(of, &fact.number.to_string())}</b>" "{fact.reason.clone()}" "
                <button type="button" class="link" on:click=go>{unit::moment(at)}</button>
            </p>
            {(!fact.moves.is_empty()).then(|| view! {
                {tables(Signal::from("Moves"), view! { <table class="metrics">
                    <thead><tr>
                        <th scope="col">"Shard"</th><th scope="col">"Way"</th><th scope="col">"Size"</th>
                        <th scope="col" title="How long nobody served it">"Dark"</th>
                        <th scope="col" title="Keys that a client had to wait for, and the longest wait">"Waits"</th>
                    </tr></thead>
                    <tbody>{moves.collect_view()}</tbody>
                </table> })}
            })}
        </li>
    }
}

/// A move, with what can be done about it while it is under way.
fn row(player: Player, of: &str, fact: &MoveFact) -> View {
    let class = if word::orders(fact).is_empty() { "" } else { "waiting" };
    let back =
        fact.can_return.then(|| (format!("move {} to {}", fact.shard, fact.from), "Reverse"));
    let orders =
        word::orders(fact).iter().map(|(order, label)| (format!("{order} {}", fact.shard), *label));
    let orders = orders.chain(back).map(|(order, label)| {
        let order = word::to_store(of, &order);
        let act = move |_| {
            // This button is about to go.
            focus("configurations");
            player.act(&order);
        };
        let said = format!("{label} the move of {}", fact.shard);
        view! { " "<button type="button" class="button small" data-role="move-order" aria-label=said on:click=act>{label}</button> }
    });
    view! {
        <tr class=class data-role="shard-move">
            <th scope="row">{fact.shard.clone()}</th>
            <td>{format!("{} → {}", fact.from, fact.to)}</td>
            <td>
                {word::course(fact)}
                {word::progress(fact).map(|said| view! { " "<small data-role="move-progress">{said}</small> })}
                {orders.collect_view()}
            </td>
            <td>{unit::time(fact.dark.0 as f64)}</td>
            <td>{word::waits(fact)}</td>
        </tr>
    }
}
