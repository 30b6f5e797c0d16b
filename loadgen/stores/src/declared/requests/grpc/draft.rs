//! Guesses the `client` of a new store file from the names of methods and fields.
//!
//! A guess that is wrong must leave outcomes unknown. So a rule only says `fail` or `mismatch` where a name can mean nothing else.

use std::cmp::Reverse;
use std::path::Path;
use std::time::Duration;

use protox::prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor, ServiceDescriptor};

use super::connect;
use super::types::Types;
use crate::wire::Security;

const NODE_TIMEOUT: Duration = Duration::from_secs(5);
/// How many messages deep a field is looked for.
const DEPTH_MAX: usize = 3;

/// Names in lower case and without underscores, the likeliest first.
type Names = &'static [&'static str];

const WRITE: Names = &["put", "set", "write", "upsert", "store", "insert", "update"];
const READ: Names = &["get", "read", "lookup", "fetch", "range", "query"];
const SWAP: Names = &["compareandswap", "compareandset", "cas"];
const DELETE: Names = &["delete", "del", "remove"];
const KEY: Names = &["key", "k", "keys", "name", "id", "path"];
const VALUE: Names = &["value", "val", "v", "newvalue", "new", "values", "data", "payload", "content"];
const EXPECTED: Names = &["expected", "expectedvalue", "oldvalue", "old", "previousvalue", "prevvalue"];
const NOT_LEADER: Names = &["notleader", "wrongleader"];
const LEADER: Names = &["leaderaddress", "leaderaddr", "leaderhint", "leaderid", "leader"];
const ADDRESS: Names = &["address", "addr", "endpoint"];
const REDIRECT: Names = &["redirect"];
const ABSENT: Names = &["notfound", "keynotfound", "nosuchkey", "nokey", "absent"];
const ERROR: Names = &["error", "err", "failure"];
const SUCCESS: Names = &[
    "ok",
    "done",
    "success",
    "succeeded",
    "ack",
    "applied",
    "committed",
    "stored",
    "written",
    "deleted",
    "removed",
];

/// Stands for what could not be guessed. A file with it is refused before the load.
const MARK: &str = "CHANGE_THIS";

/// The fields that lead from a message to one within it.
type Trail = Vec<FieldDescriptor>;

/// The field `client` for the services in a `.proto` file, whose path begins at the store file.
pub fn draft_of_file(path: &str) -> Result<String, String> {
    let here = std::env::current_dir().map_err(|error| error.to_string())?;
    let mut types = Types::default();
    types.add_file(&here, Path::new(path))?;
    draft(&types, &format!("    proto: ['{}']\n", path.replace('\'', "''")))
}

/// The field `client` for the services that the node at `address` describes.
pub async fn draft_of_node(address: &str) -> Result<String, String> {
    let wire = connect(address, Security::default(), NODE_TIMEOUT);
    let types = Types::reflected(&wire, Vec::new(), &|name| !name.starts_with("grpc."), NODE_TIMEOUT).await;
    draft(&types.map_err(|error| error.to_string())?, "")
}

fn draft(types: &Types, proto: &str) -> Result<String, String> {
    let mut unary = Vec::from_iter(types.services.iter().flat_map(unary_methods));
    unary.sort_by_cached_key(|method| Reverse(likeness(method.parent_service())));
    let first = unary.first().ok_or("it has no service with a unary method")?;
    let (key, value) = (("key", KEY), ("value", VALUE));
    let write = guess(&unary, "write", WRITE, &[key, value], write_rules);
    let read = guess(&unary, "read", READ, &[key], read_rules);
    let others = [
        guess(&unary, "cas", SWAP, &[key, ("expected", EXPECTED), value], swap_rules),
        guess(&unary, "delete", DELETE, &[key], write_rules),
    ];
    let mut text = format!(
        "# Guessed from the names of methods and fields; chaos/docs/store-reference.md has the rest.\n\
         # The first rule that matches says what an answer means. If none does, the outcome is unknown, which is always safe.\n\
         client:\n  grpc:\n{proto}"
    );
    if [&write, &read].into_iter().any(|guess| guess.as_ref().is_none_or(|guess| guess.is_doubtful)) {
        text += "    # The methods, for those below that could not be guessed:\n";
        text.extend(
            unary.iter().map(|method| format!("    #   {} {}\n", path_of(method), signature(method))),
        );
    }
    let unknown = |operation: &str, fields: &str, rule: &str| {
        let request = format!("{}/{MARK}", first.parent_service().full_name());
        format!("    {operation}: {{ request: {request}, json: {{ {fields} }}, answers: [{rule}] }}\n")
    };
    text += &write.map_or_else(|| unknown("write", "key: '{key}', value: '{value}'", OK), |guess| guess.text);
    text += &read.map_or_else(|| unknown("read", "key: '{key}'", &found_at("/value")), |guess| guess.text);
    text.extend(others.into_iter().flatten().filter(|guess| !guess.is_doubtful).map(|guess| guess.text));
    let mut status = unary.iter().filter(|method| is_about_node(method));
    text.extend(
        status.find_map(|method| Some(call("status", method, &[], &status_rules(&method.output())?))),
    );
    text +=
        "    # `fail` says that an operation was not executed and never will be. A timeout is never that.\n";
    text +=
        "    # Remove such a rule if a node also gives that answer for a write that is in its log already.\n";
    text += "    # answers: [{ status: FAILED_PRECONDITION, body: 'not the leader', is: fail }]\n";
    Ok(text)
}

