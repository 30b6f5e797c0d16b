//! The challenge-response handshake with which a connection to a gateway begins:
//!
//! 1. The gateway sends 16 random bytes.
//! 2. The caller sends the SHA-256 of the token and these bytes, followed by the port as a big-endian `u16`.
//!    Port 0 only asks for a proof that this is the gateway: the SHA-256 of the token and the caller's hash.
//!
//! Everything after that belongs to the node.
//!
//! So the token never crosses the network, and what a caller sends is of no use for another connection: somebody who
//! finds the gateway, or reads the packets of others, still cannot connect to a node. The connections themselves are
//! neither encrypted nor signed: somebody who can read the packets between the hosts reads the data of the nodes, and
//! somebody who can change them changes it.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use sha2::{Digest, Sha256};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

/// The timeout of the whole handshake.
const GREETING_TIMEOUT: Duration = Duration::from_secs(5);
/// The port with which a caller asks only for the gateway's proof.
const NO_PORT: u16 = 0;
/// The number of round trips measured. The fastest counts: the others include scheduling delays.
const ROUND_TRIPS: usize = 5;

type Challenge = [u8; 16];
type Proof = [u8; 32];

/// Connects to a port behind a gateway.
pub(super) async fn connect_through(gateway: SocketAddr, token: &str, port: u16) -> io::Result<TcpStream> {
    within_limit(async {
        let mut connection = TcpStream::connect(gateway).await?;
        let challenge = read_challenge(&mut connection).await?;
        ask(&mut connection, token, &challenge, port).await?;
        Ok(connection)
    })
    .await
}

/// The time of a round trip to a gateway. The error has its address, and what happened.
pub(super) async fn round_trip_to(gateway: SocketAddr, token: &str) -> Result<Duration, String> {
    let mut fastest = Duration::MAX;
    for _ in 0..ROUND_TRIPS {
        let tried = within_limit(try_gateway(gateway, token)).await;
        fastest = fastest.min(tried.map_err(|problem| format!("{gateway}: {problem}"))?);
    }
    Ok(fastest)
}

async fn try_gateway(gateway: SocketAddr, token: &str) -> io::Result<Duration> {
    let mut connection = TcpStream::connect(gateway).await?;
    let proven = time_for_proof(&mut connection, token).await.ok().flatten();
    proven.ok_or_else(|| io::Error::other("it is not an agent of this run that answers there"))
}

/// Handles the handshake of a connection to the gateway here. Returns the port that the caller wants, if it wants
/// one. An error says why the caller is not admitted.
pub(super) async fn admit(caller: &mut TcpStream, token: &str) -> io::Result<Option<u16>> {
    within_limit(async {
        let challenge = hosts::random().to_ne_bytes();
        caller.write_all(&challenge).await?;
        let mut proof = Proof::default();
        caller.read_exact(&mut proof).await?;
        let port = caller.read_u16().await?;
        if proof != prove(token, &challenge) {
            return Err(io::Error::other("it does not know the token of this run"));
        }
        if port == NO_PORT {
            caller.write_all(&prove(token, &proof)).await?;
        }
        Ok(Some(port).filter(|port| *port != NO_PORT))
    })
    .await
}

/// How long the other side takes to prove that it is the gateway; `None` if its proof is wrong.
async fn time_for_proof(connection: &mut TcpStream, token: &str) -> io::Result<Option<Duration>> {
    let challenge = read_challenge(connection).await?;
    let start = Instant::now();
    let sent = ask(connection, token, &challenge, NO_PORT).await?;
    let mut proof = Proof::default();
    connection.read_exact(&mut proof).await?;
    let round_trip = start.elapsed();
    Ok((proof == prove(token, &sent)).then_some(round_trip))
}

async fn read_challenge(connection: &mut TcpStream) -> io::Result<Challenge> {
    let mut challenge = Challenge::default();
    connection.read_exact(&mut challenge).await?;
    Ok(challenge)
}

