//! Draws a replicated coordinator as its machines, each with its own copy of the decision.
//!
//! Two-phase commit blocks if the only copy of its decision is on a machine that is down. A Raft
//! group removes that weakness, but the sequence diagram gives a whole group one lifeline. This
//! picture therefore shows what each member has on its own disk.
//!
//! For example, the decision first appears on the leader alone, and counts once a second of three
//! members has it. If the leader then crashes, the crown moves to a member that has a copy.
//!
//! Once every shard has acknowledged the decision, log compaction may discard it. Such a member is
//! labelled differently from one that never had the decision.

use leptos::prelude::*;
use shardlab_lab_commit::view::closeup::evidence::{DecisionCopy, decision_copies};
use shardlab_lab_commit::view::inspect::BankNodeView;
use shardlab_ui::closeup::marks::{highlights_part, machine_buttons};

use super::Scene;

/// A larger group does not fit side by side, and keeps its ordinary card.
const MAX_REPLICAS: usize = 5;

/// `None` unless the bank runs two-phase commit with a replicated coordinator.
pub(super) fn coordinator_group(scene: Scene) -> Option<AnyView> {
    let Scene { player, cluster, bank, transfer, .. } = scene;
    player.coarse_revision.track();
    let bank = bank.get().filter(|bank| bank.protocol == "two-phase")?;
    let group =
        bank.control_groups.first().filter(|group| (2..=MAX_REPLICAS).contains(&group.len()))?;
    let find_copies = |name: &str| player.read(|session| decision_copies(session, cluster, name));
    // Before the first transfer, no member has a decision.
    let copies = transfer.get().and_then(|shown| find_copies(&shown.name)).unwrap_or_default();
    let on_disk = copies.values().filter(|copy| **copy == DecisionCopy::OnDisk).count();
    let count =
        (on_disk > 0).then(|| format!("The decision is on {on_disk} of {} disks", group.len()));
    let members =
        group.iter().map(|member| replica(scene, member, copies.get(&member.name).copied()));
    Some(
        view! {
            <div class="bank-group">
                <div class="txn-line"><b>"The coordinator's group"</b><span>{count}</span></div>
                <div class="bank-replicas">{members.collect_view()}</div>
            </div>
        }
        .into_any(),
    )
}

/// A member with its log. The log stays visible while the member is down, as its disk survives.
fn replica(
    Scene { player, nodes, .. }: Scene,
    member: &BankNodeView,
    copy: Option<DecisionCopy>,
) -> AnyView {
    let name = member.name.clone();
    let machine = move || Vec::from_iter(nodes.get().into_iter().filter(|node| node.name == name));
    let is_leader = member.is_up && member.is_leader;
    let has_decision = copy.is_some();
    let record = match copy {
        Some(DecisionCopy::OnDisk) => "decided to commit",
        Some(DecisionCopy::Compacted) => "committed, then compacted",
        None => "no decision",
    };
    let is_highlighted = has_decision && highlights_part(player, "copies");
    view! {
        <div class="closeup-card bank-replica" class:down=!member.is_up>
            <div class="txn-line">
                {machine_buttons(player, machine)}
                <span data-pictogram="crown" hidden=!is_leader>"leader"</span>
            </div>
            <p class:good=has_decision data-evidence=is_highlighted>
                <small data-pictogram="disk">"log"</small>{record}
            </p>
        </div>
    }
    .into_any()
}
