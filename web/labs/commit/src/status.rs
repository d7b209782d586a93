//! The line below the diagram: the bank's locks and total, its last audit, and the operator's way
//! out of doubt. Forcing an outcome, a *heuristic decision*, frees the locks but may break atomicity.

use leptos::prelude::*;
use shardlab_lab_commit::view::inspect::BankView;
use shardlab_layout::wording::readable;
use shardlab_ui::player::SelectedItem;
use shardlab_ui::views::display::short_name;

use crate::Bank;
use crate::picture::active_node;

pub(crate) fn line(bank: Bank) -> AnyView {
    let state = bank.view;
    let has_fault = move || state.read().as_ref().is_some_and(is_troubled);
    let audit = Memo::new(move |_| state.read().as_ref()?.audit_summary());
    let is_audit_wrong = move || audit.get().is_some_and(|audit| !audit.is_consistent);
    view! {
        <div class="bank-status" class:troubled=move || has_fault() || is_audit_wrong()>
            <p class:fault=has_fault data-role="transfers-state">
                {move || state.read().as_ref().map(summary)}
            </p>
            <p class:fault=is_audit_wrong data-role="audit" hidden=move || audit.read().is_none()>
                {move || audit.get().map(|audit| readable(&audit.text))}
            </p>
            {resolve_buttons(bank)}
        </div>
    }
    .into_any()
}

/// The diagram may show a finished transfer while later ones hold locks, so the line names its scope.
fn summary(bank: &BankView) -> String {
    let needs_scope = bank.transfers.len() > 1 && !is_troubled(bank);
    let scope = if needs_scope { "Whole bank, right now: " } else { "" };
    format!("{scope}{}", bank.summary())
}

fn is_troubled(bank: &BankView) -> bool {
    let mut accounts = bank.shards.iter().flat_map(|shard| &shard.accounts);
    // Some protocols split one shared account across all shards; it must not be overdrawn.
    let is_overdrawn = bank.shared_account.is_some_and(|account| account.balance < 0);
    accounts.any(|account| account.in_doubt)
        || bank.observed_total != bank.initial_total
        || bank.deadlocked_transfers.is_some()
        || is_overdrawn
}

/// The buttons appear once the user selects a machine that is in doubt.
fn resolve_buttons(Bank { player, view: state, .. }: Bank) -> AnyView {
    let in_doubt = Memo::new(move |_| {
        let bank = state.read();
        let shards = bank.iter().flat_map(|bank| &bank.shards);
        let in_doubt = shards.filter(|shard| shard.accounts.iter().any(|account| account.in_doubt));
        Vec::from_iter(in_doubt.filter_map(active_node))
    });
    let selected = Memo::new(move |_| {
        in_doubt
            .get()
            .into_iter()
            .find(|node| player.is_selected(&SelectedItem::Node(node.clone())))
    });
    let buttons = ["commit", "abort"].map(|decision| {
        let label = move || selected.get().map(|node| format!("Force {decision} on {}", short_name(&node)));
        let resolve = move |_| {
            if let Some(node) = selected.get_untracked() {
                player.inject_statement(&format!("resolve {node} {decision}"));
            }
        };
        view! {
            <button type="button" class="button small" data-role="resolve" on:click=resolve>{label}</button>
        }
    });
    view! {
        <p class="resolve-hint" hidden=move || in_doubt.read().is_empty() || selected.read().is_some()>
            "Select a machine in doubt to force its outcome."
        </p>
        <span class="button-row" hidden=move || selected.read().is_none()>{buttons}</span>
    }
    .into_any()
}
