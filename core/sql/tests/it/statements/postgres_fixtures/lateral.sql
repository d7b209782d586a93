-- LATERAL, correlated generate_series and DISTINCT ON.

CREATE TABLE u (id INTEGER PRIMARY KEY, name TEXT, n INTEGER);
CREATE TABLE o (id INTEGER PRIMARY KEY, uid INTEGER, amount INTEGER, kind TEXT);
INSERT INTO u VALUES (1, 'Ann', 3), (2, 'Bob', 0), (3, 'Cid', 1), (4, 'Dot', NULL);
INSERT INTO o VALUES (10, 1, 50, 'a'), (11, 1, 70, 'b'), (12, 1, 60, 'a'), (13, 2, 5, 'b'), (14, 2, 9, 'b'), (15, 3, NULL, 'a'), (16, 8, 1, 'c');
SELECT u.name, x.id, x.amount FROM u, LATERAL (SELECT * FROM o WHERE o.uid = u.id ORDER BY amount DESC LIMIT 2) x ORDER BY u.id, x.id;
-- Ann 11 70
-- Ann 12 60
-- Bob 13 5
-- Bob 14 9
-- Cid 15 -
SELECT u.name, x.id FROM u LEFT JOIN LATERAL (SELECT * FROM o WHERE o.uid = u.id ORDER BY id LIMIT 1) AS x ON true ORDER BY u.id;
-- Ann 10
-- Bob 13
-- Cid 15
-- Dot -
SELECT u.name, x.id FROM u LEFT JOIN LATERAL (SELECT * FROM o WHERE o.uid = u.id) AS x ON x.amount > 55 ORDER BY u.id, x.id;
-- Ann 11
-- Ann 12
-- Bob -
-- Cid -
-- Dot -
SELECT u.name, x.s FROM u CROSS JOIN LATERAL (SELECT sum(amount) AS s FROM o WHERE uid = u.id) x ORDER BY name;
-- Ann 180
-- Bob 14
-- Cid -
-- Dot -
SELECT u.name, s, t FROM u, LATERAL (SELECT sum(amount) AS s FROM o WHERE uid = u.id) x, LATERAL (SELECT s + 1 AS t) y ORDER BY name;
-- Ann 180 181
-- Bob 14 15
-- Cid - -
-- Dot - -
SELECT name, i FROM u, generate_series(1, n) AS i ORDER BY name, i;
-- Ann 1
-- Ann 2
-- Ann 3
-- Cid 1
SELECT name, i FROM u LEFT JOIN generate_series(1, n) AS i ON i <> 2 ORDER BY name, i;
-- Ann 1
-- Ann 3
-- Bob -
-- Cid 1
-- Dot -
SELECT name, i, j FROM u JOIN generate_series(1, u.n) i ON true JOIN LATERAL generate_series(i, u.n) j ON j > i ORDER BY name, i, j;
-- Ann 1 2
-- Ann 1 3
-- Ann 2 3
SELECT i FROM generate_series((SELECT max(n) FROM u), 5) AS i ORDER BY i;
-- 3
-- 4
-- 5
SELECT i FROM generate_series(1, NULL) AS i;
SELECT u.id, o.id, x.v FROM u JOIN o ON o.uid = u.id, LATERAL (SELECT u.n * o.amount AS v) x WHERE x.v > 5 ORDER BY 2;
-- 1 10 150
-- 1 11 210
-- 1 12 180
SELECT u.id, o.id, x.v FROM u, o JOIN LATERAL (SELECT u.n + o.amount AS v) x ON true WHERE o.uid = u.id ORDER BY 2;
-- 1 10 53
-- 1 11 73
-- 1 12 63
-- 2 13 5
-- 2 14 9
-- 3 15 -
SELECT u.id, o.id, x.v FROM u, o LEFT JOIN LATERAL (SELECT u.n + o.amount AS v WHERE o.kind = 'a') x ON v > 52 WHERE o.uid = u.id ORDER BY 2;
-- 1 10 53
-- 1 11 -
-- 1 12 63
-- 2 13 -
-- 2 14 -
-- 3 15 -
SELECT u.id, o.id, x.v FROM u, (o JOIN LATERAL (SELECT u.n + o.amount AS v) x ON true) WHERE o.uid = u.id ORDER BY 2;
-- 1 10 53
-- 1 11 73
-- 1 12 63
-- 2 13 5
-- 2 14 9
-- 3 15 -
SELECT name, (SELECT string_agg(x.k, '') FROM LATERAL (SELECT DISTINCT kind AS k FROM o WHERE o.uid = u.id ORDER BY k) x) FROM u ORDER BY name;
-- Ann ab
-- Bob b
-- Cid a
-- Dot -
SELECT name FROM u WHERE EXISTS (SELECT 1 FROM o, LATERAL (SELECT o.amount + u.id AS z) q WHERE o.uid = u.id AND z > 60) ORDER BY name;
-- Ann
SELECT u.id, c FROM u, LATERAL (SELECT count(*) AS c FROM o WHERE o.uid = u.id UNION ALL SELECT u.id * 100) x ORDER BY 1, 2;
-- 1 3
-- 1 100
-- 2 2
-- 2 200
-- 3 1
-- 3 300
-- 4 0
-- 4 400
SELECT u.id, x.id, y.m FROM u, LATERAL (SELECT o.id, o.amount FROM o WHERE o.uid = u.id) x, LATERAL (SELECT max(p.amount) AS m FROM o p WHERE p.uid = u.id AND p.amount < x.amount) y ORDER BY 1, 2;
-- 1 10 -
-- 1 11 60
-- 1 12 50
-- 2 13 -
-- 2 14 5
-- 3 15 -
SELECT u.id FROM u, (SELECT u.id) x;
-- ERROR 42P01
SELECT u.id FROM u RIGHT JOIN LATERAL (SELECT u.id AS j) x ON true;
-- ERROR 42P10
SELECT u.id FROM u, LATERAL u;
-- ERROR 42601
SELECT i FROM generate_series(1, 5, 0) AS i;
-- ERROR 22023
SELECT i FROM generate_series(1, 'x') AS i;
-- ERROR 22P02
SELECT DISTINCT ON (uid) uid, id, amount FROM o ORDER BY uid, amount DESC, id;
-- 1 11 70
-- 2 14 9
-- 3 15 -
-- 8 16 1
SELECT DISTINCT ON (uid) id FROM o ORDER BY uid, amount;
-- 10
-- 13
-- 15
-- 16
SELECT DISTINCT ON (kind, uid) kind, id FROM o ORDER BY uid, kind, id DESC;
-- a 12
-- b 11
-- b 14
-- a 15
-- c 16
SELECT DISTINCT ON (kind) kind FROM o;
-- a
-- b
-- c
SELECT DISTINCT ON (1) kind, max(amount) FROM o GROUP BY kind, uid ORDER BY kind, max(amount);
-- a 60
-- b 9
-- c 1
SELECT DISTINCT ON (amount / 10) amount FROM o WHERE amount > 1 ORDER BY amount / 10, amount DESC LIMIT 2;
-- 9
-- 50
SELECT count(*) FROM (SELECT DISTINCT ON (uid) id, amount FROM o ORDER BY uid, id) x WHERE amount > 6;
-- 1
SELECT DISTINCT ON (uid) uid FROM o UNION ALL SELECT 99 ORDER BY 1;
-- 1
-- 2
-- 3
-- 8
-- 99
SELECT DISTINCT ON (uid) id FROM o ORDER BY id;
-- ERROR 42P10
SELECT DISTINCT ON (uid, kind) id FROM o ORDER BY uid, id, kind;
-- ERROR 42P10
SELECT DISTINCT ON (uid) uid, row_number() OVER (ORDER BY id) FROM o ORDER BY uid, id;
-- 1 1
-- 2 4
-- 3 6
-- 8 7
SELECT u.id, x.j FROM u LEFT JOIN LATERAL (SELECT u.id AS j WHERE u.n > 0) x ON true ORDER BY 1;
-- 1 1
-- 2 -
-- 3 3
-- 4 -
SELECT id FROM u WHERE id IN (SELECT id) ORDER BY id;
-- 1
-- 2
-- 3
-- 4
SELECT id, (SELECT n) AS x, (SELECT u.id WHERE n > 1) AS y FROM u ORDER BY id;
-- 1 3 1
-- 2 0 -
-- 3 1 -
-- 4 - -
SELECT kind, max(amount) FROM o GROUP BY kind, max;
-- ERROR 42803
SELECT kind, max(amount) FROM o GROUP BY 1, 2;
-- ERROR 42803
