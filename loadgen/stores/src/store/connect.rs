//! Direct connections to nodes, for stores whose protocol has no client here.

use std::fmt::Display;

use tokio::net::TcpStream;

pub(crate) async fn connect(address: &str) -> Result<TcpStream, String> {
    let stream = TcpStream::connect(address).await.map_err(failed)?;
    stream.set_nodelay(true).map_err(failed)?;
    Ok(stream)
}

/// An error as text.
pub(crate) fn failed(error: impl Display) -> String {
    error.to_string()
}
