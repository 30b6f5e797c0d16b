//! Guesses the `client` of a new store file from the names of methods and fields.
//!
//! A guess that is wrong must leave outcomes unknown. So a rule only says `fail` or `mismatch` where a name can mean nothing else.

use std::path::Path;
use std::time::Duration;

use protox::prost_reflect::{FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor};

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
    let methods = Vec::from_iter(types.services.iter().flat_map(|service| Vec::from_iter(service.methods())));
    let unary = Vec::from_iter(
        methods.iter().filter(|method| !method.is_client_streaming() && !method.is_server_streaming()),
    );
    let first = unary.first().ok_or("it has no service with a unary method")?;
    let (key, value) = (("key", KEY), ("value", VALUE));
    let guess = |operation: &str,
                 names: Names,
                 operands: &[(&str, Names)],
                 rules: fn(&MessageDescriptor) -> Option<Vec<String>>| {
        let mut candidates = named_like(&unary, names);
        candidates.find_map(|method| {
            Some((call(operation, method, operands, &rules(&method.output())?)?, method.output()))
        })
    };
    let write = guess("write", WRITE, &[key, value], |_| Some(vec![OK.to_owned()]));
    let read = guess("read", READ, &[key], read_rules);
    let others = [
        guess("cas", SWAP, &[key, ("expected", EXPECTED), value], swap_rules),
        guess("delete", DELETE, &[key], |_| Some(vec![OK.to_owned()])),
    ];
    let mut text = format!(
        "# Guessed from the names of methods and fields; chaos/docs/grpc.md has the rest.\n\
         # The first rule that matches says what an answer means. If none does, the outcome is unknown, which is always safe.\n\
         client:\n  grpc:\n{proto}"
    );
    if write.is_none() || read.is_none() {
        text += "    # The methods, for those below that could not be guessed:\n";
        text.extend(
            unary
                .iter()
                .map(|method| format!("    #   {} with {}\n", path_of(method), field_names(&method.input()))),
        );
    }
    let unknown = |operation: &str, fields: &str, rule: &str| {
        let request = format!("{}/CHANGE_THIS", first.parent_service().full_name());
        format!("    {operation}: {{ request: {request}, json: {{ {fields} }}, answers: [{rule}] }}\n")
    };
    text += &write
        .as_ref()
        .map_or_else(|| unknown("write", "key: '{key}', value: '{value}'", OK), |(call, _)| call.clone());
    text += &read
        .as_ref()
        .map_or_else(|| unknown("read", "key: '{key}'", &found_at("/value")), |(call, _)| call.clone());
    text.extend(others.into_iter().flatten().map(|(call, _)| call));
    let status = unary.iter().filter(|method| is_about_node(method));
    text.extend(
        status.filter_map(|method| call("status", method, &[], &status_rules(&method.output())?)).next(),
    );
    text +=
        "    # `fail` says that an operation was not executed and never will be. A timeout is never that.\n";
    text += &match write.and_then(|(_, output)| refusal(&output)) {
        Some(rule) => format!(
            "    # Remove this rule if a node also says so of a write that is in its log already.\n    answers: [{rule}]\n"
        ),
        None => {
            "    # answers: [{ status: FAILED_PRECONDITION, body: 'not the leader', is: fail }]\n".to_owned()
        }
    };
    Ok(text)
}

const OK: &str = "{ status: OK, is: ok }";

fn found_at(pointer: &str) -> String {
    format!("{{ status: OK, value: {{ json: {pointer} }}, is: ok }}")
}

/// A rule for a field with this value. `rest` begins with the meaning.
fn when(pointer: &str, value: &str, rest: &str) -> String {
    format!("{{ value: {{ json: {pointer} }}, equals: '{value}', is: {rest} }}")
}

fn plain(name: &str) -> String {
    name.to_lowercase().replace('_', "")
}

fn path_of(method: &MethodDescriptor) -> String {
    format!("{}/{}", method.parent_service().full_name(), method.name())
}

fn field_names(message: &MessageDescriptor) -> String {
    format!("{{ {} }}", Vec::from_iter(message.fields().map(|field| field.name().to_owned())).join(", "))
}

/// The methods with one of these names, and then those that begin or end with one.
fn named_like<'a>(
    methods: &'a [&MethodDescriptor],
    names: Names,
) -> impl Iterator<Item = &'a MethodDescriptor> {
    let tests: [fn(&str, &str) -> bool; 2] =
        [|own, name| own == name, |own, name| own.starts_with(name) || own.ends_with(name)];
    let is_plain =
        move |method: &&MethodDescriptor| names == SWAP || !plain(method.name()).contains("compare");
    let wanted = tests.into_iter().flat_map(move |test| names.iter().map(move |name| (test, name)));
    wanted
        .flat_map(move |(test, name)| {
            methods.iter().copied().filter(move |method| test(&plain(method.name()), name))
        })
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

