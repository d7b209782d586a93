//! Views of the atomic commit lab: the sequence diagram of a transfer and, on demand, the accounts.
//!
//! The lab simulates a bank whose accounts are spread over shards, and each cluster is one such
//! bank. The views use these terms of [`shardlab_lab_commit`]:
//!
//! - A *transfer* is a transaction that moves money between accounts. The shards that it touches
//!   are its *participants*.
//! - A participant is *in doubt* when it has prepared a transfer but has to ask for the outcome. It
//!   keeps the accounts locked meanwhile.
//! - An *audit* is a read of all balances, whose sum should never change.

mod accounts;
mod closeup;
mod comparison;
mod heads;
pub mod picture;
pub mod results;
mod sequence;
mod status;
mod transfer;
mod wording;

use leptos::prelude::*;
use shardlab_lab_commit::Process;
use shardlab_lab_commit::view::inspect::BankView;
use shardlab_lab_commit::view::timeline::TransferView;
use shardlab_lab_commit::view::view_model;
use shardlab_ui::lab::{Console, ConsoleOpen, LabUi};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str =
    "transfers a: 3 shards, 12 accounts = 100, 4 clients, two-phase";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <BankPanel player cluster is_thumbnail /> }.into_any()
    }),
    closeup: Some(closeup::closeup),
    stage_label: Some("Protocol"),
    has_messages: true,
    console: Some(Console { label: "Accounts", starts_open: |_| false }),
    charts: |player| view! { <results::Charts player /> }.into_any(),
    run_until_suggestions: &[
        "in-doubt",
        "prepared",
        "decided",
        "applied",
        "compensated",
        "audited",
    ],
    has_live_metrics: true,
    comparison: Some(&comparison::TRANSFER_COMPARISON),
    ..LabUi::DEFAULT
};

/// The reactive state that the views of one bank share.
#[derive(Clone, Copy)]
struct Bank {
    player: Player,
    cluster: usize,
    view: Memo<Option<BankView>>,
    /// The name of the transfer that the user or an example's evidence has chosen.
    chosen_transfer: RwSignal<Option<String>>,
    /// The transfer in the diagram.
    transfer: Memo<Option<TransferView>>,
}

/// The view model counts every prepared account as locked, even if a planted bug has unlocked it.
fn bank_view(session: &Session, cluster: usize) -> Option<BankView> {
    let mut bank = view_model::bank(session, cluster)?;
    let unlock = session.labs().bug("unlock-at-prepare");
    if unlock.is_some_and(|bug| session.scenario().bugs.contains(&bug)) {
        for account in bank.shards.iter_mut().flat_map(|shard| &mut shard.accounts) {
            account.locked_for = None;
        }
    }
    Some(bank)
}

/// Everything that the stage shows of one bank. A thumbnail has only the picture of the accounts.
#[component]
fn BankPanel(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    // Locks come and go within milliseconds, which is too often to draw or to read.
    let view = player.watch_text(move |session| {
        player.coarse_revision.track();
        bank_view(session, cluster)
    });
    let chosen_transfer = RwSignal::new(None);
    let transfer = transfer::watch_shown(player, view, chosen_transfer);
    let bank = Bank { player, cluster, view, chosen_transfer, transfer };
    let console_open = use_context::<ConsoleOpen>();
    let shows_accounts =
        move || is_thumbnail || console_open.is_none_or(|ConsoleOpen(is_open)| is_open.get());
    view! {
        {(!is_thumbnail).then(|| transfer::sheet(bank))}
        <Show when=shows_accounts>{untrack(|| accounts::sheet(bank, is_thumbnail))}</Show>
    }
}
