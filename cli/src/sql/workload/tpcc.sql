-- The TPC-C tables (clause 1.3) with 1 % of the items, customers and orders. Values are
-- deterministic and addresses are empty. tpcc.rs substitutes the colon-prefixed placeholders.
create table warehouse (w_id int primary key, w_name text, w_tax numeric(4, 4), w_ytd numeric(12, 2),
  w_street_1 text, w_street_2 text, w_city text, w_state text, w_zip text)
  shard by range (w_id) at (:bounds);
create table district (d_w_id int, d_id int, d_name text, d_tax numeric(4, 4), d_ytd numeric(12, 2), d_next_o_id int,
  d_street_1 text, d_street_2 text, d_city text, d_state text, d_zip text, primary key (d_w_id, d_id))
  shard by (d_w_id) colocate with warehouse;
create table customer (c_w_id int, c_d_id int, c_id int, c_first text, c_middle text, c_last text, c_credit text,
  c_credit_lim numeric(12, 2), c_discount numeric(4, 4), c_balance numeric(12, 2), c_ytd_payment numeric(12, 2),
  c_payment_cnt int, c_delivery_cnt int, c_data text, c_since timestamptz, c_phone text,
  c_street_1 text, c_street_2 text, c_city text, c_state text, c_zip text, primary key (c_w_id, c_d_id, c_id))
  shard by (c_w_id) colocate with warehouse;
create table history (h_w_id int, h_d_id int, h_c_w_id int, h_c_d_id int, h_c_id int, h_date timestamptz,
  h_amount numeric(6, 2), h_data text)
  shard by (h_w_id) colocate with warehouse;
create table orders (o_w_id int, o_d_id int, o_id int, o_c_id int, o_entry_d timestamptz, o_carrier_id int, o_ol_cnt int,
  o_all_local int, primary key (o_w_id, o_d_id, o_id))
  shard by (o_w_id) colocate with warehouse;
create table new_order (no_w_id int, no_d_id int, no_o_id int, primary key (no_w_id, no_d_id, no_o_id))
  shard by (no_w_id) colocate with warehouse;
create table order_line (ol_w_id int, ol_d_id int, ol_o_id int, ol_number int, ol_i_id int, ol_supply_w_id int,
  ol_delivery_d timestamptz, ol_quantity int, ol_amount numeric(6, 2), ol_dist_info text,
  primary key (ol_w_id, ol_d_id, ol_o_id, ol_number))
  shard by (ol_w_id) colocate with warehouse;
create table stock (s_w_id int, s_i_id int, s_quantity int, s_ytd int, s_order_cnt int, s_remote_cnt int, s_data text,
  s_dist_01 text, s_dist_02 text, s_dist_03 text, s_dist_04 text, s_dist_05 text,
  s_dist_06 text, s_dist_07 text, s_dist_08 text, s_dist_09 text, s_dist_10 text, primary key (s_w_id, s_i_id))
  shard by (s_w_id) colocate with warehouse;
create table item (i_id int primary key, i_im_id int, i_name text, i_price numeric(5, 2), i_data text)
  shard by reference;
create index customer_by_name on customer (c_w_id, c_d_id, c_last);
create index orders_by_customer on orders (o_w_id, o_d_id, o_c_id);
insert into item select i, i, 'item ' || i, 1 + i * 37 % 9900 / 100.0, 'data' from generate_series(1, 1000) as i;
insert into warehouse select w, 'w' || w, w * 7 % 20 / 100.0, 3000 from generate_series(1, :warehouses) as w;
insert into stock select w_id, i_id, 10 + (i_id * 31 + w_id) % 91, 0, 0, 0, 'data',
  'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j' from warehouse, item;
insert into district select w_id, d, 'd' || d, d / 100.0, 300, 31 from warehouse, generate_series(1, 10) as d;
insert into customer select d_w_id, d_id, c, 'first ' || c, 'OE', 'last ' || c % 10, case c % 10 when 3 then 'BC' else 'GC' end,
  50000, c / 100.0, -10, 10, 1, 0, 'data', timestamptz '2024-01-01' from district, generate_series(1, 30) as c;
insert into history select c_w_id, c_d_id, c_w_id, c_d_id, c_id, c_since, 10, 'data' from customer;
insert into orders select c_w_id, c_d_id, c_id, c_id * 7 % 30 + 1, c_since, case when c_id <= 21 then c_d_id end,
  5 + (c_id + c_d_id) % 11, 1 from customer;
insert into new_order select o_w_id, o_d_id, o_id from orders where o_carrier_id is null;
insert into order_line select o_w_id, o_d_id, o_id, n, (o_id * 131 + o_d_id * 17 + n * 53) % 1000 + 1, o_w_id,
  case when o_id <= 21 then o_entry_d end, 5, case when o_id <= 21 then 0 else n * 12.5 end, 'a'
  from orders join generate_series(1, 15) as n on n <= o_ol_cnt;
