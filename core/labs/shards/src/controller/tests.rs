//! Controller command tests.

use super::*;
use crate::estate::Estate;
use alloc::vec;
use shardlab_base::Rng;
use shardlab_placement::rebalance::rebalance;

fn founded(groups: u32, shards: usize) -> Controller {
    let group = |id| Group {
        id: GroupId(id),
        capacity: 100,
        machines: Rc::new([NodeId(id), NodeId(id + 1)]),
        home: None,
    };
    let groups: Rc<[Group]> = (1..=groups).map(group).collect();
    let owners = rebalance(&vec![None; shards], &Configuration::members(&groups)).into();
    let mut controller = Controller::default();
    let (number, reason, regions) = (1, Reason::Founded, None);
    let first =
        Configuration { number, reason, owners, groups, regions, estate: Estate::default() };
    controller.found(&Rc::new(first)).expect("it is the first");
    controller
}

fn join(which: Which) -> Order {
    let machines = (0..6).map(NodeId).collect();
    Order::Join { which, capacity: 100, replicas: 3, machines, zones: Zones::default() }
}

#[test]
fn numbers_have_no_gaps_and_an_order_counts_once() {
    let mut controller = founded(2, 10);
    let joins = join(Which::Group(GroupId(3)));
    let next = controller.order(7, &joins).expect("it joins");
    assert_eq!((next.number, next.reason), (2, Reason::Join(GroupId(3))));
    assert_eq!(controller.after(1)[0].moves(&next).len(), 0);
    assert_eq!(controller.order(7, &joins), Err(Refusal::Again));
    assert_eq!(controller.order(8, &joins), Err(Refusal::Member));
    let ready = controller.order(10, &Order::Ready(GroupId(3))).expect("it takes its share");
    assert_eq!((ready.number, next.moves(&ready).len()), (3, 3));
    let again = controller.order(11, &Order::Ready(GroupId(3)));
    assert_eq!(again, Err(Refusal::Member));
    let shard = ready.shards().find(|it| ready.owner(*it) == Some(GroupId(1)));
    let shard = shard.expect("g1 has some");
    let moved = controller.order(9, &Order::Move(shard, GroupId(3))).expect("it moves");
    assert_eq!((moved.number, moved.owner(shard)), (4, Some(GroupId(3))));
    assert_eq!(controller.after(0).len(), 4);
}

#[test]
fn groups_that_join_together_move_no_shard_twice_in_whatever_order_they_are_ready() {
    let mut rng = Rng::derive(7, 3);
    for _ in 0..300 {
        let (old, shards) = (rng.between(1, 6) as u32, rng.between(1, 60) as usize);
        let mut controller = founded(old, shards);
        let mut waiting: Vec<GroupId> =
            (1..=rng.between(2, 8) as u32).map(|it| GroupId(old + it)).collect();
        for id in &waiting {
            controller.order(id.0.into(), &join(Which::Group(*id))).expect("it joins");
        }
        let first = controller.last().cloned().expect("it is founded");
        let (mut last, mut moves) = (first.clone(), 0);
        while !waiting.is_empty() {
            let id = waiting.remove(rng.below(waiting.len() as u64) as usize);
            let next =
                controller.order(100 + u64::from(id.0), &Order::Ready(id)).expect("it is ready");
            assert!(next.owners.iter().all(|it| it.is_some_and(|it| !waiting.contains(&it))));
            moves += last.moves(&next).len();
            last = next;
        }
        let at_once = first.rebalanced(&last.groups);
        assert_eq!(moves, at_once.iter().zip(&*first.owners).filter(|(a, b)| a != b).count());
        assert_eq!(last.rebalanced(&last.groups), last.owners);
    }
}

#[test]
fn the_share_of_a_group_that_is_never_ready_is_dealt_out_when_it_leaves() {
    let mut controller = founded(1, 12);
    for id in [2, 3] {
        controller.order(id.into(), &join(Which::Group(GroupId(id)))).expect("it joins");
    }
    let share = |it: &Configuration| it.owners.iter().filter(|it| **it == Some(GroupId(2))).count();
    assert_eq!(share(&controller.order(4, &Order::Ready(GroupId(2))).expect("it is ready")), 4);
    let leave = Order::Leave(Which::Group(GroupId(3)));
    assert_eq!(share(&controller.order(5, &leave).expect("it leaves")), 6);
}

#[test]
fn a_new_group_lies_on_the_machines_with_the_fewest_replicas() {
    let mut controller = founded(2, 10);
    let next = controller.order(1, &join(Which::Home(NodeId(2)))).expect("it joins");
    let group = next.group(GroupId(3)).expect("it is there");
    assert_eq!(&*group.machines, &[NodeId(2), NodeId(0), NodeId(4)]);
    // A returning group keeps its ID and placement.
    controller.order(2, &Order::Leave(Which::Home(NodeId(2)))).expect("it leaves");
    let back = controller.order(3, &join(Which::Home(NodeId(2)))).expect("it comes back");
    assert_eq!(back.group(GroupId(3)), Some(group));
}

#[test]
fn an_order_that_was_held_up_does_not_undo_a_later_one() {
    let mut controller = founded(3, 6);
    let last = controller.last().cloned().expect("it is founded");
    let shard = last.shards().find(|it| last.owner(*it) == Some(GroupId(1)));
    let shard = shard.expect("g1 has some");
    controller.order(20, &Order::Move(shard, GroupId(3))).expect("it moves");
    let late = controller.order(10, &Order::Move(shard, GroupId(2)));
    assert_eq!(late, Err(Refusal::Late));
    controller.order(30, &Order::Leave(Which::Group(GroupId(2)))).expect("it leaves");
    assert_eq!(controller.order(25, &join(Which::Group(GroupId(2)))), Err(Refusal::Late));
    assert!(controller.order(35, &join(Which::Group(GroupId(2)))).is_ok());
}

#[test]
fn a_move_is_cancelled_once() {
    let mut controller = founded(2, 4);
    let last = controller.last().cloned().expect("it is founded");
    let (shard, from) = (ShardId(0), last.owner(ShardId(0)).expect("it has an owner"));
    assert_eq!(controller.order(1, &Order::Cancel(shard)), Err(Refusal::Unmoved));
    let to = GroupId(3 - from.0);
    controller.order(2, &Order::Move(shard, to)).expect("it moves");
    controller.order(3, &Order::Pause(shard)).expect("it stands still");
    let back = controller.order(4, &Order::Cancel(shard)).expect("it stays");
    assert_eq!((back.owner(shard), back.reason), (Some(from), Reason::Cancel(shard, from)));
    assert_eq!(controller.order(5, &Order::Cancel(shard)), Err(Refusal::Unmoved));
    assert_eq!(controller.order(6, &Order::Pause(ShardId(9))), Err(Refusal::Nothing));
}

#[test]
fn the_last_group_stays() {
    let mut controller = founded(1, 4);
    let leave = Order::Leave(Which::Group(GroupId(1)));
    assert_eq!(controller.order(1, &leave), Err(Refusal::Last));
}
