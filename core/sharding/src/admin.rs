//! The scenario commands with which an operator steers migrations: `pause-move`, `resume-move`,
//! `cancel-move`, `throttle-moves`, `drain` and `undrain`. A lab parses them with [`parse`], and
//! converts each to a controller command when it is due.

use super::configuration::{Configuration, ShardId};
use super::controller::ControllerCommand;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_storage::Key;

/// An operator's command as written in a scenario. `Pause`, `Resume` and `Cancel` act on the
/// migration of a shard, which is given by name, index or key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardAdminCommand {
    Pause(Rc<str>),
    Resume(Rc<str>),
    Cancel(Rc<str>),
    /// Bytes per second; `None` removes the limit.
    Throttle(Option<u64>),
    /// Marks the node to have its leaders and replicas moved away; `drained: false` unmarks it.
    Drain {
        node: Rc<str>,
        drained: bool,
    },
}

/// Parses a shard name such as `s3`.
pub fn parse_shard(target: &str) -> Option<ShardId> {
    target.strip_prefix('s')?.parse().ok().map(ShardId)
}

/// Resolves a shard name (`s3`), index (`3`) or key. A number that is no valid index is taken as a
/// key, whereas the name of a nonexistent shard is left for the controller to reject.
pub fn resolve_shard(target: &str, initial_config: &Configuration) -> ShardId {
    let by_index = || {
        target.parse().ok().map(ShardId).filter(|shard| shard.index() < initial_config.owners.len())
    };
    parse_shard(target).or_else(by_index).unwrap_or_else(|| initial_config.shard(&Key::new(target)))
}

/// Parses the arguments of the command `keyword`.
pub fn parse(keyword: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ShardAdminCommand> {
    if keyword == "throttle-moves" {
        if reader.accept("off") {
            return Ok(ShardAdminCommand::Throttle(None));
        }
        let rate = reader.byte_rate("a migration rate such as `200kB/s`, or `off`")?;
        return Ok(ShardAdminCommand::Throttle(Some(rate)));
    }
    if let "drain" | "undrain" = keyword {
        return Ok(ShardAdminCommand::Drain {
            node: reader.word("a node name such as `n2`")?.into(),
            drained: keyword == "drain",
        });
    }
    let shard = reader.word("a shard such as `s3`")?.into();
    Ok(match keyword {
        "pause-move" => ShardAdminCommand::Pause(shard),
        "resume-move" => ShardAdminCommand::Resume(shard),
        "cancel-move" => ShardAdminCommand::Cancel(shard),
        other => return reader.fail(alloc::format!("unknown command `{other}`")),
    })
}

impl ShardAdminCommand {
    /// Returns `None` if the named node is not in this cluster.
    #[must_use]
    pub fn to_controller_command(
        &self,
        initial_config: &Configuration,
        resolve_node: &dyn Fn(&str) -> Option<NodeId>,
    ) -> Option<ControllerCommand> {
        let for_shard = |target: &Rc<str>, command: fn(ShardId) -> ControllerCommand| {
            let is_range_sharded = initial_config.regions.is_some();
            if is_range_sharded && parse_shard(target).is_none() {
                // Splits and merges change a key's shard, so the controller looks it up when it
                // applies the command.
                let placeholder = ShardId(0);
                ControllerCommand::ForKey(target.clone(), Rc::new(command(placeholder)))
            } else {
                command(resolve_shard(target, initial_config))
            }
        };
        Some(match self {
            Self::Pause(target) => for_shard(target, ControllerCommand::Pause),
            Self::Resume(target) => for_shard(target, ControllerCommand::Resume),
            Self::Cancel(target) => for_shard(target, ControllerCommand::Cancel),
            Self::Throttle(rate) => ControllerCommand::Throttle(*rate),
            Self::Drain { node: name, drained } => {
                ControllerCommand::Drain { node: resolve_node(name)?, drained: *drained }
            }
        })
    }

    /// Whether the command restores the initial setting; `None` if it changes no setting.
    #[must_use]
    pub fn restores_default(&self) -> Option<bool> {
        match self {
            Self::Pause(_) => Some(false),
            Self::Resume(_) => Some(true),
            Self::Throttle(rate) => Some(rate.is_none()),
            Self::Drain { drained, .. } => Some(!drained),
            Self::Cancel(_) => None,
        }
    }
}
