//! Lets an idle server wait for a new configuration instead of polling for it.
//!
//! Polls are a small part of a busy server's messages, but much of an idle one's. An idle server
//! therefore registers a *watch* with the controller's replicas, and stops polling once a majority
//! has accepted it. Every configuration is committed by a majority too, so some replica knows of
//! both, whichever one leads. That replica wakes the server, which then polls again.
//!
//! For example, n1 watches after epoch 3, and the controller's leader crashes. Its successor
//! commits epoch 4, and sends n1 a wake-up on each tick until a poll shows that n1 has that epoch.
//!
//! Watches are kept in memory, so a restarted replica wakes all servers. Watches also expire, which
//! bounds the delay if no replica that holds one can reach the server.

use super::{Handler, Server, ServerContext};
use crate::configuration::CONTROLLER;
use crate::message::ShardingMessage;
use crate::service::Service;
use alloc::collections::BTreeMap;
use shardlab_base::{Duration, NodeId, Time};

/// A server is idle after this long without a request, a new configuration or a wake-up.
const IDLE_AFTER: Duration = Duration::seconds(10);
/// How long a server relies on a watch, from when it requested it. This is shorter than
/// `IDLE_AFTER`, so a watch that has fired is never relied on again.
const WATCH_TIMEOUT: Duration = Duration::seconds(5);
/// How long a controller keeps a watch. The excess over `WATCH_TIMEOUT` absorbs clock drift.
const WATCH_RETENTION: Duration = Duration::seconds(8);

/// A node's own watch and, on a controller, those of other nodes.
#[derive(Clone, Debug)]
pub(super) struct Watches {
    pub(super) last_active_at: Time,
    /// For each controller replica that has accepted this node's watch, the time of the request.
    accepted: BTreeMap<NodeId, Time>,
    watchers: BTreeMap<NodeId, Watcher>,
    /// Set from a restart until this controller has begun to wake all servers.
    may_have_lost_watchers: bool,
}

/// A server that wants to be woken when there is an epoch later than `known_epoch`.
#[derive(Clone, Copy, Debug)]
struct Watcher {
    known_epoch: u32,
    registered_at: Time,
}

impl Watches {
    pub(super) fn new(now: Time) -> Self {
        Self {
            last_active_at: now,
            accepted: BTreeMap::new(),
            watchers: BTreeMap::new(),
            // No server is idle before `IDLE_AFTER`, so an earlier start cannot have lost a watch.
            // Any later start may be a restart, since the clock keeps running across those.
            may_have_lost_watchers: now.since(Time::ZERO) >= IDLE_AFTER,
        }
    }

    /// Adds or renews a watch. A delayed request cannot lower its epoch.
    pub(super) fn register(&mut self, node: NodeId, epoch: u32, now: Time) {
        let known_epoch = self.watchers.get(&node).map_or(epoch, |old| old.known_epoch.max(epoch));
        self.watchers.insert(node, Watcher { known_epoch, registered_at: now });
    }

    pub(super) fn on_accepted(&mut self, controller: NodeId, requested_at: Time) {
        let latest = self.accepted.entry(controller).or_default();
        *latest = requested_at.max(*latest);
    }

    /// Ends the watch of a node whose poll shows that it has learned of a later epoch.
    pub(super) fn on_polled(&mut self, node: NodeId, epoch: u32) {
        if self.watchers.get(&node).is_some_and(|watcher| watcher.known_epoch < epoch) {
            self.watchers.remove(&node);
        }
    }
}

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    /// Polls for configurations, unless the server is idle and a majority holds its watch.
    pub(super) fn poll_or_watch(&mut self, ctx: &mut ServerContext<'_, H>) {
        let now = ctx.now;
        let is_idle = now.since(self.watches.last_active_at) > IDLE_AFTER;
        if is_idle && !self.is_dedicated_controller(ctx.id) {
            let controllers = &self.config.layout.controllers;
            self.watches
                .accepted
                .retain(|_, requested_at| now.since(*requested_at) < WATCH_TIMEOUT);
            if self.watches.accepted.len() > controllers.len() / 2 {
                return;
            }
            let after = self.history.latest_epoch();
            for controller in controllers.iter() {
                ctx.send(*controller, ShardingMessage::Watch { after, requested_at: now }.into());
            }
        }
        self.request_configurations(ctx);
    }

    /// On a controller, wakes the watchers that lack the latest configuration.
    pub(super) fn wake_watchers(&mut self, ctx: &mut ServerContext<'_, H>) {
        let Some(replica) = self.host.replica(CONTROLLER) else { return };
        let controller = &replica.state().controller;
        let Some(latest) = controller.latest_config() else { return };
        let (watches, now) = (&mut self.watches, ctx.now);
        if core::mem::take(&mut watches.may_have_lost_watchers) {
            let initial_nodes = self.config.layout.storage_nodes.iter().copied();
            for node in initial_nodes.chain(controller.machines()) {
                // Every configuration is later than epoch 0, so the node is woken below.
                watches.register(node, /* epoch */ 0, now);
            }
        }
        watches.watchers.retain(|_, watcher| now.since(watcher.registered_at) < WATCH_RETENTION);
        for (node, watcher) in &watches.watchers {
            if watcher.known_epoch < latest.epoch {
                ctx.send(*node, ShardingMessage::WakeWatcher.into());
            }
        }
    }

    /// Resumes polling, and first asks the sender, which is known to be up and to have the news.
    pub(super) fn on_woken(&mut self, controller: NodeId, ctx: &mut ServerContext<'_, H>) {
        self.watches.last_active_at = ctx.now;
        let after = self.history.latest_epoch();
        ctx.send(
            controller,
            ShardingMessage::GetConfigurations { after, latest_only: false }.into(),
        );
    }
}