fn unary_methods(service: &ServiceDescriptor) -> Vec<MethodDescriptor> {
    service
        .methods()
        .filter(|method| !method.is_client_streaming() && !method.is_server_streaming())
        .collect()
}

/// How much a service looks like that of a key-value store.
fn likeness(service: &ServiceDescriptor) -> usize {
    let methods = unary_methods(service);
    let for_name = |names: Names| {
        let points = named_like(&methods, names)
            .map(|method| usize::from(is_any(method.name(), names)) + usize::from(takes(method, KEY)));
        2 * points.max().unwrap_or(0)
    };
    let for_fields = methods
        .iter()
        .filter(|method| takes(method, KEY))
        .map(|method| 1 + usize::from(takes(method, VALUE)));
    let is_named_so = ["kv", "keyvalue", "store"].iter().any(|word| plain(service.name()).contains(word));
    for_name(WRITE) + for_name(READ) + for_fields.max().unwrap_or(0) + usize::from(is_named_so)
}

fn takes(method: &MethodDescriptor, names: Names) -> bool {
    find_named(&method.input(), names, is_text).is_some()
}

struct Guess {
    /// The operation in YAML.
    text: String,
    /// Whether the method may well be for something else.
    is_doubtful: bool,
}

/// An operation with the likeliest method.
fn guess(
    methods: &[MethodDescriptor],
    operation: &str,
    names: Names,
    operands: &[(&str, Names)],
    rules: fn(&MessageDescriptor) -> Vec<String>,
) -> Option<Guess> {
    let guesses = named_like(methods, names).filter_map(|method| {
        let output = method.output();
        let text = call(operation, method, operands, &after_errors(&output, rules(&output)));
        let (is_exact, has_key, marks) =
            (is_any(method.name(), names), takes(method, KEY), text.matches(MARK).count());
        let is_doubtful = marks > 0 && !(is_exact && has_key);
        let rank = (is_doubtful, Reverse(likeness(method.parent_service())), !is_exact, marks);
        (is_exact || has_key).then_some((rank, Guess { text, is_doubtful }))
    });
    guesses.min_by_key(|(rank, _)| *rank).map(|(_, guess)| guess)
}

const OK: &str = "{ status: OK, is: ok }";

fn found_at(pointer: &str) -> String {
    format!("{{ status: OK, value: {{ json: {pointer} }}, is: ok }}")
}

/// A rule for a field with this value. `rest` begins with the meaning.
fn when(pointer: &str, value: &str, rest: &str) -> String {
    format!("{{ value: {{ json: {pointer} }}, equals: '{value}', is: {rest} }}")
}

/// A rule for an answer that has this member. `rest` begins with the meaning.
fn when_set(member: &[FieldDescriptor], rest: &str) -> String {
    if member.last().is_some_and(|field| is_bool(&field.kind())) {
        return when(&pointer(member), "true", rest);
    }
    format!("{{ value: {{ json: {} }}, is: {rest} }}", pointer(member))
}

fn is_any(name: &str, names: Names) -> bool {
    names.contains(&plain(name).as_str())
}

fn ends_in(path: &[FieldDescriptor], names: Names) -> bool {
    path.last().is_some_and(|field| is_any(field.name(), names))
}

fn plain(name: &str) -> String {
    name.to_lowercase().replace('_', "")
}

