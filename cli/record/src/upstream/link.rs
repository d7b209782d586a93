//! A connection to the server that one thread can read while another writes, with or without TLS.
//!
//! Both directions of TLS share one state, which therefore has a lock. Holding the lock while
//! waiting for the socket could deadlock: in a long pipeline, the server stops reading requests
//! until its responses are read. The lock is thus held only to encrypt or decrypt.

use crate::lock;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, Mutex};

/// A socket to the server, with its TLS state if it is encrypted.
///
/// Invariant: at most one thread reads and at most one writes, which keeps TLS records in order.
pub(crate) struct Link {
    socket: TcpStream,
    tls: Option<Mutex<ClientConnection>>,
}

impl Link {
    pub(super) fn plain(socket: TcpStream) -> Self {
        Self { socket, tls: None }
    }

    /// Performs the TLS handshake.
    pub(super) fn encrypted(
        mut socket: TcpStream,
        config: Arc<ClientConfig>,
        host: &str,
    ) -> io::Result<Self> {
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let mut tls = ClientConnection::new(config, name).map_err(io::Error::other)?;
        while tls.is_handshaking() {
            tls.complete_io(&mut socket)?;
        }
        Ok(Self { socket, tls: Some(Mutex::new(tls)) })
    }

    /// Lets reads wait for ever, as those of an idle session must.
    pub(super) fn remove_timeout(&self) -> io::Result<()> {
        self.socket.set_read_timeout(None)
    }

    pub(crate) fn shutdown(&self, direction: Shutdown) {
        // This fails only if the socket is closed already.
        let _ = self.socket.shutdown(direction);
    }
}

impl Read for &Link {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut socket = &self.socket;
        let Some(tls) = &self.tls else { return socket.read(buffer) };
        loop {
            match lock(tls).reader().read(buffer) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                result => return result,
            }
            // Once this returns, reading from the socket cannot block.
            socket.peek(&mut [0])?;
            let mut tls = lock(tls);
            tls.read_tls(&mut socket)?;
            tls.process_new_packets().map_err(io::Error::other)?;
        }
    }
}

impl Write for &Link {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut socket = &self.socket;
        let Some(tls) = &self.tls else { return socket.write(bytes) };
        let mut tls = lock(tls);
        let accepted_bytes = tls.writer().write(bytes)?;
        let mut records = Vec::new();
        while tls.wants_write() {
            tls.write_tls(&mut records)?;
        }
        drop(tls);
        socket.write_all(&records)?;
        Ok(accepted_bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
