//! An ALTER TABLE that changes columns validates its constraints while writes continue, and takes
//! effect as a whole or not at all.

use shardlab_base::Time;
use shardlab_lab_sql::system::event::StatementResult;
use shardlab_runtime::session::Session;
use shardlab_sql::SqlState;

use crate::cases::check;
use crate::job_availability::success_time;
use crate::job_support::{last_statement, statements_of};

/// Alters `t` from 0.5 s on, under writes. Each scan of the table takes about a second.
fn alter(actions: &str, interference: &str) -> Session {
    check(&format!(
        r#"sql 3 shards, 2 gateways, backfill 200/s, timeout 10s
        at 50ms ann: run "create table p (id int primary key); insert into p values (1), (2)"
        at 50ms ann: run "create table t (id int primary key, spare int, n int constraint c check (n < 900), v int)"
        at 50ms ann: run "insert into t select i, 1, i, 0 from generate_series(1, 200) i"
        workload 50/s, 16 clients, from 400ms, for 3500ms, k unique, write "update t set v = v + 1 where id = :k"
        at 500ms ann: run "alter table t {actions}"
        {interference}
        at 4s eve: run "select * from t order by id"
        end 4500ms
        expect p99(write) < 50ms
        expect correct-results
        expect atomic-commits"#
    ))
}

fn error_of(session: &Session, client: &str) -> Option<SqlState> {
    match &last_statement(session, client).outcome.result {
        StatementResult::Error(error) => Some(error.state),
        _ => None,
    }
}

/// The columns that the client's first query returned.
fn columns_seen_by(session: &Session, client: &str) -> String {
    statements_of(session, client)[0].outcome.result.reply().expect("rows").columns.join(" ")
}

/// Checks that `violation` is refused during the validation and after it, and that the columns
/// change only at the end.
fn validates_online(actions: &str, violation: &str, state: SqlState, columns: &str) {
    // An index must be built before it can be relied on.
    let during = if state == SqlState::UniqueViolation { 2_000 } else { 1_000 };
    let session = alter(
        actions,
        &format!(
            r#"at {during}ms during: run "select * from t where id = 1; {violation}"
            at 3500ms later: run "{violation}""#
        ),
    );
    assert!(success_time(&session, "ann") > Time(during * 1_000));
    assert_eq!(columns_seen_by(&session, "during"), "id spare n v");
    assert_eq!(columns_seen_by(&session, "eve"), columns);
    assert_eq!(error_of(&session, "during"), Some(state));
    assert_eq!(error_of(&session, "later"), Some(state));
}

#[test]
fn a_check_can_use_a_new_column_and_replace_its_namesake() {
    validates_online(
        "add cap int default 500, drop spare, drop constraint c, add constraint c check (n <= cap)",
        "update t set n = 501 where id = 200",
        SqlState::CheckViolation,
        "id n v cap",
    );
}

#[test]
fn a_primary_key_can_use_a_new_column_and_replace_the_old_one() {
    validates_online(
        "drop constraint t_pkey, drop spare, add tenant int default 7, add primary key (tenant, n)",
        "update t set n = 199 where id = 200",
        SqlState::UniqueViolation,
        "id n v tenant",
    );
}

#[test]
fn a_new_column_can_refer_to_a_parent() {
    validates_online(
        "add owner int not null default 1 references p",
        "delete from p where id = 1",
        SqlState::ForeignKeyViolation,
        "id spare n v owner",
    );
}

#[test]
fn a_failed_or_cancelled_validation_changes_no_column() {
    const CANCEL: &str = r#"at 1s ops: run "cancel job 3""#;
    for (actions, interference, state) in [
        ("add cap int default 199 check (n <= cap)", "", SqlState::CheckViolation),
        ("add owner int default 3 references p", "", SqlState::ForeignKeyViolation),
        ("add code int default 3 unique", "", SqlState::UniqueViolation),
        ("add code int unique", CANCEL, SqlState::QueryCanceled),
    ] {
        let session = alter(&format!("drop spare, {actions}"), interference);
        assert_eq!(error_of(&session, "ann"), Some(state), "{actions}");
        assert_eq!(columns_seen_by(&session, "eve"), "id spare n v");
    }
}

#[test]
fn a_required_column_without_a_default_fails_at_the_first_page() {
    let session = check(
        r#"sql 2 shards, backfill 200/s
        at 50ms ann: run "create table t as select i from generate_series(1, 400) i"
        at 500ms ann: run "alter table t add code int not null"
        end 900ms"#,
    );
    assert_eq!(error_of(&session, "ann"), Some(SqlState::NotNullViolation));
}

/// A rollback could not undo a cascade, or insert a row that was skipped as a duplicate.
#[test]
fn an_unvalidated_constraint_refuses_writes_but_never_changes_their_effect() {
    for (actions, write, state) in [
        (
            "add foreign key (spare) references p on delete cascade",
            "delete from p where id = 1",
            SqlState::ForeignKeyViolation,
        ),
        (
            "add unique (spare)",
            "insert into t values (900, 1, 0, 0) on conflict do nothing",
            SqlState::UniqueViolation,
        ),
    ] {
        let session = alter(
            actions,
            &format!(
                r#"at 1100ms bob: run "{write}"
                at 1200ms ops: run "cancel job 3"
                at 3s ops: run "select count(*) from t"
                expect result(ops) = 200"#
            ),
        );
        assert_eq!(error_of(&session, "bob"), Some(state), "{actions}");
    }
}