fn path_of(method: &MethodDescriptor) -> String {
    format!("{}/{}", method.parent_service().full_name(), method.name())
}

fn signature(method: &MethodDescriptor) -> String {
    format!("takes {} and answers {}", field_names(&method.input(), 1), field_names(&method.output(), 1))
}

fn field_names(message: &MessageDescriptor, depth: usize) -> String {
    let names = Vec::from_iter(message.fields().map(|field| match field.kind() {
        Kind::Message(inner) if depth < DEPTH_MAX && !field.is_map() => {
            let inner = field_names(&inner, depth + 1);
            format!("{}: {}", field.name(), if field.is_list() { format!("[{inner}]") } else { inner })
        }
        _ => field.name().to_owned(),
    }));
    if names.is_empty() { "{}".to_owned() } else { format!("{{ {} }}", names.join(", ")) }
}

/// The methods with one of these names, and then those that begin or end with one.
fn named_like(methods: &[MethodDescriptor], names: Names) -> impl Iterator<Item = &MethodDescriptor> {
    let tests: [fn(&str, &str) -> bool; 2] =
        [|own, name| own == name, |own, name| own.starts_with(name) || own.ends_with(name)];
    let is_plain =
        move |method: &&MethodDescriptor| names == SWAP || !plain(method.name()).contains("compare");
    let wanted = tests.into_iter().flat_map(move |test| names.iter().map(move |name| (test, name)));
    wanted
        .flat_map(move |(test, name)| methods.iter().filter(move |method| test(&plain(method.name()), name)))
        .filter(is_plain)
}

/// Whether a method only reports, by its name: it is called many times a second.
fn is_about_node(method: &MethodDescriptor) -> bool {
    let name = plain(method.name());
    let subject = ["get", "is", "cluster", "node", "raft", "server"]
        .iter()
        .fold(&*name, |name, word| name.trim_start_matches(word));
    ["status", "state", "info", "role", "leader", "stats", "metrics", "health"].contains(&subject)
}

/// The ways to all fields, the least nested first.
fn trails(message: &MessageDescriptor) -> Vec<Trail> {
    let mut level = Vec::from_iter(message.fields().map(|field| vec![field]));
    let mut all = level.clone();
    for _ in 1..DEPTH_MAX {
        let deeper = level.iter().filter_map(|path| {
            Some((path, path.last().filter(|field| !field.is_map())?.kind().as_message()?.clone()))
        });
        level = deeper
            .flat_map(|(path, inner)| {
                Vec::from_iter(inner.fields().map(|field| [&path[..], &[field]].concat()))
            })
            .collect();
        all.extend_from_slice(&level);
    }
    all
}

/// The way to the first field that `fits`.
fn find(message: &MessageDescriptor, fits: &dyn Fn(&FieldDescriptor) -> bool) -> Option<Trail> {
    trails(message).into_iter().find(|path| path.last().is_some_and(fits))
}

/// The members of each `oneof` that says how a call ended. A nested one may be about something else, such as the type of a value.
fn alternatives(output: &MessageDescriptor) -> Vec<Trail> {
    let is_telling = |field: FieldDescriptor| {
        [SUCCESS, ABSENT, ERROR, NOT_LEADER, REDIRECT].into_iter().any(|names| is_any(field.name(), names))
    };
    let is_member = |path: &Trail| {
        let oneof = path.last().and_then(FieldDescriptor::containing_oneof);
        !path.iter().any(FieldDescriptor::is_list)
            && oneof.is_some_and(|oneof| {
                oneof.fields().len() > 1 && (path.len() == 1 || oneof.fields().any(is_telling))
            })
    };
    trails(output).into_iter().filter(is_member).collect()
}

/// The fields that say something by being there: alternatives, and messages with one of these names.
fn members(output: &MessageDescriptor, names: Names) -> Vec<Trail> {
    let mut members = alternatives(output);
    let messages = output.fields().filter(|field| {
        field.supports_presence() && field.kind().as_message().is_some() && is_any(field.name(), names)
    });
    for path in messages.map(|field| vec![field]) {
        if !members.contains(&path) {
            members.push(path);
        }
    }
    members
}

fn find_named(message: &MessageDescriptor, names: Names, has_kind: fn(&Kind) -> bool) -> Option<Trail> {
    names
        .iter()
        .find_map(|name| find(message, &|field| plain(field.name()) == *name && has_kind(&field.kind())))
}

