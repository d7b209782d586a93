//! The picture of a bank: coordinators in front, and shards with their accounts and locks.
//!
//! This module only translates a `BankView` into the `ClusterModel` that the shared
//! `ClusterPicture` component draws. The crate root defines the terms.

use leptos::prelude::*;
use shardlab_lab_commit::view::inspect::{AccountView, BankNodeView, BankShardView, BankView};
use shardlab_layout::picture::model::{ClusterModel, Group, Note, Service, Shard, Tone};
use shardlab_layout::unit;
use shardlab_ui::picture::{ClusterPicture, Picture, delivered_flows};
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;

/// In pixels.
const MAX_HEIGHT: f64 = 460.0;
/// If a shard has more accounts, all shards show only counts.
const MAX_LISTED_ACCOUNTS: usize = 6;
const MAX_LISTED_ACCOUNTS_IN_THUMBNAIL: usize = 4;

/// The machines of a bank, with the accounts on each.
#[component]
pub(crate) fn BankPicture(
    player: Player,
    cluster: usize,
    bank: Memo<Option<BankView>>,
    is_thumbnail: bool,
) -> impl IntoView {
    let flows = Memo::new(move |_| {
        player.coarse_revision.track();
        player.read(delivered_flows)
    });
    let model = Memo::new(move |_| {
        let model = bank.read().as_ref().map_or_default(|bank| model(bank, is_thumbnail));
        ClusterModel { flows: flows.get(), ..model }
    });
    let picture = Picture::new(player, cluster, model);
    view! { <ClusterPicture picture is_thumbnail max_height=MAX_HEIGHT>""</ClusterPicture> }
}

/// The node that serves a shard: its Raft leader or, without replication, its only node while up.
pub(crate) fn active_node(shard: &BankShardView) -> Option<String> {
    let is_unreplicated = shard.nodes.len() == 1;
    let node = shard.nodes.iter().find(|node| node.is_leader || (is_unreplicated && node.is_up))?;
    Some(node.name.clone())
}

fn model(bank: &BankView, is_thumbnail: bool) -> ClusterModel {
    let max_accounts =
        if is_thumbnail { MAX_LISTED_ACCOUNTS_IN_THUMBNAIL } else { MAX_LISTED_ACCOUNTS };
    // Replicas take up the room that a line per account would need.
    let lists_accounts = bank
        .shards
        .iter()
        .all(|shard| shard.accounts.len() <= max_accounts && shard.nodes.len() == 1);
    let group = |shard: &BankShardView| Group {
        members: shard.nodes.iter().map(|node| node.name.clone()).collect(),
        leader: active_node(shard),
        ..Group::default()
    };
    let shard = |(group, shard): (usize, &BankShardView)| {
        let mut details = if lists_accounts {
            shard.accounts.iter().map(account_line).collect()
        } else {
            vec![lock_summary(&shard.accounts)]
        };
        // Only Calvin queues transfers for their locks.
        if bank.protocol == "calvin" {
            details.push(Note::new(Tone::Neutral, format!("{} queued", shard.queued_transfers)));
        }
        let contents = vec![unit::format_value(shard.accounts.len() as f64, "accounts")];
        Shard { id: group + 1, group: Some(group), contents, details, ..Shard::default() }
    };
    ClusterModel {
        services: bank.control_groups.iter().flat_map(|replicas| services(replicas)).collect(),
        groups: bank.shards.iter().map(group).collect(),
        shards: bank.shards.iter().enumerate().map(shard).collect(),
        ..ClusterModel::default()
    }
}

/// The replicas of a coordinator, timestamp oracle or sequencer. The view model does not state the
/// role, but the first replica is named after it.
fn services(replicas: &[BankNodeView]) -> impl Iterator<Item = Service> {
    let name = replicas.first().map_or("", |replica| short_name(&replica.name));
    let role =
        ["oracle", "sequencer"].into_iter().find(|role| *role == name).unwrap_or("coordinator");
    replicas.iter().map(move |replica| Service {
        node: replica.name.clone(),
        role,
        is_leader: replica.is_leader,
        status: None,
    })
}

fn account_line(account: &AccountView) -> Note {
    let AccountView { number, balance, .. } = account;
    if account.in_doubt {
        Note::new(Tone::Fault, format!("#{number} in doubt"))
    } else if account.locked_for.is_some() {
        Note::new(Tone::Waiting, format!("#{number} locked"))
    } else {
        Note::new(Tone::Neutral, format!("#{number}: ${balance}"))
    }
}

/// One line that stands in for a long list of accounts.
pub(crate) fn lock_summary(accounts: &[AccountView]) -> Note {
    let in_doubt = accounts.iter().filter(|account| account.in_doubt).count();
    let locked = accounts.iter().filter(|account| account.locked_for.is_some()).count();
    if in_doubt > 0 {
        Note::new(Tone::Fault, format!("{in_doubt} in doubt"))
    } else if locked > 0 {
        Note::new(Tone::Waiting, format!("{locked} locked"))
    } else {
        Note::new(Tone::Neutral, "no locks".to_owned())
    }
}
