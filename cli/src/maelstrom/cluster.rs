//! The nodes of a run: starting, crashing and pausing them, and noticing when one misbehaves.
//!
//! A node outlives its processes. After a crash it gets a new process with the same name and data
//! directory, whose first message is again `init`. Messages that arrive in between are lost.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::time::{Duration, Instant};

use serde_json::json;
use tempfile::TempDir;

use super::message::{HARNESS, Message, excerpt};
use super::process::{EXIT_GRACE_PERIOD, Incarnation, NodeProcess, Output, OutputEvent};
use super::supervisor::Supervisor;
use super::{MaelstromArgs, MaelstromError};

/// The environment variable that names a node's data directory.
const DATA_DIR_VARIABLE: &str = "SHARDLAB_DATA_DIR";
/// A node that writes faster than the harness can route is blocked once this many lines wait.
const MAX_QUEUED_OUTPUTS: usize = 32;
/// Polling takes a system call for each node, which is too much to repeat for every message.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Default)]
struct Node {
    /// `None` while the node is down.
    process: Option<NodeProcess>,
    restart_count: u32,
    /// Set until the current process has answered `init`.
    init_deadline: Option<Instant>,
    is_paused: bool,
    /// The messages that were dropped because the node's input queue was full.
    overflow_count: u64,
}

/// All nodes. Dropping this kills their processes and removes their data.
pub(super) struct Cluster<'a> {
    args: &'a MaelstromArgs,
    /// Declared before `nodes`, so that it kills the process groups before their leaders are
    /// reaped and their IDs can be reused.
    supervisor: Supervisor,
    nodes: BTreeMap<String, Node>,
    data_root: TempDir,
    output_sender: SyncSender<Output>,
    outputs: Receiver<Output>,
    next_exit_poll_at: Instant,
}

impl<'a> Cluster<'a> {
    pub(super) fn start(args: &'a MaelstromArgs) -> Result<Self, MaelstromError> {
        let data_root =
            TempDir::with_prefix("shardlab-maelstrom-").map_err(MaelstromError::DataDirectory)?;
        let supervisor = Supervisor::start(data_root.path()).map_err(MaelstromError::Supervisor)?;
        let (output_sender, outputs) = mpsc::sync_channel(MAX_QUEUED_OUTPUTS);
        let nodes = args.node_names().into_iter().map(|name| (name, Node::default())).collect();
        let next_exit_poll_at = Instant::now();
        let mut cluster =
            Self { args, supervisor, nodes, data_root, output_sender, outputs, next_exit_poll_at };
        for name in args.node_names() {
            cluster.boot(&name)?;
        }
        Ok(cluster)
    }

    fn node(&mut self, name: &str) -> &mut Node {
        self.nodes.get_mut(name).expect("the name is that of a node")
    }

    /// Starts a process for a node that is down, and sends it its name and those of its peers.
    pub(super) fn boot(&mut self, name: &str) -> Result<(), MaelstromError> {
        let mut command = self.command(name)?;
        let incarnation =
            Incarnation { node: name.to_owned(), restart_count: self.node(name).restart_count };
        let outputs = self.output_sender.clone();
        let process = NodeProcess::spawn(&mut command, incarnation, outputs, self.args.log_stderr)
            .map_err(|source| MaelstromError::Spawn {
                program: PathBuf::from(command.get_program()),
                source,
            })?;
        self.supervisor.watch(process.process_group()).map_err(MaelstromError::Supervisor)?;
        let node_ids = self.args.node_names();
        let init = json!({ "type": "init", "msg_id": 1, "node_id": name, "node_ids": node_ids });
        process.send(Message::new(HARNESS, name, &init));
        self.node(name).process = Some(process);
        self.node(name).init_deadline = Some(self.new_init_deadline());
        Ok(())
    }

    /// Without a program, the node is this executable's `conformance node` subcommand.
    fn command(&self, name: &str) -> Result<Command, MaelstromError> {
        let mut command;
        if let Some(program) = &self.args.program {
            command = Command::new(program);
        } else {
            command = Command::new(std::env::current_exe().map_err(MaelstromError::CurrentExe)?);
            command.args(["conformance", "node"]);
        }
        let data_dir = self.data_root.path().join(name);
        std::fs::create_dir_all(&data_dir).map_err(MaelstromError::DataDirectory)?;
        command.args(&self.args.arguments).env(DATA_DIR_VARIABLE, data_dir);
        Ok(command)
    }

    fn new_init_deadline(&self) -> Instant {
        Instant::now() + Duration::from_secs_f64(self.args.init_timeout)
    }

    pub(super) fn crash(&mut self, name: &str) -> Result<(), MaelstromError> {
        self.signal(name, Supervisor::kill)?;
        let node = self.node(name);
        node.process = None;
        node.init_deadline = None;
        node.restart_count += 1;
        Ok(())
    }

    pub(super) fn pause(&mut self, name: &str) -> Result<(), MaelstromError> {
        self.node(name).is_paused = true;
        self.signal(name, Supervisor::pause)
    }

    pub(super) fn resume(&mut self, name: &str) -> Result<(), MaelstromError> {
        let new_deadline = self.new_init_deadline();
        let node = self.node(name);
        node.is_paused = false;
        // A node that was paused while it started is not to blame for the delay.
        node.init_deadline = node.init_deadline.and(Some(new_deadline));
        self.signal(name, Supervisor::resume)
    }

