//! A delayed or duplicated controller command never acts on a later operation.

use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;
use shardlab_sharding::build::place_groups;
use shardlab_sharding::cause::SplitCause;
use shardlab_sharding::configuration::{Configuration, ShardId};
use shardlab_sharding::controller::{
    Controller, ControllerCommand, ControllerError, GroupSelector,
};
use shardlab_sharding::region_table::RegionTable;
use shardlab_sharding::topology::FailureDomains;
use std::rc::Rc;

use crate::{G1, G2, S0};

const G3: GroupId = GroupId(3);
const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// Two groups, and one region, which is on g1.
fn bootstrapped() -> Controller {
    let domains = FailureDomains::default();
    let config = Configuration {
        regions: Some(Rc::new(RegionTable::evenly_split(Vec::new(), 1))),
        ..Configuration::initial(place_groups(2, 3, &NODES, &domains), 1, domains)
    };
    let mut controller = Controller::default();
    controller.bootstrap(&Rc::new(config)).expect("bootstrap should succeed");
    controller
}

fn join_g3() -> ControllerCommand {
    ControllerCommand::Join {
        selector: GroupSelector::Group(G3),
        capacity: 100,
        replicas: 3,
        machines: NODES.into(),
        zones: FailureDomains::default(),
    }
}

#[test]
fn no_command_takes_effect_twice() {
    use ControllerCommand::{Cancel, Drain, Leave, Merge, Move, Pause, Resume, Split, Throttle};
    // Each command is undone by a later one, so a second execution would succeed. The first
    // cancellation fails, and must not succeed later either.
    let round = [
        Cancel(S0),
        Move(S0, G2),
        Pause(S0),
        Resume(S0),
        Cancel(S0),
        Throttle(Some(1)),
        Throttle(None),
        Drain { node: NODES[0], drained: true },
        Drain { node: NODES[0], drained: false },
        Split { key: "m".into(), cause: SplitCause::Manual },
        Merge("m".into()),
        join_g3(),
        Leave(GroupSelector::Group(G3)),
    ];
    let (mut controller, mut executed) = (bootstrapped(), Vec::new());
    for (id, command) in (0..).zip(round.iter().chain(&round)) {
        let result = controller.execute(id, command);
        assert_eq!(result.is_ok(), id % round.len() as u64 > 0, "{command:?}: {result:?}");
        executed.push((id, command));
        for (id, duplicate) in &executed {
            assert_eq!(controller.execute(*id, duplicate), Err(ControllerError::Duplicate));
        }
    }
    assert_eq!(controller.latest_config().and_then(|config| config.owner(S0)), Some(G1));
}

#[test]
fn delayed_ready_does_not_activate_a_group_that_has_joined_again() {
    let mut controller = bootstrapped();
    let leave = ControllerCommand::Leave(GroupSelector::Group(G3));
    for (id, command) in (1..).zip([join_g3(), leave, join_g3()]) {
        controller.execute(id, &command).expect("the command should succeed");
    }
    let (first_join, second_join) = (2, 4);
    let delayed = controller.execute(10, &ControllerCommand::Ready(G3, first_join));
    assert_eq!(delayed, Err(ControllerError::StaleEpoch));
    assert!(controller.execute(11, &ControllerCommand::Ready(G3, second_join)).is_ok());
}

#[test]
fn initial_regions_have_distinct_boundaries_and_a_key_each() {
    let keys = ["", "a", "b", "c", "d"];
    for key_count in 1..=keys.len() {
        for requested in 1..=12 {
            let table = RegionTable::evenly_split(keys[..key_count].to_vec(), requested);
            let mut used: Vec<ShardId> =
                keys.iter().take(key_count).map(|key| table.region(key)).collect();
            used.dedup();
            assert_eq!(used, table.regions().collect::<Vec<_>>(), "{table:?}");
            assert_eq!(table.len(), requested.min(key_count));
        }
    }
}