/// The fields that lead to the first one that `fits`, the least nested first.
fn find(
    message: &MessageDescriptor,
    fits: &dyn Fn(&FieldDescriptor) -> bool,
) -> Option<Vec<FieldDescriptor>> {
    let mut level = Vec::from_iter(message.fields().map(|field| vec![field]));
    for _ in 0..DEPTH_MAX {
        if let Some(found) = level.iter().find(|path| path.last().is_some_and(fits)) {
            return Some(found.clone());
        }
        let deeper = level.iter().filter_map(|path| {
            Some((path, path.last().filter(|field| !field.is_map())?.kind().as_message()?.clone()))
        });
        level = deeper
            .flat_map(|(path, inner)| {
                Vec::from_iter(inner.fields().map(|field| [&path[..], &[field]].concat()))
            })
            .collect();
    }
    None
}

fn find_named(
    message: &MessageDescriptor,
    names: Names,
    has_kind: fn(&Kind) -> bool,
) -> Option<Vec<FieldDescriptor>> {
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

/// An operation in YAML, if the method has a field for each operand.
fn call(
    operation: &str,
    method: &MethodDescriptor,
    operands: &[(&str, Names)],
    rules: &[String],
) -> Option<String> {
    let paths = operands
        .iter()
        .map(|(operand, names)| Some((find_named(&method.input(), names, is_text)?, *operand)));
    let paths: Vec<_> = paths.collect::<Option<_>>()?;
    let paths = Vec::from_iter(paths.iter().map(|(path, operand)| (&path[..], *operand)));
    let json = if paths.is_empty() { String::new() } else { format!("      json: {}\n", fields(&paths)) };
    let rules: String = rules.iter().map(|rule| format!("        - {rule}\n")).collect();
    Some(format!("    {operation}:\n      request: {}\n{json}      answers:\n{rules}", path_of(method)))
}

/// A message with a placeholder at the end of each path.
fn fields(paths: &[(&[FieldDescriptor], &str)]) -> String {
    let groups = paths.chunk_by(|one, other| one.0[0] == other.0[0]);
    let written = groups.map(|group| {
        let (field, inner) =
            (&group[0].0[0], Vec::from_iter(group.iter().map(|(path, operand)| (&path[1..], *operand))));
        let value = if inner[0].0.is_empty() { format!("'{{{}}}'", inner[0].1) } else { fields(&inner) };
        if field.is_list() {
            format!("{}: [{value}]", field.name())
        } else {
            format!("{}: {value}", field.name())
        }
    });
    format!("{{ {} }}", Vec::from_iter(written).join(", "))
}

fn read_rules(output: &MessageDescriptor) -> Option<Vec<String>> {
    let path = find_named(output, VALUE, is_text)?;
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
    let (found, not_found) = (found_at(&pointer(&path)), "{ status: NOT_FOUND, is: absent }".to_owned());
    Some(match stated {
        Some(absent) => vec![absent, found],
        None if path[0].is_list() => {
            vec![when(&format!("/{}", path[0].name()), "[]", "absent"), found, not_found]
        }
        None if path[0].supports_presence() => {
            let found =
                found.replacen("status: OK", &format!("status: OK, body: '\"{}\":'", path[0].name()), 1);
            // Another member of a `oneof` may be anything, such as a redirect.
            let has_others = path[0].containing_oneof().is_some_and(|oneof| oneof.fields().len() > 1);
            vec![
                found,
                if has_others { not_found } else { "{ status: [OK, NOT_FOUND], is: absent }".to_owned() },
            ]
        }
        None => vec![when(&pointer(&path), "", "absent"), found, not_found],
    })
}

fn swap_rules(output: &MessageDescriptor) -> Option<Vec<String>> {
    let swapped = single(output, &["swapped"], is_bool)?;
    Some(vec![when(&swapped, "true", "ok"), "{ status: OK, is: mismatch }".to_owned()])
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
    let flag = single(output, NOT_LEADER, is_bool).map(|at| (at, "true".to_owned()));
    let (at, value) =
        flag.or_else(|| enum_value(output, &|name| NOT_LEADER.iter().any(|end| name.ends_with(end))))?;
    let leader = single(output, LEADER, is_single_value).map(|at| format!(", leader: {{ json: {at} }}"));
    Some(when(&at, &value, &format!("fail{}", leader.unwrap_or_default())))
}
