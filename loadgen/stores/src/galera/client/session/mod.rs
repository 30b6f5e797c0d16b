//! One connection: the login, its settings, and then one request after the other.

use super::login::{self, Answer};
use super::packet::{self, Packet};
use super::transaction::{Progress, Transaction};
use super::{Galera, deadlock, statement};
use crate::target::sql::{Exchange, Login, REFUSED_BEFORE_TLS, Report, Returned, Step};
use crate::wire::{Codec, CodecError, Received, Request};

/// The code of the error for a key that exists already.
const DUPLICATE: &str = "1062";
/// The code with which `read_only` stops a statement.
const READ_ONLY: &str = "1290";
/// The code of the error for a variable that the server does not have.
const UNKNOWN_VARIABLE: &str = "1193";

const OTHER_PROTOCOL: &str = "the server does not speak the protocol of MariaDB";

/// One connection.
#[derive(Debug)]
pub(crate) struct Session {
    login: Login,
    options: SessionOptions,
    with_tls: bool,
    /// Whether the login is followed by the settings of the session.
    prepares: bool,
    /// Whether the server has the variables of Galera. MariaDB has them even if it is no node of a cluster.
    has_wsrep: bool,
    /// Whether the next result belongs to `CREATE DATABASE`, which precedes [`Step::CreateTable`].
    creates_database: bool,
    /// Whether the server has to say that it is no replica before each write.
    asks_before_writes: bool,
    /// The statement that waits for that answer.
    held_back: Option<String>,
    stage: Stage,
    running: Option<Exchange>,
    /// The transaction that executes the current step of `running`, if one statement does not.
    transaction: Option<Transaction>,
    /// The error of a write, while the read that confirms it is running.
    deadlock: Option<Report>,
    /// The row of the answer that is being read.
    row: Option<Returned>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct SessionOptions {
    /// Which statements wait until the node knows all earlier writes: a sum of the numbers for `wsrep_sync_wait`.
    pub(super) sync_wait: u8,
    pub(super) swaps_in_transactions: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Greeting,
    LoggingIn,
    Preparing,
    /// The next packet begins an answer.
    Open,
    /// Descriptions of columns follow.
    Columns,
    Rows,
}

impl Session {
    pub(super) fn new(login: Login, options: SessionOptions) -> Session {
        Session {
            login,
            options,
            with_tls: false,
            prepares: true,
            has_wsrep: true,
            creates_database: false,
            asks_before_writes: true,
            held_back: None,
            stage: Stage::Greeting,
            running: None,
            transaction: None,
            deadlock: None,
            row: None,
        }
    }

    /// A session for [`Session::query`], with the settings of the server. It needs one round trip less, which counts on a slow link.
    pub(super) fn for_queries(login: Login) -> Session {
        Session { prepares: false, ..Session::new(login, Galera::DEFAULT.options) }
    }

    /// Sends any statement. Its result is handled like a status request's: nothing follows it, not even if the table is missing.
    pub(super) fn query(&mut self, sql: &str, may_write: bool, out: &mut Vec<u8>) {
        self.send(sql, may_write, out);
        (self.running, self.transaction) = (Some(Exchange::new(0, Request::Status)), None);
    }

    /// Sends a statement. One that may write never reaches a replica.
    fn send(&mut self, sql: &str, may_write: bool, out: &mut Vec<u8>) {
        if may_write && self.asks_before_writes {
            self.held_back = Some(sql.to_owned());
            packet::query(&statement::may_write(self.has_wsrep), out);
        } else {
            packet::query(sql, out);
        }
    }

