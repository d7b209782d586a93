//! A card for the coordinator and for each shard, with its log record, accounts and locks.
//!
//! A balance is a bar, and a prepared change is a dashed piece at its end. When Ann pays $30, for
//! example, the end of her bar first becomes dashed, and disappears only once her shard commits.
//! The cards are built from a plain model and updated in place, so the bars can move and the
//! machines' buttons keep the keyboard focus.

use shardlab_layout::palette::hue_color;
use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_lab_commit::view::closeup::percolator::PercolatorColumns;
use shardlab_lab_commit::view::closeup::{BankDetails, SagaProgress};
use shardlab_lab_commit::view::inspect::{AccountView, BankNodeView, BankView};
use shardlab_layout::picture::model::Node;
use shardlab_ui::closeup::marks::{highlights_part, machine_buttons};
use shardlab_ui::player::{Player, Target};
use shardlab_ui::views::display::short_name;
use shardlab_ui::widgets::transient_list::positional_list;

use super::{Scene, audit, clocks, dollars, percolator, saga, signed_dollars};
use crate::wording::AccountNames;
use shardlab_lab_commit::view::closeup::evidence::{AuditProgress, AuditView};

const NO_RECORD: &str = "no record";
pub(super) const MAX_SHARDS: usize = 4;
/// The shards share these lines equally.
const MAX_ACCOUNTS: usize = 6;
/// All the money of a bank with a shared account is drawn as this many coins.
const COINS_IN_BANK: i64 = 10;
/// An overdraft can exceed the bank's money, so the coins of an account have a limit of their own.
const MAX_COINS: i64 = 12;

/// A coordinator or a shard.
#[derive(Clone, PartialEq)]
struct Card {
    /// The short name of the first replica.
    name: String,
    /// The shard's number, counted from 1.
    shard: Option<usize>,
    replicas: Vec<Node>,
    /// The latest durable record of the transfer, such as `prepared`.
    log: String,
    accounts: Vec<AccountLine>,
    omitted_accounts: usize,
    /// The shard's belief about the shared account, as a sentence.
    estimate: Option<String>,
    /// Set only beside a chart of clocks. Otherwise the audit has a card of its own.
    audit: Option<AuditProgress>,
}

/// An account with everything that its line shows.
#[derive(Clone, PartialEq)]
struct AccountLine {
    account: AccountView,
    title: String,
    /// The net change that prepared transfers would make to the balance.
    pending_change: Option<i64>,
    /// The balance that fills the bar. All accounts share it, so that their bars can be compared.
    full_scale: i64,
    /// A machine that is down holds no lock, although its log may promise one.
    is_down: bool,
    /// The balance in coins, which is negative for an overdraft. `None` without a shared account.
    coins: Option<i64>,
    /// If set, the three columns are drawn instead of the balance.
    percolator: Option<PercolatorColumns>,
    /// The cells of those columns at which the latest audit has arrived.
    audited: Option<percolator::Audited>,
    /// If set, the balance is drawn as the newer of two versions.
    overwrite: Option<Overwrite>,
}

/// A commit that has replaced an account's balance. Readers with an earlier timestamp still get the
/// old one.
#[derive(Clone, PartialEq)]
struct Overwrite {
    old_balance: i64,
    timestamp: String,
}

/// A shard's nodes and accounts take its color. An account that is split among shards has none.
pub(super) fn name_colors(bank: &BankView, names: &AccountNames) -> BTreeMap<String, String> {
    let mut colors = BTreeMap::new();
    for (number, shard) in (1..=MAX_SHARDS).zip(&bank.shards) {
        let nodes = shard.nodes.iter().map(|node| short_name(&node.name).to_owned());
        let accounts = shard
            .accounts
            .iter()
            .take(MAX_ACCOUNTS)
            .filter(|account| !is_share(bank, account))
            .map(|account| names.title(account.number));
        colors.extend(nodes.chain(accounts).map(|name| (name, hue_color(number - 1))));
    }
    colors
}

/// Whether the balance is only one shard's share of the account.
fn is_share(bank: &BankView, account: &AccountView) -> bool {
    bank.shared_account.is_some() && account.number == 1
}

pub(super) fn cards(scene: Scene) -> AnyView {
    let Scene { bank, details, nodes, names, .. } = scene;
    let cards = move || {
        let Some(bank) = bank.get() else { return Vec::new() };
        model(&bank, &details.read(), &nodes.read(), &names.read(), &scene.audit.read())
    };
    let more = move || {
        let omitted = bank.read().as_ref()?.shards.len().saturating_sub(MAX_SHARDS);
        (omitted > 0).then(|| format!("+ {omitted} more"))
    };
    view! { <div class="bank-cards">{positional_list(cards, move |state| card(scene, state))}{more}</div> }.into_any()
}

