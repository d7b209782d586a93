//! Scripted and randomized tests of deadlock prevention, read-only transactions, hybrid timestamps
//! and conflict reports.

use super::{Done, Play, ROWS, has_order, random};
use crate::statement::read_by;
use crate::{
    Answer, Change, Deadlocks, Engine, Failure, Filter, Level, ReadOnly, Statement, Step,
    Timestamp, TransactionId,
};
use alloc::vec::Vec;
use shardlab_base::Rng;

#[test]
fn the_younger_transaction_gives_way() {
    for level in [Level::LockedSerializable, Level::ReadCommitted] {
        let told = |how, steps| Play::with(level, how, steps).told.join(" ");
        let (old_asks, young_asks) = ("2 u1=12; 1 u1=11; 2 c", "1 u1=11; 2 u1=12; 1 c");
        assert_eq!(told(Deadlocks::WoundWait, old_asks), "ok ok wounded");
        assert_eq!(told(Deadlocks::WoundWait, young_asks), "ok w ok 2:ok");
        assert_eq!(told(Deadlocks::WaitDie, old_asks), "ok w ok 1:ok");
        assert_eq!(told(Deadlocks::WaitDie, young_asks), "ok died ok");
    }
}

#[test]
fn a_retry_is_as_old_as_its_first_attempt() {
    let mut engine = Engine::new(ROWS);
    engine.handle(Deadlocks::WaitDie);
    let [first, other, retry] = [Level::LockedSerializable; 3].map(|level| engine.begin(level));
    engine.abort(first);
    engine.keep_age(retry, first);
    let write = Statement::Update(Filter::Key(1), Change::By(1));
    engine.execute(other, write);
    assert_eq!(engine.execute(retry, write), Step::Waits(other));
}

#[test]
fn a_safe_snapshot_is_not_tracked_and_a_deferrable_reader_waits_for_one() {
    let play = |steps| Play::of(Level::Serializable, steps);
    assert_eq!(play("1 o; 1 r*; 1 r1").engine.tracked_reads(), 0);
    assert_eq!(play("1 r*; 1 r1").engine.tracked_reads(), 2);
    let told = |steps| play(steps).told[4..].join(" ");
    assert_eq!(told("1 r*; 2 u2+5; 2 c; 3 o; 3 r*; 1 u1=0"), "1=10,2=25 rw");
    assert_eq!(told("1 r*; 2 u2+5; 2 c; 3 oD; 3 r*; 1 u1=0; 1 c"), "w ok ok 3:1=0,2=25");
    // The first snapshot turns out to be safe, and is kept.
    assert_eq!(told("1 r1; 2 u2+5; 2 c; 3 oD; 3 r*; 1 u1=0; 1 c"), "w ok ok 3:1=10,2=25");
}

#[derive(Default)]
struct Player {
    id: Option<TransactionId>,
    how: Option<ReadOnly>,
    asked: Vec<Statement>,
    done: Done,
    waits: bool,
    ended: bool,
}

/// Runs and checks four random transactions. Returns the number of conflict reports.
fn play(level: Level, deadlocks: Deadlocks, seed: u64) -> u32 {
    let (mut rng, mut engine) = (Rng::derive(seed, 21), Engine::new(ROWS));
    engine.handle(deadlocks);
    engine.keep_statements();
    let mut all: [Player; 4] = Default::default();
    let (mut committed, mut explained, mut times) = (Vec::new(), 0, Vec::new());
    while all.iter().any(|it| !it.ended) {
        assert!(
            all.iter().any(|it| !it.ended && !it.waits),
            "{level:?} {deadlocks:?} {seed}: stuck"
        );
        let own = &mut all[rng.below(4) as usize];
        if own.ended || own.waits {
            continue;
        }
        if seed % 2 == 1 {
            engine.observe(Timestamp::at_wall(times.len() as u64 + rng.below(4)));
        }
        times.push(engine.now());
        let id = *own.id.get_or_insert_with(|| {
            let ways =
                [ReadOnly::Now, ReadOnly::Deferrable, ReadOnly::AsOf(times[times.len() / 2])];
            own.how = ways.get(rng.below(9) as usize).copied();
            match own.how {
                Some(how) => engine.begin_read_only(level, how).expect("nothing is collected"),
                None => engine.begin(level),
            }
        });
        own.ended = !own.asked.is_empty() && rng.chance(400_000);
        let step = if own.ended {
            engine.commit(id)
        } else {
            let any = random(&mut rng);
            let statement = own.how.and(read_by(any)).map_or(any, Statement::Read);
            own.asked.push(statement);
            engine.execute(id, statement)
        };
        let mut next = Some((id, step));
        while let Some((id, step)) = next {
            let at = |id| all.iter().position(|it| it.id == Some(id)).expect("one of these");
            let place = at(id);
            if let Step::Failed(why) = step
                && !matches!(why, Failure::Aborted | Failure::Exists)
            {
                assert!(why != Failure::Deadlock || deadlocks == Deadlocks::Detect);
                assert!(
                    level != Level::Serializable || all[place].how != Some(ReadOnly::Deferrable)
                );
                let clash = engine.clash(id).unwrap_or_else(|| panic!("{level:?} {seed}: {why:?}"));
                assert!(clash.other != id && all[at(clash.other)].asked.contains(&clash.theirs));
                assert!(all[place].asked.contains(&clash.own));
                assert_eq!(clash.cycle.len() > 1, why == Failure::Deadlock);
                let both = [clash.own, clash.theirs];
                let about = both
                    .iter()
                    .filter(|it| read_by(**it).is_some_and(|it| it.is_about(clash.key)))
                    .count();
                // A gap lock covers keys that its statement did not ask for.
                assert!(
                    about == 2 || about == 1 && level.survives(),
                    "{level:?} {seed}: {clash:?}"
                );
                explained += 1;
            }
            let own = &mut all[place];
            own.waits = matches!(step, Step::Waits(_));
            match step {
                Step::Done(Answer::Ended(true)) => committed.push(own.done.clone()),
                Step::Done(answer) => own.done.push((own.asked[own.asked.len() - 1], answer)),
                Step::Waits(_) | Step::Failed(_) => {}
            }
            next = engine.go_on();
        }
    }
    assert!(
        has_order(&mut committed, &mut Vec::new(), &engine.rows()),
        "{level:?} {deadlocks:?} {seed}: {committed:?}"
    );
    explained
}

#[test]
fn every_option_keeps_serializability_and_every_abort_is_explained() {
    let plays = shardlab_test_scale::count(300, 1_500);
    for level in [
        Level::Serializable,
        Level::LockedSerializable,
        Level::MySqlSerializable,
        Level::SqlServerSerializable,
        Level::Optimistic,
        Level::CockroachSerializable,
    ] {
        for deadlocks in [Deadlocks::Detect, Deadlocks::WoundWait, Deadlocks::WaitDie] {
            let explained: u32 = (0..plays).map(|seed| play(level, deadlocks, seed)).sum();
            assert!(u64::from(explained) > plays / 30, "{level:?} {deadlocks:?}: {explained}");
        }
    }
}
