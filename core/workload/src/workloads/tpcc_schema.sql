create table if not exists warehouse (w_id int primary key, w_name text, w_tax numeric(4, 4), w_ytd numeric(12, 2),
  w_street_1 text, w_street_2 text, w_city text, w_state text, w_zip text)
  shard by range (w_id) at (:bounds);
create table if not exists district (d_w_id int, d_id int, d_name text, d_tax numeric(4, 4), d_ytd numeric(12, 2), d_next_o_id int,
  d_street_1 text, d_street_2 text, d_city text, d_state text, d_zip text, primary key (d_w_id, d_id))
  shard by (d_w_id) colocate with warehouse;
create table if not exists customer (c_w_id int, c_d_id int, c_id int, c_first text, c_middle text, c_last text, c_credit text,
  c_credit_lim numeric(12, 2), c_discount numeric(4, 4), c_balance numeric(12, 2), c_ytd_payment numeric(12, 2),
  c_payment_cnt int, c_delivery_cnt int, c_data text, c_since timestamptz, c_phone text,
  c_street_1 text, c_street_2 text, c_city text, c_state text, c_zip text, primary key (c_w_id, c_d_id, c_id))
  shard by (c_w_id) colocate with warehouse;
create table if not exists history (h_w_id int, h_d_id int, h_c_w_id int, h_c_d_id int, h_c_id int, h_date timestamptz,
  h_amount numeric(6, 2), h_data text, h_id bigint, primary key (h_w_id, h_id))
  shard by (h_w_id) colocate with warehouse;
create table if not exists orders (o_w_id int, o_d_id int, o_id int, o_c_id int, o_entry_d timestamptz, o_carrier_id int, o_ol_cnt int,
  o_all_local int, primary key (o_w_id, o_d_id, o_id))
  shard by (o_w_id) colocate with warehouse;
create table if not exists new_order (no_w_id int, no_d_id int, no_o_id int, primary key (no_w_id, no_d_id, no_o_id))
  shard by (no_w_id) colocate with warehouse;
create table if not exists order_line (ol_w_id int, ol_d_id int, ol_o_id int, ol_number int, ol_i_id int, ol_supply_w_id int,
  ol_delivery_d timestamptz, ol_quantity int, ol_amount numeric(6, 2), ol_dist_info text,
  primary key (ol_w_id, ol_d_id, ol_o_id, ol_number))
  shard by (ol_w_id) colocate with warehouse;
create table if not exists stock (s_w_id int, s_i_id int, s_quantity int, s_ytd int, s_order_cnt int, s_remote_cnt int, s_data text,
  s_dist_01 text, s_dist_02 text, s_dist_03 text, s_dist_04 text, s_dist_05 text,
  s_dist_06 text, s_dist_07 text, s_dist_08 text, s_dist_09 text, s_dist_10 text, primary key (s_w_id, s_i_id))
  shard by (s_w_id) colocate with warehouse;
create table if not exists item (i_id int primary key, i_im_id int, i_name text, i_price numeric(5, 2), i_data text)
  shard by reference;
create index if not exists customer_by_name on customer (c_w_id, c_d_id, c_last);
create index if not exists orders_by_customer on orders (o_w_id, o_d_id, o_c_id);
create index if not exists orders_by_number on orders (o_w_id, o_id);
create index if not exists order_line_by_number on order_line (ol_w_id, ol_o_id);