/// The cards of the coordinator and other services, followed by those of the first shards.
fn model(
    bank: &BankView,
    details: &BankDetails,
    nodes: &[Node],
    names: &AccountNames,
    latest_audit: &AuditView,
) -> Vec<Card> {
    let empty_card = |replicas: &[BankNodeView]| {
        let name = replicas.first().map_or("", |replica| &replica.name);
        let is_member = |node: &&Node| replicas.iter().any(|replica| replica.name == node.name);
        let record = details.logs.get(name).copied().unwrap_or(NO_RECORD);
        let log = match (record, saga::step_on(short_name(name), bank, details)) {
            ("committed", Some(step)) => format!("step {step} done"),
            ("compensated", Some(step)) => format!("step {step} undone"),
            (NO_RECORD, Some(step))
                if details.legs[step - 1].progress == Some(SagaProgress::Refused) =>
            {
                format!("step {step} refused")
            }
            _ => record.to_owned(),
        };
        Card {
            name: short_name(name).to_owned(),
            shard: None,
            replicas: nodes.iter().filter(is_member).cloned().collect(),
            log,
            accounts: Vec::new(),
            omitted_accounts: 0,
            estimate: None,
            audit: audit::progress_on(latest_audit, replicas).filter(|_| details.clocks.is_some()),
        }
    };
    let coin_value = bank.shared_account.map(|_| (bank.initial_total / COINS_IN_BANK).max(1));
    let full_scale = full_scale(bank);
    let line =
        |account: &AccountView, is_down: bool, progress: Option<AuditProgress>| AccountLine {
            account: account.clone(),
            is_down,
            full_scale,
            coins: coin_value.map(|value| (account.balance / value).clamp(-MAX_COINS, MAX_COINS)),
            title: names.title(account.number)
                + if is_share(bank, account) { "'s share" } else { "" },
            pending_change: details.pending_changes.get(&account.number).copied(),
            percolator: details.percolator.get(&account.number).cloned(),
            audited: details
                .percolator
                .get(&account.number)
                .and_then(|columns| percolator::audited(columns, progress?, latest_audit.read_ts?)),
            overwrite: overwrite(bank, details, account),
        };
    let shards = (1..=MAX_SHARDS).zip(&bank.shards).map(|(number, shard)| {
        let mut shown = Vec::from_iter(&shard.accounts);
        // The transfer's own accounts are the last to be left out.
        shown.sort_by_key(|account| details.legs.iter().all(|leg| leg.account != account.number));
        shown.truncate(MAX_ACCOUNTS / bank.shards.len().min(MAX_SHARDS));
        shown.sort_by_key(|account| account.number);
        let is_down = shard.nodes.iter().all(|node| !node.is_up);
        let progress = audit::progress_on(latest_audit, &shard.nodes);
        let estimate = details.estimates.get(number - 1);
        Card {
            shard: Some(number),
            estimate: estimate.map(|balance| {
                format!("believes that {} has {}", names.title(1), dollars(*balance))
            }),
            omitted_accounts: shard.accounts.len() - shown.len(),
            accounts: shown.into_iter().map(|account| line(account, is_down, progress)).collect(),
            ..empty_card(&shard.nodes)
        }
    });
    // The timestamp oracle records nothing about a transfer.
    let services = bank.control_groups.iter().map(|replicas| empty_card(replicas));
    services.filter(|card| card.name != "oracle").chain(shards).collect()
}

/// Twice the average opening balance, which holds still during a transfer, unless an account has more.
fn full_scale(bank: &BankView) -> i64 {
    let accounts = || bank.shards.iter().flat_map(|shard| &shard.accounts);
    let count = i64::try_from(accounts().count()).unwrap_or(i64::MAX).max(1);
    let twice_average = (bank.initial_total / count).saturating_mul(2);
    accounts().map(|account| account.balance).fold(twice_average.max(1), i64::max)
}

/// `None` unless timestamps come from clocks and the bank's only transfer has changed the account.
/// With more transfers, the earlier balance could not be told from the present one.
fn overwrite(bank: &BankView, details: &BankDetails, account: &AccountView) -> Option<Overwrite> {
    let clocks = details.clocks.as_ref().filter(|_| bank.transfers.len() == 1)?;
    let shard = bank.shards.iter().find(|shard| shard.accounts.contains(account))?;
    if details.logs.get(&shard.nodes.first()?.name) != Some(&"committed") {
        return None;
    }
    let legs = details.legs.iter().filter(|leg| leg.account == account.number);
    let change = legs.map(|leg| leg.delta).reduce(i64::saturating_add)?;
    Some(Overwrite {
        old_balance: account.balance.saturating_sub(change),
        timestamp: clocks::format_timestamp(clocks.commit?, clocks::precision(clocks)),
    })
}

