//! Parses a scenario's commands, such as `run` or `drain`, and turns each into a [`Request`] for
//! every node that must act on it.
//!
//! An operator's command goes to the controllers. If none of them is running, it would leave no
//! event in the trace, and the checkers would not know of it. Another node, the *reporter*, is then
//! asked to record that the command was lost or is waiting.

use crate::language::admission;
use crate::language::command::{self, Command};
use crate::parts::{Deployment, Revision};
use crate::system::config::ClusterConfig;
use crate::system::event::NO_CONTROLLER;
use crate::{Process, Request, Spec};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{Duration, NodeId};
use shardlab_runtime::lab::OfferedLoad;
use shardlab_runtime::lab::hooks::{CommandHooks, ReferencedNodes};
use shardlab_runtime::lab::setup::CommonConfig;
use shardlab_runtime::lab::{AddressedCommand, ClusterView, CommandInfo};
use shardlab_sharding::admin::{self, ShardAdminCommand};
use shardlab_workload::{TrafficSpec, WorkloadChange};

/// Bounds the work of checking one change before the run. Beyond it, only the run checks it.
const MAX_CHECKED_TARGETS: usize = 8;

/// A running node that can report an operator's command in place of the controllers. Returns `None`
/// if a controller is running.
pub(crate) fn command_reporter(
    config: &ClusterConfig,
    mut is_running: impl FnMut(NodeId) -> bool,
) -> Option<NodeId> {
    if config.layout.controllers.iter().any(|node| is_running(*node)) {
        return None;
    }
    let servers = config.gateways.iter().chain(config.layout.storage_nodes.iter());
    config.application_nodes().chain(servers.copied()).find(|node| is_running(*node))
}

/// The request for the reporter. A command is lost if all controllers are down, whereas a paused
/// one receives it when it resumes.
pub(crate) fn command_report(
    config: &ClusterConfig,
    command_id: u64,
    is_down: impl FnMut(NodeId) -> bool,
) -> Request {
    if config.layout.controllers.iter().copied().all(is_down) {
        Request::Refuse(NO_CONTROLLER.into())
    } else {
        Request::ReportDeferred(command_id)
    }
}

/// The request that `node` receives for an operator's command, as a controller or as the reporter.
fn admin_request(
    command: &ShardAdminCommand,
    config: &ClusterConfig,
    cluster: ClusterView<'_, Process>,
    node: NodeId,
) -> Option<Request> {
    let is_running = |other: NodeId| cluster.running_machine(other).is_some();
    if command_reporter(config, is_running) == Some(node) {
        // A command has the ID of its request to the first controller. The nodes receive their
        // requests in the order of their IDs, so the controllers' requests come either right after
        // the reporter's or right before it.
        let controllers = &config.layout.controllers;
        let next_id = u64::from(cluster.next_request_id().0);
        let command_id = if node < controllers[0] {
            next_id + 1
        } else {
            next_id.saturating_sub(controllers.len() as u64)
        };
        let is_down = |other: NodeId| cluster.machine(other).is_none();
        return Some(command_report(config, command_id, is_down));
    }
    let new_request = match command {
        ShardAdminCommand::Drain { drained: true, .. } => admission::placement_request(config),
        _ => Request::Controller,
    };
    let issued = config.layout.admin_command(command, &cluster, node)?;
    Some(new_request(issued.id, issued.command))
}

/// Looks only at the first word, because commands are described too often to parse them.
fn begins_with_ddl(sql: &str) -> bool {
    let verb = sql.split_whitespace().next().unwrap_or_default();
    ["create", "alter", "drop"].iter().any(|keyword| verb.eq_ignore_ascii_case(keyword))
}

impl CommandHooks for Spec {
    fn restore_client(restarted: &mut Process, crashed: &Process) {
        if let (Process::Clients(restarted), Process::Clients(crashed)) = (restarted, crashed) {
            restarted.restore(crashed);
        }
    }

