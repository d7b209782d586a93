-- Loads four full-size TPC-C warehouses, 2.1 million rows, under all ten foreign keys.
-- Every string is computed from its row, so that rows share no memory. See docs/benchmarks.md.
create table item (i_id int primary key, i_im_id int, i_name text, i_price numeric(5, 2), i_data text)
  shard by reference;
create table warehouse (w_id int primary key, w_name text, w_tax numeric(4, 4), w_ytd numeric(12, 2),
  w_street_1 text, w_street_2 text, w_city text, w_state text, w_zip text);
create table district (d_w_id int references warehouse, d_id int, d_name text, d_tax numeric(4, 4),
  d_ytd numeric(12, 2), d_next_o_id int, d_street_1 text, d_street_2 text, d_city text, d_state text, d_zip text,
  primary key (d_w_id, d_id));
create table stock (s_w_id int references warehouse, s_i_id int references item, s_quantity int, s_ytd int,
  s_order_cnt int, s_remote_cnt int, s_data text, s_dist_01 text, s_dist_02 text, s_dist_03 text, s_dist_04 text,
  s_dist_05 text, s_dist_06 text, s_dist_07 text, s_dist_08 text, s_dist_09 text, s_dist_10 text,
  primary key (s_w_id, s_i_id));
create table customer (c_w_id int, c_d_id int, c_id int, c_first text, c_middle text, c_last text, c_credit text,
  c_credit_lim numeric(12, 2), c_discount numeric(4, 4), c_balance numeric(12, 2), c_ytd_payment numeric(12, 2),
  c_payment_cnt int, c_delivery_cnt int, c_data text, c_since timestamp, c_phone text, c_street_1 text,
  c_street_2 text, c_city text, c_state text, c_zip text,
  primary key (c_w_id, c_d_id, c_id), foreign key (c_w_id, c_d_id) references district);
create table history (h_w_id int, h_d_id int, h_c_w_id int, h_c_d_id int, h_c_id int, h_date timestamp,
  h_amount numeric(6, 2), h_data text,
  foreign key (h_w_id, h_d_id) references district, foreign key (h_c_w_id, h_c_d_id, h_c_id) references customer);
create table orders (o_w_id int, o_d_id int, o_id int, o_c_id int, o_entry_d timestamp, o_carrier_id int,
  o_ol_cnt int, o_all_local int,
  primary key (o_w_id, o_d_id, o_id), foreign key (o_w_id, o_d_id, o_c_id) references customer);
create table new_order (no_w_id int, no_d_id int, no_o_id int,
  primary key (no_w_id, no_d_id, no_o_id), foreign key (no_w_id, no_d_id, no_o_id) references orders);
create table order_line (ol_w_id int, ol_d_id int, ol_o_id int, ol_number int, ol_i_id int, ol_supply_w_id int,
  ol_delivery_d timestamp, ol_quantity int, ol_amount numeric(6, 2), ol_dist_info text,
  primary key (ol_w_id, ol_d_id, ol_o_id, ol_number),
  foreign key (ol_w_id, ol_d_id, ol_o_id) references orders, foreign key (ol_supply_w_id, ol_i_id) references stock);
create index customer_by_name on customer (c_w_id, c_d_id, c_last, c_first);
create index orders_by_customer on orders (o_w_id, o_d_id, o_c_id, o_id);

insert into item select i, i % 10000, 'name of item ' || i, i % 100 + 1, repeat('i', 32) || i
  from generate_series(1, 100000) i;
insert into warehouse select w, 'w' || w, 0.1, 300000 from generate_series(1, 4) w;
insert into district select w_id, d, 'd' || d, 0.1, 30000, 3001 from warehouse, generate_series(1, 10) d;

-- The two largest tables are loaded by warehouse, so that each statement fits the default memory limit.
create view supplies as select w_id, i, 10 + i % 91 as quantity, 0 as ytd, 0 as order_cnt, 0 as remote_cnt,
    s || ' and its brand' as data, s || 'a' as a, s || 'b' as b, s || 'c' as c, s || 'd' as d, s || 'e' as e,
    s || 'f' as f, s || 'g' as g, s || 'h' as h, s || 'i' as k, s || 'j' as l
  from warehouse, (select i, repeat('s', 18) || i as s from generate_series(1, 100000) i) items;
insert into stock select * from supplies where w_id = 1;
insert into stock select * from supplies where w_id = 2;
insert into stock select * from supplies where w_id = 3;
insert into stock select * from supplies where w_id = 4;

insert into customer select d_w_id, d_id, c, 'first ' || c, 'O' || c % 2, 'last ' || c % 1000, 'G' || c % 2,
    50000, 0.1, -10, 10, 1, 0, repeat('c', 396) || c, timestamp '2024-01-01', '555000000000' || c,
    'street one ' || c, 'street two ' || c, 'city named ' || c, 'S' || c % 10, c || '11111'
  from district, generate_series(1, 3000) c;
insert into history select c_w_id, c_d_id, c_w_id, c_d_id, c_id, c_since, 10, 'first payment ' || c_id from customer;
insert into orders select d_w_id, d_id, o, o * 7 % 3000 + 1, timestamp '2024-01-01', o % 10 + 1, 10, 1
  from district, generate_series(1, 3000) o;
insert into new_order select o_w_id, o_d_id, o_id from orders where o_id > 2100;

create view lines as select o_w_id, o_d_id, o_id, n, uniform((o_id * 10 + o_d_id) * 10 + n, 1, 100000) as item,
    o_w_id as supplier, o_entry_d, 5 as quantity, 12.5 as amount, repeat('l', 20) || o_id as info
  from orders, generate_series(1, 10) n;
insert into order_line select * from lines where o_w_id = 1;
insert into order_line select * from lines where o_w_id = 2;
insert into order_line select * from lines where o_w_id = 3;
insert into order_line select * from lines where o_w_id = 4;