    fn signal(
        &mut self,
        name: &str,
        send: fn(&mut Supervisor, u32) -> std::io::Result<()>,
    ) -> Result<(), MaelstromError> {
        let Some(process) = &self.nodes[name].process else { return Ok(()) };
        send(&mut self.supervisor, process.process_group()).map_err(MaelstromError::Supervisor)
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.nodes.contains_key(name)
    }

    /// Queues a message for the node that it names. Returns `false` if that node is down.
    pub(super) fn deliver(&mut self, message: Message) -> bool {
        let node = self.node(&message.dest);
        let Some(process) = &node.process else { return false };
        if !process.send(message) {
            node.overflow_count += 1;
        }
        true
    }

    /// Waits up to `timeout` for a line of output, and returns it if it is a message to be routed.
    /// Fails if a node has broken the protocol or exited.
    pub(super) fn receive(&mut self, timeout: Duration) -> Result<Option<Message>, MaelstromError> {
        let Ok(Output { source, event }) = self.outputs.recv_timeout(timeout) else {
            return Ok(None);
        };
        let name = &source.node;
        if source.restart_count != self.node(name).restart_count {
            return Ok(None);
        }
        match event {
            OutputEvent::Message(message) => self.intercept_init_reply(message),
            OutputEvent::Invalid(text) => {
                Err(self.fail(name, format!("wrote invalid output: {text}")))
            }
            OutputEvent::Closed => Err(self.fail_after_last_output(name)),
        }
    }

    /// Fails if a node has exited. The end of its output does not always show that, because a child
    /// process may hold the pipe open.
    pub(super) fn check_exits(&mut self, now: Instant) -> Result<(), MaelstromError> {
        if now < self.next_exit_poll_at {
            return Ok(());
        }
        self.next_exit_poll_at = now + EXIT_POLL_INTERVAL;
        let exited = self
            .nodes
            .iter_mut()
            .find_map(|(name, node)| node.process.as_mut()?.has_exited().then(|| name.clone()));
        let Some(name) = exited else { return Ok(()) };
        // The node's last lines may show a more telling problem. Killing its children closes the
        // pipe, which normally ends this loop at once.
        let _ = self.signal(&name, Supervisor::kill);
        let deadline = now + EXIT_GRACE_PERIOD;
        while let Some(timeout) = deadline.checked_duration_since(Instant::now()) {
            self.receive(timeout)?;
        }
        Err(self.fail_after_last_output(&name))
    }

    fn fail_after_last_output(&mut self, name: &str) -> MaelstromError {
        let problem = match self.node(name).process.as_mut().and_then(NodeProcess::wait_for_exit) {
            Some(status) => format!("exited unexpectedly ({status})"),
            None => "closed its standard output".to_owned(),
        };
        self.fail(name, problem)
    }

    /// Returns the message unless it answers `init`.
    fn intercept_init_reply(
        &mut self,
        message: Message,
    ) -> Result<Option<Message>, MaelstromError> {
        let node = self.node(&message.sender);
        if node.init_deadline.is_none() || message.dest != HARNESS {
            return Ok(Some(message));
        }
        let body = message.body();
        if body["type"] != "init_ok" {
            let found = excerpt(&body.to_string());
            let problem = format!("answered `init` with `{found}`; expected the type `init_ok`");
            return Err(self.fail(&message.sender, problem));
        }
        node.init_deadline = None;
        Ok(None)
    }

    /// Whether every node is up and has answered `init`.
    pub(super) fn is_ready(&self) -> bool {
        self.nodes.values().all(|node| node.process.is_some() && node.init_deadline.is_none())
    }

    pub(super) fn check_init_deadlines(&mut self, now: Instant) -> Result<(), MaelstromError> {
        let is_late = |node: &Node| {
            !node.is_paused && node.init_deadline.is_some_and(|deadline| now >= deadline)
        };
        let Some((name, _)) = self.nodes.iter().find(|(_, node)| is_late(node)) else {
            return Ok(());
        };
        let problem = format!(
            "did not answer `init` within {} s. A node must read its standard input and flush its \
             standard output after each line; --init-timeout allows more time",
            self.args.init_timeout
        );
        Err(self.fail(&name.clone(), problem))
    }

    /// Kills a node that has misbehaved, and describes the problem with the node's last words.
    fn fail(&mut self, name: &str, problem: String) -> MaelstromError {
        // The node's problem matters more than a failure to kill it, which `Drop` tries again.
        let _ = self.signal(name, Supervisor::kill);
        let node = self.node(name);
        let lines = node.process.take().map_or_default(|process| process.stderr_tail());
        let stderr = if lines.is_empty() {
            String::new()
        } else {
            format!("\nIts standard error ended with:\n  {}", lines.join("\n  "))
        };
        let node =
            if node.restart_count == 0 { name.to_owned() } else { format!("{name} (restarted)") };
        MaelstromError::NodeFailed { node, problem, stderr }
    }

    /// For each node whose input queue overflowed, the number of messages that it missed.
    pub(super) fn overflow_counts(&self) -> BTreeMap<String, u64> {
        let overflowed = self.nodes.iter().filter(|(_, node)| node.overflow_count > 0);
        overflowed.map(|(name, node)| (name.clone(), node.overflow_count)).collect()
    }
}
