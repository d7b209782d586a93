-- The schema of the differential test. `differential.rs` pins its design.
create table plans (id int primary key, price int);
create table jobs (id int primary key, state text, user_id bigint);
create table users (id bigint primary key, email text not null unique, plan int, name text);
create table orders (
    user_id bigint not null references users on delete cascade,
    id int not null,
    product_id int,
    total int,
    primary key (user_id, id)
);
create table tickets (id int primary key, user_id bigint not null references users, code text);
create table replies (id int primary key, ticket_id int not null references tickets, body text);
create table products (id int primary key, price int, plan int references plans);
create table stock (warehouse int, product_id int, units int, primary key (warehouse, product_id));
create table sessions (token uuid primary key, user_id bigint);
create table tags (name varchar(20) primary key, uses int);
create table days (day date primary key, visits int);
create table rates (amount numeric(10, 2) primary key, uses int);
create table ticks (at timestamptz primary key, uses int);
create table codes (code char(4) primary key, uses int);
create table visits (user_id bigint, page text);
create view large_orders as select * from orders where total > 100;
create view user_orders as
    select u.id as user_id, u.name, o.total from users u join orders o on o.user_id = u.id;
create view order_totals as select user_id, sum(total) as total from orders group by user_id;
create view latest_orders as select * from orders order by id desc limit 5;
