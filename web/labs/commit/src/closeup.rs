//! The close-up of a bank: the sequence diagram of the latest transfer, beside the accounts, locks
//! and log records that the transfer has left on each machine.
//!
//! The diagram says what has happened, and the cards say what each machine would still know after a
//! crash. A commit protocol is correct only if the second suffices to finish the first. Protocols
//! with more state add a part of their own: a saga's plan, Percolator's columns, a chart of clocks,
//! or the coordinator's replicas.

mod actors;
mod audit;
mod clocks;
mod diagram;
mod labels;
mod machines;
mod parallel;
mod percolator;
mod phases;
mod replicas;
mod saga;
mod viewpoint;

use leptos::prelude::*;
use shardlab_lab_commit::view::closeup::evidence::{AuditView, latest_audit};
use shardlab_lab_commit::view::closeup::{BankDetails, details};
use shardlab_lab_commit::view::inspect::BankView;
use shardlab_lab_commit::view::sequence::{RowKind, SequenceView, Subject, sequence};
use shardlab_lab_commit::view::timeline::{TransferStatus, TransferView};
use shardlab_layout::picture::model::Node;
use shardlab_layout::wording::readable;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::closeup::{CloseupOptions, is_hidden, publish_name_colors};
use shardlab_ui::picture::watch_nodes;
use shardlab_ui::player::{Player, Target};

use crate::bank_view;
use crate::transfer::{MAX_QUIET_TRANSFERS, watch_shown};
use crate::wording::AccountNames;

/// The reactive state that the parts of the close-up share.
#[derive(Clone, Copy)]
struct Scene {
    player: Player,
    cluster: usize,
    bank: Memo<Option<BankView>>,
    /// The transfer that the picture follows; `None` before the first one.
    transfer: Memo<Option<TransferView>>,
    details: Memo<BankDetails>,
    nodes: Memo<Vec<Node>>,
    names: Memo<AccountNames>,
    shows_logs: Memo<bool>,
    audit: Memo<AuditView>,
    /// The shard to whose knowledge the picture is reduced, if any.
    observer: Memo<Option<String>>,
}

pub(crate) fn closeup(player: Player, cluster: usize) -> AnyView {
    let bank = player.watch_text(move |session| {
        player.coarse_revision.track();
        bank_view(session, cluster)
    });
    let transfer = watch_transfer(player, bank);
    let details = Memo::new(move |_| {
        player.coarse_revision.track();
        let name = transfer.get().map(|transfer| transfer.name);
        let mut details =
            player.read(|session| details(session, cluster, name.as_deref())).unwrap_or_default();
        if let Some(name) = name.filter(|_| bank.read().as_ref().is_some_and(has_replicated_shards))
            && let Some(events) = player.read(|session| sequence(session, cluster, &name))
        {
            keep_prepare_records(&mut details, &events);
        }
        details
    });
    let names = Memo::new(move |_| AccountNames::parse(&player.text.read()));
    let hides = move |part: &str| is_hidden(&player.text.read(), part);
    // Percolator's columns show all that its shards have on disk.
    let shows_logs = Memo::new(move |_| details.read().percolator.is_empty() && !hides("logs"));
    let nodes = watch_nodes(player, cluster);
    let audit = Memo::new(move |_| {
        player.coarse_revision.track();
        player.read(|session| latest_audit(session, cluster))
    });
    let observer = Memo::new(move |_| viewpoint::observer(player, bank.read().as_ref()?));
    let scene = Scene {
        player,
        cluster,
        bank,
        transfer,
        details,
        nodes,
        names,
        shows_logs,
        audit,
        observer,
    };
    publish_name_colors(move || {
        bank.get().map_or_default(|bank| machines::name_colors(&bank, &names.read()))
    });
    view! {
        <div class="bank-closeup" data-role="bank-closeup" class:with-clocks=move || details.read().clocks.is_some()
            class:without-logs=move || !shows_logs.get() class:without-diagram=move || hides("diagram")
            class:without-bounds=move || hides("bounds") class:without-total=move || hides("total")
            class:with-observer=move || observer.read().is_some()
        >
            {move || heading(scene)}
            {diagram::diagram(scene)}
            <div class="bank-side">
                {move || details.read().clocks.as_ref().map(|view| clocks::chart(player, view))}
                {move || saga::plan(player, &details.read(), &names.read())}
                {move || details.read().clocks.is_none().then(|| replicas::coordinator_group(scene))}
                {machines::cards(scene)}
                {move || bank.get().map(|bank| totals(scene, &bank, &details.read(), &names.read()))}
            </div>
        </div>
    }
    .into_any()
}

fn has_replicated_shards(bank: &BankView) -> bool {
    bank.shards.iter().any(|shard| shard.nodes.len() > 1)
}

/// A group's outcome replaces its prepare record as soon as a majority has logged it, but is known
/// only once the leader applies it. An empty log in between would wrongly suggest an abort.
fn keep_prepare_records(details: &mut BankDetails, events: &SequenceView) {
    let logged_prepares = events.rows.iter().filter(|row| {
        row.subject == Subject::Prepared
            && matches!(row.kind, RowKind::Step { is_logged: true, .. })
    });
    for row in logged_prepares {
        if let Some(shard) = events.lifelines.iter().find(|lifeline| lifeline.node == row.node) {
            details.logs.entry(shard.title.clone()).or_insert("prepared");
        }
    }
}

