//! Differential test of garbage collection and the fast path for uncontended point operations.
//! `engines[0]` is the reference, which uses neither; `engines[1]` uses both.
//!
//! Lock-based isolation levels are excluded: they lock tombstones, so collection changes which
//! statements wait.

use super::random_statement;
use crate::{Engine, IsolationLevel, KeyValue, ResumedStatement, StatementStatus, TransactionId};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::Rng;

const ROWS: [KeyValue; 4] =
    [KeyValue::new(1, 10), KeyValue::new(2, 20), KeyValue::new(3, 30), KeyValue::new(4, 40)];
const COMMIT_PROBABILITY_PPM: u32 = 300_000;

/// Resumes waiters in both engines and removes finished ones from `blocked`.
fn resume_all(engines: &mut [Engine; 2], blocked: &mut Vec<TransactionId>) {
    loop {
        let [expected, actual] = engines.each_mut().map(Engine::resume_next);
        assert_eq!(format!("{expected:?}"), format!("{actual:?}"));
        match expected {
            None => return,
            Some(ResumedStatement { status: StatementStatus::Blocked(_), .. }) => {}
            Some(ResumedStatement { id, .. }) => blocked.retain(|waiting| *waiting != id),
        }
    }
}

#[test]
fn gc_and_fast_path_preserve_results() {
    for level in [
        IsolationLevel::ReadCommitted,
        IsolationLevel::RepeatableRead,
        IsolationLevel::Serializable,
        IsolationLevel::SqlServerSnapshot,
        IsolationLevel::OracleSerializable,
        IsolationLevel::Optimistic,
        IsolationLevel::CockroachSerializable,
    ] {
        let mut rng = Rng::derive(4, 44);
        let (mut retained_txns, mut collected_versions) = ([0, 0], 0);
        for _ in 0..60 {
            let mut engines = [Engine::new(ROWS), Engine::new(ROWS)];
            // The reference engine never prunes finished transactions, and its access log disables
            // the fast path.
            engines[0].prune_threshold = usize::MAX;
            engines[0].enable_access_log();
            let begin =
                |engines: &mut [Engine; 2]| engines.each_mut().map(|engine| engine.begin(level))[0];
            let mut active_txns: Vec<TransactionId> = (0..5).map(|_| begin(&mut engines)).collect();
            let mut blocked = Vec::new();
            for _ in 0..200 {
                let session = rng.below(5) as usize;
                let id = active_txns[session];
                if blocked.contains(&id) {
                    continue;
                }
                let should_commit = rng.bernoulli(COMMIT_PROBABILITY_PPM);
                let statement = random_statement(&mut rng);
                let [expected, actual] = engines.each_mut().map(|engine| match should_commit {
                    true => engine.commit(id),
                    false => engine.execute(id, statement),
                });
                assert_eq!(format!("{expected:?}"), format!("{actual:?}"), "{level:?}");
                if matches!(expected, StatementStatus::Blocked(_)) {
                    blocked.push(id);
                }
                resume_all(&mut engines, &mut blocked);
                if should_commit {
                    active_txns[session] = begin(&mut engines);
                    collected_versions += engines[1].collect_garbage();
                }
                assert_eq!(engines[0].committed_rows(), engines[1].committed_rows(), "{level:?}");
            }
            retained_txns = [
                retained_txns[0] + engines[0].retained_count(),
                retained_txns[1] + engines[1].retained_count(),
            ];
        }
        assert!(
            collected_versions > 100,
            "{level:?}: only {collected_versions} versions were collected"
        );
        assert!(retained_txns[1] * 2 < retained_txns[0], "{level:?}: {retained_txns:?}");
    }
}
