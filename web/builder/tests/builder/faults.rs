//! Runs the statements of the fault bar against every preset.

use shardlab::LABS;
use shardlab_builder::action_sentence::{Voice, reports};
use shardlab_builder::faults::{Fault, Growth, Tool, add_machine, heal_all};
use shardlab_builder::presets::{PRODUCTS, Preset, SYSTEMS};
use shardlab_runtime::scenario::parse;
use shardlab_runtime::session::{
    Duration, Limits, NodeSnapshot, PowerState, Session, TroubleCounts, with_seed,
};

fn advance(session: &mut Session, millis: u64) {
    session.seek(session.now() + Duration::millis(millis));
}

fn running(text: &str) -> Session {
    let mut session = Session::open(LABS, text).with_limits(Limits::INTERACTIVE);
    advance(&mut session, 1000);
    session
}

fn running_preset(id: &str, seed: u64) -> Session {
    let preset = SYSTEMS.iter().find(|preset| preset.id == id).unwrap();
    running(&with_seed(&preset.scenario(), seed))
}

fn inject(session: &mut Session, fault: Fault, target: &str) {
    session.insert_statements(&fault.statements(session, &[target.to_owned()]));
}

fn heal(session: &mut Session) {
    session.insert_statements(&heal_all(session));
    advance(session, 1);
}

/// The faults that the drawings show, which do not depend on the code that finds the repairs.
fn visible_faults(session: &Session) -> Vec<String> {
    let snapshot = session.snapshot();
    let describe = |node: &NodeSnapshot| {
        format!("{:?} {:?} {}", node.power, node.fault_labels(), node.clock_error_micros / 1000)
    };
    let partitions = snapshot.partitions.iter().map(|partition| format!("{partition:?}"));
    snapshot.nodes.iter().map(describe).chain(partitions).collect()
}

fn check_every_fault(preset: &Preset) {
    let mut session = running(&preset.scenario());
    let (start, healthy) = (session.now(), visible_faults(&session));
    let nodes = session.snapshot().nodes;
    assert_eq!(heal_all(&session), [], "{}", preset.id);
    for tool in Tool::FAULTS.into_iter().filter(|tool| tool.applies_to(&nodes)) {
        let choices = tool.choices(&session);
        for fault in choices.variants {
            inject(&mut session, fault, &choices.targets[0].name);
            advance(&mut session, 500);
            assert_ne!(visible_faults(&session), healthy, "{}", session.text());
            heal(&mut session);
            assert_eq!(visible_faults(&session), healthy, "{}", session.text());
            assert_eq!(heal_all(&session), [], "{}", session.text());
            assert_eq!(parse(LABS, session.text()).diagnostics, [], "{}", session.text());
            session.seek(start);
            session.undo();
            session.undo();
            assert_eq!(session.text(), preset.scenario());
        }
    }
}

#[test]
fn every_fault_strikes_and_heals_in_every_system() {
    SYSTEMS.iter().for_each(check_every_fault);
}

#[test]
fn every_fault_strikes_and_heals_in_every_product() {
    PRODUCTS.iter().for_each(check_every_fault);
}

#[test]
fn heal_all_ends_scripted_faults_and_keeps_declared_ones() {
    let mut session = running(
        "raft 3 nodes\nlose 1%\nnode n1 slow 2x\nend 3s\nat 500ms lose 50%\n\
         at 500ms node n1 slow 9x\nat 500ms disk n2 lie 1s\nat 500ms pause n3\n",
    );
    let expected = ["lose none", "lose 1%", "node n1 slow 2.00x", "disk n2 honest", "resume n3"];
    assert_eq!(session.repair_commands(), expected);
    heal(&mut session);
    assert_eq!(heal_all(&session), []);
}

#[test]
fn crashing_a_crashed_node_restarts_it() {
    let mut session = running("raft 3 nodes\nat 500ms crash n1\nend 3s\n");
    inject(&mut session, Fault::Crash, "n1");
    advance(&mut session, 1);
    assert_eq!(session.snapshot().nodes[0].power, PowerState::Up);
}

#[test]
fn gateways_go_with_the_clients() {
    let session = running("sql 1 shard, 3 replicas, 2 gateways\nend 2s\n");
    let statements = Fault::PartitionWithClients.statements(&session, &["n2".to_owned()]);
    assert!(statements[0].command.starts_with("partition n2 gateway gateway2 c"), "{statements:?}");
    assert!(!statements[0].command.contains("controller"));
}

#[test]
fn clusters_grow_by_one_machine() {
    for id in ["sql", "shards", "raft", "ring", "quorum"] {
        let mut session = running_preset(id, 1);
        let node_count = session.node_count();
        match add_machine(&session).unwrap() {
            Growth::Join(statement) => session.insert_statements(&[statement]),
            Growth::Rerun(text) => session.edit(&text),
        }
        advance(&mut session, 1);
        assert_eq!(session.node_count(), node_count + 1, "{id}");
    }
    assert_eq!(add_machine(&running_preset("commit", 1)), None);
}

fn has_occurred(session: &Session, kind: &str) -> bool {
    session.events(0, session.event_count()).iter().any(|event| event.kind == kind)
}

