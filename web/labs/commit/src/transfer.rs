//! The lab's main sheet, which shows one transfer as a sequence diagram.
//!
//! A bank may finish a dozen transfers a second, so the sheet picks the most instructive one: one
//! that was in doubt, or else one that committed. The user or an example can choose another.

use leptos::html;
use leptos::prelude::*;
use shardlab_lab_commit::view::inspect::{BankRole, BankView};
use shardlab_lab_commit::view::sequence::sequence;
use shardlab_lab_commit::view::timeline::{TransferStatus, TransferView};
use shardlab_layout::wording::readable;
use shardlab_ui::picture::{node_boxes, watch_nodes};
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, Target};
use shardlab_ui::views::display::short_name;
use shardlab_ui::views::figure;
use shardlab_ui::widgets::measure::use_element_size;

use crate::heads::{add_idle_shards, heads, idle_sequence, shard_lifelines};
use crate::picture::active_node;
use crate::sequence::{Columns, diagram, min_height, without_pending_retries};
use crate::wording::{bank_title, payment};
use crate::{Bank, status};

/// With more recent transfers than this, a bank counts as busy.
pub(crate) const MAX_QUIET_TRANSFERS: usize = 5;

pub(crate) fn sheet(bank: Bank) -> AnyView {
    view! {
        <section class="sheet sequence" data-sheet="sequence">
            {heading(bank)}
            {drawing(bank)}
            {status::line(bank)}
        </section>
    }
    .into_any()
}

fn heading(Bank { player, view: state, chosen_transfer, transfer, .. }: Bank) -> AnyView {
    let highlighted = Memo::new(move |_| {
        player.find_highlight(|target| match target {
            Target::Transfer(number) => Some(format!("transfer {number}")),
            _ => None,
        })
    });
    Effect::new(move || chosen_transfer.set(highlighted.get()));
    let is_highlighted =
        move || highlighted.get().is_some_and(|name| chosen_transfer.get() == Some(name));
    let subject = move || match transfer.get() {
        Some(transfer) => format!("Transfer {}", payment(&transfer.payment)),
        None => "No transfer yet".to_owned(),
    };
    let outcome = move || {
        let title = state.read().as_ref().map(bank_title);
        let summary = transfer.get().map(|transfer| match transfer.status {
            // The shards may have finished the transfer without the client hearing of it.
            TransferStatus::InFlight => "no reply to the client yet".to_owned(),
            _ => readable(&transfer.summary),
        });
        Vec::from_iter(title.into_iter().chain(summary)).join(": ")
    };
    let blockage = Memo::new(move |_| state.read().as_ref().and_then(describe_blockage));
    let headline = move || blockage.get().unwrap_or_else(subject);
    let is_blocked = move || blockage.get().is_some();
    let reason = move || is_blocked().then_some("A shard that voted yes may not decide alone. ");
    let detail =
        move || if is_blocked() { format!("{} · {}", subject(), outcome()) } else { outcome() };
    view! {
        <h3 data-role="transfer-summary" data-evidence=is_highlighted>
            {headline}" "<span>{reason}<span class:secondary=is_blocked>{detail}</span></span>
        </h3>
    }
    .into_any()
}

/// Says which machines are in doubt, if any are.
fn describe_blockage(bank: &BankView) -> Option<String> {
    let in_doubt =
        bank.shards.iter().filter(|shard| shard.accounts.iter().any(|account| account.in_doubt));
    let nodes: Vec<String> = in_doubt.filter_map(active_node).collect();
    let subject = match nodes.as_slice() {
        [] => return None,
        [only] => short_name(only).to_owned(),
        [first, second] => format!("{} and {}", short_name(first), short_name(second)),
        all => format!("{} shards", all.len()),
    };
    let is_coordinator_down = bank.control_groups.iter().any(|replicas| {
        replicas.iter().any(|replica| replica.role == BankRole::Coordinator)
            && replicas.iter().all(|replica| !replica.is_up)
    });
    let cause = if is_coordinator_down { "Coordinator down" } else { "Outcome unknown" };
    let verb = if nodes.len() == 1 { "stays" } else { "stay" };
    Some(format!("{cause}: {subject} {verb} locked"))
}

