//! Sizes the servers that hold the largest tenant of a group.
//!
//! A server bears more than its tenants' own calls, since a call that scatters reaches every
//! server. For example, let one tenant make 40 % of the calls on four shards, and let a fifth of
//! everyone's calls scatter. A server of its own receives its other 32 % and the 20 % that scatter.
//! A shared shard also gets a quarter of the remaining 48 %, and so 64 % in all.
//!
//! The tenant's share of a table's bytes is that of its rows, if statistics show it. Otherwise it
//! is taken to equal its share of the table's calls. Without a log, the reverse is assumed.
//!
//! The parent module defines groups and states, and `traffic` attributes the calls.

use super::cost::CostModel;
use super::metrics::Load;
use super::ranking::TenantLoad;
use super::space::{GroupValue, Key};
use super::traffic::Traffic;
use crate::sizing::LoadShare;

impl CostModel<'_> {
    /// The load of the largest value of `hot_key`, over all tables of that key's group.
    pub(super) fn tenant_load(
        &self,
        state: &[usize],
        hot_key: &Key,
        traffic: &Traffic,
    ) -> TenantLoad {
        let profile = &self.space.profile;
        let busiest = traffic.busiest_value(hot_key.group);
        let logged = busiest.filter(|&(value, _)| traffic.share_of_group(value).is_some());
        let mut own = self.share_by_rows(state, hot_key, traffic, logged.map(|(value, _)| value));

        let scattered = traffic.scattered_share(profile.shards());
        let mut concentrated = own.traffic * (1.0 - scattered);
        let mut calls_elsewhere: f64 = 0.0;
        if let Some((_, calls)) = logged {
            own.traffic = calls.own / traffic.sampled_calls;
            concentrated = calls.concentrated / traffic.sampled_calls;
            calls_elsewhere = calls.elsewhere / traffic.sampled_calls;
        }
        // The sample and the counts of the statements may come from different files.
        let server = LoadShare { traffic: (concentrated + scattered).min(1.0), ..own };
        let mut shard = server.with_rest_spread(profile.options.shards);
        // The log also shows the other large tenants, which may land on the same shard.
        if let Some(calls) = Load::of_calls(traffic).filter(|_| logged.is_some()) {
            shard.traffic = calls.busiest_share(profile.shards());
        }
        let mean_shard_traffic = traffic.shards_per_call / profile.shards();
        TenantLoad { own, calls_elsewhere, server, shard, mean_shard_traffic }
    }

    /// The tenant's share of the bytes, and its share of the calls if those followed the rows.
    /// `logged` is the tenant, if the log shows its calls. A table about which the input shows
    /// nothing is taken to resemble that of `hot_key`, or else the whole group.
    fn share_by_rows(
        &self,
        state: &[usize],
        hot_key: &Key,
        traffic: &Traffic,
        logged: Option<GroupValue>,
    ) -> LoadShare {
        let (space, profile) = (self.space, &self.space.profile);
        let hot_rows = hot_key.distribution.largest_row_share;
        let of_group = logged.and_then(|value| traffic.share_of_group(value));
        let assumed = hot_rows.or(of_group).or(space.hot_value_share(hot_key)).unwrap_or(0.0);
        let mut share = LoadShare::default();
        for table in 0..state.len() {
            let key = self.key(state, table).filter(|key| key.group == hot_key.group);
            let Some(key) = key else { continue };
            let of_table = logged.and_then(|value| traffic.share_of_table(value, table));
            let rows = key.distribution.largest_row_share.or(of_table).unwrap_or(assumed);
            share.data += rows * space.data_shares[table];
            share.traffic += rows * profile.share(profile.usage[table].calls);
        }
        share
    }
}
