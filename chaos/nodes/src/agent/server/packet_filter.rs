//! Redirects connections to other hosts through proxies, for a store that knows nothing of them.
//!
//! The rules are in a table of their own, which belongs to a process of `nft`: nobody else can change it, and the kernel removes it when
//! that process ends. Its standard input ends with the agent, even if that is killed.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::process::Stdio;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStderr, Command};
use tokio::time::timeout;

use super::gateway::{OWN_MARK, host_addresses};
use crate::agent::Redirect;
use crate::node::external::hosts_connected_at;

/// The name prefix of every agent's nftables table.
pub(super) const TABLE_PREFIX: &str = "whitewater-";
/// Time for `nft` to create the table.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// The line in a table's listing that says that a process owns the table.
const OWNED: &str = "flags owner";
/// The last line of a table's listing.
const END: &str = "}";
/// Harmless warnings of `nft`'s line editor on hosts without a terminal database, such as small images.
const NO_TERMINAL: [&str; 3] =
    ["Cannot read termcap database", "No entry for terminal type", "using dumb terminal settings"];

/// The redirects of this host. They end when this is dropped.
#[derive(Debug, Default)]
pub(super) struct PacketFilter {
    /// The `nft` process that owns the table, if there is one.
    nft: Mutex<Option<Child>>,
}

impl PacketFilter {
    /// Replaces all redirects. Connections from before that bypass them are reset. After an error, no redirects are left.
    pub(super) async fn redirect(&self, redirects: Vec<Redirect>) -> Result<(), FilterError> {
        self.close().await;
        if redirects.is_empty() {
            return Ok(());
        }
        let redirects = to_other_hosts(redirects, &host_addresses())?;
        let ports: BTreeSet<u16> = redirects.iter().map(|redirect| redirect.port).collect();
        for port in ports {
            let connected = hosts_connected_at(port);
            check_coverage(&redirects, port, connected.into_iter())?;
        }
        let name = format!("{TABLE_PREFIX}{}", std::process::id());
        let commands = format!("{}\nlist table ip {name}\n", table(&name, &redirects));
        let nft = start(Command::new("nft").arg("-i"), &commands).await?;
        *self.lock() = Some(nft);
        Ok(())
    }