/// The pointer to a field that is not in a list, with one of these names.
fn single(message: &MessageDescriptor, names: Names, has_kind: fn(&Kind) -> bool) -> Option<String> {
    find_named(message, names, has_kind)
        .filter(|path| !path.iter().any(FieldDescriptor::is_list))
        .map(|path| pointer(&path))
}

/// The pointer to an enum that is not in a list, and its value whose name `fits`.
fn enum_value(message: &MessageDescriptor, fits: &dyn Fn(&str) -> bool) -> Option<(String, String)> {
    let value =
        |field: &FieldDescriptor| field.kind().as_enum()?.values().find(|value| fits(&plain(value.name())));
    let path = find(message, &|field| value(field).is_some())
        .filter(|path| !path.iter().any(FieldDescriptor::is_list))?;
    Some((pointer(&path), value(path.last()?)?.name().to_owned()))
}

fn is_text(kind: &Kind) -> bool {
    matches!(kind, Kind::String | Kind::Bytes)
}

fn is_bool(kind: &Kind) -> bool {
    *kind == Kind::Bool
}

fn is_single_value(kind: &Kind) -> bool {
    kind.as_message().is_none() && !is_bool(kind)
}

fn pointer(path: &[FieldDescriptor]) -> String {
    path.iter().map(|field| format!("/{}{}", field.name(), if field.is_list() { "/0" } else { "" })).collect()
}

/// An operation in YAML, with a mark for each operand that has no field.
fn call(operation: &str, method: &MethodDescriptor, operands: &[(&str, Names)], rules: &[String]) -> String {
    let (mut paths, mut marked) = (Vec::new(), Vec::new());
    for (operand, names) in operands {
        match find_named(&method.input(), names, is_text) {
            Some(path) => paths.push((path, *operand)),
            None => marked.push(format!("{MARK}_{}: '{{{operand}}}'", operand.to_uppercase())),
        }
    }
    let paths = Vec::from_iter(paths.iter().map(|(path, operand)| (&path[..], *operand)));
    let written = [fields(&paths), marked].concat().join(", ");
    let json = if written.is_empty() { written } else { format!("      json: {{ {written} }}\n") };
    let rules: String = rules.iter().map(|rule| format!("        - {rule}\n")).collect();
    let help = if json.contains(MARK) || rules.contains(MARK) {
        format!("      # It {}\n", signature(method))
    } else {
        String::new()
    };
    format!("    {operation}:\n      request: {}\n{help}{json}      answers:\n{rules}", path_of(method))
}

/// The fields of a message with a placeholder at the end of each path.
fn fields(paths: &[(&[FieldDescriptor], &str)]) -> Vec<String> {
    let groups = paths.chunk_by(|one, other| one.0[0] == other.0[0]);
    let written = groups.map(|group| {
        let (field, inner) =
            (&group[0].0[0], Vec::from_iter(group.iter().map(|(path, operand)| (&path[1..], *operand))));
        let value = if inner[0].0.is_empty() {
            format!("'{{{}}}'", inner[0].1)
        } else {
            format!("{{ {} }}", fields(&inner).join(", "))
        };
        if field.is_list() {
            format!("{}: [{value}]", field.name())
        } else {
            format!("{}: {value}", field.name())
        }
    });
    written.collect()
}

/// The rules of an operation, after those for a refusal and for the members that they do not know. These cannot be shared rules, which
/// would come too late.
fn after_errors(output: &MessageDescriptor, own: Vec<String>) -> Vec<String> {
    let refusal = refusal(output);
    let mut others = members(output, REDIRECT);
    others.retain(|member| {
        let (whole, part) = (format!("json: {} ", pointer(member)), format!("json: {}/", pointer(member)));
        // The mark may stand for any member.
        !own.iter().any(|rule| rule.contains(&whole) || rule.contains(&part) || rule.contains(MARK))
            && !refusal.as_ref().is_some_and(|rule| rule.starts_with(&format!("{{ value: {{ {whole}}}, is")))
    });
    refusal.into_iter().chain(others.iter().map(|member| when_set(member, "unknown"))).chain(own).collect()
}

fn write_rules(output: &MessageDescriptor) -> Vec<String> {
    let members = alternatives(output);
    if members.is_empty() {
        return vec![OK.to_owned()];
    }
    let successes = members.iter().filter(|member| ends_in(member, SUCCESS));
    let rules = Vec::from_iter(successes.map(|member| when_set(member, "ok")));
    if rules.is_empty() { vec![format!("{{ value: {{ json: /{MARK} }}, is: ok }}")] } else { rules }
}

