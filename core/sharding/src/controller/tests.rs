//! Tests of the controller, which assigns shards to replica groups.
//!
//! The first argument of `execute` is a command ID. A repeated ID is a duplicate, and an operator's
//! command supersedes those with lower IDs for the same shard or group. A group joins without
//! shards and receives its share, in proportion to its `capacity`, with the `Ready` command.
//!
//! Configurations are numbered by epoch from 1, and `configs_after(n)` returns those after epoch
//! `n`. `a.moves(&b)` lists the shards whose owner differs between two of them. `FoundedBy(node)`
//! selects the group that is created when that node joins the cluster.

use super::*;
use crate::history::MAX_RETAINED_CONFIGS;
use crate::topology::Topology;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_placement::rebalance::rebalance;

fn bootstrapped(groups: u32, shards: usize) -> Controller {
    let group = |id| ReplicaGroup {
        id: GroupId(id),
        capacity: 100,
        machines: Rc::new([NodeId(id), NodeId(id + 1)]),
        founding_node: None,
    };
    let groups: Rc<[ReplicaGroup]> = (1..=groups).map(group).collect();
    let owners = rebalance(&vec![None; shards], &Configuration::group_capacities(&groups)).into();
    let mut controller = Controller::default();
    let (epoch, reason, regions) = (1, ConfigChange::Initial, None);
    let initial_config =
        Configuration { epoch, reason, owners, groups, regions, topology: Topology::default() };
    controller.bootstrap(&Rc::new(initial_config)).expect("bootstrap should succeed");
    controller
}

/// A command that adds a group, whose three replicas the controller places among six nodes.
fn join(selector: GroupSelector) -> ControllerCommand {
    let machines = (0..6).map(NodeId).collect();
    ControllerCommand::Join {
        selector,
        capacity: 100,
        replicas: 3,
        machines,
        zones: FailureDomains::default(),
    }
}

#[test]
fn epochs_are_consecutive_and_repeated_commands_are_rejected() {
    let mut controller = bootstrapped(2, 10);
    let join_g3 = join(GroupSelector::Group(GroupId(3)));
    let next = controller.execute(7, &join_g3).expect("join should succeed");
    assert_eq!((next.epoch, next.reason), (2, ConfigChange::Join(GroupId(3))));
    assert_eq!(controller.configs_after(1)[0].moves(&next).len(), 0);
    assert_eq!(controller.execute(7, &join_g3), Err(ControllerError::Duplicate));
    assert_eq!(controller.execute(8, &join_g3), Err(ControllerError::AlreadyMember));
    let ready = controller
        .execute(10, &ControllerCommand::Ready(GroupId(3), 2))
        .expect("group should become ready");
    assert_eq!((ready.epoch, next.moves(&ready).len()), (3, 3));
    let repeated = controller.execute(11, &ControllerCommand::Ready(GroupId(3), 2));
    assert_eq!(repeated, Err(ControllerError::AlreadyMember));
    let shard = ready.shards().find(|shard| ready.owner(*shard) == Some(GroupId(1)));
    let shard = shard.expect("g1 should own a shard");
    // ID 9 is lower than earlier ones, but none of those commands was about this shard.
    let moved = controller
        .execute(9, &ControllerCommand::Move(shard, GroupId(3)))
        .expect("move should succeed");
    assert_eq!((moved.epoch, moved.owner(shard)), (4, Some(GroupId(3))));
    assert_eq!(controller.configs_after(0).len(), 4);
}

