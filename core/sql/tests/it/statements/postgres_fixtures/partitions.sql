-- Declarative partitions.

create table sale (day int, region text, n int) partition by range (day);
insert into sale values (1, 'eu', 1);
-- ERROR 23514
create table early partition of sale for values from (minvalue) to (10);
create table clash partition of sale for values from (9) to (20);
-- ERROR 42P17
create table late partition of sale for values from (10) to (20) partition by list (lower(region));
create table late_eu partition of late for values in ('eu', null);
create table other partition of sale default;
insert into sale values (9, 'us', 1), (10, 'EU', 2), (19, null, 3), (20, 'us', 4), (null, 'us', 5);
insert into sale values (15, 'us', 6);
-- ERROR 23514
table early;
-- 9 us 1
table late_eu;
-- 10 EU 2
-- 19 - 3
table other;
-- - us 5
-- 20 us 4
insert into early values (10, 'eu', 6);
-- ERROR 23514
update early set day = 30;
-- ERROR 23514
update sale set day = 3 where n = 2;
update early set n = early.n * 10 returning n;
-- 10
-- 20
select n from late for update;
-- 3
alter table sale add unique (n);
-- ERROR 0A000
create unique index on early (n);
insert into sale values (1, 'x', 10);
-- ERROR 23505
insert into sale values (99, 'x', 10);
create table next partition of sale for values from (20) to (30);
-- ERROR 23514
delete from other where day is not null;
create table next (like sale including all);
insert into next values (25, 'us', 7);
alter table sale attach partition next for values from (20) to (25);
-- ERROR 23514
alter table sale attach partition next for values from (20) to (30);
alter table sale detach partition late;
insert into late values (50, 'eu', 8);
table late_eu;
-- 19 - 3
-- 50 eu 8
drop table early;
truncate other;
table sale;
-- 25 us 7
alter table sale drop region;
alter table next rename to third;
table third;
-- 25 7
drop table sale;
table third;
-- ERROR 42P01
create table bucket (a int, b text, primary key (a, b)) partition by hash (a, b);
create table even partition of bucket for values with (modulus 2, remainder 0);
create table odd partition of bucket for values with (modulus 3, remainder 1);
-- ERROR 42P17
create table odd partition of bucket for values with (modulus 2, remainder 1);
insert into bucket select i, 'v' || i from generate_series(1, 12) i;
select a from odd;
-- 1
-- 12
-- 3
-- 6
-- 8
-- 9
create table grid (x int, y int) partition by range (x, y);
create table cell partition of grid for values from (1, 5) to (2, maxvalue);
create table rest partition of grid default;
insert into grid values (1, 4), (1, 5), (2, 99), (2, null), (3, 0);
table cell;
-- 1 5
-- 2 99
table rest;
-- 1 4
-- 2 -
-- 3 0
