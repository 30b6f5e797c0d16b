//! Requests over HTTP or gRPC, and the rules that say what their responses mean.

use std::borrow::Cow;
use std::collections::BTreeMap;

use notation::yaml::Spanned;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer};

use super::numbers::Numbers;
use super::{Operation, Pattern, Text};

/// The request for each operation. Only `write` and `read` are required.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Requests {
    /// Sets `{key}` to `{value}`.
    pub write: Spanned<Exchange>,
    /// Reads `{key}`.
    pub read: Spanned<Exchange>,
    /// Sets `{key}` to `{value}` if it holds `{expected}`.
    pub cas: Option<Spanned<Exchange>>,
    /// Sets `{key}` to `{value}` if it is absent.
    pub create: Option<Spanned<Exchange>>,
    /// Removes `{key}`.
    pub delete: Option<Spanned<Exchange>>,
    /// Asks a node for its role.
    pub status: Option<Spanned<Exchange>>,
    /// Headers of all requests; in gRPC, their metadata.
    #[serde(default)]
    pub headers: BTreeMap<String, Text>,
    /// Rules for all operations. They are tried after the operation's own rules.
    #[serde(default)]
    pub answers: Vec<Spanned<Rule>>,
    /// For gRPC: the `.proto` files that define the services, relative to the directory of the store file. By default, the client gets the
    /// definitions from a node by server reflection.
    #[serde(default)]
    pub proto: Vec<Spanned<String>>,
    /// For gRPC: the certificates, if the nodes demand TLS.
    pub tls: Option<Spanned<Tls>>,
}

/// The files of a TLS client, in PEM format. Paths are relative to the directory of the store file.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Tls {
    /// The certificate of the CA that has signed the certificates of the nodes, or a node's certificate itself.
    pub ca: String,
    /// The certificate of the client, for nodes that demand one.
    pub cert: Option<String>,
    /// The key of that certificate.
    pub key: Option<String>,
    /// The name in the certificates of the nodes; by default, their address.
    pub server_name: Option<String>,
}

impl Requests {
    /// The request for an operation, if the client has it.
    pub fn exchange(&self, operation: Operation) -> Option<&Spanned<Exchange>> {
        match operation {
            Operation::Read => Some(&self.read),
            Operation::Write => Some(&self.write),
            Operation::Cas => self.cas.as_ref(),
            Operation::Create => self.create.as_ref(),
            Operation::Delete => self.delete.as_ref(),
            Operation::Status => self.status.as_ref(),
            Operation::Txn => None,
        }
    }
}

/// Why a request is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// For an operation of the client.
    Operation(Operation),
    /// For `ready`, `setup` or `operators`.
    Start,
}

impl Purpose {
    /// Whether a response can mean this. `absent` makes no sense for a write, for example.
    pub fn admits(self, meaning: Meaning) -> bool {
        matches!(meaning, Meaning::Fail | Meaning::Unknown | Meaning::Next)
            || self.answers().contains(&meaning)
    }

    /// The definite answers that a request with this purpose can get.
    pub(crate) fn answers(self) -> &'static [Meaning] {
        match self {
            Purpose::Start | Purpose::Operation(Operation::Write | Operation::Txn) => &[Meaning::Ok],
            Purpose::Operation(Operation::Read | Operation::Delete) => &[Meaning::Ok, Meaning::Absent],
            Purpose::Operation(Operation::Cas) => &[Meaning::Ok, Meaning::Mismatch, Meaning::Absent],
            Purpose::Operation(Operation::Create) => &[Meaning::Ok, Meaning::Mismatch],
            Purpose::Operation(Operation::Status) => &[Meaning::Leader, Meaning::Follower],
        }
    }
}

/// A request, and the rules for its response.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Exchange {
    /// The method and the path, such as `PUT /kv/{key}`; in gRPC, the method, such as `kv.Store/Put`.
    pub request: Text,
    /// The name of the port that the request goes to; by default, the first port. Operations on keys cannot set this field.
    pub port: Option<Spanned<String>>,
    /// Further headers, or metadata.
    #[serde(default)]
    pub headers: BTreeMap<String, Text>,
    /// The body as text.
    pub body: Option<Text>,
    /// The body as JSON, with placeholders in its strings and keys; in gRPC, the fields of the message.
    pub json: Option<Spanned<serde_json::Value>>,
    /// The body as the fields of a form.
    #[serde(default)]
    pub form: BTreeMap<String, Text>,
    /// The first rule that matches says what the response means. If none does, the outcome is unknown.
    #[serde(default)]
    pub answers: Vec<Spanned<Rule>>,
    /// The request to send next if a rule with `is: next` matches.
    pub next: Option<Box<Spanned<Exchange>>>,
}

impl Exchange {
    /// Whether this is a call of gRPC. In a valid file, only a request of HTTP has two words.
    pub fn is_grpc(&self) -> bool {
        !self.request.trim().contains(' ')
    }

    /// The service and the method of a call of gRPC.
    pub fn service_and_method(&self) -> (&str, &str) {
        self.request.trim().trim_start_matches('/').split_once('/').unwrap_or_default()
    }

