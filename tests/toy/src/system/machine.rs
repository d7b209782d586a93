//! The state machine of a token ring node.
//!
//! A node that receives the token records that on disk, holds it for a while and passes it on. The
//! token must never be duplicated, although nodes crash and messages can arrive twice. The node
//! therefore writes its release to disk before it sends the token, and numbers each pass.
//!
//! For example, n1 passes the token to n2 with number 2. If that message arrives again after n2 has
//! passed the token on, n2 ignores it, because it has already accepted number 2.

use crate::{Message, Request, Timer, TokenEvent};
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_base::{Duration, NodeId, Rng};
use shardlab_runtime::client::{NodeEvent, Reply};

/// Modeled size of the token, on disk and on the wire.
const TOKEN_BYTES: u64 = 16;

/// The settings of one node, which do not change during a run.
#[derive(Clone, Copy, Debug)]
pub struct Config {
    pub successor: NodeId,
    pub hold_time: Duration,
    pub starts_with_token: bool,
    /// Enables the planted bug `DoubleToken`: the node keeps the token after passing it on.
    pub duplicates_token: bool,
}

/// Node state, persisted in a single atomic write.
#[derive(Clone, Copy, Debug, Default)]
pub struct TokenState {
    /// Sequence number of the last pass accepted.
    pub last_seq: u64,
    pub has_token: bool,
    /// Set once the node has held the token or was wiped, so that a restart creates no new token.
    pub initialized: bool,
}

/// A running node. A crash discards it, and `boot` creates a new one from the disk.
#[derive(Clone, Debug)]
pub struct Process {
    config: Config,
    state: TokenState,
}

impl Process {
    #[must_use]
    pub fn has_token(&self) -> bool {
        self.state.has_token
    }

    fn acquire(&mut self, seq: u64, ctx: &mut Context<'_, Self>) {
        self.state = TokenState { last_seq: seq, has_token: true, initialized: true };
        ctx.set_timer(Timer::Pass, self.config.hold_time);
        ctx.persist(self.state);
        ctx.trace(TokenEvent::Acquired(seq));
    }

    fn pass(&mut self, ctx: &mut Context<'_, Self>) {
        if self.config.duplicates_token {
            ctx.set_timer(Timer::Pass, self.config.hold_time);
        } else {
            self.state.has_token = false;
        }
        // The simulator holds back the effects after a write until that write is durable.
        ctx.persist(self.state);
        ctx.trace(TokenEvent::Passed(self.config.successor));
        ctx.send(self.config.successor, Message::Token(self.state.last_seq + 1));
    }
}

impl Machine for Process {
    type Config = Config;
    type Durable = TokenState;
    type Write = TokenState;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<TokenEvent>;

    fn boot(config: &Config, state: &TokenState, ctx: &mut Context<'_, Self>) -> Self {
        let mut node = Self { config: *config, state: *state };
        if state.has_token {
            ctx.set_timer(Timer::Pass, config.hold_time);
        } else if config.starts_with_token && !state.initialized {
            node.acquire(/* seq */ 1, ctx);
        }
        node
    }

    fn apply_write(durable: &mut TokenState, write: TokenState) {
        *durable = write;
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match input {
            Input::Message { message: Message::Token(seq), .. } if seq > self.state.last_seq => {
                self.acquire(seq, ctx);
            }
            // Duplicate delivery.
            Input::Message { .. } => {}
            Input::Timer(Timer::Pass) => self.pass(ctx),
            Input::Request { request: Request::Hold(duration), .. } => {
                if self.state.has_token {
                    ctx.set_timer(Timer::Pass, duration);
                }
            }
            Input::WriteFailed(_) => ctx.halt(),
        }
    }

    /// Writes are atomic, so no part of an interrupted one survives.
    fn tear_write(_: TokenState, _: &mut Rng) -> Option<TokenState> {
        None
    }

    fn wiped_disk(_: &Self::Config) -> TokenState {
        TokenState { initialized: true, ..TokenState::default() }
    }

    /// Disk corruption is not modeled, so this reports that nothing was damaged.
    fn corrupt(_: &mut TokenState, _: &mut Rng) -> bool {
        false
    }

    fn disk_bytes(_: &TokenState) -> u64 {
        TOKEN_BYTES
    }

    fn message_bytes(_: &Message) -> u64 {
        TOKEN_BYTES
    }

    fn write_bytes(_: &TokenState) -> u64 {
        TOKEN_BYTES
    }
}