    /// Ends all redirects.
    pub(super) async fn close(&self) {
        let nft = self.lock().take();
        if let Some(mut nft) = nft {
            // If this fails, `nft` has ended already.
            let _ = nft.kill().await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Child>> {
        self.nft.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Leaves out addresses that this host has too, such as a container bridge's: they do not lead to another host.
fn to_other_hosts(mut redirects: Vec<Redirect>, own: &[Ipv4Addr]) -> Result<Vec<Redirect>, FilterError> {
    for redirect in &mut redirects {
        redirect.to.retain(|address| !own.contains(address));
        if redirect.to.is_empty() {
            return Err(FilterError::NoAddress { port: redirect.port });
        }
    }
    Ok(redirects)
}

/// Fails if no redirect covers a connected host: faults would not affect the connections to it.
fn check_coverage(
    redirects: &[Redirect],
    port: u16,
    mut connected: impl Iterator<Item = IpAddr>,
) -> Result<(), FilterError> {
    let is_covered = |host: &IpAddr| {
        let mut redirects = redirects.iter().filter(|redirect| redirect.port == port);
        redirects.any(|redirect| redirect.to.iter().any(|address| IpAddr::V4(*address) == *host))
    };
    match connected.find(|host| !is_covered(host)) {
        None => Ok(()),
        Some(host) => Err(FilterError::Stranger { host, port }),
    }
}

/// The command that creates the table, in one line. Its first chain redirects new connections, and the second one resets those from before.
fn table(name: &str, redirects: &[Redirect]) -> String {
    // The other end has to learn that a connection was reset. Otherwise PostgreSQL keeps its replication slot in use, and NATS refuses the
    // new route as a duplicate. So its packets are not redirected, and its RST passes.
    let mut redirecting = format!("meta mark {OWN_MARK} accept; tcp flags & syn == 0 accept; ");
    let mut resetting = format!("meta mark {OWN_MARK} accept; tcp flags & rst == rst accept; ");
    for Redirect { to, port, proxy } in redirects {
        let addresses: Vec<String> = to.iter().map(Ipv4Addr::to_string).collect();
        let connections = format!("ip daddr {{ {} }} tcp dport {port}", addresses.join(", "));
        redirecting += &format!("{connections} counter redirect to :{proxy}; ");
        resetting += &format!("{connections} ct status ! dnat counter reject with tcp reset; ");
    }
    format!(
        "table ip {name} {{ {OWNED}; chain redirects {{ type nat hook output priority -100; {redirecting}}}; \
         chain others {{ type filter hook output priority 0; {resetting}}}; }}"
    )
}

/// Starts `nft`, gives it commands that create a table and list it, and waits until it has done so.
async fn start(nft: &mut Command, commands: &str) -> Result<Child, FilterError> {
    let nft = nft
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        // On exit, `nft` writes all commands to `.nft.history` in this directory.
        .env("HOME", "/dev/null")
        // A signal for the group of this process must not reach `nft`.
        .process_group(0)
        .kill_on_drop(true)
        .spawn();
    let mut nft = nft.map_err(FilterError::NotStarted)?;
    match timeout(ANSWER_TIMEOUT, execute(&mut nft, commands)).await {
        Ok(Ok(())) => Ok(nft),
        Ok(Err(output)) => Err(FilterError::Refused { output }),
        Err(_) => Err(FilterError::Silent),
    }
}

/// Sends the commands, and waits for the table's listing. Fails with the first error that `nft` prints.
async fn execute(nft: &mut Child, commands: &str) -> Result<(), String> {
    let input = nft.stdin.as_mut().expect("it was started with pipes");
    // The pipes stay open, so that `nft` can write to them later.
    let output = nft.stdout.as_mut().expect("it was started with pipes");
    let errors = nft.stderr.as_mut().expect("it was started with pipes");
    // If this fails, `nft` has ended, and has said why.
    let _ = input.write_all(commands.as_bytes()).await;
    let (mut lines, mut errors) = (BufReader::new(output).lines(), BufReader::new(errors).lines());
    let mut is_owned = false;
    loop {
        let line = tokio::select! {
            biased;
            Some(error) = next_error(&mut errors) => return Err(error),
            line = lines.next_line() => line.ok().flatten(),
        };
        match line.as_deref() {
            Some(END) if is_owned => return Ok(()),
            Some(END) => return Err("there is a table of this name already".to_owned()),
            Some(line) => is_owned |= line.trim() == OWNED,
            None => {
                let error = next_error(&mut errors).await;
                return Err(error.unwrap_or_else(|| "it has ended without an error".to_owned()));
            }
        }
    }
}

/// The next line that is not about the terminal.
async fn next_error(errors: &mut Lines<BufReader<&mut ChildStderr>>) -> Option<String> {
    loop {
        let line = errors.next_line().await.ok()??;
        if !NO_TERMINAL.iter().any(|warning| line.starts_with(warning)) {
            return Some(line);
        }
    }
}

/// Why connections could not be redirected.
#[derive(Debug, thiserror::Error)]
pub(super) enum FilterError {
    #[error(
        "cannot start `nft`, which leads the connections of the store through proxies; install it (Debian and Ubuntu: \
         apt-get install nftables), and log in as root or with `sudo: true`: {0}"
    )]
    NotStarted(io::Error),
    #[error(
        "`nft` has refused to redirect the connections of the store; log in as root or with `sudo: true`, to a host with Linux 5.12 and \
         nftables 0.9.9 or later: {output}"
    )]
    Refused { output: String },
    #[error("`nft` has not redirected the connections of the store within {:?}; try again", ANSWER_TIMEOUT)]
    Silent,
    #[error(
        "a host whose port {port} belongs to the cluster has no IPv4 address of its own; connect all hosts to one network"
    )]
    NoAddress { port: u16 },
    #[error(
        "there is a connection to port {port} of {host}, which is no IPv4 address of a host of this run, so faults would \
         not affect it; name the hosts of all nodes in the file given with --on, and let the nodes reach each other by IPv4"
    )]
    Stranger { host: IpAddr, port: u16 },
}

#[cfg(test)]
mod tests {
    use super::*;

    const OTHERS: [Ipv4Addr; 2] = [Ipv4Addr::new(10, 9, 0, 2), Ipv4Addr::new(10, 9, 0, 3)];

