-- Computed strings are TEXT, whereas string literals take their type from the context.

SELECT '[]'::jsonb || '1', '[]'::jsonb || '1'::text, '[]'::jsonb || lower('1');
-- [1] []1 []1
SELECT ARRAY['a'] || '{b}', ARRAY['a'] || '{b}'::text, ARRAY['a'] || upper('{b}');
-- {a,b} {a,"{b}"} {a,"{B}"}
SELECT 1 = '1'::text;
-- ERROR 42883
SELECT 1 + ('1' || '2');
-- ERROR 42883
SELECT 'a'::char(2) = 'a ', 'a'::char(2) = 'a '::text;
-- t f
CREATE TABLE account (id INTEGER PRIMARY KEY, email TEXT, realm TEXT);
INSERT INTO account VALUES ('1'::text);
-- ERROR 42804
CREATE UNIQUE INDEX ON account (lower(email), coalesce(realm, ''::text));
INSERT INTO account VALUES (1, 'Ann');
INSERT INTO account VALUES (2, 'ANN'), (3, 'Bo') ON CONFLICT (coalesce(realm, ''), lower(email)) DO UPDATE SET email = excluded.email;
INSERT INTO account VALUES (4, 'bo') ON CONFLICT (lower(email)) DO NOTHING;
-- ERROR 42P10
SELECT id, email FROM account;
-- 1 ANN
-- 3 Bo
SELECT coalesce(realm, 'x'), email || 'y'::text FROM account GROUP BY coalesce(realm, 'x'::text), email || 'y';
-- x ANNy
-- x Boy
SELECT ARRAY['a'] || CASE WHEN id = 1 THEN '{b}' ELSE 'c' END FROM account;
-- {a,"{b}"}
-- {a,c}
SELECT 'a'::char(3) IN ('b', 'a '), 'a'::char(3) IN ('b', 'a '::text);
-- t t
SELECT coalesce(id, email) FROM account;
-- ERROR 42804
VALUES (1), ('a'::text);
-- ERROR 42804
SELECT id AS a, email AS a FROM account ORDER BY a;
-- ERROR 42702
SELECT (3000000000 - 1000000000) * 2, 1 << 33, 1::bigint << 65, 1::smallint << 15, -8 >> 33, ~ 1 + 2;
-- 4000000000 2 2 -32768 -4 -4
