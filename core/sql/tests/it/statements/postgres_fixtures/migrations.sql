-- The DDL that migrations and dumps send.

create unlogged table "public"."account" (id int primary key, email text, age text, score int default 1 + 2 check (score > 0), twice int generated always as (score * 2) stored unique) with (fillfactor = 90);
insert into account values (1, 'Ann@x', '30');
insert into account values (2, null, '41', 5, default);
insert into account values (3, null, '1', 6, 12);
-- ERROR 428C9
update account set score = 3 where id = 2;
-- ERROR 23505
update account set score = 4 where id = 2 returning twice;
-- 8
create unique index concurrently by_email on account using btree (lower(email) text_pattern_ops desc nulls last);
update account set email = 'ANN@x' where id = 2;
-- ERROR 23505
insert into account values (3, 'ann@X', '2', 9) on conflict do nothing;
create index on account using brin (age);
alter table account alter email set not null;
-- ERROR 23502
alter table account alter age type int;
-- ERROR 42804
alter table account alter age type int using age::int + 1;
alter table account add note text, drop constraint missing;
-- ERROR 42704
alter table account add column if not exists age int, drop column if exists note, drop constraint account_score_check;
alter table account rename age to years;
alter table account rename to customer;
alter index by_email rename to by_address;
drop index by_address, account_age_idx;
insert into customer (id, email, years, score) values (3, 'ann@x', 5, -1);
table customer;
-- 1 Ann@x 31 3 6
-- 2 - 42 4 8
-- 3 ann@x 5 -1 -2
drop index account_twice_key;
-- ERROR 2BP01
create table twin (like customer including all, extra int);
insert into twin (id) values (1) returning *;
-- 1 - - 3 6 -
insert into twin (id) values (2);
-- ERROR 23505
select id, years into temp adult from customer where years > 18;
table adult;
-- 1 31
-- 2 42
create table blank (a) as select id, years from customer with no data;
select count(a) from blank;
-- 0
create table broken as select 1 / (id - 1) as x from customer;
-- ERROR 22012
table broken;
-- ERROR 42P01
create view named as select email from customer;
create view nested as table named;
create or replace view named as select id from customer;
-- ERROR 42P16
drop view named;
-- ERROR 2BP01
alter table customer drop email;
-- ERROR 2BP01
alter table customer drop email cascade;
table nested;
-- ERROR 42P01
comment on column public.customer.id is 'key';
comment on table absent is null;
-- ERROR 42P01
vacuum analyze customer;
vacuum (full) twin;
alter table if exists absent add x int;
alter table adult drop id;
table adult;
-- 31
-- 42
