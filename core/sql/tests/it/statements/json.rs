//! Resource limits of JSON documents. The `json` fixture covers their semantics.

use super::cluster;
use shardlab_sql_value::{Dialect, SqlState};

#[test]
fn documents_cannot_grow_without_bound() {
    let db = &mut cluster(1, Dialect::Postgres);
    let deep = format!("select '{}{}'::jsonb", "[".repeat(5_000), "]".repeat(5_000));
    assert_eq!(db.run(&deep).unwrap_err().state, SqlState::StatementTooComplex);
    let large = format!("[\"{}\"]", "x".repeat(100_000));
    for (seed, step, state) in [
        ("[]", "jsonb_set('[]', '{0}', j)", SqlState::StatementTooComplex),
        (&large, "j || j", SqlState::OutOfMemory),
    ] {
        let sql = format!(
            "with recursive r (j) as (select '{seed}'::jsonb union all select {step} from r)
             select count(j) from r"
        );
        let error = db.run(&sql).unwrap_err();
        assert_eq!((error.state, &error.message[..4]), (state, "JSON"));
    }
}