    /// Reads a packet before the first request.
    fn connect(&mut self, packet: &Packet<'_>, out: &mut Vec<u8>) -> Result<Received, CodecError> {
        if let Some(error) = packet.error() {
            if self.stage == Stage::Preparing
                && error.code == UNKNOWN_VARIABLE
                && std::mem::take(&mut self.has_wsrep)
            {
                packet::query(&statement::prepare(None), out);
                return Ok(Received::Nothing);
            }
            return Err(login::refused(&error, self.with_tls));
        }
        let sequence = packet.sequence.wrapping_add(1);
        match self.stage {
            Stage::Greeting => {
                let salt = packet.greeting();
                let salt = salt.ok_or_else(|| CodecError::protocol(OTHER_PROTOCOL))?;
                let login = packet::log_in(&self.login, &salt, self.with_tls);
                packet::write(sequence, &login, out);
                self.stage = Stage::LoggingIn;
            }
            Stage::LoggingIn => match login::answer(packet, &self.login, self.with_tls)? {
                Some(Answer::Send(answer)) => packet::write(sequence, &answer, out),
                Some(Answer::Wait) => {}
                None if packet.changed_rows().is_some() && !self.prepares => {
                    self.stage = Stage::Open;
                    return Ok(Received::Ready);
                }
                None if packet.changed_rows().is_some() => {
                    packet::query(&statement::prepare(Some(self.options.sync_wait)), out);
                    self.stage = Stage::Preparing;
                }
                None => {
                    return Err(CodecError::protocol(
                        "the server continues the login in a way that is not supported",
                    ));
                }
            },
            _ => {
                self.stage = Stage::Open;
                return Ok(Received::Ready);
            }
        }
        Ok(Received::Nothing)
    }

    /// Reads a packet of an answer. Returns the result of the statement once the answer is complete.
    fn read_answer(&mut self, packet: &Packet<'_>) -> Result<Option<Result<Returned, Report>>, CodecError> {
        if let Some(error) = packet.error() {
            self.row = None;
            return Ok(Some(if error.code == DUPLICATE { Ok(Returned::Changed(false)) } else { Err(error) }));
        }
        match self.stage {
            Stage::Columns if packet.is_end() => self.stage = Stage::Rows,
            Stage::Columns => {}
            Stage::Rows if packet.is_end() => {
                let not_ready = || {
                    Report::error(
                        "1047",
                        "the node is not ready: it has not joined its cluster, or is a read-only replica",
                    )
                };
                return Ok(Some(self.row.take().ok_or_else(not_ready)));
            }
            Stage::Rows => {
                let value = packet.first_column()?;
                self.row = Some(Returned::Value(value.map(<[u8]>::to_vec)));
            }
            _ => match packet.changed_rows() {
                Some(rows) => return Ok(Some(Ok(Returned::Changed(rows > 0)))),
                None => self.stage = Stage::Columns,
            },
        }
        Ok(None)
    }

    /// Goes on with a request after one of its statements.
    fn proceed(
        &mut self,
        mut exchange: Exchange,
        mut result: Result<Returned, Report>,
        out: &mut Vec<u8>,
    ) -> Result<Received, CodecError> {
        if let Some(sql) = self.held_back.take() {
            let is = |answer: &[u8]| matches!(&result, Ok(Returned::Value(Some(value))) if value == answer);
            // After an error, the statement itself shows whether the server is in trouble, or only lacks a table of the question.
            if !is(statement::REPLICA) {
                self.asks_before_writes = !is(statement::SAFE);
                packet::query(&sql, out);
                self.running = Some(exchange);
                return Ok(Received::Nothing);
            }
            (self.transaction, self.creates_database) = (None, false);
            result = Err(Report::error(READ_ONLY, "the server has `read_only`, so it is a replica"));
        }
        let unconfirmed = self.deadlock.take();
        let may_confirm = unconfirmed.is_none() && self.has_wsrep;
        let result = match unconfirmed {
            Some(error) => Err(deadlock::after_read(&exchange.request, error, result)),
            None => result,
        };
        let follows_database = std::mem::take(&mut self.creates_database);
        let progress = match &mut self.transaction {
            None if follows_database => Progress::Next(self.sql(&exchange)),
            Some(transaction) => transaction.advance(result),
            None => Progress::Ended(result),
        };
        match progress {
            Progress::Ended(Err(error)) if may_confirm && deadlock::needs_confirmation(&exchange, &error) => {
                packet::query(
                    &statement::sql(Step::Read, &exchange.request, &self.login.database, true),
                    out,
                );
                (self.running, self.transaction, self.deadlock) = (Some(exchange), None, Some(error));
                return Ok(Received::Nothing);
            }
            Progress::Next(sql) => {
                packet::query(&sql, out);
                self.running = Some(exchange);
                return Ok(Received::Nothing);
            }
            Progress::Stuck(error) => {
                return Err(CodecError::Protocol(format!(
                    "the server did not roll a transaction back: {error}"
                )));
            }
            Progress::Ended(Ok(returned)) => exchange.returned(returned),
            Progress::Ended(Err(error)) => exchange.failed(error),
        }
        Ok(exchange.ended().unwrap_or_else(|| {
            self.run(exchange, out);
            Received::Nothing
        }))
    }

