-- An invented multi-tenant help desk.
create table plans (id integer primary key, name text not null, seats integer not null);
create table accounts (
  id bigserial primary key,
  name text not null,
  plan_id integer not null references plans
);
create table agents (
  id bigserial primary key,
  account_id bigint not null references accounts,
  email text not null unique,
  name text not null
);
create table tickets (
  id bigserial primary key,
  account_id bigint not null references accounts,
  agent_id bigint references agents,
  status text not null default 'open',
  subject text not null,
  created_at timestamptz not null default now()
);
create index tickets_by_status on tickets (account_id, status);
create table comments (
  id bigserial primary key,
  ticket_id bigint not null references tickets,
  body text not null,
  created_at timestamptz not null default now()
);
create index comments_by_ticket on comments (ticket_id);
create table audit_events (
  id bigserial primary key,
  account_id bigint not null references accounts,
  action text not null,
  created_at timestamptz not null default now()
);
