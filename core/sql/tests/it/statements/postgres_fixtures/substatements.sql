-- Writing CTEs and locking subqueries.

create table job (id int primary key, state text, n int);
create table log (id int primary key, job int references job, note text);
insert into job values (1, 'new', 10), (2, 'new', 20), (3, 'new', 30), (4, 'done', null);
with u as (update job set n = n + 1 where id < 3 returning id, n) select u.n, job.n, (select count(*) from u) from u join job using (id);
-- 11 10 2
-- 21 20 2
with u as (update job set n = n + 1 returning id) select 1 from u limit 0;
with u as (update job set n = n + 1) select sum(n) from job;
-- 65
table job;
-- 1 new 13
-- 2 new 23
-- 3 new 32
-- 4 done -
with c as (insert into log values (1, 5, 'child first') returning job) insert into job select job, 'new', 0 from c returning *;
-- 5 new 0
with c as (insert into log values (2, 99, 'orphan')) update job set n = 0;
-- ERROR 23503
with d as (delete from job where id < 5 returning id) select 1 / (id - 4) from d;
-- ERROR 22012
table job;
-- 1 new 13
-- 2 new 23
-- 3 new 32
-- 4 done -
-- 5 new 0
with p as (delete from job where id = 5 returning id) delete from log where job in (select id from p) returning note;
-- child first
with u as (update job set n = 1 where id = 1 returning id) update job set n = 2 from u where job.id <= 2 returning job.id;
-- 2
with a as (update job set n = 7 where id = 3), b as (update job set n = 8 where id = 3) select 1;
-- 1
with a as (update job set n = 5 where id = 4) update job set n = 6 where id = 4;
table job;
-- 1 new 1
-- 2 new 2
-- 3 new 8
-- 4 done 6
with d as (delete from job where id = 1) insert into job values (1, 'again', 0);
-- ERROR 23505
with d as (delete from job where id = 1 returning *) insert into job select id, 'again', n from d returning *;
-- 1 again 1
with i as (insert into job values (6, 'new', 0) returning id) insert into job select id, 'x', 1 from i on conflict (id) do update set n = 9;
-- ERROR 21000
with i as (insert into job values (1, 'new', 0) on conflict do nothing returning id) select id from i union all select id from job where id = 1;
-- 1
with d as (delete from job) select * from d;
-- ERROR 0A000
select * from (with d as (delete from job returning id) select * from d) s;
-- ERROR 0A000
with recursive d as (insert into job select * from d returning *) select 1;
-- ERROR 42P19
with d as (delete from missing) select 1;
-- ERROR 42P01
begin read only;
with d as (delete from job) select 1;
-- ERROR 25006
rollback;
begin;
insert into job values (7, 'new', 70);
savepoint s;
with d as (delete from job returning id) select 1 / (id - 7) from d;
-- ERROR 22012
rollback to s;
with d as (delete from job where id = 7 returning n) select n, (select count(*) from job) from d;
-- 70 5
select count(*) from job;
-- 4
commit;
update job set state = 'run' where id = (select id from job where state = 'new' order by id limit 1 for update skip locked) returning id;
-- 2
with l as materialized (select id from job where state = 'new' order by id for update), u as (update job set state = 'run' from l where l.id = job.id returning job.id) insert into log select id, id, 'ran' from u returning *;
-- 3 3 ran
with unused as (select 1 / (id - id) from job for update) select 1;
-- 1
select m from (select n + 1 as m from job) s order by m limit 2 offset 1 for update of s;
-- 3
-- 7
select count(*) from job for update;
-- ERROR 0A000
select id from job order by id limit (select count(*) + 1 from log);
-- 1
-- 2
insert into log values (9, 1, 'kept');
with d as (delete from job where id = 1 returning *) insert into job select * from d returning id;
-- 1