#[test]
fn default_crash_of_the_coordinator_leaves_a_transfer_in_doubt_at_any_moment() {
    for seed in 1..=10 {
        let mut session = running_preset("commit", seed);
        advance(&mut session, seed * 9);
        let fault = Tool::Crash.choices(&session).variants[0];
        inject(&mut session, fault, "coordinator");
        advance(&mut session, 2000);
        assert!(has_occurred(&session, "in-doubt"), "{}", session.text());
    }
}

#[test]
fn leader_that_is_cut_off_with_its_clients_always_strands_an_entry() {
    let recent_trouble = |session: &Session| {
        let mut sum = TroubleCounts::default();
        session.snapshot().nodes.iter().for_each(|node| sum += node.client_trouble.recent);
        sum
    };
    for seed in 1..=10 {
        let mut session = running_preset("raft", seed);
        advance(&mut session, 1000);
        let targets = Tool::Partition.choices(&session).targets;
        let leader = targets.iter().find(|target| target.is_leader).unwrap();
        inject(&mut session, Fault::PartitionWithClients, &leader.name);
        advance(&mut session, 3000);
        let trouble = recent_trouble(&session);
        assert!(trouble.retries > 0 && trouble.timeouts > 0, "{trouble:?}");
        heal(&mut session);
        advance(&mut session, 7000);
        assert!(has_occurred(&session, "truncated"), "{}", session.text());
        assert_eq!(recent_trouble(&session), TroubleCounts::default());
    }
}

#[test]
fn a_new_machine_joins_the_smallest_handwritten_region() {
    let session = running("quorum 3 nodes\nregion us: n1 n2\nregion eu: n3\nend 2s\n");
    let Some(Growth::Rerun(text)) = add_machine(&session) else { panic!("no rerun") };
    assert!(text.contains("eu: n4"), "{text}");
}

#[test]
fn placement_tools_follow_the_members_of_all_analyses() {
    let mut session =
        running("place a: ring, 3 nodes\nplace b: rendezvous, 3 nodes\nload 100 keys\nend never\n");
    for (fault, target) in [
        (Fault::DoubleWeight, "a.n1"),
        (Fault::DoubleWeight, "n1"),
        (Fault::HalveWeight, "n3"),
        (Fault::Remove, "b.n2"),
    ] {
        inject(&mut session, fault, target);
        advance(&mut session, 100);
    }
    let weights = Vec::from_iter(session.computed_members().iter().map(|member| member.weight));
    assert_eq!(weights, [400, 50]);
    let targets = Tool::Remove.choices(&session).targets;
    assert_eq!(Vec::from_iter(targets.iter().map(|target| target.name.as_str())), ["n1", "n3"]);
    assert_eq!(Fault::Remove.statements(&session, &["n2".to_owned()]), []);
}

#[test]
fn no_choice_of_targets_makes_the_scenario_invalid() {
    let preset = PRODUCTS.iter().find(|preset| preset.id == "postgresql").unwrap();
    let start = running(&preset.scenario());
    let names = Vec::from_iter(start.snapshot().nodes.into_iter().map(|node| node.name));
    for fault in [Fault::Crash, Fault::Partition, Fault::PartitionWithClients] {
        for targets in names.chunks(1).chain([&names[..]]) {
            let mut session = start.clone();
            session.insert_statements(&fault.statements(&start, targets));
            let is_valid = session.diagnostics().iter().all(|found| found.is_warning);
            assert!(is_valid, "{}", session.text());
        }
    }
}

#[test]
fn the_sessions_of_a_replicated_database_go_with_the_clients() {
    let mut session = running("database read-committed, x = 1, 3 replicas\nend 2s\n");
    inject(&mut session, Fault::PartitionWithClients, "n2");
    assert!(session.text().contains("partition n2 s"), "{}", session.text());
    assert!(session.diagnostics().iter().all(|diagnostic| diagnostic.is_warning));
}

#[test]
fn stranding_the_clients_is_one_action_whose_outage_lasts_until_the_cure() {
    let mut session = running_preset("raft", 1);
    advance(&mut session, 2000);
    let targets = Tool::Partition.choices(&session).targets;
    let leader = targets.iter().find(|target| target.is_leader).unwrap();
    inject(&mut session, Fault::PartitionWithClients, &leader.name);
    advance(&mut session, 5000);
    heal(&mut session);
    advance(&mut session, 1000);
    let actions = reports(&session, Voice::User);
    let [partition, cure] = &actions[..] else { panic!("{actions:?}") };
    assert_eq!([partition.number, cure.number], [1, 2]);
    assert_eq!(partition.outage.as_ref().unwrap().until, cure.at);
    assert!(partition.sentence.starts_with("Clients had no reachable leader"), "{partition:?}");
}

#[test]
fn a_one_way_partition_names_its_direction() {
    let session = running("raft 3 nodes\nat 500ms partition n1 -> n2\nend 2s\n");
    assert_eq!(reports(&session, Voice::User)[0].title, "You blocked messages from n1 to n2");
}

#[test]
fn the_sole_client_is_named_as_in_the_picture() {
    let targets = Tool::Crash.choices(&running_preset("commit", 1)).targets;
    assert!(targets.iter().any(|target| target.title() == "client" && target.note.is_empty()));
}
