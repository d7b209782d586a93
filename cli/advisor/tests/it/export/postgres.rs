//! The postgres_fdw export on a real server.

use super::cases::{Case, HOSTILE, fixture, with_names};
use super::rehearsal::Rehearsal;
use postgres::{Client, error::SqlState};
use shardlab_advisor::model::Target;
use shardlab_advisor_cli::Result;

/// The shards' databases. A subscription connects without the client's environment. The function is
/// the stand-in that `Rehearsal` gives to every database.
pub(super) const ENTER_ADDRESSES: &str = r#"uri() { echo "postgresql:///$1?host=$PGHOST&user=postgres"; }
export SOURCE=$(uri source) TARGET=$(uri target) SHARDS="$(uri shard0) $(uri shard1)"
export REVIEWED=function.uuidv7"#;

fn migrate(rehearsal: &Rehearsal, case: &Case) -> Result<String> {
    for database in ["target", "shard0", "shard1"] {
        rehearsal.recreate(database);
    }
    rehearsal.run(case, ENTER_ADDRESSES, "")
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn accepts_every_export() {
    let Some(rehearsal) = Rehearsal::start(Target::Postgres, "true") else { return };
    rehearsal.check_all(|case| migrate(&rehearsal, case));
}

struct Coordinator(Client);

impl Coordinator {
    fn write(&mut self, sql: &str) {
        self.0.batch_execute(&with_names(sql, HOSTILE)).expect(sql);
    }

    fn refuses(&mut self, sql: &str, state: &SqlState) {
        let error = self.0.batch_execute(&with_names(sql, HOSTILE)).expect_err(sql);
        assert_eq!(error.code(), Some(state), "{sql}: {error:?}");
    }

    fn rows(&mut self, query: &str) -> Vec<String> {
        let sql = with_names(&format!("SELECT r::text FROM ({query}) r ORDER BY 1"), HOSTILE);
        self.0.query(&sql, &[]).expect(query).iter().map(|row| row.get(0)).collect()
    }

    fn lookup_rows(&mut self, owner: &str) -> Vec<String> {
        let sql = "SELECT oid::regclass::text FROM pg_class \
                   WHERE relkind = 'p' AND starts_with(relname, $1 || '_')";
        let name: String = self.0.query_one(sql, &[&owner]).unwrap().get(0);
        self.rows(&format!("TABLE {name}"))
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn stays_consistent_under_writes() {
    let Some(rehearsal) = Rehearsal::start(Target::Postgres, "true") else { return };
    let output = migrate(&rehearsal, &fixture(HOSTILE)).unwrap();
    assert!(output.lines().any(|line| line.contains("is not in posts") && line.ends_with("|2")));
    let db = &mut Coordinator(rehearsal.connect("target"));
    assert_eq!(db.rows("TABLE <crops>"), ["(1,a#b,1)", "(2,c,3)"]);
    db.refuses("UPDATE <crops> SET <author> = 4 - <author>", &SqlState::CHECK_VIOLATION);
    db.refuses("INSERT INTO <images> VALUES (9, 1, 1)", &SqlState::FOREIGN_KEY_VIOLATION);
    check_defaults(db);
    check_reference_copies(db);
    check_lookups(db);
}

fn check_defaults(db: &mut Coordinator) {
    db.write("INSERT INTO <users> (<email>) VALUES ('new'); INSERT INTO <jobs> DEFAULT VALUES");
    db.write("INSERT INTO <posts> (<author>) VALUES (2)");
    assert_eq!(db.rows("SELECT DISTINCT <id> FROM <users> WHERE <active>").len(), 4);
    assert_eq!(db.rows("SELECT DISTINCT <id> FROM <jobs>").len(), 2);
    assert_eq!(db.rows("SELECT <twice> FROM <posts>"), ["(2)", "(4)", "(6)"]);
}

fn check_reference_copies(db: &mut Coordinator) {
    db.write(
        "INSERT INTO <plans> VALUES (1, 0), (7, 7) ON CONFLICT (<id>) DO UPDATE SET <price> = 3",
    );
    db.write("DELETE FROM <plans> WHERE <id> = 2; UPDATE <banners> SET <body> = '1'");
    db.write("DELETE FROM <banners> WHERE ctid = (SELECT min(ctid) FROM <banners>)");
    db.refuses("DELETE FROM <plans>", &SqlState::FOREIGN_KEY_VIOLATION);
    for schema in ["public", "shard_0", "shard_1"] {
        assert_eq!(db.rows(&format!("TABLE {schema}.<plans>")), ["(1,3.00)", "(7,7.00)"]);
        assert_eq!(db.rows(&format!("TABLE {schema}.<banners>")), ["(1)"]);
    }
}

fn check_lookups(db: &mut Coordinator) {
    db.refuses("UPDATE <users> SET <email> = 'a' WHERE <id> = 3", &SqlState::UNIQUE_VIOLATION);
    db.write("DELETE FROM <users> WHERE <email> = 'new'");
    db.write("UPDATE <users> SET <email> = nullif(<id>, 2) * 10; UPDATE <likes> SET <post> = 2");
    assert_eq!(db.lookup_rows("users"), ["(10,1)", "(30,3)"]);
    assert_eq!(db.lookup_rows("likes"), ["(2,1)", "(2,1)"]);
    db.write("TRUNCATE <likes>");
    assert!(db.lookup_rows("likes").is_empty());
}