    /// This request, and all that may follow it.
    pub fn chain(&self) -> Vec<&Exchange> {
        let branches = self.answers.iter().flat_map(|rule| &rule.next);
        let following = self.next.iter().chain(branches).flat_map(|next| next.chain());
        std::iter::once(self).chain(following).collect()
    }

    /// The names of the placeholders in these requests and their comparisons, without encodings.
    pub(crate) fn placeholders(&self) -> Vec<String> {
        let mut texts = Vec::new();
        for exchange in self.chain() {
            let compared = exchange.answers.iter().flat_map(|rule| {
                let pointer = rule.value.value.as_ref().and_then(|value| value.json.as_ref());
                let kept = rule.keep.values().flat_map(|part| &part.text);
                rule.equals.iter().chain(pointer).chain(kept)
            });
            let fields = exchange.headers.values().chain(exchange.form.values()).chain(compared);
            let all = fields.chain(&exchange.body).chain([&exchange.request]);
            texts.extend(all.map(|text| text.value.clone()).chain(exchange.form.keys().cloned()));
            texts.extend(exchange.json.as_ref().map(|json| json.to_string()));
        }
        let names = texts.iter().flat_map(|text| notation::template::names(text));
        names.map(|name| notation::encoding::split(name).0.to_owned()).collect()
    }
}

/// What a response means. All conditions of a rule have to hold.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    /// The status code, or a list of them. Those of gRPC also have names, such as `OK` and `NOT_FOUND`.
    pub status: Option<Statuses>,
    /// A regular expression that matches somewhere in the body.
    pub body: Option<Pattern>,
    /// A condition: the part that `value` extracts has to equal this text, such as `{expected}`.
    pub equals: Option<Text>,
    /// The meaning.
    pub is: Spanned<Meaning>,
    /// The part of the response that a read returns, or that `equals` compares; by default, the whole body. In a rule that uses the part
    /// for neither purpose, `value` is a condition: the part has to be present in the response.
    pub value: Option<Spanned<Extraction>>,
    /// For `status`: where the term is.
    pub term: Option<Spanned<Extraction>>,
    /// For `status`: where the index is, a number that grows with each change of the store.
    pub index: Option<Spanned<Extraction>>,
    /// For `status`: where the digest of the node's data is.
    pub digest: Option<Spanned<Extraction>>,
    /// With `is: fail`: the part of the response that names the leader. The client tries that node next.
    pub leader: Option<Spanned<Extraction>>,
    /// Parts of the response that the next request uses as `{kept.NAME}`.
    #[serde(default)]
    pub keep: BTreeMap<String, Spanned<Extraction>>,
    /// With `is: next`: the request to send if this rule matches. It overrides the `next` of the request that the rule belongs to.
    pub next: Option<Box<Spanned<Exchange>>>,
}

impl Rule {
    /// Whether `value` is a condition, alone or with `equals`. `purpose` is that of the request that has the rule; a shared rule has none.
    pub fn tests_value(&self, purpose: Option<Purpose>) -> bool {
        let may_read = purpose.is_none_or(|purpose| purpose == Purpose::Operation(Operation::Read));
        let is_returned = may_read && *self.is == Meaning::Ok;
        self.equals.is_some() || (self.value.is_some() && !is_returned)
    }

    /// All parts of a response that the rule takes.
    pub fn parts(&self) -> impl Iterator<Item = &Spanned<Extraction>> {
        let single = [&self.value, &self.term, &self.index, &self.digest, &self.leader];
        single.into_iter().flatten().chain(self.keep.values())
    }
}

/// The status codes that a rule matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Statuses(pub Vec<u16>);

/// The status codes of gRPC, by their numbers.
pub const GRPC_CODES: [&str; 17] = [
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
];

/// In HTTP, lower codes belong to interim responses.
const STATUSES: Numbers =
    Numbers { noun: "a status code", min: 200, max: 599, example: [200, 201], named: &GRPC_CODES };

impl<'de> Deserialize<'de> for Statuses {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Statuses, D::Error> {
        deserializer.deserialize_any(STATUSES).map(Statuses)
    }
}

impl JsonSchema for Statuses {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Statuses".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        STATUSES.schema()
    }
}

/// What a response means.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Meaning {
    /// The operation was executed.
    Ok,
    /// The key has no value.
    Absent,
    /// The key does not hold what was expected, and nothing was changed.
    Mismatch,
    /// The operation was not executed, and never will be.
    Fail,
    /// The operation may have been executed, or may be later.
    Unknown,
    /// The operation goes on with the request under `next`.
    Next,
    /// The node leads.
    Leader,
    /// The node does not lead.
    Follower,
}

/// A part of a response. The extraction starts from the body, or from `header` or `text` if given. It then applies `json`, `match` and
/// `decode`, in this order.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Extraction {
    /// A constant text instead of the body.
    pub text: Option<Text>,
    /// A header instead of the body; in gRPC, metadata of an error.
    pub header: Option<String>,
    /// A JSON pointer, such as `/kvs/0/value`.
    pub json: Option<Spanned<String>>,
    /// A regular expression; its first group is taken.
    #[serde(rename = "match")]
    pub pattern: Option<Pattern>,
    /// How the text is encoded.
    pub decode: Option<Decoding>,
}

/// How a text is encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Decoding {
    /// Base64.
    Base64,
    /// Two hexadecimal digits for each byte.
    Hex,
}
