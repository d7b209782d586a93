-- UPDATE ... FROM and DELETE ... USING.

CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, b TEXT);
CREATE TABLE o (tid INTEGER, n INTEGER, kind TEXT);
INSERT INTO t VALUES (1, 10, 'x'), (2, 20, 'y'), (3, 30, 'z'), (4, NULL, 'w'), (5, 50, 'v');
INSERT INTO o VALUES (1, 100, 'k'), (2, 200, 'k'), (2, 200, 'k'), (9, 900, 'm'), (5, 7, 'm');
UPDATE t SET a = x.v FROM (VALUES (1, 100), (4, 400)) x (id, v) WHERE x.id = t.id RETURNING t.id, a, v, b;
-- 1 100 100 x
-- 4 400 400 w
UPDATE t SET a = t.a + o.n FROM o WHERE o.tid = t.id AND o.kind = 'k' RETURNING *;
-- 1 200 x 1 100 k
-- 2 220 y 2 200 k
UPDATE t AS u SET b = u.b || p.b FROM t p WHERE p.id = u.id + 1 RETURNING u.id, u.b, p.id;
-- 1 xy 2
-- 2 yz 3
-- 3 zw 4
-- 4 wv 5
UPDATE t SET a = 0 FROM o JOIN o p ON o.tid = p.tid WHERE o.tid = t.id AND p.n < 10;
UPDATE t SET id = t.id + 10 FROM o WHERE o.tid = t.id AND o.kind = 'm' RETURNING t.id, o.tid;
-- 15 5
SELECT * FROM t ORDER BY id;
-- 1 200 xy
-- 2 220 yz
-- 3 30 zw
-- 4 400 wv
-- 15 0 v
DELETE FROM t USING o WHERE o.tid = t.id AND o.n = 200 RETURNING t.*, o.n;
-- 2 220 yz 200
DELETE FROM t x USING t y WHERE y.id = x.id + 1;
SELECT * FROM t ORDER BY id;
-- 1 200 xy
-- 4 400 wv
-- 15 0 v
DELETE FROM o USING generate_series(1, 2) AS i WHERE tid = i;
SELECT * FROM o ORDER BY tid;
-- 5 7 m
-- 9 900 m
UPDATE t SET a = 1 FROM t WHERE t.id = 1;
-- ERROR 42712
UPDATE t SET a = 1 FROM o WHERE o.nope = t.id;
-- ERROR 42703
DELETE FROM t USING o WHERE n;
-- ERROR 42804
