-- DEFAULT, row comparisons, ANY and ALL, and the TABLE command.

CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER DEFAULT 7, b TEXT DEFAULT 'x');
INSERT INTO t VALUES (1, DEFAULT, 'y'), (2, 5, DEFAULT), (3, NULL, 'z') RETURNING *;
-- 1 7 y
-- 2 5 x
-- 3 - z
INSERT INTO t (b, id) VALUES (DEFAULT, 4), ('q', 5) RETURNING *;
-- 4 7 x
-- 5 7 q
UPDATE t SET a = DEFAULT, b = 'w' WHERE id = 2 RETURNING *;
-- 2 7 w
INSERT INTO t VALUES (2, 9, 'v') ON CONFLICT (id) DO UPDATE SET b = DEFAULT, a = excluded.a RETURNING *;
-- 2 9 x
UPDATE t SET (a, b) = (DEFAULT, 'k') WHERE id = 5 RETURNING *;
-- 5 7 k
TABLE t ORDER BY id;
-- 1 7 y
-- 2 9 x
-- 3 - z
-- 4 7 x
-- 5 7 k
TABLE t ORDER BY id LIMIT 1;
-- 1 7 y
SELECT id FROM t WHERE (a, b) = (7, 'y') ORDER BY id;
-- 1
SELECT id FROM t WHERE (a, b) <> (7, 'y') ORDER BY id;
-- 2
-- 3
-- 4
-- 5
SELECT id FROM t WHERE (a, b) IN ((7, 'y'), (9, 'x'), (1, NULL)) ORDER BY id;
-- 1
-- 2
SELECT id FROM t WHERE (a, b) NOT IN ((7, 'y'), (9, 'x')) ORDER BY id;
-- 3
-- 4
-- 5
SELECT id FROM t WHERE (a, id) > (7, 1) ORDER BY a, id LIMIT 2;
-- 4
-- 5
SELECT id, (a, id) >= (7, 4), (a, id) < (7, 4), (a, id) <= (7, 4), (id, a) > (3, 0) FROM t ORDER BY id;
-- 1 f t t f
-- 2 t f f f
-- 3 - - - -
-- 4 t f t t
-- 5 t f f t
SELECT (1, NULL) = (1, 2), (1, NULL) = (2, 2), (1, NULL) < (2, 1), (1, 2) = (1, 2);
-- - f t t
SELECT id FROM t WHERE a = ANY (SELECT a FROM t WHERE id = 1) ORDER BY id;
-- 1
-- 4
-- 5
SELECT id FROM t WHERE a <> ALL (SELECT 7) ORDER BY id;
-- 2
SELECT id FROM t WHERE id = SOME (VALUES (1), (3)) ORDER BY id;
-- 1
-- 3
SELECT (1, 2) = (1, 2, 3);
-- ERROR 42601
SELECT id FROM t WHERE (a, b) = 3;
-- ERROR 42883
SELECT DEFAULT;
-- ERROR 42601
SELECT id FROM t WHERE a = DEFAULT;
-- ERROR 42601
VALUES (DEFAULT);
-- ERROR 42601
UPDATE t SET a = DEFAULT + 1;
-- ERROR 42601
INSERT INTO t SELECT DEFAULT;
-- ERROR 42601
