-- INSERT ... ON CONFLICT: DO NOTHING and DO UPDATE.

CREATE TABLE t (id INTEGER PRIMARY KEY, code TEXT UNIQUE, n INTEGER DEFAULT 3 CHECK (n >= 0));
INSERT INTO t VALUES (2, 'b', 3), (3, 'z3', 8), (4, 'd', 6), (5, 'e', 6);
INSERT INTO t VALUES (2, 'q', 1), (9, 'nine', 2) ON CONFLICT (id) DO NOTHING RETURNING id;
-- 9
INSERT INTO t VALUES (10, 'b', 1), (11, 'eleven', 2) ON CONFLICT (id) DO NOTHING RETURNING id;
-- !
INSERT INTO t VALUES (10, 'b', 1), (11, 'eleven', 2) ON CONFLICT (code) DO NOTHING RETURNING id;
-- 11
INSERT INTO t VALUES (2, 'B', 7), (12, 'twelve', 2) ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n, code = excluded.code RETURNING *;
-- 12 twelve 2
-- 2 B 10
INSERT INTO t VALUES (2, 'B', 7), (2, 'C', 2) ON CONFLICT (id) DO UPDATE SET n = excluded.n;
-- !
INSERT INTO t VALUES (30, 'B', 7), (30, 'C', 2) ON CONFLICT (id) DO UPDATE SET n = excluded.n;
-- !
INSERT INTO t VALUES (30, 'BB', 7), (30, 'C', 2) ON CONFLICT (id) DO NOTHING RETURNING *;
-- 30 BB 7
INSERT INTO t VALUES (2, 'B', 7), (3, 'x', 2) ON CONFLICT (id) DO UPDATE SET n = excluded.n WHERE t.id = 3 RETURNING *;
-- 3 z3 2
INSERT INTO t VALUES (2, 'B', 7) ON CONFLICT (id) DO UPDATE SET n = n + 1;
-- !
INSERT INTO t VALUES (2, 'B', 7) ON CONFLICT (id) DO UPDATE SET n = -5;
-- !
INSERT INTO t VALUES (2, 'B', -7) ON CONFLICT (id) DO UPDATE SET n = 5;
-- !
INSERT INTO t VALUES (2, 'B', 7) ON CONFLICT (n) DO UPDATE SET n = 5;
-- !
INSERT INTO t VALUES (2, 'B', 7) ON CONFLICT DO UPDATE SET n = 5;
-- !
INSERT INTO t VALUES (2, 'B', 7) ON CONFLICT ON CONSTRAINT t_pkey DO UPDATE SET n = 50 RETURNING n;
-- 50
INSERT INTO t VALUES (2, 'B', 7) ON CONFLICT ON CONSTRAINT t_code_key DO UPDATE SET n = 51 RETURNING n;
-- 51
INSERT INTO t VALUES (2, 'B', 7) ON CONFLICT (id) DO UPDATE SET code = 'd';
-- !
INSERT INTO t VALUES (2, 'B', 7) ON CONFLICT (id) DO UPDATE SET id = 40 RETURNING *;
-- 40 B 51
INSERT INTO t VALUES (40, 'B', 7), (2, 'two', 8) ON CONFLICT (id) DO UPDATE SET id = 2, n = excluded.n RETURNING *;
-- !
INSERT INTO t VALUES (40, 'B', 7), (3, 'two', 8) ON CONFLICT (id) DO UPDATE SET n = (SELECT max(n) FROM t) + excluded.n RETURNING *;
-- 3 z3 59
-- 40 B 58
SELECT * FROM t ORDER BY id;
-- 3 z3 59
-- 4 d 6
-- 5 e 6
-- 9 nine 2
-- 11 eleven 2
-- 12 twelve 2
-- 30 BB 7
-- 40 B 58
INSERT INTO t SELECT id, code, 0 FROM t ON CONFLICT (id) DO UPDATE SET n = t.n + 1, code = t.code;
SELECT * FROM t ORDER BY id;
-- 3 z3 60
-- 4 d 7
-- 5 e 7
-- 9 nine 3
-- 11 eleven 3
-- 12 twelve 3
-- 30 BB 8
-- 40 B 59
CREATE TABLE c (a INTEGER, b INTEGER, v TEXT, UNIQUE (a, b));
INSERT INTO c VALUES (1, 1, 'x'), (1, 2, 'y'), (1, NULL, 'z');
INSERT INTO c VALUES (1, 1, 'X'), (1, 3, 'Y'), (1, NULL, 'Z') ON CONFLICT (b, a) DO UPDATE SET v = c.v || excluded.v RETURNING *;
-- 1 - Z
-- 1 1 xX
-- 1 3 Y
INSERT INTO c VALUES (1, 1, 'X') ON CONFLICT (a) DO NOTHING;
-- !
INSERT INTO c DEFAULT VALUES RETURNING *;
-- - - -
INSERT INTO c VALUES (5) RETURNING *;
-- 5 - -
INSERT INTO c VALUES (1, 2, 'w') ON CONFLICT (a, b) DO UPDATE SET v = 'k', v = 'l';
-- !
INSERT INTO c VALUES (1, 2, 'w') ON CONFLICT (a, b) DO UPDATE SET q = 'k';
-- !
INSERT INTO c VALUES (1, 2, 'w') ON CONFLICT (a, b) DO UPDATE SET v = excluded.nope;
-- !
SELECT * FROM c ORDER BY a, b, v;
-- 1 1 xX
-- 1 2 y
-- 1 3 Y
-- 1 - Z
-- 1 - z
-- 5 - -
-- - - -
