-- CHAR values keep their trailing spaces where different lengths meet.

CREATE TABLE m (id int PRIMARY KEY, c char(3), e char(5), t text);
INSERT INTO m VALUES (1, 'a', 'b', 'a '), (2, 'a', 'a', 'a'), (3, NULL, 'c', 'z');
SELECT concat(x, '|') FROM (SELECT c FROM m UNION ALL SELECT e FROM m) u (x);
-- a    |
-- a  |
-- a  |
-- b    |
-- c    |
-- |
SELECT count(*) FROM (SELECT c FROM m UNION SELECT e FROM m UNION SELECT 'a ') u;
-- 4
SELECT concat(x, '|') FROM (SELECT c FROM m UNION ALL SELECT 'q') u (x);
-- a  |
-- a  |
-- q|
-- |
SELECT concat(coalesce(c, e), '|', coalesce(c, 'q'), '|', CASE WHEN id = 1 THEN c ELSE 'q ' END, '|') FROM m;
-- a  |a  |a  |
-- a  |a  |q |
-- c    |q|q |
SELECT concat(coalesce(c, t), '|', coalesce(t, c), '|', greatest(c, e), '|') FROM m WHERE id = 1;
-- a  |a |b    |
SELECT concat(nullif(c, t), '|', nullif(c, e), '|') FROM m;
-- a|a  |
-- ||
-- ||
SELECT ARRAY[c, e], ARRAY[c, NULL], ROW(c, e, coalesce(c, e)), to_json(coalesce(c, e)) FROM m;
-- {"a  ","a    "} {"a  ",NULL} ("a  ","a    ","a  ") "a  "
-- {"a  ","b    "} {"a  ",NULL} ("a  ","b    ","a  ") "a  "
-- {NULL,"c    "} {NULL,NULL} (,"c    ","c    ") "c    "
SELECT concat(column1, '|') FROM (VALUES ('a'::char(2)), ('b'::char(4)), ('c')) v;
-- a |
-- b   |
-- c|
SELECT length(x), octet_length(x), x || '|', upper(x) || '|', x::text || '|', x = 'a', x = t, x LIKE 'a', x ~ ' $' FROM (SELECT coalesce(c, e), t FROM m) q (x);
-- 1 3 a| A| a| t f f t
-- 1 3 a| A| a| t t f t
-- 1 5 c| C| c| f f f t
SELECT count(DISTINCT x), string_agg(x, ',' ORDER BY x) FROM (SELECT c FROM m UNION ALL SELECT e FROM m) u (x);
-- 3 a,a,a,b,c
SELECT count(*) FROM (SELECT coalesce(c, e) x FROM m) a JOIN (SELECT coalesce(e, c) x FROM m) b USING (x);
-- 3
SELECT id FROM m WHERE c IN (SELECT coalesce(e, c) FROM m);
-- 1
-- 2
SELECT id FROM m WHERE c IN ('a ', 'b') AND c = ANY (ARRAY['a  '::bpchar]) AND c = ANY ('{"a "}');
-- 1
-- 2
CREATE TABLE free (c bpchar PRIMARY KEY, t text);
INSERT INTO free VALUES ('a  ', 'a  '::bpchar), ('b', 'b');
INSERT INTO free VALUES ('a', NULL);
-- ERROR 23505
SELECT concat(c, '|', t, '|') FROM free WHERE c = 'a';
-- a  |a|
