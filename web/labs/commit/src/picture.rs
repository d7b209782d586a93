//! The cluster picture of a bank: coordinators in front, and shards with their accounts and locks.

use leptos::prelude::*;
use shardlab_lab_commit::inspect::{AccountView, BankNodeView, BankShardView, BankView};
use shardlab_layout::picture::model::{ClusterModel, Group, Service, Shard, Tone};
use shardlab_ui::picture::{ClusterPicture, Picture};
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;

const MAX_HEIGHT: f64 = 400.0;
/// If a shard has more accounts, all shards show only counts.
const MAX_LISTED_ACCOUNTS: usize = 6;

#[component]
pub(crate) fn BankPicture(
    player: Player,
    cluster: usize,
    bank: Memo<Option<BankView>>,
    is_thumbnail: bool,
) -> impl IntoView {
    let model = Memo::new(move |_| {
        bank.read().as_ref().map(|it| model(it, is_thumbnail)).unwrap_or_default()
    });
    let picture = Picture::new(player, cluster, model);
    let in_doubt_nodes = Memo::new(move |_| {
        let bank = bank.read();
        let shards = bank.iter().flat_map(|it| &it.shards);
        let in_doubt = shards.filter(|it| it.accounts.iter().any(|it| it.in_doubt));
        in_doubt.filter_map(active_node).collect::<Vec<_>>()
    });
    view! {
        <ClusterPicture picture is_thumbnail max_height=MAX_HEIGHT>
            <For each=move || in_doubt_nodes.get() key=String::clone children=move |node: String| resolve_buttons(player, &node) />
        </ClusterPicture>
    }
}

/// An operator can force a heuristic decision on an in-doubt shard, which may break atomicity.
fn resolve_buttons(player: Player, node: &str) -> impl IntoView + use<> {
    let buttons = ["commit", "abort"].map(|decision| {
        let command = format!("resolve {node} {decision}");
        let label = format!("Force {decision} on {}", short_name(node));
        view! { <button type="button" class="button small" data-role="resolve" on:click=move |_| player.inject_statement(&command)>{label}</button> }
    });
    view! { <span class="button-row">{buttons}</span> }
}

fn active_node(shard: &BankShardView) -> Option<String> {
    let node = shard.nodes.iter().find(|it| it.is_leader || it.is_up && shard.nodes.len() == 1)?;
    Some(node.name.clone())
}

fn model(bank: &BankView, is_thumbnail: bool) -> ClusterModel {
    let max_accounts = if is_thumbnail { 4 } else { MAX_LISTED_ACCOUNTS };
    let is_listed =
        bank.shards.iter().all(|it| it.accounts.len() <= max_accounts && it.nodes.len() == 1);
    let group = |shard: &BankShardView| Group {
        name: String::new(),
        members: shard.nodes.iter().map(|it| it.name.clone()).collect(),
        leader: active_node(shard),
    };
    let shard = |(group, shard): (usize, &BankShardView)| {
        let mut details = match is_listed {
            true => shard.accounts.iter().map(account_line).collect(),
            false => account_counts(&shard.accounts),
        };
        if bank.protocol == "calvin" {
            details.push((Tone::Neutral, format!("{} queued", shard.queued_transfers)));
        }
        Shard { name: format!("s{}", group + 1), group, details, ..Shard::default() }
    };
    ClusterModel {
        services: bank.control_groups.iter().flat_map(|it| services(it)).collect(),
        groups: bank.shards.iter().map(group).collect(),
        shards: bank.shards.iter().enumerate().map(shard).collect(),
        detail_chars: if is_listed { 13 } else { "12 accounts".len() },
        ..ClusterModel::default()
    }
}

/// The first replica is named after the group's role.
fn services(replicas: &[BankNodeView]) -> impl Iterator<Item = Service> {
    let name = replicas.first().map_or("", |it| short_name(&it.name));
    let role = ["oracle", "sequencer"].into_iter().find(|it| *it == name).unwrap_or("coordinator");
    replicas.iter().map(move |it| Service { node: it.name.clone(), role, is_leader: it.is_leader })
}

fn account_line(account: &AccountView) -> (Tone, String) {
    let AccountView { number, balance, .. } = account;
    match (account.in_doubt, account.locked_for) {
        (true, _) => (Tone::Fault, format!("#{number} in doubt")),
        (false, Some(_)) => (Tone::Waiting, format!("#{number} locked")),
        (false, None) => (Tone::Neutral, format!("#{number}: ${balance}")),
    }
}

fn account_counts(accounts: &[AccountView]) -> Vec<(Tone, String)> {
    let in_doubt = accounts.iter().filter(|it| it.in_doubt).count();
    let locks = match (in_doubt, accounts.iter().filter(|it| it.locked_for.is_some()).count()) {
        (0, 0) => (Tone::Neutral, "no locks".to_owned()),
        (0, locked) => (Tone::Waiting, format!("{locked} locked")),
        _ => (Tone::Fault, format!("{in_doubt} in doubt")),
    };
    let count = shardlab_layout::unit::format_value(accounts.len() as f64, "accounts");
    vec![(Tone::Neutral, count), locks]
}
