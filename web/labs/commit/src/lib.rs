//! Views of the atomic commit lab: accounts, locks and recent bank transfers.
//!
//! The lab simulates a bank whose accounts are spread over shards. An audit is a read of all
//! balances, whose sum should never change.

mod comparison;
pub mod lanes;
pub mod results;
mod sequence;

use leptos::prelude::*;
use shardlab_lab_commit::inspect::{AccountView, BankNodeView, BankShardView, BankView};
use shardlab_lab_commit::{Process, view_model};
use shardlab_layout::unit;
use shardlab_ui::lab::LabUi;
use shardlab_ui::player::session::{MessageClass, Session};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display::short_name;

pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    // Each cluster is shown as an HTML panel instead of an SVG drawing.
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <BankPanel player cluster is_thumbnail /> }.into_any()
    }),
    stage_label: Some("Protocol"),
    legend: &LEGEND,
    charts: |player| view! { <results::Charts player /> }.into_any(),
    time_series_metrics: &["latency", "throughput", "failed"],
    // Event names offered in the "Run until" field.
    run_until_suggestions: &[
        "in-doubt",
        "prepared",
        "decided",
        "applied",
        "compensated",
        "audited",
    ],
    // Show metrics as of the playback position, not for the whole run.
    has_live_metrics: true,
    comparison: Some(&comparison::TRANSFER_COMPARISON),
    starter_declaration: "transfers a: 3 shards, 12 accounts = 100, 4 clients, two-phase",
    ..LabUi::DEFAULT
};

const LEGEND: [(MessageClass, &str); 5] = [
    (MessageClass::Request, "request"),
    (MessageClass::Data, "shard operation"),
    (MessageClass::Accept, "yes vote"),
    (MessageClass::Reject, "no vote or abort"),
    (MessageClass::Control, "commit"),
];

/// A shard with more accounts shows only their count and the locked ones.
const MAX_ACCOUNT_TILES: usize = 24;

#[component]
fn BankPanel(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    let bank = player.watch(move |session| view_model::bank(session, cluster));
    view! {
        {(!is_thumbnail).then(|| view! { <lanes::Transfers player cluster bank /> })}
        <section class="sheet transfers" data-sheet="transfers">
            {move || bank.read().as_ref().map(|bank| overview(player, bank, is_thumbnail))}
        </section>
    }
}

fn overview(player: Player, bank: &BankView, is_thumbnail: bool) -> impl IntoView + use<> {
    let title = match bank.name.as_str() {
        "" => bank.protocol.to_owned(),
        name if name == bank.protocol => name.to_owned(),
        name => format!("{name}: {}", bank.protocol),
    };
    // `clock` names the timestamp source, if there is one.
    let title =
        bank.timestamp_source_label.iter().fold(title, |title, clock| format!("{title}, {clock}"));
    let accounts = || bank.shards.iter().flat_map(|shard| &shard.accounts);
    // The summary's color. An account is in doubt while its shard has prepared a transfer but
    // cannot learn the decision. `observed_total` is the sum seen by a reader that waits for locks,
    // and should equal the initial `initial_total`.
    let class = match () {
        () if accounts().any(|account| account.in_doubt)
            || bank.observed_total != bank.initial_total =>
        {
            "fault"
        }
        // Some protocols split one shared account across all shards; it must not be overdrawn.
        () if bank.deadlocked_transfers.is_some()
            || bank.shared_account.is_some_and(|(balance, _)| balance < 0) =>
        {
            "fault"
        }
        () if accounts().any(|account| account.locked_for.is_some()) => "waiting",
        () => "good",
    };
    // A control group is the replica set of the coordinator or of the timestamp oracle.
    // Unreplicated ones are shown two per row, and replicated ones get a row each.
    let groups_per_row =
        if bank.control_groups.iter().any(|group| group.len() > 1) { 1 } else { 2 };
    let control_rows = bank.control_groups.chunks(groups_per_row).map(|row| {
        view! { <li>{row.iter().flatten().map(|it| node_button(player, it)).collect_view()}</li> }
    });
    let audit = bank.audit_summary().map(|(label, is_consistent)| {
        let class = if is_consistent { "muted" } else { "state fault" };
        view! { <p class=class data-role="audit">{label}</p> }
    });
    let shards = bank.shards.iter().map(|it| shard_row(player, it, is_thumbnail));
    view! {
        <h3>{title}</h3>
        <p class=format!("state {class}") data-role="transfers-state">{bank.summary()}</p>
        <ul class="bank" aria-label="Nodes with their accounts">
            {control_rows.collect_view()}
            {shards.collect_view()}
        </ul>
        {audit}
    }
}