#[test]
fn concurrent_joins_move_no_shard_twice() {
    let mut rng = Rng::derive(7, 3);
    for _ in 0..300 {
        let (initial_groups, shards) = (rng.between(1, 6) as u32, rng.between(1, 60) as usize);
        let mut controller = bootstrapped(initial_groups, shards);
        let mut unready_groups: Vec<GroupId> =
            (1..=rng.between(2, 8) as u32).map(|offset| GroupId(initial_groups + offset)).collect();
        for id in &unready_groups {
            controller
                .execute(id.0.into(), &join(GroupSelector::Group(*id)))
                .expect("join should succeed");
        }
        let initial_config =
            controller.latest_config().cloned().expect("controller should be bootstrapped");
        let (mut latest, mut moves) = (initial_config.clone(), 0);
        while !unready_groups.is_empty() {
            let id = unready_groups.remove(rng.below(unready_groups.len() as u64) as usize);
            let next = controller
                .execute(100 + u64::from(id.0), &ControllerCommand::Ready(id, initial_config.epoch))
                .expect("group should become ready");
            assert!(
                next.owners
                    .iter()
                    .all(|owner| owner.is_some_and(|group| !unready_groups.contains(&group)))
            );
            moves += latest.moves(&next).len();
            latest = next;
        }
        // Activating the groups one by one takes as many moves as one rebalancing over all of them.
        let single_step_owners = initial_config.rebalanced_owners(&latest.groups);
        assert_eq!(
            moves,
            single_step_owners
                .iter()
                .zip(&*initial_config.owners)
                .filter(|(left, right)| left != right)
                .count()
        );
        assert_eq!(latest.rebalanced_owners(&latest.groups), latest.owners);
    }
}

#[test]
fn removing_unready_group_rebalances() {
    let mut controller = bootstrapped(1, 12);
    for id in [2, 3] {
        controller
            .execute(id.into(), &join(GroupSelector::Group(GroupId(id))))
            .expect("join should succeed");
    }
    // g2 first gets a third of the 12 shards, since a third is set aside for the unready g3. Once
    // g3 leaves, g2 gets half.
    let g2_shard_count = |config: &Configuration| {
        config.owners.iter().filter(|owner| **owner == Some(GroupId(2))).count()
    };
    assert_eq!(
        g2_shard_count(
            &controller
                .execute(4, &ControllerCommand::Ready(GroupId(2), 2))
                .expect("group should become ready")
        ),
        4
    );
    let leave = ControllerCommand::Leave(GroupSelector::Group(GroupId(3)));
    assert_eq!(g2_shard_count(&controller.execute(5, &leave).expect("leave should succeed")), 6);
}

#[test]
fn new_group_uses_least_loaded_nodes() {
    let mut controller = bootstrapped(2, 10);
    let next = controller
        .execute(1, &join(GroupSelector::FoundedBy(NodeId(2))))
        .expect("join should succeed");
    let group = next.group(GroupId(3)).expect("g3 should be a member");
    // The group is created for the joining node 2. Nodes 0 and 4 are the first without a replica.
    assert_eq!(&*group.machines, &[NodeId(2), NodeId(0), NodeId(4)]);
    // A returning group keeps its ID and placement.
    controller
        .execute(2, &ControllerCommand::Leave(GroupSelector::FoundedBy(NodeId(2))))
        .expect("leave should succeed");
    let rejoined = controller
        .execute(3, &join(GroupSelector::FoundedBy(NodeId(2))))
        .expect("rejoin should succeed");
    assert_eq!(rejoined.group(GroupId(3)), Some(group));
}

#[test]
fn delayed_command_for_a_founding_node_is_superseded() {
    let mut controller = bootstrapped(2, 6);
    let selector = GroupSelector::FoundedBy(NodeId(5));
    let leave = ControllerCommand::Leave(selector);
    assert_eq!(controller.execute(20, &leave), Err(ControllerError::UnknownGroup));
    assert_eq!(controller.execute(10, &join(selector)), Err(ControllerError::Superseded));
    controller.execute(40, &join(selector)).expect("join should succeed");
    assert!(controller.is_operator_managed(GroupId(3)));
    assert_eq!(controller.execute(30, &leave), Err(ControllerError::Superseded));
}

#[test]
fn delayed_command_is_superseded() {
    let mut controller = bootstrapped(3, 6);
    let latest = controller.latest_config().cloned().expect("controller should be bootstrapped");
    let shard = latest.shards().find(|shard| latest.owner(*shard) == Some(GroupId(1)));
    let shard = shard.expect("g1 should own a shard");
    controller
        .execute(20, &ControllerCommand::Move(shard, GroupId(3)))
        .expect("move should succeed");
    let delayed = controller.execute(10, &ControllerCommand::Move(shard, GroupId(2)));
    assert_eq!(delayed, Err(ControllerError::Superseded));
    controller
        .execute(30, &ControllerCommand::Leave(GroupSelector::Group(GroupId(2))))
        .expect("leave should succeed");
    assert_eq!(
        controller.execute(25, &join(GroupSelector::Group(GroupId(2)))),
        Err(ControllerError::Superseded)
    );
    assert!(controller.execute(35, &join(GroupSelector::Group(GroupId(2)))).is_ok());
}

