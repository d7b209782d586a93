//! Differential test of garbage collection and the fast path. Locking levels are excluded: they
//! lock tombstones, so collection changes which statements wait.

use super::random;
use crate::{Engine, Level, Step, TransactionId};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::Rng;

const ROWS: [(i64, i64); 4] = [(1, 10), (2, 20), (3, 30), (4, 40)];

/// Resumes waiters in both engines and removes finished ones from `waits`.
fn go_on(both: &mut [Engine; 2], waits: &mut Vec<TransactionId>) {
    loop {
        let [kept, swept] = both.each_mut().map(Engine::go_on);
        assert_eq!(format!("{kept:?}"), format!("{swept:?}"));
        match kept {
            None => return,
            Some((_, Step::Waits(_))) => {}
            Some((id, _)) => waits.retain(|waiting| *waiting != id),
        }
    }
}

#[test]
fn what_is_forgotten_changes_no_answer() {
    for level in [
        Level::ReadCommitted,
        Level::RepeatableRead,
        Level::Serializable,
        Level::SqlServerSnapshot,
        Level::OracleSerializable,
        Level::Optimistic,
        Level::CockroachSerializable,
    ] {
        let mut rng = Rng::derive(4, 44);
        let (mut known, mut forgotten) = ([0, 0], 0);
        for _ in 0..60 {
            let mut both = [Engine::new(ROWS), Engine::new(ROWS)];
            // The reference engine never prunes, and its access log disables the fast path.
            both[0].crowd = usize::MAX;
            both[0].keep_accesses();
            let begin = |both: &mut [Engine; 2]| both.each_mut().map(|it| it.begin(level))[0];
            let mut open: Vec<TransactionId> = (0..5).map(|_| begin(&mut both)).collect();
            let mut waits = Vec::new();
            for _ in 0..200 {
                let at = rng.below(5) as usize;
                let id = open[at];
                if waits.contains(&id) {
                    continue;
                }
                let ends = rng.chance(300_000);
                let statement = random(&mut rng);
                let [kept, swept] = both.each_mut().map(|engine| match ends {
                    true => engine.commit(id),
                    false => engine.execute(id, statement),
                });
                assert_eq!(format!("{kept:?}"), format!("{swept:?}"), "{level:?}");
                if matches!(kept, Step::Waits(_)) {
                    waits.push(id);
                }
                go_on(&mut both, &mut waits);
                if ends {
                    open[at] = begin(&mut both);
                    forgotten += both[1].collect();
                }
                assert_eq!(both[0].rows(), both[1].rows(), "{level:?}");
            }
            known = [known[0] + both[0].known(), known[1] + both[1].known()];
        }
        assert!(forgotten > 100, "{level:?}: {forgotten} versions were forgotten");
        assert!(known[1] * 2 < known[0], "{level:?}: {known:?}");
    }
}
