//! One connection: the login, and then one request after the other.
//!
//! A transaction is committed only after its statement is complete, so a result counts once the server is ready for the
//! next one.
//!
//! A pooler such as PgBouncer may give each transaction to another backend. The client detects a pooler by the false backend PID that it
//! reports at login, and then keeps no session state: no named statement, and no setting.

use bytes::BytesMut;
use postgres_protocol::message::backend::Message;

use super::authentication::Authentication;
use super::message;
use super::statement::{ABOUT_SESSION, SHOW_WARNINGS, Statement};
use crate::call::Call;
use crate::target::sql::{Exchange, Login, REFUSED_BEFORE_TLS, Report, Returned, refusal};
use crate::wire::{Codec, CodecError, Received, Request, RpcStatus};

/// The codes with which a server refuses a login: for its user, its host or its encryption, and for its password.
const LOGIN_REFUSED: [&str; 2] = ["28000", "28P01"];
/// The code for a database that does not exist.
const NO_DATABASE: &str = "3D000";
/// The code for a server, database or role that has reached its connection limit.
const TOO_MANY_CONNECTIONS: &str = "53300";
/// The code for a violation of the protocol, and for every error of PgBouncer itself. The connection ends after it.
const OF_POOLER: &str = "08P01";

/// One connection.
#[derive(Debug)]
pub(crate) struct Session {
    login: Login,
    application_name: Option<String>,
    /// Arguments for the server's process, such as `-c search_path=mine`.
    options: Option<String>,
    with_tls: bool,
    stage: Stage,
    /// The backend PID that was reported at login.
    process: Option<i32>,
    /// Whether that PID equals `pg_backend_pid()`, so that no pooler is in between.
    is_direct: bool,
    /// Whether `client_min_messages` suppresses warnings. A write with a warning may be lost.
    hides_warnings: bool,
    /// Whether the answer to [`SHOW_WARNINGS`] comes before the answer to the current statement.
    skips_result: bool,
    /// The statement for the status. The first that fails is replaced.
    status: Statement,
    /// Whether `running` is a [`Session::query`].
    is_query: bool,
    /// The statements that the server has prepared.
    prepared: Vec<Statement>,
    /// The statement whose `Parse` is in flight.
    preparing: Option<Statement>,
    running: Option<Exchange>,
    /// The buffer for the message that is being read or written; empty in between.
    buffer: BytesMut,
}

#[derive(Debug)]
enum Stage {
    LoggingIn(Authentication),
    /// The answer to [`ABOUT_SESSION`] is pending. If that is an error, the session counts as pooled, which is never wrong.
    Asking,
    Open,
}

impl Session {
    pub(super) fn new(login: Login) -> Session {
        Session {
            login,
            application_name: None,
            options: None,
            with_tls: false,
            stage: Stage::LoggingIn(Authentication::default()),
            process: None,
            is_direct: false,
            hides_warnings: false,
            skips_result: false,
            status: Statement::Status,
            is_query: false,
            prepared: Vec::new(),
            preparing: None,
            running: None,
            buffer: BytesMut::new(),
        }
    }

    pub(super) fn with_startup(self, application_name: Option<String>, options: Option<String>) -> Session {
        Session { application_name, options, ..self }
    }

    /// Sends the statement for the next step of a request.
    fn run(&mut self, exchange: Exchange, out: &mut Vec<u8>) {
        let statement = match Statement::of(exchange.step, &exchange.request) {
            Statement::Status => self.status,
            other => other,
        };
        self.is_query = false;
        self.show_warnings(&exchange, out);
        let is_new = !self.prepared.contains(&statement);
        self.preparing = (is_new && self.is_direct).then_some(statement);
        let name = if self.is_direct { statement.name() } else { "" };
        if is_new {
            message::parse(name, statement.sql(), &mut self.buffer, out);
        }
        message::execute(name, &statement.parameters(&exchange.request), &mut self.buffer, out);
        self.running = Some(exchange);
    }

    fn show_warnings(&mut self, exchange: &Exchange, out: &mut Vec<u8>) {
        self.skips_result = self.hides_warnings && exchange.commits;
        if self.skips_result {
            message::parse("", SHOW_WARNINGS, &mut self.buffer, out);
            message::execute_first("", &[], &mut self.buffer, out);
        }
    }

