-- Lengths, precisions, REAL and casts.

create table items (id int primary key, v varchar(3), c char(3), r real, t timestamp(2));
insert into items values (1, 'äöü  ', 'a', 0.1, '2024-05-01 10:00:00.125'), (2, 'b ', 'b  ', 1234567, null);
insert into items (id, v) values (3, 'four');
-- ERROR 22001
update items set c = 1234 where id = 1;
-- ERROR 22001
insert into items (id, r) values (3, 1e39);
-- ERROR 22003
insert into items (id) values (true);
-- ERROR 42804
select v, c, length(v), length(c), octet_length(c), c || '|', concat(c, '|'), id from items;
-- b  b   2 1 3 b| b  | 2
-- äöü a   3 1 3 a| a  | 1
select id, c = 'a ', c = v, c like 'a', c like 'a__', c ~ ' $', to_json(c) from items;
-- 1 t f f t t "a  "
-- 2 f t f f t "b  "
select min(c), array_agg(c order by c), count(*) from items;
-- a   {"a  ","b  "} 2
with changed as (update items set c = 'a' where id = 1 returning c) select c, c = 'a' from changed;
-- a   t
select r, r::float8, r + r, r * 2, r = 0.1, r = '0.1', r::numeric, pg_typeof(r * 2), t from items;
-- 0.1 0.10000000149011612 0.2 0.20000000298023224 f t 0.1 double precision 2024-05-01 10:00:00.13
-- 1.234567e+06 1234567 2.469134e+06 2469134 f f 1234570 double precision -
select sum(r), avg(r), max(r), pg_typeof(avg(r)) from items;
-- 1.2345671e+06 617283.5500000007 1.234567e+06 double precision
select id from items where r in (0.1, 0.2);
-- 1
select '0123456789'::varchar(3), 'a'::char(2) = 'a '::char(2), 'xyz'::char, char 'xyz';
-- 012 t x xyz
select 'a\000b'::bytea, '\x 0a 0B'::bytea, 'a\\'::bytea;
-- \x610062 \x0a0b \x615c
select 'a\9'::bytea;
-- ERROR 22P02
select '-9223380000000000000'::float8::int8;
-- ERROR 22003
select '-1e30'::float8::int8;
-- ERROR 22003
select int4 '7' + int8('8'), double precision '1.5', text(12), bool 'tr', numeric(3, 1) '1.25';
-- 15 1.5 12 t 1.3
select 'o'::bool;
-- ERROR 22P02
select 1::bigint::bool;
-- ERROR 42846
select length(repeat('n', 80)::name), (-1)::oid, pg_typeof('a'), pg_typeof(1::float(10));
-- 63 4294967295 unknown real
select '10:00:00.5'::time(0), '1.2345 s'::interval(2), '2024-01-01 00:00:00.9+00'::timestamp(0) with time zone;
-- 10:00:01 00:00:01.23 2024-01-01 00:00:01+00
select float4send(r), float8send(r), (t > '2020-01-01') is unknown from items;
-- \x3dcccccd \x3fb99999a0000000 f
-- \x4996b438 \x4132d68700000000 t
