//! Checks the challenges of every preset against real runs.
//!
//! The control for a demonstration's fault is the untouched run, and the control for its cure is
//! the same demonstration without the cure.

use shardlab::LABS;
use shardlab_base::{Duration, Time};
use shardlab_builder::challenges::{completed_phases, is_met, track};
use shardlab_builder::presets::{self, PRODUCTS, Preset, SYSTEMS};
use shardlab_builder::quick;
use shardlab_runtime::scenario::parse;
use shardlab_runtime::session::{Limits, PlannedStatement, Session, with_seed};

const FIRST_CLICK: Time = Time(3_100_000);
/// A goal must be met within this many seconds of its demonstration's last statement.
const PATIENCE_SECONDS: u64 = 10;

fn open(text: &str, time: Time) -> Session {
    let mut session = Session::open(LABS, text).with_limits(Limits::INTERACTIVE);
    track(&mut session);
    session.seek(time);
    session
}

fn preset(id: &str) -> &'static Preset {
    SYSTEMS.iter().chain(PRODUCTS).find(|preset| preset.id == id).unwrap()
}

/// Inserts the statements, and returns whether the run goes on to meet the challenge.
fn meets(session: &mut Session, statements: &[PlannedStatement], index: usize) -> bool {
    session.insert_statements(statements);
    let errors =
        Vec::from_iter(session.diagnostics().into_iter().filter(|found| !found.is_warning));
    assert_eq!(errors, [], "{}", session.text());
    session.advance(statements.iter().map(|statement| statement.delay).max().unwrap());
    (0..PATIENCE_SECONDS).any(|_| {
        session.advance(Duration::seconds(1));
        is_met(session, index)
    })
}

/// Returns what is wrong with the preset's challenges under one seed.
fn problems(preset: &Preset, seed: u64) -> Vec<String> {
    let start = open(&with_seed(&preset.scenario(), seed), FIRST_CLICK);
    let mut untouched = start.clone();
    untouched.advance(Duration::seconds(2 * PATIENCE_SECONDS));
    let mut problems = Vec::new();
    if untouched.verdicts().iter().any(|verdict| verdict.holds == Some(false)) {
        problems.push(format!("seed {seed}: the untouched run violates an expectation"));
    }
    // The seed also chooses one of the six orders in which a single run shows all challenges.
    let mut order = [0, 1, 2];
    order.rotate_left(seed as usize % 3);
    order.swap(0, seed as usize % 2);
    let mut shared = start.clone();
    for index in order {
        let challenge = &preset.challenges[index];
        let mut require = |holds: bool, problem: &str| {
            problems
                .extend((!holds).then(|| format!("seed {seed}: {:?} {problem}", challenge.title)));
        };
        require(!is_met(&untouched, index), "is met by the untouched run");
        let statements = challenge.statements(&start);
        require(meets(&mut start.clone(), &statements, index), "is not met by its demonstration");
        if challenge.cure_len > 0 {
            let harm = &statements[..statements.len() - challenge.cure_len];
            require(!meets(&mut start.clone(), harm, index), "is met without its cure");
        }
        let statements = challenge.statements(&shared);
        require(
            meets(&mut shared, &statements, index),
            &format!("is not met in the order {order:?}"),
        );
    }
    problems
}

