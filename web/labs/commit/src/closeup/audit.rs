//! Draws an audit: as a card whose sum fills in while the shards answer, as a tag on each shard, or
//! as a sentence with its result.
//!
//! An audit reads the shards at different moments, and a transfer may commit in between. The card
//! therefore keeps the earlier answers in view, as in `Ann $100 + Bob ?`, while the balances change.

use leptos::prelude::*;
use shardlab_lab_commit::view::closeup::BankDetails;
use shardlab_lab_commit::view::closeup::evidence::{AuditProgress, AuditView};
use shardlab_lab_commit::view::inspect::{BankNodeView, BankView};
use shardlab_layout::palette::hue_color;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;

use super::dollars;
use super::machines::MAX_SHARDS;
use crate::wording::AccountNames;

/// The progress of the audit on the shard with these replicas; `None` if it has not been asked.
///
/// Several replicas have entries after a change of leader. An answer is then preferred to an open
/// request, and the leader's entry to a follower's.
pub(super) fn progress_on(audit: &AuditView, replicas: &[BankNodeView]) -> Option<AuditProgress> {
    let progress_of = |replica: &BankNodeView| audit.progress.get(&replica.name).copied();
    let asked = replicas.iter().filter(|replica| progress_of(replica).is_some());
    let has_answered = |replica: &BankNodeView| subtotal(progress_of(replica)).is_some();
    progress_of(asked.max_by_key(|replica| (has_answered(replica), replica.is_leader))?)
}

/// The sum of the shards' answers; `None` until all have answered.
///
/// If several replicas of a shard have been asked, an answer may belong to an earlier audit. The sum
/// is then withheld unless it agrees with the last finished audit.
pub(super) fn total(audit: &AuditView, bank: &BankView) -> Option<i64> {
    let answers = bank.shards.iter().map(|shard| subtotal(progress_on(audit, &shard.nodes)));
    let answers: Vec<i64> = answers.collect::<Option<_>>()?;
    let may_mix_audits = bank.shards.iter().any(|shard| {
        shard.nodes.iter().filter(|node| audit.progress.contains_key(&node.name)).count() > 1
    });
    let sum: i64 = answers.iter().sum();
    let is_confirmed =
        !bank.audit_subtotals.is_empty() && bank.audit_subtotals.iter().sum::<i64>() == sum;
    (is_confirmed || !may_mix_audits).then_some(sum)
}

fn subtotal(progress: Option<AuditProgress>) -> Option<i64> {
    match progress? {
        AuditProgress::Read(sum) => Some(sum),
        _ => None,
    }
}

/// The audit's timestamp and a term for each shard. The total appears once all have answered.
pub(super) fn card(
    player: Player,
    audit: &AuditView,
    bank: &BankView,
    details: &BankDetails,
    names: &AccountNames,
) -> AnyView {
    let terms = (1..=MAX_SHARDS).zip(&bank.shards).map(|(number, shard)| {
        let name = match shard.accounts.as_slice() {
            [only] => names.title(only.number),
            _ => shard.nodes.first().map_or("", |node| short_name(&node.name)).to_owned(),
        };
        let progress = progress_on(audit, &shard.nodes);
        let is_pending = subtotal(progress).is_none();
        let answer = match progress {
            Some(AuditProgress::Read(sum)) => dollars(sum),
            Some(AuditProgress::Waiting) => "waiting…".to_owned(),
            _ => "?".to_owned(),
        };
        let (plus, color) = ((number > 1).then_some(" + "), hue_color(number - 1));
        view! {
            {plus}<span class="bank-term" class:pending=is_pending style=("--hue", color)>{name}" "<b>{answer}</b></span>
        }
        .into_any()
    });
    let terms = Vec::from_iter(terms);
    let omitted = (bank.shards.len() > MAX_SHARDS).then_some(" + …");
    let total = total(audit, bank);
    let is_wrong = total.is_some_and(|total| total != bank.initial_total);
    let result = total.map(|total| format!(" = {}", dollars(total)));
    // Only Percolator's columns have timestamps with which to compare the audit's.
    let title = match audit.read_ts {
        Some(read_ts) if !details.percolator.is_empty() => format!("Audit @{read_ts}"),
        _ => "Audit".to_owned(),
    };
    let is_highlighted = highlights_part(player, "audit") || highlights_part(player, "audit reads");
    view! {
        <div class="closeup-card bank-audit" class:fault=is_wrong data-evidence=is_highlighted>
            <b data-pictogram="camera">{title}</b>" "{terms}{omitted}<strong>{result}</strong>
        </div>
    }
    .into_any()
}

/// One shard's answer, for that shard's card.
pub(super) fn tag(player: Player, progress: AuditProgress) -> AnyView {
    let (class, text) = match progress {
        AuditProgress::Asked | AuditProgress::Waiting => {
            ("bank-read pending", "the audit has no answer yet".to_owned())
        }
        AuditProgress::Uncertain => ("bank-read pending", "the audit is uncertain".to_owned()),
        AuditProgress::Read(sum) => ("bank-read", format!("the audit read {}", dollars(sum))),
    };
    view! { <span class=class data-evidence=highlights_part(player, "audit reads")>{text}</span> }
        .into_any()
}

/// The last audit's sum, shard by shard. An audit can be wrong by being inconsistent or by being
/// stale.
pub(super) fn last_result(player: Player, bank: &BankView, is_stale: bool) -> Option<AnyView> {
    let audit = bank.audit_summary()?;
    let is_wrong = is_stale || !audit.is_consistent;
    let subtotals = Vec::from_iter(bank.audit_subtotals.iter().copied().map(dollars));
    let sum = format!("{} = {}", subtotals.join(" + "), dollars(bank.audit_subtotals.iter().sum()));
    let staleness = is_stale.then_some(" It missed a transfer that had already committed.");
    let is_highlighted = highlights_part(player, "audit");
    Some(
        view! { <p class:fault=is_wrong data-evidence=is_highlighted>"The last audit read "<span class="bank-sum">{sum}"."</span>{staleness}</p> }
            .into_any(),
    )
}