    /// Sends any statement. If it `commits`, a warning counts as an error.
    pub(super) fn query(&mut self, sql: &str, commits: bool, out: &mut Vec<u8>) {
        let mut exchange = Exchange::new(0, Request::Status);
        exchange.commits = commits;
        self.show_warnings(&exchange, out);
        message::parse("", sql, &mut self.buffer, out);
        message::execute("", &[], &mut self.buffer, out);
        (self.running, self.preparing, self.is_query) = (Some(exchange), None, true);
    }

    /// Whether no pooler is in between.
    pub(super) fn is_direct(&self) -> bool {
        self.is_direct
    }

    /// The server has accepted the login.
    fn logged_in(&mut self, out: &mut Vec<u8>) -> Received {
        if self.process.is_none() {
            self.stage = Stage::Open;
            return Received::Ready;
        }
        message::parse("", ABOUT_SESSION, &mut self.buffer, out);
        message::execute("", &[], &mut self.buffer, out);
        self.stage = Stage::Asking;
        Received::Nothing
    }

    /// Takes the answer to [`ABOUT_SESSION`].
    fn read_session_info(&mut self, about: &[u8]) {
        let about = String::from_utf8_lossy(about);
        let (process, level) = about.split_once(' ').unwrap_or_default();
        self.is_direct = process.parse().ok() == self.process;
        self.hides_warnings = level == "error";
    }

    /// The error if the server refuses the connection. PgBouncer has one code for everything, so the message text decides.
    fn refused(&self, report: &Report) -> CodecError {
        let says =
            |words: &[&str]| report.code == OF_POOLER && words.iter().any(|word| report.text.contains(word));
        if report.code == NO_DATABASE || says(&["no such database"]) {
            CodecError::Settings(format!(
                "the server refuses the connection: {report}; name another one in --target"
            ))
        } else if report.code == TOO_MANY_CONNECTIONS || says(&["connections allowed"]) {
            CodecError::Full(report.to_string())
        } else if says(&["authentication", "no such user", "login rejected", "SSL", "TLS"]) {
            refusal(report, &[OF_POOLER], self.with_tls)
        } else {
            refusal(report, &LOGIN_REFUSED, self.with_tls)
        }
    }

