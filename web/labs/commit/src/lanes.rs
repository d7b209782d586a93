//! The panel that lists a bank's recent transfers and shows the sequence diagram of one of them.
//!
//! A *lane* is the part that one participant shard played in a transfer. The crate root defines the
//! other terms.

use leptos::prelude::*;
use shardlab_lab_commit::inspect::BankView;
use shardlab_lab_commit::sequence::{SequenceView, sequence};
use shardlab_lab_commit::timeline::{TransferStatus, TransferView};
use shardlab_layout::wording::readable;
use shardlab_ui::player::{Player, SelectedItem, Target};
use shardlab_ui::views::display::short_name;
use shardlab_ui::views::figure;
use shardlab_ui::widgets::transient_list::transient_list;

/// The selected transfer is listed in addition, however old it is.
const MAX_LISTED_TRANSFERS: usize = 5;

/// The sequence diagram of the selected transfer, above the list from which to select one.
#[component]
pub(crate) fn Transfers(
    player: Player,
    cluster: usize,
    bank: Memo<Option<BankView>>,
) -> impl IntoView {
    let selected_name = RwSignal::new(None::<String>);
    let highlighted_name = Memo::new(move |_| {
        player.find_highlight(|target| match target {
            Target::Transfer(number) => Some(format!("transfer {number}")),
            _ => None,
        })
    });
    Effect::new(move || selected_name.set(highlighted_name.get()));
    let is_highlighted =
        move || highlighted_name.get().is_some_and(|name| selected_name.get() == Some(name));
    let transfers = still_while_aiming(player, move || {
        bank.read().as_ref().map(|bank| bank.transfers.clone()).unwrap_or_default()
    });
    let selected_index = move || {
        let selected_name = selected_name.get();
        transfers.with(|transfers| index_to_show(transfers, selected_name.as_deref()))
    };
    let selected = Memo::new(move |_| {
        let index = selected_index();
        transfers.read().get(index).cloned()
    });
    let events = still_while_aiming(player, move || {
        player.revision.track();
        player.read(|session| sequence(session, cluster, &selected.get()?.name))
    });
    let items = move || {
        let (transfers, selected_index) = (transfers.get(), selected_index());
        let listed = transfers.iter().enumerate();
        let listed =
            listed.filter(|(index, _)| *index < MAX_LISTED_TRANSFERS || *index == selected_index);
        listed
            .map(|(index, transfer)| {
                transfer_item(selected_name, transfer, index == selected_index)
            })
            .collect_view()
    };
    let protocol = move || bank.with(|bank| Some(bank.as_ref()?.protocol));
    let summary = move || match selected.get() {
        Some(transfer) => {
            format!("{}, {}", in_words(&transfer.description), readable(&transfer.summary))
        }
        None => "no transfer yet".to_owned(),
    };
    let draw = move |width: f64| {
        events.read().as_ref().map(|events| crate::sequence::diagram(events, width))
    };
    view! {
        <section class="sheet sequence" data-sheet="sequence">
            <h3 data-role="transfer-summary" data-evidence=is_highlighted>{protocol}": "{summary}</h3>
            {lifeline_heads(player, events)}
            {figure::responsive("sequence", draw)}
            {move || selected.read().as_ref().map(transfer_details)}
            <details class="other-transfers">
                <summary>"Choose another transfer"</summary>
                <ol class="recent-transfers" reversed=true aria-label="Transfers, newest first"
                    data-role="transfers-list"
                >
                    {items}
                </ol>
            </details>
        </section>
    }
}

/// Turns `3 from 13 to 14` into `$3 from account 13 to 14`.
fn in_words(description: &str) -> String {
    let has_many_sources =
        description.split(" to ").next().is_some_and(|from| from.contains(" and "));
    let from = if has_many_sources { "from accounts" } else { "from account" };
    format!("${}", description.replace("from", from))
}

/// A memo that keeps its value while a fault tool waits for its target. Each transfer has other
/// participants, so the lifelines would otherwise change under the pointer.
fn still_while_aiming<T: Clone + PartialEq + Send + Sync + 'static>(
    player: Player,
    compute: impl Fn() -> T + Send + Sync + 'static,
) -> Memo<T> {
    Memo::new(move |previous: Option<&T>| {
        let is_aiming = player.node_picker.read().is_some();
        previous.filter(|_| is_aiming).cloned().unwrap_or_else(&compute)
    })
}

/// The node in one column of the diagram.
#[derive(Clone, PartialEq)]
struct LifelineHead {
    column: usize,
    node_name: String,
}

/// A button over the head of each lifeline, which selects its node.
fn lifeline_heads(player: Player, events: Memo<Option<SequenceView>>) -> impl IntoView {
    let heads = move || {
        let events = events.read();
        let lifelines = events.iter().flat_map(|events| &events.lifelines);
        Vec::from_iter(lifelines.enumerate().map(|(column, lifeline)| LifelineHead {
            column,
            node_name: player.read(|session| session.node_name(lifeline.node)),
        }))
    };
    let button = move |head: ReadSignal<LifelineHead>| {
        let name = move || head.get().node_name;
        let select = move |_| {
            player.toggle_selection(SelectedItem::Node(untrack(name)), /* extend */ false);
        };
        view! {
            <button type="button" data-role="lifeline" data-node=name aria-label=name
                on:click=select></button>
        }
        .into_any()
    };
    let buttons = transient_list(heads, |head: &LifelineHead| head.column, button);
    view! { <div class="lifeline-heads">{buttons}</div> }
}

/// The transfer that the user selected, while it is among `transfers`, which are newest first.
/// Otherwise the most instructive one: the newest that was in doubt, or else that committed.
fn index_to_show(transfers: &[TransferView], selected_name: Option<&str>) -> usize {
    let is_selected = |transfer: &TransferView| Some(transfer.name.as_str()) == selected_name;
    let was_in_doubt =
        |transfer: &TransferView| transfer.lanes.iter().any(|lane| lane.was_in_doubt);
    let is_committed = |transfer: &TransferView| transfer.status == TransferStatus::Committed;
    transfers
        .iter()
        .position(is_selected)
        .or_else(|| transfers.iter().position(was_in_doubt))
        .or_else(|| transfers.iter().position(is_committed))
        .unwrap_or(0)
}

fn transfer_item(
    selected_name: RwSignal<Option<String>>,
    transfer: &TransferView,
    is_selected: bool,
) -> impl IntoView + use<> {
    let name = transfer.name.clone();
    let on_click = move |_| selected_name.set(Some(name.clone()));
    view! {
        <li>
            <button type="button" class="link" aria-pressed=is_selected.to_string()
                on:click=on_click
            >
                <b>{transfer.name.clone()}</b>
                <span>{in_words(&transfer.description)}","</span>
                <span>{readable(&transfer.summary)}</span>
            </button>
        </li>
    }
}

/// The diagram's legend, and a sentence about each participant.
fn transfer_details(transfer: &TransferView) -> impl IntoView + use<> {
    let shards = transfer.lanes.iter().map(|shard| {
        view! { <li><b>{short_name(&shard.name).to_owned()}</b>" "{readable(&shard.summary)}</li> }
    });
    view! {
        <ul class="figure-legend" aria-label="Legend">
            <li class="moved">"log write"</li>
            <li class="waiting">"locks held"</li>
            <li class="fault">"locks held in doubt"</li>
        </ul>
        <ul class="participant-summaries" aria-label="Participant shards"
            data-role="transfer-lanes"
        >
            {shards.collect_view()}
        </ul>
    }
}
