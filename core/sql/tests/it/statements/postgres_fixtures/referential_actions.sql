-- Referential actions, deferred and cyclic foreign keys, and TRUNCATE.

create table shelf (k int primary key);
insert into shelf values (12), (11);
create table wrong (k text references shelf);
-- ERROR 42804
create table book (k int references shelf on update restrict);
insert into book values (12);
update shelf set k = k + 1;
-- ERROR 23503
alter table book drop constraint book_k_fkey, add constraint placed foreign key (k) references shelf on update cascade on delete set default;
insert into book values (11);
update shelf set k = k + 1;
table book;
-- 12
-- 13
alter table book alter k set default 12;
delete from shelf where k = 13;
table book;
-- 12
-- 12
delete from shelf;
-- ERROR 23503
truncate shelf;
-- ERROR 0A000
select count(*) from book;
-- 2
begin;
truncate shelf, book;
select count(*) from shelf;
-- 0
rollback;
select count(*) from book;
-- 2
truncate shelf cascade;
select count(*) from book;
-- 0
alter table shelf drop constraint shelf_pkey;
-- ERROR 2BP01
drop table shelf;
-- ERROR 2BP01
drop table if exists nothing, shelf cascade;
insert into book values (99);
create table team (id int, lead int);
create table member (id int, team int);
insert into team values (1, 5);
insert into member values (5, 1), (6, 2);
alter table only public.team add constraint team_pk primary key (id);
alter table member add primary key (id);
alter table team add foreign key (lead) references member deferrable initially deferred;
alter table member add foreign key (team) references team;
-- ERROR 23503
alter table member add foreign key (team) references team not valid;
alter table member validate constraint member_team_fkey;
-- ERROR 23503
insert into team values (2, 7);
-- ERROR 23503
begin;
insert into team values (2, 7);
insert into member values (7, 2);
commit;
alter table member validate constraint member_team_fkey;
begin;
delete from member where id = 7;
commit;
-- ERROR 23503
begin;
insert into team values (3, 8);
delete from team where id = 3;
commit;
table team;
-- 1 5
-- 2 7
table member;
-- 5 1
-- 6 2
-- 7 2
truncate team, member;
drop table team, member;
create table node (id int primary key, up int references node deferrable);
begin;
insert into node values (1, 2);
-- ERROR 23503
rollback;
begin;
set constraints all deferred;
insert into node values (1, 2);
savepoint s;
set constraints all immediate;
-- ERROR 23503
rollback to s;
commit;
-- ERROR 23503
select count(*) from node;
-- 0