    fn redirect(to: &[Ipv4Addr], proxy: u16) -> Redirect {
        Redirect { to: to.to_vec(), port: 2380, proxy }
    }

    #[test]
    fn each_redirect_has_a_rule_for_new_connections_and_one_for_others() {
        let table = table("whitewater-1", &[redirect(&OTHERS, 7777), redirect(&OTHERS[..1], 8888)]);
        let expected = "table ip whitewater-1 { flags owner; \
             chain redirects { type nat hook output priority -100; meta mark 119 accept; tcp flags & syn == 0 accept; \
             ip daddr { 10.9.0.2, 10.9.0.3 } tcp dport 2380 counter redirect to :7777; \
             ip daddr { 10.9.0.2 } tcp dport 2380 counter redirect to :8888; }; \
             chain others { type filter hook output priority 0; meta mark 119 accept; tcp flags & rst == rst accept; \
             ip daddr { 10.9.0.2, 10.9.0.3 } tcp dport 2380 ct status ! dnat counter reject with tcp reset; \
             ip daddr { 10.9.0.2 } tcp dport 2380 ct status ! dnat counter reject with tcp reset; }; }";
        assert_eq!(table, expected);
    }

    #[test]
    fn addresses_of_this_host_lead_to_no_other() {
        let redirects = to_other_hosts(vec![redirect(&OTHERS, 1)], &OTHERS[..1]).unwrap();
        assert_eq!(redirects, [redirect(&OTHERS[1..], 1)]);
        let error = to_other_hosts(redirects, &OTHERS).unwrap_err();
        assert!(matches!(error, FilterError::NoAddress { port: 2380 }), "{error}");
    }

    #[test]
    fn connections_that_would_bypass_the_proxies_are_refused() {
        let check = |port, host: &str| {
            let host: IpAddr = host.parse().unwrap();
            let checked = check_coverage(&[redirect(&OTHERS, 1)], port, [host].into_iter());
            checked.map_err(|error| error.to_string())
        };
        check(2380, "10.9.0.3").unwrap();
        for (port, host) in [(2380, "10.9.0.4"), (2380, "2001:db8::2"), (2379, "10.9.0.3")] {
            let error = check(port, host).unwrap_err();
            assert!(error.contains(&format!("port {port} of {host}")), "{error}");
        }
    }

    /// Runs a shell script in place of `nft`. It gets the commands on standard input.
    async fn start_shell(script: &str) -> Result<Child, FilterError> {
        start(Command::new("sh").args(["-c", script]), "table\n").await
    }

    #[tokio::test]
    async fn a_table_counts_once_it_is_listed() {
        let list = r"read table; printf 'table ip a {\n\tflags owner\n\n\tchain b {\n\t}\n}\n'; read end";
        let mut nft = start_shell(list).await.unwrap();
        assert!(nft.try_wait().unwrap().is_none(), "it ends with its standard input");
        drop(nft.stdin.take());
        nft.wait().await.unwrap();

        let other_table = r"printf 'table ip a {\n}\n'; read end";
        let error = start_shell(other_table).await.unwrap_err();
        assert!(error.to_string().contains("of this name already"), "{error}");
    }

    #[tokio::test]
    async fn warnings_about_the_terminal_are_no_errors() {
        let warn = r"printf 'Cannot read termcap database;\nusing dumb terminal settings.\n' >&2";
        let list = r"read table; printf 'table ip a {\n\tflags owner\n}\n'; read end";
        start_shell(&format!("{warn}; {list}")).await.unwrap();
        let refuse = format!("{warn}; echo 'not permitted' >&2");
        let error = start_shell(&refuse).await.unwrap_err();
        assert!(error.to_string().ends_with(": not permitted"), "{error}");
    }

    #[tokio::test]
    async fn errors_of_the_packet_filter_are_quoted() {
        let error = start_shell("echo 'not permitted' >&2; read end").await.unwrap_err();
        assert!(matches!(&error, FilterError::Refused { output } if output == "not permitted"), "{error}");
        let error = start(&mut Command::new("/no/nft"), "").await.unwrap_err();
        assert!(error.to_string().contains("apt-get install nftables"), "{error}");
    }
}