/// The highlighted transfer, or else the newest of the followed client or of all. In a busy bank the
/// newest would change too often.
fn watch_transfer(player: Player, bank: Memo<Option<BankView>>) -> Memo<Option<TransferView>> {
    let sample = watch_shown(player, bank, RwSignal::new(None));
    Memo::new(move |_| {
        let transfers = bank.read().as_ref()?.transfers.clone();
        let named = |name: &str| transfers.iter().find(|transfer| transfer.name == name);
        let highlighted = player.find_highlight(|target| match target {
            Target::Transfer(number) => named(&format!("transfer {number}")),
            _ => None,
        });
        let sample = sample.get().filter(|_| transfers.len() > MAX_QUIET_TRANSFERS);
        let followed =
            CloseupOptions::parse(&player.text.read()).followed_client.and_then(|client| {
                let prefix = format!("transfer {client}.");
                transfers.iter().find(|transfer| transfer.name.starts_with(&prefix))
            });
        highlighted.or(followed).or_else(|| named(&sample?.name)).or(transfers.first()).cloned()
    })
}

/// Names the transfer, and the outcome as its client knows it.
fn heading(Scene { player, transfer, names, observer, .. }: Scene) -> AnyView {
    if let Some(observer) = observer.get() {
        let title = format!("All that {observer} knows");
        return view! { <p class="bank-heading"><b>{title}</b></p> }.into_any();
    }
    let transfer = transfer.get();
    let subject = transfer.as_ref().map(|transfer| names.read().payment(&transfer.payment));
    let outcome = transfer.map(|transfer| match transfer.status {
        TransferStatus::InFlight => "the client is waiting".to_owned(),
        _ => readable(&transfer.summary),
    });
    view! {
        <p class="bank-heading">
            <b>{subject}</b>" "
            <span class="closeup-label" data-evidence=highlights_part(player, "outcome")>{outcome}</span>
        </p>
    }
    .into_any()
}

fn dollars(amount: i64) -> String {
    format!("{}${}", if amount < 0 { "−" } else { "" }, amount.unsigned_abs())
}

fn signed_dollars(amount: i64) -> String {
    format!("{}{}", if amount < 0 { "" } else { "+" }, dollars(amount))
}

/// The sum that a reader would find, with the reason for any difference from the initial sum.
fn totals(scene: Scene, bank: &BankView, details: &BankDetails, names: &AccountNames) -> AnyView {
    let player = scene.player;
    // A chart of clocks draws the audit itself.
    let recent_audit = scene.audit.get();
    let shows_card = details.clocks.is_none() && !recent_audit.progress.is_empty();
    let audit_card = shows_card.then(|| audit::card(player, &recent_audit, bank, details, names));
    // The card cannot reveal a stale audit, nor an inconsistent one while it lacks a total.
    let is_inconsistent = bank.audit_summary().is_some_and(|summary| !summary.is_consistent);
    let card_hides_fault =
        details.is_audit_stale || (is_inconsistent && audit::total(&recent_audit, bank).is_none());
    let last_result = if !shows_card || card_hides_fault {
        audit::last_result(player, bank, details.is_audit_stale)
    } else {
        None
    };
    let accounts = bank.shards.iter().flat_map(|shard| &shard.accounts);
    let sum: i64 = accounts.map(|account| account.balance).sum();
    let difference = dollars((sum - bank.initial_total).abs());
    // Money is missing for good only if the total will still be wrong once all transfers in flight
    // have finished. Any other difference is temporary.
    let mut total = dollars(sum);
    let (class, remark) = match details.eventual_total - bank.initial_total {
        0 if sum == bank.initial_total => ("", String::new()),
        0 if bank.observed_total == bank.initial_total => {
            total = format!(
                "{total} {} {difference}",
                if sum < bank.initial_total { "+" } else { "−" }
            );
            ("", format!("The {difference} is committed, but still locked."))
        }
        0 if sum < bank.initial_total => {
            ("waiting", format!("{difference} is in neither account."))
        }
        0 => ("waiting", format!("{difference} is counted twice.")),
        error @ ..0 => ("fault", format!("{} has vanished.", dollars(-error))),
        error => ("fault", format!("{} came from nowhere.", dollars(error))),
    };
    view! {
        <div class="bank-totals">
            <p class=format!("bank-total {class}") data-evidence=highlights_part(player, "total")>
                <b>{format!("Total: {total}")}</b>" "{remark}
            </p>
            {stock_or_deadlock(player, bank, names)}
            {audit_card}
            {last_result}
        </div>
    }
    .into_any()
}

/// The deadlock, or else the true balance of a shared account. `None` if there is neither.
fn stock_or_deadlock(player: Player, bank: &BankView, names: &AccountNames) -> Option<AnyView> {
    if bank.deadlocked_transfers.is_some() {
        return Some(view! { <p class="fault">{bank.summary()}</p> }.into_any());
    }
    let balance = bank.shared_account?.balance;
    let stock = format!("{}, on all shards: {}", names.title(1), dollars(balance));
    let is_highlighted = highlights_part(player, "stock");
    Some(view! { <p class:fault=balance.is_negative() data-evidence=is_highlighted><b>{stock}</b></p> }.into_any())
}