    fn describe_command(command: &Command) -> CommandInfo<'_> {
        let plain = CommandInfo::default();
        match command {
            Command::Run(run) => CommandInfo {
                session: Some(&*run.client),
                sql: Some(&*run.text),
                changes_schema: begins_with_ddl(&run.text),
                ..plain
            },
            Command::Deploy(part) => CommandInfo { declared_objects: vec![&*part.name], ..plain },
            Command::Workload(Some(spec)) => {
                let delay = Duration(spec.start.map_or(0, |start| start.0));
                CommandInfo {
                    duration: spec.duration.map(|duration| duration + delay),
                    offered_load: spec.rate_millionths.into(),
                    declared_objects: spec.workload.template_names(),
                    ..plain
                }
            }
            Command::Workload(None) => CommandInfo { offered_load: OfferedLoad::NoRate, ..plain },
            Command::ChangeWorkload(change) => {
                CommandInfo { offered_load: change.offered_load(), ..plain }
            }
            Command::Admin(ShardAdminCommand::Drain { node, .. }) => CommandInfo {
                is_intervention: true,
                referenced_nodes: ReferencedNodes::single(node),
                ..plain
            },
            Command::Admin(_) => CommandInfo { is_intervention: true, ..plain },
            _ => plain,
        }
    }

    fn parse_command(
        keyword: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<Command>> {
        let command = match keyword {
            "run" => Command::Run(command::parse_command(reader)?),
            "workload" => Command::Workload(TrafficSpec::parse(reader)?.map(Rc::new)),
            "change-workload" => Command::ChangeWorkload(Rc::new(WorkloadChange::parse(reader)?)),
            "change-part" => Command::Revise(Rc::new(Revision::parse_change(reader)?)),
            "remove-part" => Command::Revise(Rc::new(Revision::parse_removal(reader)?)),
            _ if let Some(part) = Deployment::parse(keyword, reader)? => {
                Command::Deploy(Rc::new(part))
            }
            _ => Command::Admin(admin::parse(keyword, reader)?),
        };
        // The command is offered to all nodes, among which `command_request` selects.
        Ok(AddressedCommand::untargeted(command))
    }

    fn set_session(command: &mut Command, client: &str) {
        if let Command::Run(run) = command {
            run.client = client.into();
        }
    }

    fn command_request(
        command: &Command,
        config: &mut Rc<ClusterConfig>,
        cluster: ClusterView<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        match command {
            Command::Admin(command) => admin_request(command, config, cluster, node),
            Command::Deploy(part) => admission::deployment_request(part, config, cluster, node),
            Command::Revise(revision) => {
                admission::revision_request(revision, config, cluster, node)
            }
            _ if node != config.clients => None,
            Command::ChangeWorkload(change) => Some(Request::ChangeWorkload(Rc::clone(change))),
            Command::Run(run) => {
                Some(admission::after_recovery(Request::Run(run.clone()), config, cluster))
            }
            Command::Workload(spec) => {
                Some(admission::after_recovery(Request::Workload(spec.clone()), config, cluster))
            }
        }
    }

    fn restores_initial_state(
        command: &Command,
        _: &CommonConfig,
        _: &dyn Fn(&str) -> Vec<String>,
    ) -> Option<bool> {
        if let Command::Admin(command) = command { command.restores_default() } else { None }
    }
}

/// A change must fit at least one of the workloads or parts that may precede it.
pub(crate) fn unmet_precondition(
    command: &Command,
    earlier: &mut dyn Iterator<Item = &Command>,
) -> Option<String> {
    let mut problem = match command {
        Command::ChangeWorkload(_) => String::from("no workload starts before this change"),
        Command::Revise(revision) => format!("`{}` is not deployed by then", revision.label()),
        _ => return None,
    };
    let attempts = earlier.filter_map(|target| match (command, target) {
        (Command::ChangeWorkload(change), Command::Workload(Some(spec))) => {
            Some(spec.changed(change).map(drop))
        }
        (Command::Revise(revision), Command::Deploy(part)) if revision.targets(part) => {
            Some(revision.apply(part).map(drop))
        }
        _ => None,
    });
    for (index, attempt) in attempts.enumerate() {
        match attempt {
            Err(reason) if index < MAX_CHECKED_TARGETS => problem = reason,
            _ => return None,
        }
    }
    Some(problem)
}
