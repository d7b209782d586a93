-- RETURNING on INSERT, UPDATE and DELETE.

CREATE TABLE t (id INTEGER PRIMARY KEY, code TEXT UNIQUE, n INTEGER DEFAULT 3 CHECK (n >= 0));
INSERT INTO t (id, code) VALUES (1, 'a'), (2, 'b'), (3, NULL) RETURNING *;
-- 1 a 3
-- 2 b 3
-- 3 - 3
INSERT INTO t VALUES (4, 'd', 5) RETURNING id + 10 AS x, code || '!', (SELECT count(*) FROM t), t.n;
-- 14 d! 3 5
INSERT INTO t AS u VALUES (5, 'e', 5) RETURNING u.id, n * 2;
-- 5 10
INSERT INTO t AS u VALUES (6, 'f', 5) RETURNING t.id;
-- ERROR 42P01
UPDATE t SET n = n + 1 WHERE id > 2 RETURNING id, n, (SELECT sum(n) FROM t);
-- 3 4 19
-- 4 6 19
-- 5 6 19
UPDATE t AS x SET (n, code) = (x.n * 2, 'z' || id) WHERE x.id = 3 RETURNING x.*;
-- 3 z3 8
DELETE FROM t x WHERE x.id = 1 RETURNING *, (SELECT count(*) FROM t);
-- 1 a 3 5
SELECT count(*) FROM t;
-- 4
DELETE FROM t WHERE id = 2 RETURNING 1 / (n - 3);
-- ERROR 22012
SELECT * FROM t ORDER BY id;
-- 2 b 3
-- 3 z3 8
-- 4 d 6
-- 5 e 6
DELETE FROM t WHERE id = 77 RETURNING *;
DELETE FROM t RETURNING count(*);
-- ERROR 42803
INSERT INTO t VALUES (2, 'q', 1) RETURNING id;
-- ERROR 23505
CREATE TABLE s (id SERIAL PRIMARY KEY, v TEXT);
INSERT INTO s (v) VALUES ('a'), ('b') RETURNING id, v;
-- 1 a
-- 2 b
INSERT INTO s (v) SELECT v || v FROM s RETURNING id > 2;
-- t
-- t
