//! Reduced schemas in the style of well-known benchmarks and applications.

use super::{advise, assert_advice, input};
use shardlab_advisor::model::Metrics;

pub(super) const SAAS: &str = "
    create table plans (id bigserial primary key, name text);
    create table accounts (id bigserial primary key, plan_id bigint not null, name text);
    create table users (id bigserial primary key, account_id bigint not null, email text unique);
    create table projects (id bigserial primary key, account_id bigint not null, name text);
    create table tasks (id bigserial primary key, project_id bigint not null, user_id bigint);
    create table comments (id bigserial primary key, task_id bigint not null, body text);
    create table invoices (id bigserial primary key, account_id bigint not null, total int);";
const BY_ACCOUNT: &str = "plans=reference accounts=id projects=account_id invoices=account_id
    tasks=+account_id comments=+account_id";

#[test]
fn a_schema_alone_gives_backfills_and_no_figures() {
    let advisor = advise(input(SAAS, &[]));
    assert_advice(&advisor, BY_ACCOUNT);
    assert_eq!(advisor.ranking.candidates[0].estimated, Metrics::default());
}

#[test]
fn a_saas_is_sharded_by_tenant() {
    let statements = [
        (900, "select * from accounts a join plans p on p.id = a.plan_id where a.id = $1"),
        (200, "select * from users where email = $1"),
        (600, "select * from users where account_id = $1 and id = $2"),
        (900, "select * from projects where account_id = $1"),
        (700, "select * from tasks t, projects p where p.id = project_id and account_id = $1"),
        (400, "select * from tasks where project_id = $1"),
        (200, "update tasks set user_id = $1 where id = $2"),
        (300, "select * from comments c join tasks t on t.id = task_id where t.id = $1"),
        (100, "insert into comments (task_id, body) values ($1, $2)"),
    ];
    let advisor = advise(input(SAAS, &statements));
    assert_advice(&advisor, &format!("{BY_ACCOUNT} users=account_id/email"));
    // Statements count as they are written, although the key could be added to them. The
    // search by email scatters too, until the application reads the lookup table.
    let scatter = advisor.ranking.candidates[0].estimated.scatter_share.unwrap();
    assert!((scatter - 1800.0 / 4300.0).abs() < 1e-9, "{scatter}");
}

#[test]
fn the_tables_of_migration_tools_stay_whole() {
    let schema = format!(
        "{SAAS} create table django_migrations (id bigserial primary key, app text, name text);
        create table knex_migrations_lock (index serial primary key, is_locked int);"
    );
    let statements = [
        (30, "insert into django_migrations (app, name) values ($1, $2)"),
        (1, "select * from django_migrations"),
        (50, "select * from projects where account_id = $1"),
    ];
    let advisor = advise(input(&schema, &statements));
    assert_advice(&advisor, "django_migrations=unsharded knex_migrations_lock=unsharded");
}

#[test]
fn order_items_follow_the_customer() {
    let schema = "
        create table customers (id serial primary key, name text);
        create table orders (id serial primary key, customer_id int not null);
        create table order_items (id serial primary key, order_id int not null, quantity int);";
    let statements = [
        (300, "select * from customers where id = $1"),
        (300, "select * from orders o, order_items where o.id = order_id and customer_id = $1"),
        (100, "insert into orders (customer_id) values ($1)"),
        (100, "insert into order_items (order_id, quantity) values ($1, $2)"),
    ];
    let expected = "customers=id orders=customer_id order_items=+customer_id";
    assert_advice(&advise(input(schema, &statements)), expected);
}

#[test]
fn a_forum_has_two_groups() {
    let schema = "
        create table categories (id serial primary key, name text);
        create table users (id serial primary key, name text, seen_at timestamp);
        create table topics (id serial primary key, category_id int, user_id int, views int);
        create table posts (id serial primary key, topic_id int, user_id int, body text);
        create table notifications (id serial primary key, user_id int, post_id int);";
    let statements = [
        (900, "select * from posts where topic_id = $1"),
        (900, "update topics set views = views + 1 where id = $1"),
        (100, "select * from topics where category_id = $1"),
        (100, "select * from posts where user_id = $1"),
        (800, "select * from notifications where user_id = $1"),
        (800, "update users set seen_at = now() where id = $1"),
    ];
    let expected = "categories=reference users=id notifications=user_id topics=id posts=topic_id";
    assert_advice(&advise(input(schema, &statements)), expected);
}

