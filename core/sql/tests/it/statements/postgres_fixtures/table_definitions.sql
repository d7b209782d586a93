-- The defaults of attached partitions, and CREATE TABLE AS.

CREATE TABLE l (k int, v int DEFAULT 7, s serial) PARTITION BY LIST (k);
CREATE TABLE created PARTITION OF l FOR VALUES IN (1, 1, 2);
CREATE TABLE overlapping PARTITION OF l FOR VALUES IN (3, 2);
-- ERROR 42P17
CREATE TABLE attached (k int, v int, s int NOT NULL);
ALTER TABLE l ATTACH PARTITION attached FOR VALUES IN (5);
INSERT INTO attached (k, s) VALUES (5, 10);
INSERT INTO attached VALUES (5, DEFAULT, 11);
INSERT INTO attached (k) VALUES (5);
-- ERROR 23502
INSERT INTO l (k, s) VALUES (5, 12);
INSERT INTO created (k, s) VALUES (1, 13);
TABLE l;
-- 1 7 13
-- 5 - 10
-- 5 - 11
-- 5 7 12
ALTER TABLE l RENAME v TO w;
UPDATE attached SET w = DEFAULT;
TABLE attached;
-- 5 - 10
-- 5 - 11
-- 5 - 12
ALTER TABLE l ALTER w SET DEFAULT 8;
INSERT INTO attached (k, s) VALUES (5, 14);
ALTER TABLE l DETACH PARTITION attached;
INSERT INTO attached (k) VALUES (5);
-- ERROR 23502
TABLE attached;
-- 5 - 10
-- 5 - 11
-- 5 - 12
-- 5 8 14
CREATE TABLE failed AS SELECT 1 / (s - 14) x FROM attached;
-- ERROR 22012
TABLE failed;
-- ERROR 42P01
CREATE SEQUENCE numbers;
CREATE TABLE numbered AS SELECT nextval('numbers') n FROM attached;
INSERT INTO numbered VALUES (9);
TABLE numbered;
-- 1
-- 2
-- 3
-- 4
-- 9
CREATE TEMP TABLE scratch AS TABLE numbered;
SELECT count(*) FROM scratch;
-- 5