fn drawing(Bank { player, cluster, view: state, transfer, .. }: Bank) -> AnyView {
    let container = NodeRef::<html::Div>::new();
    let size = use_element_size(container);
    let nodes = watch_nodes(player, cluster);
    let events = still_while_aiming(player, move |_| {
        player.coarse_revision.track();
        let bank = state.get()?;
        let Some(transfer) = transfer.get() else {
            return Some(idle_sequence(&bank, &nodes.read()));
        };
        let mut shown = player.read(|session| sequence(session, cluster, &transfer.name))?;
        crate::wording::relabel(&mut shown, &bank);
        if player.read(Session::is_endless) || bank.transfers.len() > MAX_QUIET_TRANSFERS {
            let shards = shard_lifelines(&bank, &nodes.read());
            add_idle_shards(&mut shown.lifelines, shards, size.get().width);
        }
        Some(without_pending_retries(shown))
    });
    let figure =
        Memo::new(move |_| events.get().map_or_default(|events| diagram(&events, size.get())));
    let cards = Memo::new(move |_| match (state.get(), nodes.get(), events.get()) {
        (Some(bank), nodes, Some(events)) => heads(&bank, &nodes, &events, size.get().width),
        _ => Vec::new(),
    });
    let is_narrow = move || {
        let count = events.read().as_ref().map_or(0, |events| events.lifelines.len());
        Columns::new(count, size.get().width).is_narrow()
    };
    view! {
        <div class="sequence-frame" class:narrow=is_narrow node_ref=container
            style:min-height=move || format!("{}px", events.read().as_ref().map_or(0.0, min_height))>
            <svg role="group" aria-label="Transfer">
                <g class="picture" data-role="lifelines">{node_boxes(player, move || cards.get())}</g>
                <g role="img" aria-label=move || figure.read().description.clone() data-role="sequence">
                    {move || figure::shapes(figure.get())}
                </g>
            </svg>
        </div>
    }
    .into_any()
}

/// The transfer to draw. While a busy bank plays, a committed transfer stays for as long as the bank
/// remembers it, because a diagram that changed with every commit could not be read.
pub(crate) fn watch_shown(
    player: Player,
    bank: Memo<Option<BankView>>,
    chosen: RwSignal<Option<String>>,
) -> Memo<Option<TransferView>> {
    still_while_aiming(player, move |previous: Option<&TransferView>| {
        let (bank, chosen) = (bank.read(), chosen.get());
        // Newest first.
        let transfers = &bank.as_ref()?.transfers;
        let named = |name: &str| transfers.iter().find(|transfer| transfer.name == name);
        let was_in_doubt =
            |transfer: &&TransferView| transfer.lanes.iter().any(|lane| lane.was_in_doubt);
        let is_committed = |transfer: &&TransferView| transfer.status == TransferStatus::Committed;
        let has_timed_out = |transfer: &&TransferView| transfer.status == TransferStatus::Unknown;
        let is_busy = transfers.len() > MAX_QUIET_TRANSFERS;
        let last_finished =
            transfers.iter().find(|transfer| transfer.status != TransferStatus::InFlight);
        let kept = previous.filter(|_| is_busy && player.playing.get());
        let by_preference = [
            chosen.as_deref().and_then(named),
            transfers.iter().find(was_in_doubt),
            last_finished.filter(has_timed_out),
            kept.and_then(|transfer| named(&transfer.name)).filter(is_committed),
            transfers.iter().find(is_committed),
            transfers.first(),
        ];
        by_preference.into_iter().flatten().next().cloned()
    })
}

/// A memo that keeps its value while a fault tool waits for its target. Each transfer has other
/// participants, so the lifelines would otherwise change under the pointer. `compute` receives the
/// previous value.
fn still_while_aiming<T: Clone + PartialEq + Send + Sync + 'static>(
    player: Player,
    compute: impl Fn(Option<&T>) -> Option<T> + Send + Sync + 'static,
) -> Memo<Option<T>> {
    Memo::new(move |previous: Option<&Option<T>>| {
        let previous = previous.and_then(Option::as_ref);
        let is_aiming = player.node_picker.read().is_some();
        previous.filter(|_| is_aiming).cloned().or_else(|| compute(previous))
    })
}