macro_rules! check_presets {
    ($($(#[$attribute:meta])? $id:ident)*) => {
        const CHECKED_IDS: &[&str] = &[$(stringify!($id)),*];
        $(
            #[test]
            $(#[$attribute])?
            fn $id() {
                let seeds = shardlab_test_scale::seeds(1, 1..=10).into_iter();
                let found = Vec::from_iter(seeds.flat_map(|seed| problems(preset(stringify!($id)), seed)));
                assert!(found.is_empty(), "{}", found.join("\n"));
            }
        )*
    };
}

check_presets! {
    sql shards ring quorum raft transactions commit storage ids
    cassandra postgresql redis etcd
    #[ignore = "slow: much like `shards`"] dynamodb
    #[ignore = "slow: much like `shards`"] mongodb
    #[ignore = "slow: much like `shards`"] tikv
    #[ignore = "slow: much like `sql`"] citus
    #[ignore = "slow: much like `sql`"] vitess
}

#[test]
fn every_preset_is_recognized_and_has_three_checked_challenges() {
    for preset in SYSTEMS.iter().chain(PRODUCTS) {
        let recognized = presets::of(&parse(LABS, &preset.scenario()).scenario);
        assert_eq!(recognized.map(|found| found.id), Some(preset.id));
        assert!(preset.challenges.len() == 3 && CHECKED_IDS.contains(&preset.id), "{}", preset.id);
    }
    assert!(presets::of(&parse(LABS, "title Cassandra\nquorum 3 nodes").scenario).is_none());
}

#[test]
fn a_tick_lasts_and_follows_links_rewinding_and_undo() {
    let raft = preset("raft");
    let mut session = open(&raft.scenario(), FIRST_CLICK);
    let statements = raft.challenges[2].statements(&session);
    assert!(meets(&mut session, &statements, 2));
    let later = Time(60_000_000);
    session.seek(later);
    assert!(is_met(&session, 2) && is_met(&open(session.text(), later), 2));
    session.seek(FIRST_CLICK);
    assert!(!is_met(&session, 2));
    session.seek(later);
    session.undo();
    assert!(!is_met(&session, 2));
    assert_eq!(session.text(), raft.scenario());
}

#[test]
fn a_challenge_awaits_its_harm_and_then_its_cure() {
    let text = preset("raft").scenario() + "at 2s crash n1 n2\nat 6s restart n1 n2\n";
    let phases =
        [1, 5, 10].map(|seconds| completed_phases(&open(&text, Time(seconds * 1_000_000)), 2));
    assert_eq!(phases, [0, 1, 2]);
}

#[test]
fn a_demonstration_repairs_faults_first() {
    let raft = preset("raft");
    let text =
        format!("{}at 1s crash n1\nat 1s partition n2\nat 1s slow n3 20x\n", raft.scenario());
    for (index, challenge) in raft.challenges.iter().enumerate() {
        let mut session = open(&text, FIRST_CLICK);
        assert!(!is_met(&session, index));
        let statements = challenge.statements(&session);
        assert!(meets(&mut session, &statements, index), "{}", session.text());
    }
}

#[test]
fn quorums_change_at_the_playhead() {
    let mut session = open(&preset("cassandra").scenario(), FIRST_CLICK);
    let read_quorum = |session: &Session| {
        let settings = quick::settings(&quick::past(session), session.text());
        settings.into_iter().find(|setting| setting.title() == "Read quorum (R)").unwrap()
    };
    let statement = read_quorum(&session).statement(&quick::past(&session), session.text(), "1");
    assert_eq!(statement.as_deref(), Some("consistency read ONE"));
    session.insert_statement(&statement.unwrap());
    assert_eq!(read_quorum(&session).control.value, "1");
    session.seek(Time(1_000_000));
    assert_eq!(read_quorum(&session).control.value, "2");
}

#[test]
fn a_demonstration_sets_up_only_what_has_changed() {
    for (id, change, needed, with_setup) in [
        ("raft", "at 1s change-traffic web: 5/s\n", 1, 2),
        ("transactions", "t1: read all\n", 8, 14),
    ] {
        let count = |extra: &str| {
            let session = open(&(preset(id).scenario() + extra), FIRST_CLICK);
            preset(id).challenges[0].statements(&session).len()
        };
        assert_eq!((count(""), count(change)), (needed, with_setup), "{id}");
    }
}

#[test]
fn crashing_a_follower_after_an_election_is_not_a_crash_of_the_leader() {
    let text = preset("raft").scenario() + "at 2s partition leader\nat 4s heal\n";
    let mut session = open(&text, Time(7_000_000));
    let mut nodes = session.snapshot().nodes.into_iter();
    let follower = nodes.find(|node| node.name.starts_with('n') && !node.is_leader).unwrap();
    let crash = PlannedStatement::now(format!("crash {}", follower.name));
    assert!(!meets(&mut session, &[crash], 0));
}

#[test]
fn a_declared_hot_key_counts_toward_its_challenge() {
    let text =
        preset("shards").scenario().replace("20% put", "20% put, hot-key \"user:1\" gets 90%");
    assert_eq!(completed_phases(&open(&text, Time(10_000_000)), 2), 1);
}

#[test]
fn a_challenge_that_awaits_a_cure_names_its_button() {
    for challenge in SYSTEMS.iter().flat_map(|system| system.challenges) {
        let awaits = challenge.goal.last().unwrap().awaits;
        for button in ["Heal all", "Cache the reads", "Upgrade its machine"] {
            assert_eq!(awaits.contains(button), challenge.hint.contains(button), "{awaits}");
        }
    }
}
