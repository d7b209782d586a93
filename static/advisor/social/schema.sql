-- An invented social network that declares no foreign keys.
create table users (id bigserial primary key, handle text not null unique, bio text);
create table follows (user_id bigint, followee_id bigint, primary key (user_id, followee_id));
create index follows_by_followee on follows (followee_id);
create table posts (
  id bigserial primary key,
  user_id bigint not null,
  body text not null,
  created_at timestamptz not null default now()
);
create index posts_by_user on posts (user_id, created_at);
create table likes (post_id bigint, user_id bigint, primary key (post_id, user_id));
