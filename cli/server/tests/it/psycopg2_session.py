"""psycopg2 opens a block for every statement, and interpolates arguments itself."""

import io
from datetime import date
from decimal import Decimal
from uuid import UUID

import psycopg2
import psycopg2.extras

psycopg2.extras.register_uuid()
db = psycopg2.connect("")
cursor = db.cursor()
cursor.execute("create table item (id int primary key, name text, price numeric, day date, tags int[])")
row = (1, "it's \\", Decimal("1.50"), date(2024, 2, 29), [1, 2])
cursor.execute("insert into item values (%s, %s, %s, %s, %s)", row)
cursor.copy_from(io.StringIO("2|\\101\\|\\x42\n"), "item", sep="|", columns=["id", "name"])
cursor.copy_expert("copy item (id, name) from stdin csv header", io.StringIO('id,name\n3,"a,b"\n'))
db.commit()

cursor.execute("delete from item")
assert cursor.rowcount == 3
db.rollback()

cursor.execute("select * from item order by id")
rows = cursor.fetchall()
assert rows[0] == row and [it[1] for it in rows[1:]] == ["A|B", "a,b"], rows

cursor.execute("select %s, '[1]'::json", [UUID(int=7)])
row = cursor.fetchone()
assert row == (UUID(int=7), [1]), row
