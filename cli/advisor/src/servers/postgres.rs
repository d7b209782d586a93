//! Starts temporary PostgreSQL servers. They trust every client, so they listen only on Unix
//! sockets in a private directory.

use super::{Directory, Process, run};
use crate::Result;
use postgres::{Client, Config, NoTls};
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// Ports only name the socket files, so they cannot conflict with other servers.
const FIRST_PORT: u16 = 5432;
/// The data is temporary, so it needs neither durability nor vacuuming.
const COMMON_SETTINGS: [&str; 3] = ["fsync=off", "autovacuum=off", "timezone=UTC"];

/// Independent, empty servers with the superuser `postgres`.
#[derive(Debug)]
pub struct Postgres {
    /// Declared before the directory, so that the servers stop before their files are removed.
    processes: Vec<Process>,
    directory: Directory,
    /// The user and group to run as in place of root, which PostgreSQL refuses.
    account: Option<Account>,
    first_port: u16,
}

/// The IDs of an operating system user and of that user's group.
#[derive(Clone, Copy, Debug)]
struct Account {
    user: u32,
    group: u32,
}

impl Account {
    fn named(name: &str) -> Result<Self> {
        let id = |option| run(Command::new("id").args([option, name]));
        Ok(Self { user: id("-u")?.trim().parse()?, group: id("-g")?.trim().parse()? })
    }
}

impl Postgres {
    /// Starts `count` servers. Each of `settings` has the form `name=value`.
    pub fn start(bin_dir: &Path, count: usize, settings: &[&str]) -> Result<Self> {
        Self::start_at(FIRST_PORT, bin_dir, count, settings)
    }

    /// Like `start`, with ports from `first_port` on, for settings that turn TCP on.
    pub fn start_at(
        first_port: u16,
        bin_dir: &Path,
        count: usize,
        settings: &[&str],
    ) -> Result<Self> {
        let directory = Directory::new("postgres")?;
        // The new directory's owner is the user of this process.
        let is_root = directory.path().metadata()?.uid() == 0;
        let mut account = None;
        if is_root {
            let owner = Account::named("postgres").or_else(|_| Account::named("nobody"))?;
            chown(directory.path(), Some(owner.user), Some(owner.group))?;
            account = Some(owner);
        }
        let mut servers = Self { processes: Vec::new(), directory, account, first_port };
        servers.create_data_directories(bin_dir, count)?;
        for server in 0..count {
            servers.processes.push(servers.spawn(bin_dir, server, settings)?);
        }
        for (server, process) in servers.processes.iter().enumerate() {
            process.wait_until(|| Ok(servers.config(server).connect(NoTls)?))?;
        }
        Ok(servers)
    }

    /// The value for `PGHOST`. The first server has the default port.
    #[must_use]
    pub fn socket_dir(&self) -> &Path {
        self.directory.path()
    }

    #[must_use]
    pub fn config(&self, server: usize) -> Config {
        let mut config = Config::new();
        config
            .host_path(self.socket_dir())
            .port(self.port(server))
            .user("postgres")
            .dbname("postgres");
        config
    }

    /// The CPU time that the server has spent on `client`'s connection, in nanoseconds. Only Linux
    /// reports it.
    pub fn cpu_nanos(client: &mut Client) -> Result<u64> {
        let process: i32 = client.query_one("select pg_backend_pid()", &[])?.get(0);
        let statistics = std::fs::read_to_string(format!("/proc/{process}/schedstat"))?;
        Ok(statistics.split(' ').next().unwrap_or_default().parse()?)
    }

    fn create_data_directories(&self, bin_dir: &Path, count: usize) -> Result<()> {
        let initdb = |locale| {
            let mut command = self.command(&bin_dir.join("initdb"));
            command.args(["-A", "trust", "-U", "postgres", "--no-sync", "-D", "data0"]);
            run(command.args(["--encoding=UTF8", "--locale", locale]))
        };
        initdb("C.UTF-8").or_else(|_| initdb("C"))?;
        // Copying is much faster than running initdb again.
        for server in 1..count {
            run(self.command(Path::new("cp")).args(["-Rp", "data0", &format!("data{server}")]))?;
        }
        Ok(())
    }

    fn spawn(&self, bin_dir: &Path, server: usize, settings: &[&str]) -> Result<Process> {
        let mut command = self.command(&bin_dir.join("postgres"));
        command.args(["-D", &format!("data{server}"), "-p", &self.port(server).to_string()]);
        // An empty list of hosts turns TCP off.
        command.args(["-h", "", "-k"]).arg(self.socket_dir());
        for setting in COMMON_SETTINGS.iter().chain(settings) {
            command.args(["-c", setting]);
        }
        // SIGQUIT is an immediate shutdown that includes the backends.
        Process::spawn_with_stop_signal(&mut command, Some("QUIT"))
    }

    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.directory.path());
        if let Some(Account { user, group }) = self.account {
            command.uid(user).gid(group);
        }
        command
    }

    fn port(&self, server: usize) -> u16 {
        self.first_port + server as u16
    }
}