#[test]
fn a_move_is_cancelled_once() {
    let mut controller = bootstrapped(2, 4);
    let latest = controller.latest_config().cloned().expect("controller should be bootstrapped");
    let (shard, from) = (ShardId(0), latest.owner(ShardId(0)).expect("shard should have an owner"));
    assert_eq!(
        controller.execute(1, &ControllerCommand::Cancel(shard)),
        Err(ControllerError::NoMigration)
    );
    // The target is the other of groups 1 and 2.
    let to = GroupId(3 - from.0);
    controller.execute(2, &ControllerCommand::Move(shard, to)).expect("move should succeed");
    controller.execute(3, &ControllerCommand::Pause(shard)).expect("pause should succeed");
    let cancelled =
        controller.execute(4, &ControllerCommand::Cancel(shard)).expect("cancel should succeed");
    assert_eq!(
        (cancelled.owner(shard), cancelled.reason),
        (Some(from), ConfigChange::Cancel(shard, from))
    );
    assert_eq!(
        controller.execute(5, &ControllerCommand::Cancel(shard)),
        Err(ControllerError::NoMigration)
    );
    assert_eq!(
        controller.execute(6, &ControllerCommand::Pause(ShardId(9))),
        Err(ControllerError::InvalidShard)
    );
}

#[test]
fn last_group_cannot_leave() {
    let mut controller = bootstrapped(1, 4);
    let leave = ControllerCommand::Leave(GroupSelector::Group(GroupId(1)));
    assert_eq!(controller.execute(1, &leave), Err(ControllerError::LastGroup));
}

#[test]
fn shards_are_added_in_order_to_the_smallest_ready_group() {
    let mut controller = bootstrapped(2, 3);
    controller.execute(1, &join(GroupSelector::Group(GroupId(3)))).expect("join should succeed");
    let mut add = |id, shard| controller.execute(id, &ControllerCommand::AddShard(ShardId(shard)));
    assert_eq!(add(2, 4), Err(ControllerError::InvalidShard));
    let added = add(3, 3).expect("the next ID should be accepted");
    let shard_count = |id| added.owners.iter().filter(|owner| **owner == Some(GroupId(id))).count();
    assert_eq!([1, 2, 3].map(shard_count), [2, 2, 0]);
    assert_eq!(add(4, 3), Err(ControllerError::Duplicate));
}

/// Publishes one configuration per ID, without moving a shard.
fn publish(controller: &mut Controller, ids: core::ops::Range<u64>) {
    for id in ids {
        controller.execute(id, &ControllerCommand::Resume(ShardId(1))).expect("s1 should exist");
    }
}

#[test]
fn compaction_waits_for_a_group_until_it_has_given_its_shards_away() {
    let mut controller = bootstrapped(2, 4);
    publish(&mut controller, 2..10);
    let leave = ControllerCommand::Leave(GroupSelector::Group(GroupId(2)));
    assert_eq!(controller.execute(10, &leave).map(|config| config.epoch), Ok(10));
    publish(&mut controller, 11..301);
    // While g1 waits for the shards, g2 must speak for itself.
    assert_eq!(next_base(&controller, [9, 0]), None);
    assert_eq!(next_base(&controller, [9, 9]), Some(9));
    assert_eq!(next_base(&controller, [300, 10]), Some(172));
    // Once g1 has them, g2 may stay silent.
    assert_eq!(next_base(&controller, [300, 0]), Some(172));
}

/// The next base if g1 and g2 report that they have finished these epochs.
fn next_base(controller: &Controller, epochs: [u32; 2]) -> Option<u32> {
    let reported: BTreeMap<GroupId, u32> = (1..).map(GroupId).zip(epochs).collect();
    controller.history().next_base(&reported)
}

