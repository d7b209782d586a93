//! Checks that no playground's picture contradicts its checker, under each fault of the fault bar.
//!
//! A picture that judges a read by its own rule will one day disagree with the verdict beside it.
//! For example, a rule that compares timestamps sees no stale read once a clock is fast. This test
//! therefore compares each claim about staleness, loss or safety with the checker's finding. The
//! pictures of the SQL and placement playgrounds make no such claim.

use shardlab::LABS;
use shardlab::labs::quorum::view::quorum_sets::{ReadResult, StaleCause, quorum_sets};
use shardlab::labs::{commit, ids, raft, ring, shards, storage, transactions};
use shardlab_base::Time;
use shardlab_builder::faults::{Fault, Tool};
use shardlab_builder::presets::{PRODUCTS, SYSTEMS};
use shardlab_runtime::session::{Outcome, Session};

const FAULT_TIME: Time = Time(2_000_000);
/// The quorum picture shows the latest hundred reads, which include all that follow this time.
const LATEST_READS_START: Time = Time(4_700_000);
const END: Time = Time(5_000_000);

fn count(session: &Session, keyword: &str) -> u64 {
    session.metric(keyword, /* subject */ None).unwrap().millionths as u64 / 1_000_000
}

/// Whether the checker would report `invariant` as violated if the run ended at the playhead.
fn violates(session: &Session, invariant: &str) -> bool {
    let mut checked = Session::open(LABS, &format!("{}\nexpect {invariant}\n", session.text()));
    checked.seek(session.now());
    checked.provisional_verdicts().last().unwrap().outcome() == Outcome::Failed
}

fn check_picture(mut session: Session) {
    session.seek(LATEST_READS_START);
    let earlier = session.clone();
    session.seek(END);
    let (session, text) = (&session, session.text());
    let has_lost_write = || violates(session, "durable");
    if let Some(sets) = quorum_sets(session, 0, "") {
        let total = count(session, "stale-reads");
        let latest = total - count(&earlier, "stale-reads");
        let shown = sets.recent_reads.iter().filter(|read| **read == ReadResult::Stale).count();
        assert!((latest..=total).contains(&(shown as u64)), "{shown} stale reads in:\n{text}");
        assert!(latest == 0 || sets.is_stale(), "no stale read is drawn in:\n{text}");
    } else if let Some(store) = shards::view::closeup::store_closeup(session, 0) {
        assert_eq!(store.stale_reads > 0, violates(session, "fresh"), "{text}");
        assert_eq!(store.peak_lost_keys > 0, has_lost_write(), "{text}");
    } else if let Some(bank) = commit::view::closeup::details(session, 0, /* transfer */ None) {
        assert!(!bank.is_audit_stale || violates(session, "fresh-audits"), "{text}");
    } else if let Some(database) = transactions::view::view_model::database(session, 0) {
        assert_eq!(!database.lost_rows.is_empty(), violates(session, "recovered"), "{text}");
        assert!(database.is_serializable || violates(session, "serializable"), "{text}");
    } else if let Some(engine) = storage::view::view_model::engine(session, 0) {
        assert_eq!(engine.lost_writes > 0, violates(session, "crash-safe"), "{text}");
    } else if let Some(generators) = ids::view::view_model::generators(session, 0) {
        assert_eq!(generators.collisions > 0, violates(session, "unique"), "{text}");
    } else if !raft::view::view_model::replicas(session).is_empty() {
        let group = raft::view::closeup::group(session, 0, &[1], raft::view::closeup::Topic::Log);
        assert_eq!(group.has_lost_write, has_lost_write(), "{text}");
        let shows_stale_read = group.requests.values().any(|request| request.is_stale);
        assert!(!shows_stale_read || violates(session, "fresh"), "{text}");
    } else if !session.clusters_of::<ring::Process>().is_empty() {
        let shows_loss = session.snapshot().clusters[0].lost_keys > 0;
        assert_eq!(shows_loss, has_lost_write(), "{text}");
    }
}

fn open_at_fault_time(scenario: &str) -> Session {
    let mut session = Session::open(LABS, scenario);
    session.seek(FAULT_TIME);
    session
}

fn with_fault(start: &Session, fault: Fault, target: &str) -> Session {
    let mut session = start.clone();
    session.insert_statements(&fault.statements(start, &[target.to_owned()]));
    session
}

#[test]
fn each_picture_agrees_with_its_checker_under_each_fault() {
    let presets = Vec::from_iter(SYSTEMS.iter().chain(PRODUCTS));
    shardlab_test_scale::par_map(&presets, |preset| {
        let start = open_at_fault_time(&preset.scenario());
        let nodes = start.snapshot().nodes;
        for tool in Tool::FAULTS.into_iter().filter(|tool| tool.applies_to(&nodes)) {
            let choices = tool.choices(&start);
            for fault in choices.variants {
                check_picture(with_fault(&start, fault, &choices.targets[0].name));
            }
        }
    });
}

#[test]
fn the_quorum_picture_blames_a_fast_clock() {
    let causes = [
        ("cassandra", StaleCause::EarlierWriteWon),
        ("quorum", StaleCause::ClientKeptOlderSibling),
    ];
    for (id, cause) in causes {
        let preset = SYSTEMS.iter().chain(PRODUCTS).find(|preset| preset.id == id).unwrap();
        let start = open_at_fault_time(&preset.scenario());
        let mut session = with_fault(&start, Fault::ClockAhead, "web1");
        session.seek(END);
        assert_eq!(quorum_sets(&session, 0, "").unwrap().stale_cause, Some(cause));
    }
}
