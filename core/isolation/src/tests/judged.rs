//! Cross-checks the isolation checker against an exhaustive search for a serial order.

use super::{Mixed, has_order, mixed, mixed_with};
use crate::{
    Answer, Bug, Bugs, Change, Engine, Failure, Filter, Level, Statement, Step, Touch,
    TransactionId, VersionId,
};
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_check::isolation::{
    Fate, Isolation, Look, Transaction, Transactions, Version, judge_exact,
};
use shardlab_check::{ABSENT, OPEN, Symbol, Symbols};

/// In PostgreSQL a re-inserted key is a new row: waiters on the old row miss it, and a transaction
/// that still sees the old row may insert it.
fn adds_again(play: &Mixed) -> bool {
    let mut gone = Vec::new();
    play.accesses.iter().any(|access| match access.what {
        Touch::Wrote(key, _, None) => {
            gone.push(key);
            false
        }
        Touch::Wrote(key, _, Some(_)) => gone.contains(&key),
        Touch::Looked(..) | Touch::TookBack(..) => false,
    })
}

/// Runs the isolation checker. Transaction IDs start at 1, after the initial load.
pub(super) fn judged(play: &Mixed) -> Isolation {
    let (mut words, mut known) = (Symbols::default(), Vec::new());
    let mut word = |number: i64| {
        let word = words.take(&number.to_string());
        if !known.contains(&(word, number)) {
            known.push((word, number));
        }
        word
    };
    let loaded = play.start.iter().map(|(key, number, value)| {
        let (key, value) = (word(*key), word(*value));
        Version { by: None, key, number: *number, value, is_kept: true }
    });
    let (mut versions, mut looks): (Vec<Version>, _) = (loaded.collect(), Vec::new());
    let back = play.accesses.iter().filter_map(|access| match access.what {
        Touch::TookBack(_, number) => Some(number),
        Touch::Looked(..) | Touch::Wrote(..) => None,
    });
    let back: Vec<VersionId> = back.collect();
    for access in &play.accesses {
        let by = access.by.0.checked_sub(1);
        match &access.what {
            Touch::Wrote(key, number, value) => {
                let (key, value) = (word(*key), value.map_or(ABSENT, &mut word));
                let is_kept = !back.contains(number);
                versions.push(Version { by, key, number: *number, value, is_kept });
            }
            Touch::Looked(filter, seen) => {
                let seen: Vec<_> = seen.iter().map(|(key, number)| (word(*key), *number)).collect();
                looks.extend(by.map(|by| (by, *filter, seen)));
            }
            Touch::TookBack(..) => {}
        }
    }
    let number = |word: Symbol| known.iter().find(|(it, _)| *it == word).map_or(0, |(_, it)| *it);
    let fits = |filter: Filter| {
        move |key: Symbol, value: Symbol| match value {
            ABSENT => filter.is_about(number(key)),
            value => filter.fits(number(key), number(value)),
        }
    };
    let named = |filter: Filter| {
        let keys = known.iter().filter(|(_, number)| filter.is_about(*number));
        filter.names_keys().then(|| keys.map(|(word, _)| *word).collect())
    };
    let look = |(by, filter, seen): (u32, Filter, _)| {
        let (keys, fits) = (named(filter), fits(filter));
        Look { by, keys, fits, seen }
    };
    let looks: Vec<_> = looks.into_iter().map(look).collect();
    let all = (0..play.count as u32).map(|at| Transaction {
        client: ABSENT,
        call: at,
        back: OPEN,
        fate: match play.committed.contains(&TransactionId(at + 1)) {
            true => Fate::Committed,
            false => Fate::Aborted,
        },
        accesses: Vec::new(),
        place: at + 1,
    });
    let history = Transactions { all: all.collect(), words };
    judge_exact(&history, &versions, &looks)
}

