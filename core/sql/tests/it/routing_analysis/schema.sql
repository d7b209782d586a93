create table countries (code int primary key, name text) shard by reference;
create table settings (id int primary key, value int) shard by none;
create table products (id int primary key, price int) shard by ring (id);
create table tenants (id int primary key, name text, country int references countries) shard by {rule};
create table orders (
    tenant int references tenants, id int, product int references products, total int,
    primary key (tenant, id)
) shard by (tenant) colocate with tenants;
create table items (
    tenant int, order_id int, id int, n int, primary key (tenant, order_id, id),
    foreign key (tenant, order_id) references orders on delete cascade
) shard by (tenant) colocate with tenants;

-- Global indexes and unique keys.
create table users (
    tenant int, id int, email text, team int, rank int, nick text, phone text, is_active boolean,
    bio text, note text, primary key (tenant, id)
) shard by (tenant) colocate with tenants;
create unique index on users (email) global;
create index on users (team, rank) include (bio) global;
create index on users (nick) global async;
create index on users (phone) where is_active global;
create table tags (tenant int, name text, slug text, note text) shard by (tenant) colocate with tenants;
create unique index on tags (tenant, lower(name));
create table handles (tenant int, name text, note text) shard by (tenant) colocate with tenants;
create unique index on handles (lower(name));

-- A cascade that stays on its shard, but changes a global index.
create table folders (tenant int, id int, primary key (tenant, id)) shard by (tenant) colocate with tenants;
create table files (
    tenant int, folder int, digest int, foreign key (tenant, folder) references folders on delete cascade
) shard by (tenant) colocate with tenants;
create index on files (digest) global;

-- Other kinds of key.
create table events (day int, kind int) shard by range (day) at (10, 20, 30, 40, 50, 60, 70);
create table pairs (a int, b int, n int) shard by hash (a, b);
create table regional (region int, id int) shard by list (region) in ((1, 2), (3), (4))
    subpartition by hash (id) subpartitions 2;
create table tickets (id serial, product int default 7 references products, n int) shard by hash (id);
create table buckets (n int, note text, bucket int generated always as (n / 2) stored) shard by hash (bucket);
create table sessions (id uuid primary key, n int);
create table words (word varchar(20) primary key, n int);
create table logs (tenant int, day int) partition by range (day) shard by hash (tenant);
create table early_logs partition of logs for values from (0) to (100);
create view big_orders (owner, id) as select tenant, id from orders where total > 5;

insert into countries select i, 'c' || i from generate_series(1, 10) i;
insert into settings select i, i from generate_series(1, 10) i;
insert into products select i, i from generate_series(1, 1000) i;
insert into tenants select i, 't' || i, i % 10 + 1 from generate_series(1, 400) i;
insert into orders select i % 400 + 1, i / 400, i % 1000 + 1, i % 10 from generate_series(0, 1199) i;
insert into items select tenant, id, 1, 1 from orders;
insert into users select i % 400 + 1, i / 400, 'e' || i, i, i, 'n' || i, 'p' || i, true from generate_series(0, 799) i;
insert into tags select i, 'tag', 'tag' from generate_series(1, 400) i;
insert into handles select i, 'h' || i from generate_series(1, 400) i;
insert into folders select i, 1 from generate_series(1, 400) i;
insert into files select i, 1, i + 1000 from generate_series(1, 400) i;
insert into events select i % 80, i from generate_series(1, 800) i;
insert into pairs select i % 20, i / 20, i from generate_series(0, 399) i;
insert into regional select i % 8, i / 8 from generate_series(0, 399) i;
insert into tickets (n) select i from generate_series(1, 400) i;
insert into buckets select i from generate_series(1, 400) i;
insert into sessions select md5(i::text)::uuid, i from generate_series(1, 400) i;
insert into words select 'w' || i, i from generate_series(1, 400) i;
insert into logs select i, i % 100 from generate_series(1, 400) i
