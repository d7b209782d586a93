-- Recursive common table expressions (WITH RECURSIVE).

CREATE TABLE staff (id INTEGER PRIMARY KEY, boss INTEGER, name TEXT);
INSERT INTO staff VALUES (1, NULL, 'Ann'), (2, 1, 'Bob'), (3, 1, 'Cid'), (4, 2, 'Dot'), (5, 4, 'Eve'), (6, 3, 'Fay'), (7, 9, 'Gus'), (9, 7, 'Hal');
CREATE TABLE edge (a INTEGER, b INTEGER, w INTEGER);
INSERT INTO edge VALUES (1, 2, 5), (2, 3, 1), (3, 1, 2), (3, 4, 9), (4, 5, 1), (6, 6, 1), (2, 4, 20);
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10) SELECT sum(i), count(*) FROM n;
-- 55 10
WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n) SELECT i FROM n LIMIT 5;
-- 1
-- 2
-- 3
-- 4
-- 5
WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n) SELECT i * 2 FROM n LIMIT 3 OFFSET 2;
-- 10
-- 6
-- 8
WITH RECURSIVE below AS (SELECT id, name, 0 AS depth FROM staff WHERE boss IS NULL UNION ALL SELECT s.id, s.name, depth + 1 FROM staff s JOIN below b ON s.boss = b.id) SELECT * FROM below ORDER BY depth, id;
-- 1 Ann 0
-- 2 Bob 1
-- 3 Cid 1
-- 4 Dot 2
-- 6 Fay 2
-- 5 Eve 3
WITH RECURSIVE below AS (SELECT id, name AS way FROM staff WHERE id = 1 UNION ALL SELECT s.id, way || '>' || s.name FROM below, staff s WHERE s.boss = below.id) SELECT way FROM below ORDER BY way;
-- Ann
-- Ann>Bob
-- Ann>Bob>Dot
-- Ann>Bob>Dot>Eve
-- Ann>Cid
-- Ann>Cid>Fay
WITH RECURSIVE r (at) AS (SELECT 1 UNION SELECT b FROM r JOIN edge ON a = at) SELECT at FROM r ORDER BY at;
-- 1
-- 2
-- 3
-- 4
-- 5
WITH RECURSIVE r (at) AS (VALUES (1), (6), (6) UNION SELECT b FROM r JOIN edge ON a = at) SELECT count(*), sum(at) FROM r;
-- 6 21
WITH RECURSIVE r (at, cost) AS (SELECT 1, 0 UNION ALL SELECT b, cost + w FROM r JOIN edge ON a = at WHERE cost < 30) SELECT at, min(cost), count(*) FROM r GROUP BY at ORDER BY at;
-- 1 0 4
-- 2 5 4
-- 3 6 4
-- 4 15 7
-- 5 16 3
WITH RECURSIVE up AS (SELECT id, boss FROM staff WHERE id = 5 UNION ALL SELECT s.id, s.boss FROM up JOIN staff s ON s.id = up.boss) SELECT s.name FROM up JOIN staff s USING (id) ORDER BY s.id;
-- Ann
-- Bob
-- Dot
-- Eve
WITH RECURSIVE up AS (SELECT id, boss FROM staff UNION SELECT up.id, s.boss FROM up JOIN staff s ON s.id = up.boss) SELECT id, count(boss) FROM up GROUP BY id ORDER BY id;
-- 1 0
-- 2 1
-- 3 1
-- 4 2
-- 5 3
-- 6 2
-- 7 2
-- 9 2
WITH RECURSIVE f (n, a, b) AS (SELECT 1, 0, 1 UNION ALL SELECT n + 1, b, a + b FROM f WHERE n < 20) SELECT max(a) FROM f;
-- 4181
WITH RECURSIVE q AS (SELECT 5 AS x), n AS (SELECT x FROM q UNION ALL SELECT x - 1 FROM n WHERE x > 0) SELECT count(*) FROM n;
-- 6
WITH RECURSIVE a AS (SELECT 1 AS x UNION ALL SELECT x + 1 FROM a WHERE x < 3), b AS (SELECT x FROM a UNION ALL SELECT x + 10 FROM b WHERE x < 20) SELECT x FROM b ORDER BY x;
-- 1
-- 2
-- 3
-- 11
-- 12
-- 13
-- 21
-- 22
-- 23
SELECT name, (WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 4) SELECT count(*) FROM n WHERE i <= s.id) FROM staff s ORDER BY id;
-- Ann 1
-- Bob 2
-- Cid 3
-- Dot 4
-- Eve 4
-- Fay 4
-- Gus 4
-- Hal 4
SELECT name FROM staff WHERE id IN (WITH RECURSIVE r AS (SELECT 2 AS id UNION SELECT s.id FROM staff s JOIN r ON s.boss = r.id) SELECT id FROM r) ORDER BY id;
-- Bob
-- Dot
-- Eve
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM (SELECT * FROM r WHERE i < 5) x) SELECT x.i, y.i FROM r x JOIN r y ON x.i = y.i + 3 ORDER BY 1;
-- 4 1
-- 5 2
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT 2 UNION ALL SELECT i + 2 FROM r WHERE i < 5) SELECT i FROM r ORDER BY i;
-- 1
-- 2
-- 3
-- 4
-- 5
-- 6
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT 2) SELECT i FROM r ORDER BY i;
-- 1
-- 2
WITH RECURSIVE r AS (SELECT i + 1 AS i, (SELECT count(*) FROM staff) AS n FROM generate_series(1, 2) AS i UNION ALL SELECT i + 1, n FROM r WHERE i < n AND EXISTS (SELECT 1 FROM staff WHERE id = i)) SELECT * FROM r ORDER BY i, n;
-- 2 8
-- 3 8
-- 3 8
-- 4 8
-- 4 8
-- 5 8
-- 5 8
-- 6 8
-- 6 8
-- 7 8
-- 7 8
-- 8 8
-- 8 8
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT s.id FROM r LEFT JOIN staff s ON s.boss = r.i WHERE r.i IS NOT NULL) SELECT i FROM r ORDER BY i;
-- 1
-- 2
-- 3
-- 4
-- 5
-- 6
-- -
-- -
WITH RECURSIVE o AS (SELECT 1 AS i UNION ALL SELECT i + (WITH RECURSIVE p AS (SELECT 1 AS j UNION ALL SELECT j + 1 FROM p WHERE j < 3) SELECT count(*)::integer FROM p) FROM o WHERE i < 10) SELECT i FROM o ORDER BY i;
-- 1
-- 4
-- 7
-- 10
WITH RECURSIVE r AS (SELECT * FROM r) SELECT * FROM r;
-- ERROR 42P19
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT x.i + 1 FROM r x, r y) SELECT * FROM r;
-- ERROR 42P19
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT count(*)::integer FROM r) SELECT * FROM r;
-- ERROR 42P19
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT id FROM staff LEFT JOIN r ON i = id) SELECT * FROM r;
-- ERROR 42P19
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT id FROM staff WHERE id IN (SELECT i FROM r)) SELECT * FROM r;
-- ERROR 42P19
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT id FROM staff WHERE id = 2 AND EXISTS (SELECT 5 FROM edge WHERE EXISTS (SELECT i FROM r WHERE i = 1))) SELECT * FROM r;
-- ERROR 42P19
WITH RECURSIVE r AS (SELECT 1 AS i EXCEPT SELECT i + 1 FROM r) SELECT * FROM r;
-- ERROR 42P19
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM r ORDER BY 1) SELECT * FROM r;
-- ERROR 0A000
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT i + 0.5 FROM r) SELECT * FROM r;
-- ERROR 42804
WITH RECURSIVE r AS (SELECT 1 AS i UNION ALL SELECT i, 2 FROM r) SELECT * FROM r;
-- ERROR 42601
WITH RECURSIVE r AS (SELECT i FROM r UNION ALL SELECT 1 AS i) SELECT * FROM r;
-- ERROR 42P19
INSERT INTO edge WITH RECURSIVE n AS (SELECT 100 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 103) SELECT i, i, 0 FROM n RETURNING a;
-- 100
-- 101
-- 102
-- 103