/// A level, the model it must satisfy, and whether it is serializable.
type Promise = (Level, &'static str, bool);

#[test]
fn what_the_judge_lets_pass_has_an_order() {
    hold(&[
        (Level::ReadCommitted, "monotonic-view", false),
        (Level::RepeatableRead, "snapshot-isolation", false),
        (Level::Serializable, "serializable", true),
    ]);
}

#[test]
fn what_the_judge_lets_pass_has_an_order_where_locks_are() {
    hold(&[
        (Level::LockedReadUncommitted, "read-uncommitted", false),
        (Level::LockedReadCommitted, "read-committed", false),
        (Level::LockedRepeatableRead, "repeatable-read", false),
        (Level::LockedSerializable, "serializable", true),
        (Level::MySqlReadUncommitted, "read-uncommitted", false),
        (Level::MySqlReadCommitted, "read-committed", false),
        (Level::MySqlRepeatableRead, "read-committed", false),
        (Level::MySqlSerializable, "serializable", true),
        (Level::SqlServerReadUncommitted, "read-uncommitted", false),
        (Level::SqlServerReadCommitted, "read-committed", false),
        (Level::SqlServerReadCommittedSnapshot, "read-committed", false),
        (Level::SqlServerRepeatableRead, "repeatable-read", false),
        (Level::SqlServerSnapshot, "snapshot-isolation", false),
        (Level::SqlServerSerializable, "serializable", true),
        (Level::OracleReadCommitted, "read-committed", false),
        (Level::OracleSerializable, "snapshot-isolation", false),
        (Level::TiDbReadCommitted, "read-committed", false),
        (Level::TiDbRepeatableRead, "read-committed", false),
        (Level::Optimistic, "serializable", true),
    ]);
}

#[test]
fn what_the_judge_lets_pass_has_an_order_where_nobody_or_time_decides() {
    hold(&[
        (Level::TiDbOptimistic, "snapshot-isolation", false),
        (Level::CockroachReadCommitted, "monotonic-snapshot-read", false),
        (Level::CockroachRepeatableRead, "snapshot-isolation", false),
        (Level::CockroachSerializable, "serializable", true),
        (Level::YugabyteReadCommitted, "read-committed", false),
        (Level::YugabyteRepeatableRead, "snapshot-isolation", false),
        (Level::YugabyteSerializable, "serializable", true),
        (Level::MemgraphReadUncommitted, "read-uncommitted", false),
        (Level::MemgraphReadCommitted, "read-committed", false),
        (Level::MemgraphSnapshot, "snapshot-isolation", false),
    ]);
}

#[test]
fn every_mistake_is_caught() {
    for (bug, level, promised) in [
        (Bug::BlindDeletes, Level::RepeatableRead, "snapshot-isolation"),
        (Bug::BlindDeletes, Level::Optimistic, "serializable"),
        (Bug::LateSnapshot, Level::RepeatableRead, "snapshot-isolation"),
        (Bug::RowSnapshots, Level::RepeatableRead, "snapshot-isolation"),
        (Bug::EarlyCollect, Level::RepeatableRead, "read-committed"),
        (Bug::UntrackedSearches, Level::Serializable, "serializable"),
        (Bug::EarlyUnlock, Level::ReadCommitted, "read-committed"),
        (Bug::TwoOracles, Level::RepeatableRead, "snapshot-isolation"),
        (Bug::EarlyTimestamp, Level::CockroachSerializable, "serializable"),
        (Bug::BlindRefresh, Level::CockroachSerializable, "serializable"),
        (Bug::NearSighted, Level::Serializable, "serializable"),
    ] {
        let mut rng = Rng::derive(15, 17);
        let bugs = Bugs::default().with(bug);
        let mut caught = |_: &u32| !judged(&mixed_with(level, bugs, &mut rng)).allows(promised);
        let found = (0..4_000).filter(&mut caught).take(3).count();
        assert_eq!(found, 3, "{bug:?} breaks {promised} at {level:?}");
    }
}

#[test]
fn a_search_misses_a_row_only_if_its_version_was_collected() {
    for bugs in [Bugs::default(), Bugs::default().with(Bug::EarlyCollect)] {
        let mut rng = Rng::derive(15, 20);
        let mut all = (0..1_000)
            .flat_map(|_| judged(&mixed_with(Level::RepeatableRead, bugs, &mut rng)).anomalies);
        assert_eq!(all.any(|it| it.name == "predicate-read-miss"), bugs != Bugs::default());
    }
}

#[test]
fn who_tries_again_at_its_old_time_is_caught() {
    for bugs in [Bugs::default(), Bugs::default().with(Bug::ReusedTimestamp)] {
        let mut engine = Engine::new([(1, 1), (2, 1)]);
        engine.make(bugs);
        engine.keep_accesses();
        let (start, level) = (engine.versions(), Level::CockroachSerializable);
        let (one, other) = (engine.begin(level), engine.begin(level));
        for id in [one, other] {
            engine.execute(id, Statement::Read(Filter::All));
        }
        engine.execute(one, Statement::Update(Filter::Key(1), Change::To(0)));
        engine.execute(other, Statement::Update(Filter::Key(2), Change::To(0)));
        assert_eq!(engine.commit(one), Step::Done(Answer::Ended(true)));
        assert_eq!(engine.commit(other), Step::Failed(Failure::Dependencies));
        let again = engine.begin_after(other, level);
        engine.execute(again, Statement::Read(Filter::All));
        engine.execute(again, Statement::Update(Filter::Key(2), Change::To(0)));
        assert_eq!(engine.commit(again), Step::Done(Answer::Ended(true)));
        let (rows, accesses, done) = (engine.rows(), engine.accesses(), Vec::new());
        let committed = Vec::from([one, again]);
        let play = Mixed { committed, done, count: 3, rows, refused: true, accesses, start };
        assert_eq!(judged(&play).allows("serializable"), bugs == Bugs::default(), "{bugs:?}");
    }
}

#[test]
fn each_level_fails_the_judge_of_the_next_one() {
    for (level, next) in [
        (Level::LockedReadUncommitted, "read-committed"),
        (Level::LockedReadCommitted, "repeatable-read"),
        (Level::LockedRepeatableRead, "serializable"),
        (Level::ReadCommitted, "snapshot-isolation"),
        (Level::ReadCommitted, "monotonic-snapshot-read"),
        (Level::MySqlRepeatableRead, "monotonic-view"),
        (Level::RepeatableRead, "serializable"),
        (Level::MySqlReadUncommitted, "read-committed"),
        (Level::MySqlReadCommitted, "repeatable-read"),
        (Level::MySqlRepeatableRead, "snapshot-isolation"),
        (Level::SqlServerReadUncommitted, "read-committed"),
        (Level::SqlServerReadCommitted, "repeatable-read"),
        (Level::SqlServerReadCommittedSnapshot, "snapshot-isolation"),
        (Level::OracleReadCommitted, "snapshot-isolation"),
        (Level::TiDbReadCommitted, "snapshot-isolation"),
        (Level::TiDbRepeatableRead, "snapshot-isolation"),
        (Level::CockroachReadCommitted, "snapshot-isolation"),
        (Level::YugabyteReadCommitted, "snapshot-isolation"),
        (Level::MemgraphReadUncommitted, "read-committed"),
        (Level::MemgraphReadCommitted, "snapshot-isolation"),
    ] {
        let mut rng = Rng::derive(15, 18);
        assert!((0..4_000).any(|_| !judged(&mixed(level, &mut rng)).allows(next)), "{level:?}");
    }
}

/// Runs each schedule with and without SSI. An abort is a false positive if the run without SSI is
/// serializable.
#[test]
fn ssi_aborts_where_it_must_and_its_false_positives_are_counted() {
    let (mut necessary, mut needless) = (0, 0);
    for seed in 0..10_000 {
        let [plain, tracked] = [Level::RepeatableRead, Level::Serializable]
            .map(|level| mixed(level, &mut Rng::derive(seed, 19)));
        let differs = plain.committed != tracked.committed;
        let is_fine = judged(&plain).allows("serializable");
        assert!(is_fine || tracked.refused, "{seed}");
        necessary += u32::from(!is_fine);
        needless += u32::from(is_fine && differs);
    }
    std::println!(
        "10000 plays: SSI had to abort in {necessary}, and did so needlessly in {needless}"
    );
    assert!(necessary > 100 && needless < necessary, "{necessary} {needless}");
}

fn hold(levels: &[Promise]) {
    let rounds = shardlab_test_scale::count(1_000, 4_000) as u32;
    for (level, promised, all) in levels.iter().copied() {
        let mut rng = Rng::derive(15, 16);
        let (mut missed, mut needless, mut failed) = (0, 0, 0);
        for round in 0..rounds {
            let mut play = mixed(level, &mut rng);
            let told = judged(&play);
            let passes = told.allows("serializable");
            let has_order = has_order(&mut play.done, &mut Vec::new(), &play.rows);
            assert!(
                has_order || !passes,
                "{level:?} {round}: {:?} {:?}\n{:?}",
                play.done,
                play.rows,
                play.accesses
            );
            assert!(
                told.allows(promised) || !level.survives() && adds_again(&play),
                "{level:?} {round}: {told:?}\n{:?}",
                play.accesses
            );
            missed += u32::from(!passes);
            needless += u32::from(!passes && has_order);
            failed += u32::from(play.refused);
        }
        assert_eq!(missed == 0, all, "{level:?}: {missed}");
        // A cyclic history may still have a serial order when values coincide.
        assert!(needless * 2 <= missed.max(1), "{level:?}: {needless} of {missed}");
        assert!(!all || failed > rounds / 40, "{level:?}: {failed} refused");
    }
}
