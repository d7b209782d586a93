-- Partial indexes.

create table u (id int primary key, extra int, mail text, gone int, n int);
insert into u values (1, 0, 'a', null, 1), (2, 0, 'a', 1, 1), (3, 0, 'a', 2, 1);
create unique index old on u (mail) where gone > 0;
-- ERROR 23505
create index fails on u (mail) where 1 / extra > 0;
-- ERROR 22012
create index asks on u (mail) where id in (select 1);
-- ERROR 0A000
create index counts on u (mail) where id;
-- ERROR 42804
create unique index live on u (mail) where gone is null;
create index divides on u (mail) where 1 / n > 0;
insert into u values (4, 0, 'z', 1, 0);
-- ERROR 22012
insert into u values (4, 0, 'a', null, 1);
-- ERROR 23505
update u set gone = null where id = 2;
-- ERROR 23505
insert into u values (4, 0, 'a', null, 1) on conflict (mail) do nothing;
-- ERROR 42P10
insert into u values (4, 0, 'a', null, 1), (5, 0, 'a', 5, 1) on conflict (mail) where gone is null do update set n = 7 returning id, n;
-- 1 7
-- 5 1
create table child (mail text references u (mail));
-- ERROR 42830
alter table u drop column extra;
insert into u values (6, 'a', null, 1);
-- ERROR 23505
update u set gone = 9 where id = 1;
update u set gone = null where id = 2 returning id;
-- 2
alter table u drop column gone;
insert into u values (6, 'a', 1);
select * from u order by id;
-- 1 a 7
-- 2 a 1
-- 3 a 1
-- 5 a 1
-- 6 a 1