    /// Sends the first statement for the next step of a request.
    fn run(&mut self, exchange: Exchange, out: &mut Vec<u8>) {
        let database = &self.login.database;
        self.transaction = if exchange.step == Step::Operation && self.options.swaps_in_transactions {
            Transaction::of(&exchange.request, database)
        } else {
            None
        };
        self.creates_database = exchange.step == Step::CreateTable;
        let sql = match self.transaction {
            Some(_) => Transaction::BEGIN.to_owned(),
            None if self.creates_database => statement::create_database(database),
            None => self.sql(&exchange),
        };
        self.send(&sql, self.creates_database || (exchange.commits && exchange.step == Step::Operation), out);
        self.running = Some(exchange);
    }

    fn sql(&self, exchange: &Exchange) -> String {
        statement::sql(exchange.step, &exchange.request, &self.login.database, self.has_wsrep)
    }
}

impl Codec for Session {
    /// The request for TLS comes between the greeting and the login.
    fn negotiate_tls(
        &mut self,
        received: &[u8],
        plain: &mut Vec<u8>,
        out: &mut Vec<u8>,
    ) -> Result<bool, CodecError> {
        let Some((mut greeting, _)) = Packet::read(received)? else {
            return Ok(false);
        };
        if let Some(error) = greeting.error() {
            return Err(CodecError::Closed(format!("{REFUSED_BEFORE_TLS} (error {})", error.code)));
        }
        if greeting.greeting().is_none() {
            return Err(CodecError::protocol(OTHER_PROTOCOL));
        }
        if !greeting.offers_tls() {
            return Err(CodecError::Settings(
                "the server does not offer TLS; set `ssl_cert` there, or leave out --tls-ca".to_owned(),
            ));
        }
        self.with_tls = true;
        greeting.sequence = greeting.sequence.wrapping_add(1);
        packet::write(greeting.sequence, &packet::handshake_header(true), plain);
        self.connect(&greeting, out)?;
        Ok(true)
    }

    /// The server speaks first.
    fn open(&mut self, _out: &mut Vec<u8>) -> bool {
        true
    }

    fn pipeline_max(&self) -> usize {
        1
    }

    fn request(&mut self, number: u64, request: &Request, out: &mut Vec<u8>) {
        self.run(Exchange::new(number, request.clone()), out);
    }

    fn decode(
        &mut self,
        received: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<Option<(usize, Received)>, CodecError> {
        let Some((packet, length)) = Packet::read(received)? else {
            return Ok(None);
        };
        if matches!(self.stage, Stage::Greeting | Stage::LoggingIn | Stage::Preparing) {
            return Ok(Some((length, self.connect(&packet, out)?)));
        }
        let Some(exchange) = self.running.take() else {
            return Err(match packet.error() {
                Some(error) => CodecError::Closed(format!("the server ended the connection: {error}")),
                None => CodecError::protocol("the server sent an answer without a request"),
            });
        };
        let Some(result) = self.read_answer(&packet)? else {
            self.running = Some(exchange);
            return Ok(Some((length, Received::Nothing)));
        };
        self.stage = Stage::Open;
        Ok(Some((length, self.proceed(exchange, result, out)?)))
    }
}

#[cfg(test)]
mod tests;
