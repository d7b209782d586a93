"""Round-trips each type in both formats, then uses pipelines, savepoints, cursors and COPY."""

from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from itertools import product
from uuid import UUID

import psycopg
from psycopg.types.json import Jsonb

SAMPLES = {
    "boolean": True,
    "smallint": -3,
    "bigint": 2**40,
    "real": 1.5,
    "float8": -0.1,
    "numeric": Decimal("-12345.06700"),
    "numeric[]": [Decimal(it) for it in ["0", "0.00001", "100000000", "0.00"]],
    "text": "it's\t\\ é\n",
    "char(3)": "a  ",
    "mood": "fine",
    "bytea": b"\0\xff",
    "uuid": UUID(int=7),
    "date": date(1999, 12, 31),
    "time": time(1, 2, 3, 4),
    "timestamp": datetime(2024, 2, 29, 1, 2, 3, 4),
    "timestamptz": datetime(2024, 1, 1, tzinfo=timezone(timedelta(hours=2))),
    "interval": timedelta(days=3, seconds=5),
    "jsonb": {"a": [1, None]},
    "int[]": [[1, None], [3, 4]],
    "text[]": ["a,b", "NULL", None],
}

db = psycopg.connect(autocommit=True)
db.execute("create type mood as enum ('sad', 'fine')")
for name, value in SAMPLES.items():
    argument = Jsonb(value) if name == "jsonb" else value
    db.execute(f"create table sample (id int, v {name})")
    with db.cursor().copy("copy sample from stdin") as copy:
        copy.write_row([None, argument])
    for placeholder in ["%t", f"%b::{name}"]:
        db.execute(f"insert into sample values (1, {placeholder})", [argument])
    for binary, column in product([False, True], ["v", f"%(v)s::{name}"]):
        sql = f"select {column} from sample where v = %(v)s::{name}"
        rows = db.execute(sql, {"v": argument}, binary=binary).fetchall()
        assert rows == [(value,)] * 3, (sql, binary, rows)
    row = db.execute(f"select (v::text)::{name} from sample limit 1").fetchone()
    assert row == (value,), (name, row)
    db.execute("drop table sample")

db.execute("reset shardlab.report")
with db.transaction():
    db.cursor().executemany("update t set n = %s where id = %s", [(i, i) for i in range(1, 11)])
    try:
        with db.transaction():
            db.execute("insert into t values (%s, 1000)", [1])
    except psycopg.errors.UniqueViolation:
        pass
report = db.execute("show shardlab.report", binary=True).fetchall()
assert [row[:2] for row in report] == [("cross-shard-write", 1)], report
assert db.execute("select sum(n) from t where id = any(%s)", [[1, 9]], prepare=True).fetchone() == (10,)
for binary in [False, True]:
    assert db.execute("select from t", binary=binary).pgresult.ntuples == 20

with db.transaction(), db.cursor("named") as cursor:
    assert cursor.execute("select id from t where id < %s order by id", [3]).fetchall() == [(1,), (2,)]
with db.cursor("held", binary=True, withhold=True) as cursor:
    assert len(list(cursor.execute("select * from t"))) == 20

assert psycopg.types.TypeInfo.fetch(db, "hstore") is None
has_table = """SELECT pg_catalog.pg_class.relname FROM pg_catalog.pg_class JOIN pg_catalog.pg_namespace
    ON pg_catalog.pg_namespace.oid = pg_catalog.pg_class.relnamespace WHERE relname = %s"""
assert db.execute(has_table, ["later"], prepare=True).fetchall() == []
db.execute("create table later (id int)")
assert db.execute(has_table, ["later"], prepare=True).fetchall() == [("later",)]
