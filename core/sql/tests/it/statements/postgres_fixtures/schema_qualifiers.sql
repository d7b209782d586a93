-- Names with a schema, with and without quotes.

CREATE TABLE "public"."t" (id int PRIMARY KEY, n int);
INSERT INTO "public"."t" VALUES (1, 2) RETURNING "public"."t"."id";
-- 1
SELECT "public"."t"."id", public."t".n, "public".t.* FROM "public"."t" WHERE "public"."t"."id" = 1 ORDER BY "public"."t"."n";
-- 1 2 1 2
UPDATE "public"."t" SET n = "public"."t"."n" + 1 WHERE ("public"."t"."id" = 1) RETURNING "public"."t".*;
-- 1 3
SELECT count("public"."t".*) FROM t;
-- 1
SELECT t.id FROM (SELECT "public"."t"."id" FROM "public"."t") AS t;
-- 1
SELECT (SELECT "public"."t"."n" FROM t AS x) FROM t;
-- 3
SELECT "public"."x"."id" FROM t AS x;
-- ERROR 42P01
SELECT public.t.id FROM t AS t;
-- ERROR 42P01
SELECT public.q.id FROM (SELECT 1 AS id) q;
-- ERROR 42P01
SELECT "public"."u"."id" FROM t;
-- ERROR 42P01
SELECT "public"."t"."missing" FROM t;
-- ERROR 42703
DELETE FROM t AS x WHERE public.x.id = 1;
-- ERROR 42P01
SELECT "public".id FROM t AS "public";
-- 1
SELECT "pg_catalog".lower('A' COLLATE "pg_catalog"."C"), 1::"pg_catalog"."int4" FROM "pg_catalog".generate_series(1, 1);
-- a 1
DELETE FROM "public"."t" WHERE "public"."t"."id" IN (SELECT "public"."t"."id" FROM "public"."t") RETURNING n;
-- 3