fn read_rules(output: &MessageDescriptor) -> Vec<String> {
    let mut texts = trails(output);
    texts.retain(|path| {
        let is_in = |names: Names| path.iter().any(|field| is_any(field.name(), names));
        path.last().is_some_and(|field| is_text(&field.kind()))
            && ![ABSENT, ERROR, NOT_LEADER, REDIRECT].into_iter().any(is_in)
    });
    let path = VALUE.iter().find_map(|name| {
        texts.iter().find(|path| path.last().is_some_and(|field| plain(field.name()) == *name))
    });
    let flag = |names, value| single(output, names, is_bool).map(|at| when(&at, value, "absent"));
    // Something else may be what was not found, such as the leader.
    let is_of_key = |start: &str| {
        ["key", "err", "error", "status", "code", "result"].iter().any(|word| start.ends_with(word))
    };
    let code = enum_value(output, &|name| {
        let start = ["notfound", "nokey", "notexist"].iter().find_map(|end| name.strip_suffix(end));
        start.is_some_and(|start| start.is_empty() || is_of_key(start))
    });
    let stated = flag(&["found", "exists", "exist", "present", "hasvalue"], "false")
        .or_else(|| flag(&["notfound"], "true"));
    let stated = stated.or(code.map(|(at, value)| when(&at, &value, "absent")));
    let member = members(output, ABSENT).into_iter().find(|member| ends_in(member, ABSENT));
    let stated = member.map(|member| when_set(&member, "absent")).or(stated);
    let Some(path) = path else {
        return stated.into_iter().chain([found_at(&format!("/{MARK}"))]).collect();
    };
    let (found, not_found) = (found_at(&pointer(path)), "{ status: NOT_FOUND, is: absent }".to_owned());
    match stated {
        Some(absent) => vec![absent, found],
        None if path[0].is_list() => {
            vec![when(&format!("/{}", path[0].name()), "[]", "absent"), found, not_found]
        }
        None if path[0].supports_presence() => {
            let found =
                found.replacen("status: OK", &format!("status: OK, body: '\"{}\":'", path[0].name()), 1);
            // Another member of a `oneof` may be anything, such as a redirect.
            let has_others = !alternatives(output).is_empty();
            vec![
                found,
                if has_others { not_found } else { "{ status: [OK, NOT_FOUND], is: absent }".to_owned() },
            ]
        }
        None => vec![when(&pointer(path), "", "absent"), found, not_found],
    }
}

fn swap_rules(output: &MessageDescriptor) -> Vec<String> {
    let swapped = single(output, &["swapped"], is_bool).unwrap_or_else(|| format!("/{MARK}"));
    vec![when(&swapped, "true", "ok"), when(&swapped, "false", "mismatch")]
}

fn status_rules(output: &MessageDescriptor) -> Option<Vec<String>> {
    let flag = single(output, &["isleader", "leader"], is_bool).map(|at| (at, "true".to_owned()));
    let is_role = |name: &str| {
        name.strip_suffix("leader")
            .is_some_and(|rest| rest.is_empty() || rest.ends_with("role") || rest.ends_with("state"))
    };
    let (at, value) = flag.or_else(|| enum_value(output, &is_role))?;
    let term = single(output, &["term", "currentterm"], is_single_value);
    let term = term.map(|at| format!(", term: {{ json: {at} }}")).unwrap_or_default();
    Some(vec![when(&at, &value, &format!("leader{term}")), format!("{{ status: OK, is: follower{term} }}")])
}

