-- An invented online shop.
create table categories (id serial primary key, name text not null);
create table products (
  id bigserial primary key,
  category_id integer not null references categories,
  name text not null,
  price numeric(10, 2) not null
);
create table customers (id bigserial primary key, email text not null unique, name text not null);
create table addresses (
  id bigserial primary key,
  customer_id bigint not null references customers,
  street text not null,
  city text not null
);
create table orders (
  id bigserial primary key,
  customer_id bigint not null references customers,
  address_id bigint not null references addresses,
  placed_at timestamptz not null default now()
);
create index orders_by_customer on orders (customer_id, placed_at);
create table order_items (
  order_id bigint references orders,
  product_id bigint references products,
  quantity integer not null,
  primary key (order_id, product_id)
);
create table payments (
  id bigserial primary key,
  order_id bigint not null references orders,
  amount numeric(10, 2) not null
);