#[test]
fn reservations_follow_their_flight() {
    let schema = "
        create table country (co_id int primary key, co_name text);
        create table airport (ap_id int primary key, ap_co_id int not null references country);
        create table airline (al_id int primary key, al_co_id int not null references country);
        create table customer (c_id int primary key, c_id_str text unique, c_balance int,
            c_base_ap_id int references airport);
        create table frequent_flyer (ff_c_id int references customer,
            ff_al_id int references airline, primary key (ff_c_id, ff_al_id));
        create table flight (f_id int primary key, f_al_id int not null references airline,
            f_depart_ap_id int not null references airport, f_seats int);
        create table reservation (r_id int, r_c_id int references customer,
            r_f_id int references flight, r_seat int, primary key (r_id, r_c_id, r_f_id));";
    let statements = [
        (550, "select * from flight, airline where f_id = $1 and f_al_id = al_id"),
        (100, "select * from flight, airline where f_depart_ap_id = $1 and f_al_id = al_id"),
        (200, "select * from airport, country where ap_id = $1 and ap_co_id = co_id"),
        (700, "select r_seat from reservation where r_f_id = $1"),
        (200, "insert into reservation values ($1, $2, $3, $4)"),
        (300, "update flight set f_seats = f_seats - 1 where f_id = $1"),
        (400, "update customer set c_balance = $1 where c_id = $2"),
        (100, "select c_id from customer where c_id_str = $1"),
        (200, "select * from frequent_flyer where ff_c_id = $1"),
    ];
    let expected = "country=reference airline=reference flight=f_id
        reservation=r_f_id customer=c_id/c_id_str frequent_flyer=ff_c_id";
    assert_advice(&advise(input(schema, &statements)), expected);
}

#[test]
fn reviews_follow_the_busier_of_two_parents() {
    let schema = "
        create table useracct (u_id int primary key, name text);
        create table item (i_id int primary key, title text);
        create table review (a_id int, u_id int references useracct, i_id int references item);
        create table trust (source_u_id int references useracct,
            target_u_id int references useracct, trust int);";
    let statements = [
        (200, "select * from review r, item i where i.i_id = r.i_id and r.i_id = $1"),
        (100, "select * from review r, useracct u where u.u_id = r.u_id and r.u_id = $1"),
        (100, "select * from trust where source_u_id = $1"),
        (100, "update useracct set name = $1 where u_id = $2"),
        (100, "update item set title = $1 where i_id = $2"),
    ];
    let expected = "useracct=u_id item=i_id review=i_id trust=source_u_id";
    assert_advice(&advise(input(schema, &statements)), expected);
}

#[test]
fn bids_follow_the_seller() {
    let schema = "
        create table region (r_id int primary key, r_name text);
        create table useracct (u_id int primary key, u_r_id int not null references region);
        create table item (i_id int, i_u_id int references useracct, primary key (i_id, i_u_id));
        create table item_bid (ib_id int, ib_i_id int, ib_u_id int,
            ib_buyer_id int not null references useracct, primary key (ib_id, ib_i_id, ib_u_id),
            foreign key (ib_i_id, ib_u_id) references item);";
    let statements = [
        (450, "select * from item, useracct where i_id = $1 and i_u_id = $2 and u_id = i_u_id"),
        (180, "select * from item_bid where ib_i_id = $1 and ib_u_id = $2"),
        (180, "insert into item_bid values ($1, $2, $3, $4)"),
    ];
    let expected = "region=reference useracct=u_id item=i_u_id item_bid=ib_u_id";
    assert_advice(&advise(input(schema, &statements)), expected);
}

#[test]
fn votes_follow_the_voter() {
    let schema = "
        create table contestants (contestant_number int primary key, contestant_name text);
        create table area_code_state (area_code smallint primary key, state text);
        create table votes (vote_id bigint not null, phone_number bigint not null, state text,
            contestant_number int not null references contestants);
        create index on votes (phone_number);";
    let statements = [
        (1000, "select * from contestants where contestant_number = $1"),
        (1000, "select count(*) from votes where phone_number = $1"),
        (1000, "select state from area_code_state where area_code = $1"),
        (1000, "insert into votes values ($1, $2, $3, $4)"),
    ];
    let expected = "votes=phone_number area_code_state=reference";
    assert_advice(&advise(input(schema, &statements)), expected);
}