/// Asks a gateway for a port. Returns the proof that was sent.
async fn ask(connection: &mut TcpStream, token: &str, challenge: &Challenge, port: u16) -> io::Result<Proof> {
    let proof = prove(token, challenge);
    let answer = [&proof[..], &port.to_be_bytes()].concat();
    connection.write_all(&answer).await?;
    Ok(proof)
}

/// Shows that this side knows the token.
fn prove(token: &str, challenge: &[u8]) -> Proof {
    let hash = Sha256::new().chain_update(token).chain_update(challenge);
    hash.finalize().into()
}

async fn within_limit<T>(handshake: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let greeted = timeout(GREETING_TIMEOUT, handshake).await;
    greeted.unwrap_or_else(|_| {
        let what = format!("no answer within {GREETING_TIMEOUT:?}");
        Err(io::Error::new(io::ErrorKind::TimedOut, what))
    })
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    const TOKEN: &str = "secret";

    async fn listen() -> (TcpListener, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        (listener, address)
    }

    /// The result of the handshake between a gateway with `TOKEN` and a caller with `token`.
    async fn admit_caller(token: &str, port: u16) -> io::Result<Option<u16>> {
        let (listener, gateway) = listen().await;
        let admitted = async {
            let (mut caller, _) = listener.accept().await.unwrap();
            admit(&mut caller, TOKEN).await
        };
        let (admitted, connection) = tokio::join!(admitted, connect_through(gateway, token, port));
        connection.unwrap();
        admitted
    }

    #[tokio::test]
    async fn only_callers_with_the_token_are_admitted() {
        assert_eq!(admit_caller(TOKEN, 20_001).await.unwrap(), Some(20_001));
        for token in ["", "Secret", "secreT"] {
            admit_caller(token, 20_001).await.unwrap_err();
        }
    }

    /// Otherwise, somebody could replay what another caller has sent.
    #[test]
    fn each_connection_needs_another_proof() {
        assert_ne!(hosts::random(), hosts::random());
        assert_ne!(prove(TOKEN, &[1]), prove(TOKEN, &[2]));
    }

    #[tokio::test]
    async fn a_gateway_is_told_from_other_programs() {
        let (listener, gateway) = listen().await;
        let problem_behind = async |token: &str| {
            let answered = async {
                while let Ok((mut caller, _)) = listener.accept().await {
                    // Closes the connection afterwards.
                    let _ = admit(&mut caller, token).await;
                }
            };
            tokio::select! {
                tried = round_trip_to(gateway, TOKEN) => tried.err(),
                () = answered => panic!("the gateway has failed"),
            }
        };
        assert_eq!(problem_behind(TOKEN).await, None);
        let stranger = problem_behind("other").await.unwrap();
        assert!(stranger.contains("not an agent of this run"), "{stranger}");
        drop(listener);
        let refused = round_trip_to(gateway, TOKEN).await.unwrap_err();
        assert!(refused.contains("refused"), "{refused}");
    }

    #[tokio::test]
    async fn a_round_trip_includes_the_delay_of_the_network() {
        const DELAY: Duration = Duration::from_millis(20);
        let (listener, gateway) = listen().await;
        let far_away = async {
            for _ in 0..ROUND_TRIPS {
                let (mut caller, _) = listener.accept().await.unwrap();
                caller.write_all(&Challenge::default()).await.unwrap();
                let mut proof = Proof::default();
                caller.read_exact(&mut proof).await.unwrap();
                caller.read_u16().await.unwrap();
                tokio::time::sleep(DELAY).await;
                caller.write_all(&prove(TOKEN, &proof)).await.unwrap();
            }
        };
        let round_trip = tokio::join!(round_trip_to(gateway, TOKEN), far_away).0.unwrap();
        assert!((DELAY..GREETING_TIMEOUT).contains(&round_trip), "{round_trip:?}");
    }

    /// Tokio's paused clock skips ahead to the timeout.
    #[tokio::test(start_paused = true)]
    async fn a_gateway_that_does_not_answer_is_given_up() {
        let (_listener, gateway) = listen().await;
        let problem = round_trip_to(gateway, TOKEN).await.unwrap_err();
        assert!(problem.contains("no answer within 5s"), "{problem}");
    }
}