fn card(Scene { player, observer, .. }: Scene, card: ReadSignal<Card>) -> AnyView {
    let is_highlighted = move || {
        card.read().shard.is_some_and(|shard| player.is_highlighted(&Target::Shard(shard as u64)))
    };
    let color = move || {
        card.read()
            .shard
            .map_or_else(|| "var(--text-secondary)".to_owned(), |number| hue_color(number - 1))
    };
    view! {
        <div class="closeup-card bank-card" style=("--hue", color) data-evidence=is_highlighted
            class:observer=move || observer.get().is_some_and(|name| name == card.read().name)
            class:bank-service=move || card.read().shard.is_none()
            class:down=move || card.read().replicas.iter().all(|node| node.is_down)
        >
            <div class="txn-line">
                {machine_buttons(player, move || card.read().replicas.clone())}
                <span class="bank-log" data-pictogram="disk" class:empty=move || card.read().log == NO_RECORD
                    data-evidence=move || highlights_part(player, &format!("log {}", card.read().name))>
                    "log: "<b>{move || card.read().log.clone()}</b>
                </span>
                <span class="bank-estimate" hidden=move || card.read().estimate.is_none()
                    data-evidence=move || highlights_part(player, &format!("estimate {}", card.read().name))>
                    {move || card.read().estimate.clone()}
                </span>
                {move || card.read().audit.map(|progress| audit::tag(player, progress))}
            </div>
            {move || card.read().accounts.iter().map(|line| account(player, line)).collect_view()}
            <span class="closeup-label" hidden=move || card.read().omitted_accounts == 0>
                {move || format!("+ {} more", card.read().omitted_accounts)}
            </span>
        </div>
    }
    .into_any()
}

fn account(player: Player, line: &AccountLine) -> AnyView {
    let number = line.account.number;
    let has_bar = line.coins.is_none() && line.percolator.is_none() && line.overwrite.is_none();
    let contents = match &line.percolator {
        Some(columns) => percolator::columns(player, number, columns, line.audited),
        None => balance(player, line),
    };
    view! {
        <div class="bank-account" data-evidence=player.is_highlighted(&Target::Row(number.to_string()))>
            <span>{line.title.clone()}</span>{line.coins.map(coins)}{contents}
            {has_bar.then(|| balance_bar(line))}
        </div>
    }
    .into_any()
}

/// The solid part is the money that the account keeps with either outcome of its prepared transfers.
fn balance_bar(line: &AccountLine) -> AnyView {
    let change = line.pending_change.unwrap_or(0);
    let certain = line.account.balance.saturating_add(change.min(0)).max(0);
    let width = |amount: i64| {
        format!("{:.1}%", amount.unsigned_abs() as f64 * 100.0 / line.full_scale as f64)
    };
    view! {
        <div class="bank-bar" aria-hidden="true">
            <i style:width=width(certain)></i>
            <i class:debit=change.is_negative() class:credit=change.is_positive() style:width=width(change)></i>
        </div>
    }
    .into_any()
}

/// A negative count is an overdraft, which is drawn as missing coins.
fn coins(count: i64) -> AnyView {
    let coins = (0..count.abs()).map(|_| view! { <i></i> }).collect_view();
    view! { <div class="bank-coins" class:fault=count.is_negative() aria-hidden="true">{coins}</div> }.into_any()
}

/// The committed balance, beside any prepared change and the state of its lock.
fn balance(
    player: Player,
    AccountLine { account, pending_change, is_down, overwrite, .. }: &AccountLine,
) -> AnyView {
    let lock = pending_change.map(|change| {
        let state = match account.locked_for {
            _ if *is_down => "in the log only",
            None => "not locked",
            Some(_) if account.in_doubt => "still locked",
            Some(_) => "locked",
        };
        let pictogram =
            if *is_down { Some("disk") } else { account.locked_for.as_ref().map(|_| "lock") };
        view! {
            <span class="txn-tag txn-lock waiting" data-pictogram=pictogram
                data-evidence=highlights_part(player, &format!("lock {}", account.number))>
                {format!("{state}: {}", signed_dollars(change))}
            </span>
        }
    });
    if let Some(Overwrite { old_balance, timestamp }) = overwrite {
        return view! {
            <span class="bank-version"><b>{dollars(*old_balance)}</b><small>{format!("before {timestamp}")}</small></span>
            <span class="bank-version current"><b>{dollars(account.balance)}</b><small>{format!("from {timestamp}")}</small></span>
        }
        .into_any();
    }
    view! { {lock}<b class:fault=account.balance.is_negative()>{dollars(account.balance)}</b> }
        .into_any()
}
