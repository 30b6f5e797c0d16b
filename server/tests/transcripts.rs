//! What the program says where it needs no cluster. The files are in `transcripts`.

use std::net::TcpListener;

use tokio::net::TcpSocket;

testkit::transcripts!("server" with addresses: restore, usage);

/// An address that refuses connections, and one that is in use.
fn addresses() -> (impl Sized, [(&'static str, String); 2]) {
    let (down, taken) = (TcpSocket::new_v4().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    down.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let variables = [
        ("DOWN", down.local_addr().unwrap().to_string()),
        ("TAKEN", taken.local_addr().unwrap().to_string()),
    ];
    ((down, taken), variables)
}
