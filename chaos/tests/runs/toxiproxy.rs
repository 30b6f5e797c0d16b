//! The installed toxiproxy-server.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};

/// Killed when dropped.
pub(crate) struct Server {
    pub(crate) url: String,
    process: Child,
}

impl Server {
    /// Starts the server on a port that was free a moment ago, and waits until it listens.
    pub(crate) fn start() -> Server {
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let process = Command::new("toxiproxy-server")
            .args(["-host", "127.0.0.1", "-port", &address.port().to_string()])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("toxiproxy-server is in PATH; `.ci/run toxiproxy` builds it");
        let server = Server { url: format!("http://{address}"), process };
        testkit::eventually("toxiproxy-server to listen", || TcpStream::connect(address));
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