    /// Keeps what a message says about the current request.
    fn note(&mut self, message: &Message) -> Result<(), CodecError> {
        let Some(exchange) = &mut self.running else {
            return Ok(());
        };
        match message {
            Message::ParseComplete | Message::DataRow(_) if self.skips_result => {}
            Message::CommandComplete(_) if self.skips_result => self.skips_result = false,
            Message::ParseComplete => self.prepared.extend(self.preparing.take()),
            Message::DataRow(row) => exchange.returned(Returned::Value(message::first_column(row)?)),
            Message::CommandComplete(complete) => match complete.tag() {
                Ok(tag) if tag.starts_with("SELECT") => exchange.needs_row(standby),
                Ok("ROLLBACK") if exchange.commits => {
                    exchange.failed(Report::error("40001", "the server has answered COMMIT with ROLLBACK"));
                }
                // Such as `INSERT 0 1`.
                Ok(tag) => exchange.returned(Returned::Changed(!tag.ends_with(" 0"))),
                Err(_) => return Err(CodecError::protocol("the tag of a command is no text")),
            },
            Message::ErrorResponse(error) => exchange.failed(message::report(error.fields())),
            Message::NoticeResponse(notice) => {
                let notice = message::report(notice.fields());
                if notice.severity == "WARNING" {
                    exchange.warned(notice);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// The transaction has ended: reports the result, or sends the next statement.
    fn finish(&mut self, out: &mut Vec<u8>) -> Result<Received, CodecError> {
        let exchange = self.running.take();
        let mut exchange =
            exchange.ok_or_else(|| CodecError::protocol("the server sent an answer without a request"))?;
        let is_first_status =
            exchange.request == Request::Status && !self.is_query && self.status == Statement::Status;
        match exchange.ended() {
            Some(Received::Result { number, result: Err(error) })
                if is_first_status && !is_transient(&error) =>
            {
                self.status = Statement::StatusWithoutLog;
                self.run(Exchange::new(number, Request::Status), out);
            }
            Some(ended) => return Ok(ended),
            None => self.run(exchange, out),
        }
        Ok(Received::Nothing)
    }
}

impl Codec for Session {
    fn negotiate_tls(
        &mut self,
        received: &[u8],
        plain: &mut Vec<u8>,
        _out: &mut Vec<u8>,
    ) -> Result<bool, CodecError> {
        match received {
            b"" => {
                message::ssl_request(&mut self.buffer, plain);
                Ok(false)
            }
            b"S" => {
                self.with_tls = true;
                Ok(true)
            }
            b"N" => Err(CodecError::Settings(
                "the server does not offer TLS; set `ssl = on` there, or leave out --tls-ca".to_owned(),
            )),
            // An error, such as from a server that cannot start another process.
            [b'E', ..] => Err(CodecError::Closed(REFUSED_BEFORE_TLS.to_owned())),
            _ => {
                Err(CodecError::protocol("the server does not answer the request for TLS as PostgreSQL does"))
            }
        }
    }

    fn open(&mut self, out: &mut Vec<u8>) -> bool {
        let mut parameters = vec![
            ("user", &*self.login.user),
            ("database", &self.login.database),
            ("application_name", self.application_name.as_deref().unwrap_or("whitewater")),
            ("client_encoding", "UTF8"),
        ];
        parameters.extend(self.options.as_deref().map(|options| ("options", options)));
        message::startup(&parameters, &mut self.buffer, out);
        true
    }

    fn pipeline_max(&self) -> usize {
        1
    }

    fn request(&mut self, number: u64, request: &Request, out: &mut Vec<u8>) {
        self.run(Exchange::new(number, request.clone()), out);
    }

    fn call(&mut self, number: u64, call: &Call, serializable: bool, out: &mut Vec<u8>) {
        self.run(Exchange::new(number, Request::of(call, serializable)), out);
    }

    fn decode(
        &mut self,
        received: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<Option<(usize, Received)>, CodecError> {
        let logged_in = !matches!(self.stage, Stage::LoggingIn(_));
        let Some((message, length)) = message::read(received, logged_in, &mut self.buffer)? else {
            return Ok(None);
        };
        if let Message::ErrorResponse(error) = &message {
            let report = message::report(error.fields());
            let is_last = report.severity != "ERROR" || report.code == OF_POOLER;
            // A pooler may log in to the server only for the first statement.
            if !logged_in || (is_last && matches!(self.stage, Stage::Asking)) {
                return Err(self.refused(&report));
            }
            if is_last {
                return Err(CodecError::Closed(format!("the server ended the connection: {report}")));
            }
        }
        let is_ready = matches!(message, Message::ReadyForQuery(_));
        let meaning = match &mut self.stage {
            Stage::LoggingIn(authentication) => {
                authentication.with_tls = self.with_tls;
                authentication.answer(&message, &self.login, &mut self.buffer, out)?;
                if let Message::BackendKeyData(key) = &message {
                    self.process = Some(key.process_id());
                }
                if is_ready { self.logged_in(out) } else { Received::Nothing }
            }
            Stage::Asking if is_ready => {
                self.stage = Stage::Open;
                Received::Ready
            }
            Stage::Asking => {
                if let Message::DataRow(row) = &message {
                    self.read_session_info(&message::first_column(row)?.unwrap_or_default());
                }
                Received::Nothing
            }
            Stage::Open if is_ready => self.finish(out)?,
            Stage::Open => {
                self.note(&message)?;
                Received::Nothing
            }
        };
        Ok(Some((length, meaning)))
    }
}

/// Whether the class of an error is a rollback, a lack of resources or an intervention.
fn is_transient(error: &RpcStatus) -> bool {
    ["40", "53", "57"].iter().any(|class| Report::severity_and_code(error).1.starts_with(class))
}

/// The error for a linearizable read of a node that takes no writes. The server has the same code for writes.
fn standby() -> Report {
    Report::error("25006", "this node is a standby or read-only, so its answer may be out of date")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A message of the server.
    fn message(kind: u8, body: &str) -> Vec<u8> {
        let length = (body.len() as u32 + 4).to_be_bytes();
        [&[kind], &length[..], body.as_bytes()].concat()
    }

    fn report(kind: u8, severity: &str, code: &str) -> Vec<u8> {
        message(kind, &format!("V{severity}\0C{code}\0Mtext\0\0"))
    }

    /// The result after these messages.
    fn receive(session: &mut Session, messages: &[Vec<u8>]) -> Option<Result<Vec<u8>, String>> {
        let (mut last, mut out) = (None, Vec::new());
        for message in messages {
            let (length, received) = session.decode(message, &mut out).unwrap().unwrap();
            assert_eq!(length, message.len());
            if let Received::Result { result, .. } = received {
                last = Some(result.map_err(|status| status.message));
            }
        }
        last
    }

    fn session() -> Session {
        Session::new(Login { user: "me".into(), password: "secret".into(), database: "mine".into() })
    }

    /// A connection that has sent this operation.
    fn sent(call: Call) -> Session {
        let mut session = session();
        receive(&mut session, &[message(b'R', "\0\0\0\0"), message(b'Z', "I")]);
        let request = Request::Call { call, serializable: false };
        session.request(0, &request, &mut Vec::new());
        session
    }

    fn put() -> Call {
        Call::Put { key: "k".into(), value: "v".into() }
    }

    #[test]
    fn a_write_counts_once_its_transaction_has_ended_without_a_warning() {
        let (done, ready) = (message(b'C', "INSERT 0 1\0"), message(b'Z', "I"));
        let result = receive(&mut sent(put()), std::slice::from_ref(&done));
        assert_eq!(result, None);
        let result = receive(&mut sent(put()), &[done.clone(), ready.clone()]);
        assert_eq!(result, Some(Ok(b"+".to_vec())));
        for (kind, severity) in [(b'N', "WARNING"), (b'E', "ERROR")] {
            let late = [done.clone(), report(kind, severity, "01000"), ready.clone()];
            let result = receive(&mut sent(put()), &late);
            assert_eq!(result, Some(Err(format!("{severity} 01000: text"))));
        }
    }

    /// A connection to backend 7, which has given this answer to `ABOUT_SESSION`.
    fn open(about: &str) -> Session {
        let (mut session, ready) = (session(), message(b'Z', "I"));
        let row = message(b'D', &format!("\0\x01\0\0\0{}{about}", about.len() as u8 as char));
        let key = message(b'K', "\0\0\0\x07word");
        receive(&mut session, &[message(b'R', "\0\0\0\0"), key, ready.clone(), row, ready]);
        session
    }

    /// What is sent for a put, which these messages answer before those of its own statement.
    fn acknowledged_put(session: &mut Session, before: &[Vec<u8>]) -> String {
        let (call, mut out) = (put(), Vec::new());
        session.request(0, &Request::Call { call, serializable: false }, &mut out);
        let own = [message(b'1', ""), message(b'C', "INSERT 0 1\0"), message(b'Z', "I")];
        assert_eq!(receive(session, &[before, &own].concat()), Some(Ok(b"+".to_vec())));
        String::from_utf8_lossy(&out).into_owned()
    }

    #[test]
    fn statements_have_names_only_without_a_pooler() {
        let (mut direct, mut pooled) = (open("7 notice"), open("8 notice"));
        assert!(acknowledged_put(&mut direct, &[]).contains("put\0INSERT"));
        assert!(!acknowledged_put(&mut direct, &[]).contains("INSERT"));
        for _ in 0..2 {
            let sent = acknowledged_put(&mut pooled, &[]);
            assert!(sent.contains("INSERT") && !sent.contains("put") && !sent.contains("set_config"));
        }
    }

    #[test]
    fn a_write_asks_for_the_warnings_that_the_server_hides() {
        let set = [message(b'1', ""), message(b'C', "SELECT 1\0")];
        assert!(acknowledged_put(&mut open("7 error"), &set).contains(SHOW_WARNINGS));
    }

    #[test]
    fn the_errors_of_a_pooler_keep_their_words() {
        let error = |text: &str| message(b'E', &format!("SERROR\0C08P01\0M{text}\0\0"));
        for (text, advice) in [
            ("SASL authentication failed", "--token-file"),
            ("no such database: x", "--target"),
            ("no more connections allowed (max_client_conn)", "--connections"),
        ] {
            let refused = session().decode(&error(text), &mut Vec::new()).unwrap_err().to_string();
            assert!(refused.contains(text) && refused.contains(advice), "{refused}");
        }
        let ended = sent(put()).decode(&error("query_wait_timeout"), &mut Vec::new());
        assert!(ended.unwrap_err().to_string().contains("query_wait_timeout"));
    }

    #[test]
    fn a_read_without_a_row_is_one_of_a_standby() {
        let mut session = sent(Call::Get { key: "k".into() });
        let result = receive(&mut session, &[message(b'C', "SELECT 0\0"), message(b'Z', "I")]);
        assert_eq!(result, Some(Err(standby().to_string())));
    }

    #[test]
    fn a_deletion_that_finds_nothing_counts_once_a_message_is_committed() {
        let (mut session, ready) = (sent(Call::Delete { key: "k".into() }), message(b'Z', "I"));
        let mut out = Vec::new();
        for message in [message(b'C', "DELETE 0\0"), ready.clone()] {
            let received = session.decode(&message, &mut out).unwrap();
            assert_eq!(received, Some((message.len(), Received::Nothing)));
        }
        assert!(String::from_utf8_lossy(&out).contains("pg_logical_emit_message"));
        // NULL in the first column.
        let row = b"D\0\0\0\x0a\0\x01\xff\xff\xff\xff".to_vec();
        let result = receive(&mut session, &[row, message(b'C', "SELECT 1\0"), ready]);
        assert_eq!(result, Some(Ok(b"0".to_vec())));
    }

    #[test]
    fn a_server_without_functions_about_its_log_has_a_status() {
        let (mut session, ready) = (open("7 notice"), message(b'Z', "I"));
        let refused = [report(b'E', "ERROR", "42501"), ready];
        session.request(0, &Request::Status, &mut Vec::new());
        assert_eq!(receive(&mut session, &refused), None);
        assert_eq!(receive(&mut session, &refused), Some(Err("ERROR 42501: text".to_owned())));
        let mut sent = Vec::new();
        session.request(1, &Request::Status, &mut sent);
        assert!(!String::from_utf8_lossy(&sent).contains("wal"));
    }

    #[test]
    fn an_error_that_ends_the_connection_leaves_the_outcome_open() {
        let ended = sent(put()).decode(&report(b'E', "FATAL", "57P01"), &mut Vec::new());
        assert!(ended.unwrap_err().to_string().contains("ended the connection: FATAL 57P01"));
    }

    #[test]
    fn tls_begins_once_the_server_agrees() {
        let start = |received: &[u8]| {
            let mut plain = Vec::new();
            let agreed = session().negotiate_tls(received, &mut plain, &mut Vec::new());
            (agreed, plain)
        };
        assert_eq!(start(b""), (Ok(false), vec![0, 0, 0, 8, 4, 210, 22, 47]));
        assert_eq!(start(b"S"), (Ok(true), vec![]));
        assert!(start(b"N").0.unwrap_err().to_string().contains("does not offer TLS"));
        let refused = start(&report(b'E', "FATAL", "53300")).0.unwrap_err();
        assert_eq!(refused.to_string(), REFUSED_BEFORE_TLS);
        // Somebody else may have added what follows, because it is not encrypted.
        assert!(start(b"SR").0.is_err());
    }

    #[test]
    fn a_refused_login_names_the_options_for_tls() {
        let refused = |session: &mut Session, code: &str| match session
            .decode(&report(b'E', "FATAL", code), &mut Vec::new())
            .unwrap_err()
        {
            CodecError::Settings(advice) => Some(advice),
            CodecError::Full(_) | CodecError::Closed(_) | CodecError::Protocol(_) => None,
        };
        assert!(refused(&mut session(), "28000").unwrap().contains("--tls-ca"));
        assert_eq!(refused(&mut session(), "57P03"), None);
        let mut encrypted = session();
        let agreed = encrypted.negotiate_tls(b"S", &mut Vec::new(), &mut Vec::new());
        assert_eq!(agreed, Ok(true));
        assert!(refused(&mut encrypted, "28000").unwrap().contains("--tls-cert and --tls-key"));
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn any_messages_are_read_or_refused(messages in prop::collection::vec((prop::sample::select(&b"R1DCENZS"[..]), prop::collection::vec(prop_oneof![Just(0), 0..13u8, any::<u8>()], 0..12)), 0..12)) {
            let mut session = sent(put());
            for (kind, body) in messages {
                let bytes = [&[kind, 0, 0, 0, body.len() as u8 + 4], &body[..]].concat();
                if session.decode(&bytes, &mut Vec::new()).is_err() {
                    break;
                }
            }
        }
    }
}
