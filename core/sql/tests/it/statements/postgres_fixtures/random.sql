-- Volatile functions yield a new value for each row, call and statement.

create table v (id int primary key, u uuid, x float8);
insert into v select i, gen_random_uuid(), random() from generate_series(1, 100) i;
insert into v values (101, gen_random_uuid(), random());
insert into v values (102, gen_random_uuid(), random());
select count(distinct u), count(distinct x), min(x) >= 0, max(x) < 1, bool_and(u::text ~ '^.{14}4.{4}[89ab]') from v;
-- 102 102 t t t
update v set x = random();
update v set x = random() where id = 7 returning random() < 1;
-- t
insert into v (id) values (1), (2) on conflict (id) do update set x = random() returning random() < 1;
-- t
-- t
select count(distinct x), count(distinct random()), bool_or(random() = random()), sum(random()) > 9 from v;
-- 102 102 f t
select count(*) between 10 and 90 from v where random() < 0.5;
-- t
select count(*) between 10 and 90 from v a join v b on a.id = b.id and random() < 0.5;
-- t
select max(r) < 0.5 from (select random() r from v) s where r < 0.5;
-- t
select count(distinct (select random())), count(distinct (select random() + 0 * id)) from v;
-- 1 102
with c as (select id, random() r from v) select count(*) from c a join c b using (id, r);
-- 102
select sum(id) > 55, count(*) from (select id from v order by random() limit 10) s;
-- t 10
select count(distinct r) from v join (select random() r) s on id > r;
-- 1
select count(*) from (select floor(random() * 2) from v group by 1) s;
-- 2
select count(*) < 90 from v where id = floor(random() * 100)::int;
-- t
delete from v where random() < 0.5;
select count(*) between 10 and 90 from v;
-- t