fn node_button(player: Player, node: &BankNodeView) -> impl IntoView + use<> {
    let (name, is_up) = (node.name.as_str(), node.is_up);
    // The heading already shows the cluster name.
    let display_name = short_name(name).to_owned();
    let node_name = name.to_owned();
    let on_click = move |event: web_sys::MouseEvent| {
        event.stop_propagation();
        player.toggle_selection(
            SelectedItem::Node(node_name.clone()),
            /* extend_selection */ false,
        );
    };
    view! {
        <button type="button" class="machine" class:off=!is_up data-role="bank-node" data-node=name.to_owned() on:click=on_click>
            <b>{display_name}</b>{(!is_up).then(|| view! { <small>"down"</small> })}
            {node.is_leader.then(|| view! { <small class="is-leader">"leader"</small> })}
        </button>
    }
}

fn shard_row(player: Player, shard: &BankShardView, is_thumbnail: bool) -> impl IntoView + use<> {
    let collapsed = shard.accounts.len() > MAX_ACCOUNT_TILES || is_thumbnail;
    let tiles = shard
        .accounts
        .iter()
        .filter(|account| !collapsed || account.locked_for.is_some())
        .take(MAX_ACCOUNT_TILES);
    let account_count = collapsed.then(|| {
        let text = format!("{} accounts", shard.accounts.len());
        view! { <small>{text}</small> }
    });
    // Under Calvin, transfers queue for their locks.
    let queued = (shard.queued_transfers > 0).then(|| {
        let text = format!("{} queued", shard.queued_transfers);
        view! { <small>{text}</small> }
    });
    // An operator can force a heuristic decision on an in-doubt shard, which may break atomicity.
    let is_in_doubt = !is_thumbnail && shard.accounts.iter().any(|it| it.in_doubt);
    let active_node =
        shard.nodes.iter().find(|it| it.is_leader || it.is_up && shard.nodes.len() == 1);
    let resolve_buttons = active_node.filter(|_| is_in_doubt).into_iter().flat_map(|node| {
        ["commit", "abort"].map(|decision| {
            let command = format!("resolve {} {decision}", node.name);
            let label = format!("Force {decision} on {}", node.name);
            view! { <button type="button" class="button small" data-role="resolve" aria-label=label on:click=move |_| player.inject_statement(&command)>{format!("Force {decision}")}</button> }
        })
    });
    view! {
        <li>
            {shard.nodes.iter().map(|it| node_button(player, it)).collect_view()}
            <span class="tiles">{account_count}{tiles.map(account_tile).collect_view()}{queued}{resolve_buttons.collect_view()}</span>
        </li>
    }
}

fn account_tile(account: &AccountView) -> impl IntoView + use<> {
    // How long a prepared transfer has held the account's lock.
    let locked_for = account.locked_for.map(|locked_for| unit::time(locked_for.0 as f64));
    let (class, label) = match (&locked_for, account.in_doubt) {
        (Some(locked_for), true) => ("tile in-doubt", format!("in doubt, locked for {locked_for}")),
        (Some(locked_for), false) => ("tile pending", format!("locked for {locked_for}")),
        (None, _) => ("tile", String::new()),
    };
    let title = format!("Account {}: {} {label}", account.number, account.balance);
    view! {
        <span class=class data-role="account" title=title>
            <small>{account.number.to_string()}</small>
            <b>{account.balance.to_string()}</b>
            {(!label.is_empty()).then(|| view! { <small>{label}</small> })}
        </span>
    }
}