#[test]
fn neither_end_of_a_cancelled_move_vouches_for_the_other() {
    let mut controller = bootstrapped(2, 1);
    let owner = controller.latest_config().and_then(|config| config.owner(ShardId(0)));
    let target = if owner == Some(GroupId(1)) { GroupId(2) } else { GroupId(1) };
    for id in 2..301 {
        let command = match id {
            2 => ControllerCommand::Move(ShardId(0), target),
            3 => ControllerCommand::Cancel(ShardId(0)),
            _ => ControllerCommand::Resume(ShardId(0)),
        };
        controller.execute(id, &command).expect("the command should succeed");
    }
    assert_eq!(next_base(&controller, [300, 1]), None);
    assert_eq!(next_base(&controller, [1, 300]), None);
    assert_eq!(next_base(&controller, [300, 300]), Some(172));
}

#[test]
fn summary_keeps_pauses_disks_and_the_first_placement_of_a_rejoined_group() {
    let mut controller = bootstrapped(2, 4);
    let g3 = GroupSelector::Group(GroupId(3));
    let new_disk = ControllerCommand::NewDisk { node: NodeId(0), disk_id: 77 };
    let (leave, pause) = (ControllerCommand::Leave(g3), ControllerCommand::Pause(ShardId(0)));
    for (id, command) in (2..).zip([join(g3), leave, new_disk.clone(), join(g3), pause]) {
        controller.execute(id, &command).expect("the command should succeed");
    }
    publish(&mut controller, 7..200);
    controller.compact(50);
    controller.compact(20);
    let history = controller.history();
    assert_eq!((history.base_epoch(), history.retained().len()), (50, 150));
    assert_eq!(history.disk_epoch(NodeId(0), 77), Some(4));
    assert!(history.summary().migration_control.is_paused(ShardId(0)));
    let placed_at: Vec<u32> =
        history.new_replicas_after(1).iter().map(|replica| replica.epoch).collect();
    assert_eq!(placed_at, [2, 2, 2]);
    assert_eq!(controller.execute(200, &new_disk), Err(ControllerError::Duplicate));
    let delayed_ready = ControllerCommand::Ready(GroupId(3), 2);
    assert_eq!(controller.execute(201, &delayed_ready), Err(ControllerError::StaleEpoch));
}

#[test]
fn forgotten_command_is_not_executed_again() {
    let mut controller = bootstrapped(2, 4);
    let pause = ControllerCommand::Pause(ShardId(0));
    controller.execute(1, &pause).expect("s0 should exist");
    for first_id in (2..3 * processed::RETAINED_OPERATOR_IDS as u64).step_by(1_024) {
        publish(&mut controller, first_id..first_id + 1_024);
        controller.compact(controller.history().latest_epoch());
    }
    assert!(!controller.has_processed(1));
    assert_eq!(controller.execute(1, &pause), Err(ControllerError::Expired));
}

#[test]
fn full_history_accepts_only_remedies_until_it_is_compacted() {
    use ControllerCommand::{IfEpoch, Pause, Resume, Throttle};
    let mut controller = bootstrapped(2, 4);
    let shard = ShardId(0);
    controller.execute(1, &Throttle(Some(100))).expect("the history should have room");
    for id in 2..3_000 {
        let has_room = id < MAX_RETAINED_CONFIGS as u64;
        assert_eq!(controller.execute(id, &Pause(shard)).is_ok(), has_room, "{id}");
    }
    for (id, remedy) in [(3_000, Resume(shard)), (3_002, Throttle(None))] {
        assert!(controller.execute(id, &remedy).is_ok(), "{remedy:?}");
        assert_eq!(controller.execute(id + 1, &remedy), Err(ControllerError::HistoryFull));
    }
    let automatic = IfEpoch(controller.history().latest_epoch(), Rc::new(Pause(shard)));
    assert_eq!(controller.execute(4_000, &automatic), Err(ControllerError::HistoryFull));
    controller.compact(100);
    assert!(controller.execute(4_000, &automatic).is_ok());
}
