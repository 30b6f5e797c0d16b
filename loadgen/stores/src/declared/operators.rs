//! The requests under `operators` and `chores` in a store file.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use notation::yaml::Spanned;
use storefile::model::{Request, Tcp};
use storefile::{Placeholders, StoreFile};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::launcher::commands_with;
use super::{Launcher, parts};
use crate::etcd::client::Etcd;
use crate::store::{Attempt, Capability, Operators, Order};
use crate::target::{Plan, Target};

/// The time for one request or command.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The most that is read of the response to a text.
const RESPONSE_BYTES_MAX: u64 = 1 << 20;

/// What the client and the operators of a file make possible.
pub(super) fn capabilities(file: &StoreFile) -> Vec<Capability> {
    let operators = &file.operators;
    let offers = [
        (&operators.transfer, Capability::Transfers),
        (&operators.snapshot, Capability::Snapshots),
        (&operators.remove, Capability::Removal),
    ];
    let offered = offers.into_iter().filter(|(request, _)| request.is_some());
    let builtin = file.client.builtin.as_ref();
    let has_ranges = builtin.is_some_and(|client| client.value == Etcd.scheme());
    let ranges = [Capability::Watches, Capability::Scans].into_iter().filter(|_| has_ranges);
    let chores = file.all_chores().next().map(|_| Capability::Chores);
    offered.map(|(_, capability)| capability).chain(ranges).chain(chores).collect()
}

/// Sends a text, and reads into `received` until that is as expected.
async fn converse(address: &str, text: &str, tcp: &Tcp, received: &mut Vec<u8>) -> std::io::Result<()> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(text.as_bytes()).await?;
    let mut stream = stream.take(RESPONSE_BYTES_MAX);
    while stream.read_buf(received).await? > 0 {
        if tcp.expect.regex().is_match(&String::from_utf8_lossy(received)) {
            return Ok(());
        }
    }
    Err(std::io::ErrorKind::UnexpectedEof.into())
}

impl Launcher {
    /// Sends a request to a node. Returns its output, or the body of the response.
    async fn operate(
        &self,
        plan: &Plan,
        values: &Placeholders,
        node: usize,
        request: Option<&'static Spanned<Request>>,
    ) -> Result<String, String> {
        match request.map(|request| &request.value) {
            Some(Request { command: Some(command), .. }) => {
                let step = self.step_with(None, plan, values, node, command);
                Ok(step.succeed(REQUEST_TIMEOUT).await?.output)
            }
            Some(Request { http: Some(exchange), .. } | Request { grpc: Some(exchange), .. }) => {
                self.request(values, node, exchange, REQUEST_TIMEOUT).await
            }
            Some(Request { tcp: Some(tcp), .. }) => {
                let (address, text, mut received) =
                    (&values.nodes[node].direct[0], values.fill(node, &tcp.send), Vec::new());
                let ended =
                    tokio::time::timeout(REQUEST_TIMEOUT, converse(address, &text, tcp, &mut received)).await;
                let (received, place) =
                    (String::from_utf8_lossy(&received), self.file.cite(tcp.send.location()));
                match ended.unwrap_or_else(|late| Err(late.into())) {
                    Ok(()) => Ok(received.into_owned()),
                    Err(error) => {
                        let last = received.lines().last().unwrap_or_default();
                        Err(format!("`tcp` at {address} ({place}): {error}; its last line was `{last:.200}`"))
                    }
                }
            }
            _ => Err("the store file has no such request".to_owned()),
        }
    }

    /// `{target.member}` of each node that `via` shows as a member.
    async fn members(&self, plan: &Plan, via: usize) -> Result<Vec<Option<String>>, String> {
        let (file, mut values) = (self.file, self.values(plan));
        let output = self.operate(plan, &values, via, file.operators.members.as_ref()).await?;
        let member = |node| {
            values.target = Some((node, String::new()));
            values.member_in(via, &output)
        };
        let members: Vec<Option<String>> = (0..plan.seats.len()).map(member).collect();
        // Otherwise a wrong pattern would show every node as removed.
        if members[via].is_none() {
            return Err(format!(
                "`operators.member` does not find {} in its own list of members: {:.300}",
                plan.seats[via].name,
                output.trim()
            ));
        }
        Ok(members)
    }
}

impl Operators for Launcher {
    fn ask<'a>(&'a self, plan: &'a Plan, order: Order, via: usize, target: usize) -> Attempt<'a, ()> {
        Box::pin(async move {
            let file = self.file;
            let operators = &file.operators;
            let request = match order {
                Order::Transfer => &operators.transfer,
                Order::Snapshot => &operators.snapshot,
                Order::Remove => &operators.remove,
                Order::Add => &operators.add,
            };
            let member = if operators.member.is_some() && matches!(order, Order::Transfer | Order::Remove) {
                let member = self.members(plan, via).await?.swap_remove(target);
                member.ok_or_else(|| format!("{} is not among the members", plan.seats[target].name))?
            } else {
                String::new()
            };
            let values = Placeholders { target: Some((target, member)), ..self.values(plan) };
            self.operate(plan, &values, via, request.as_ref()).await.map(drop)
        })
    }

    fn chores(&self) -> Vec<&'static str> {
        self.file.all_chores().map(|(name, _)| name).collect()
    }

    fn do_chore<'a>(&'a self, plan: &'a Plan, name: &'a str, node: usize) -> Attempt<'a, ()> {
        let request = self.file.all_chores().find_map(|(own, request)| (own == name).then_some(request));
        Box::pin(async move { self.operate(plan, &self.values(plan), node, request).await.map(drop) })
    }

    fn absent<'a>(&'a self, plan: &'a Plan, via: usize) -> Attempt<'a, Vec<usize>> {
        Box::pin(async move {
            let members = self.members(plan, via).await?;
            Ok((0..members.len()).filter(|node| members[*node].is_none()).collect())
        })
    }

    fn rejoin(&self, plan: &Plan, node: usize, absent: &[usize]) -> Command {
        let values = Placeholders { absent: absent.to_vec(), ..self.values(plan) };
        let texts = commands_with(self.file, node, self.file.operators.rejoin.as_ref());
        self.process_of(plan, &values, node, &texts)
    }

    fn is_snapshot(&self, path: &Path) -> bool {
        let pattern = self.file.operators.snapshot_file.as_ref();
        pattern.is_some_and(|pattern| pattern.regex().is_match(&path.to_string_lossy()))
    }

    fn shows_leader(&self) -> bool {
        self.file.shows_leader() || parts::inspector(self.file).is_some()
    }
}
