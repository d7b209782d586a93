-- PREPARE, EXECUTE and DEALLOCATE.

CREATE TYPE mood AS ENUM ('sad', 'fine');
CREATE TABLE t (id bigint PRIMARY KEY, name varchar(5), price numeric(6, 2), day date, m mood);
PREPARE put AS INSERT INTO t VALUES ($1, $2, $3, $4, $5) ON CONFLICT (id) DO UPDATE SET name = $2 RETURNING *;
EXECUTE put(1, 'b', 1.005, '2024-02-29', 'fine');
-- 1 b 1.01 2024-02-29 fine
EXECUTE put('2', 'a', NULL, NULL, NULL);
-- 2 a - - -
EXECUTE put(3, 'too long', 1, NULL, NULL);
-- ERROR 22001
EXECUTE put(3, 'a', 1, NULL, 'glad');
-- ERROR 22P02
EXECUTE put(true, 'a', 1, NULL, NULL);
-- ERROR 42804
EXECUTE put(1);
-- ERROR 42601
PREPARE put AS SELECT 1;
-- ERROR 42P05
PREPARE page (int) AS SELECT name FROM t ORDER BY $1, id LIMIT $2 OFFSET $3;
EXECUTE page(1, 1, 0);
-- b
EXECUTE page(1, NULL, 1);
-- a
PREPARE optional AS SELECT id FROM t WHERE ($1::mood IS NULL OR m > $1) AND name LIKE $2 || '%' AND $3;
EXECUTE optional(NULL, '', true);
-- 1
-- 2
EXECUTE optional('sad', 'b', 'yes');
-- 1
PREPARE wide (bigint, numeric) AS SELECT $1 * 2000000000, $2 / 2;
EXECUTE wide(2, 1);
-- 4000000000 0.50000000000000000000
PREPARE rounded AS SELECT id FROM t WHERE id = $1;
EXECUTE rounded(1.6);
-- 2
EXECUTE rounded('x');
-- ERROR 22P02
PREPARE among AS SELECT id, coalesce(m, $2) FROM t WHERE id = ANY ($1);
EXECUTE among('{2,7}', 'sad');
-- 2 sad
PREPARE bump AS WITH u AS (UPDATE t SET price = $1 WHERE id = $2 RETURNING price) SELECT price + $3 FROM u;
EXECUTE bump(2, 2, 0.5);
-- 2.50
PREPARE everything AS SELECT * FROM t;
ALTER TABLE t ADD COLUMN extra int;
EXECUTE everything;
-- ERROR 0A000
EXECUTE rounded(1);
-- 1
PREPARE broken AS SELECT missing FROM t;
-- ERROR 42703
SELECT $1;
-- ERROR 42P02
DEALLOCATE rounded;
EXECUTE rounded(1);
-- ERROR 26000
DEALLOCATE ALL;
DEALLOCATE put;
-- ERROR 26000