/// The rule for an answer which says that the node does not lead.
fn refusal(output: &MessageDescriptor) -> Option<String> {
    let fail = |leader: Option<String>| {
        let leader = leader.or_else(|| single(output, LEADER, is_single_value));
        leader.map_or_else(|| "fail".to_owned(), |at| format!("fail, leader: {{ json: {at} }}"))
    };
    // Outside of a `oneof`, a redirect may come with a success.
    let member = alternatives(output)
        .into_iter()
        .find(|member| ends_in(member, NOT_LEADER) || ends_in(member, REDIRECT));
    let member = member.or_else(|| {
        find_named(output, NOT_LEADER, |kind| kind.as_message().is_some())
            .filter(|path| !path.iter().any(|field| field.is_list() || field.is_map()))
    });
    if let Some(member) = member {
        let within = match member.last()?.kind() {
            Kind::Message(hint) => {
                single(&hint, LEADER, is_single_value).or_else(|| single(&hint, ADDRESS, is_text))
            }
            kind => is_text(&kind).then(String::new),
        };
        return Some(when_set(&member, &fail(within.map(|at| format!("{}{at}", pointer(&member))))));
    }
    let flag = single(output, NOT_LEADER, is_bool).map(|at| (at, "true".to_owned()));
    let (at, value) =
        flag.or_else(|| enum_value(output, &|name| NOT_LEADER.iter().any(|end| name.ends_with(end))))?;
    Some(when(&at, &value, &fail(None)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The draft for these services and messages, without indentation.
    fn drafted(proto: &str) -> String {
        let here = tempfile::tempdir().unwrap();
        let path = here.path().join("a.proto");
        let common = "message E {} message Entry { bytes key = 1; bytes value = 2; } message Hint { string leader_addr = 1; }";
        std::fs::write(&path, format!("syntax = 'proto3'; package a; {common} {proto}")).unwrap();
        let text = draft_of_file(path.to_str().unwrap()).unwrap();
        Vec::from_iter(text.lines().map(str::trim)).join("\n")
    }

    #[test]
    fn only_a_member_that_means_success_is_ok() {
        let fail = "- { value: { json: /not_leader }, is: fail, leader: { json: /not_leader/leader_addr } }";
        let done = "- { value: { json: /done }, is: ok }";
        let error = "- { value: { json: /error }, is: unknown }";
        let redirect = "- { value: { json: /redirect }, is: fail, leader: { json: /redirect } }";
        for (fields, rules) in [
            ("oneof r { E done = 1; Hint not_leader = 2; E error = 3; }", vec![fail, error, done]),
            ("oneof r { E done = 1; string redirect = 2; }", vec![redirect, done]),
            (
                "oneof r { E queued = 1; Hint not_leader = 2; }",
                vec![fail, "- { value: { json: /CHANGE_THIS }, is: ok }"],
            ),
            ("Hint not_leader = 1;", vec![fail, "- { status: OK, is: ok }"]),
            (
                "message In { oneof r { E done = 1; E busy = 2; } } In in = 1;",
                vec![
                    "- { value: { json: /in/busy }, is: unknown }",
                    "- { value: { json: /in/done }, is: ok }",
                ],
            ),
        ] {
            let text =
                drafted(&format!("message R {{ {fields} }} service Db {{ rpc Set(Entry) returns (R); }}"));
            assert!(text.contains(&format!("answers:\n{}\nread:", rules.join("\n"))), "{text}");
        }
    }

    #[test]
    fn a_method_is_kept_if_only_a_field_is_unknown() {
        let text = drafted(
            "message Path { bytes name = 1; } message Cell { string text = 1; } message Q { Path path = 1; Cell cell = 2; }
             message R { Cell cell = 1; } service Vault { rpc Put(Q) returns (E); rpc Get(Q) returns (R); }",
        );
        for expected in [
            "request: a.Vault/Put\n# It takes { path: { name }, cell: { text } } and answers {}\n",
            "json: { path: { name: '{key}' }, CHANGE_THIS_VALUE: '{value}' }",
            "request: a.Vault/Get\n",
            "and answers { cell: { text } }\njson: { path: { name: '{key}' } }\n",
            "- { status: OK, value: { json: /CHANGE_THIS }, is: ok }",
        ] {
            assert!(text.contains(expected), "{expected} in {text}");
        }
    }

    #[test]
    fn the_service_is_the_one_most_like_a_store() {
        for (admin, data, expected) in [
            ("rpc Tidy(E) returns (E);", "rpc Keep(Entry) returns (E);", "request: a.Data/CHANGE_THIS"),
            ("rpc SetOption(Entry) returns (E);", "rpc Put(Entry) returns (E);", "request: a.Data/Put"),
            (
                "rpc Get(Entry) returns (Entry);",
                "rpc Put(Entry) returns (E); rpc Get(Entry) returns (Entry);",
                "request: a.Data/Get",
            ),
        ] {
            let text = drafted(&format!("service Admin {{ {admin} }} service Data {{ {data} }}"));
            assert!(text.contains(expected) && !text.contains("request: a.Admin"), "{text}");
        }
    }
}
