-- ALTER TABLE, with indexes, checks, foreign keys and views that reference columns by position.

create table t (id int primary key, a int unique, b int check (b > 0), c text unique, z int, check (a < 100));
create table child (id int primary key, x int, c text references t (c) on delete cascade);
insert into t values (1, 10, 1, 'x', 1), (2, 20, 2, 'y', 2), (3, null, 3, 'z', 3);
insert into child values (1, 1, 'x'), (2, 2, 'y');
alter table t add column d numeric(4, 1) default 2.25;
alter table t add column d int;
-- ERROR 42701
alter table t add e int not null;
-- ERROR 23502
alter table t add e int default 2 check (e >= b);
-- ERROR 23514
alter table t add e int default 3 check (e >= b);
select * from t;
-- 1 10 1 x 1 2.3 3
-- 2 20 2 y 2 2.3 3
-- 3 - 3 z 3 2.3 3
alter table t drop column c;
-- ERROR 2BP01
alter table t drop column a;
alter table child drop x;
insert into t values (4, 0, 'w');
-- ERROR 23514
insert into t values (4, 4, 'w');
-- ERROR 23514
insert into t values (4, 1, 'x');
-- ERROR 23505
insert into t values (4, 1, 'w');
insert into child values (3, 'v');
-- ERROR 23503
insert into child values (3, 'w');
delete from t where c = 'x';
select * from child;
-- 2 y
-- 3 w
create view v as select b from t;
alter table t drop column b;
-- ERROR 2BP01
drop view v;
alter table t drop column b;
alter table t drop column b;
-- ERROR 42703
select * from t;
-- 2 y 2 2.3 3
-- 3 z 3 2.3 3
-- 4 w - 2.3 3
alter table t add u uuid default '{A0EEBC99-9C0B4EF8-BB6D6BB9-BD380A11}';
update t set u = 'a0eebc99' where id = 2;
-- ERROR 22P02
update t set u = '00000000000000000000000000000abc' where id = 2;
select id, u from t where u = 'A0EEBC999C0B4EF8BB6D6BB9BD380A11';
-- 3 a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11
-- 4 a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11
select id, u::text from t where u in ('00000000000000000000000000000ABC');
-- 2 00000000-0000-0000-0000-000000000abc
select id from t order by u desc, id;
-- 3
-- 4
-- 2
