use std::path::Path;

use crate::{FileError, StoreFile};

const VALID: &str = "name: a
ports: [api, peer, gossip/udp]
settings: { mode: fast }
lists:
  all: { each: '{peer}' }
  flags: { arguments: [--peer, '{peer}'] }
node:
  command: [a, '{api}', '{all}', '{flags}']
  files:
    a.conf: |
      first = 1
      data = {data}
  starts_within: 5s
client:
  http:
    write: { request: 'PUT /{key}', json: { v: '{value}' }, answers: [{ status: 200, is: ok }] }
    read: { request: 'GET /{key}', answers: [{ body: '^v', is: ok, value: { json: /v } }] }
guarantees: [{ when: { mode: fast }, allows: [stale-reads], source: manual }]
";

/// The error for the valid file with one change.
#[track_caller]
fn error(old: &str, new: &str) -> String {
    assert!(VALID.contains(old), "{old}");
    let parsed = StoreFile::parse(Path::new("a.yaml"), &VALID.replacen(old, new, 1));
    parsed.map_or_else(|error| error.to_string(), |_| "(accepted)".to_owned())
}

/// Each case is a line: the old text, the new one, the place of the error, and parts of it.
#[track_caller]
fn check(cases: &str) {
    let mut wrong = Vec::new();
    for case in cases.lines().map(str::trim).filter(|case| !case.is_empty()) {
        let fields: Vec<&str> = case.split(" | ").collect();
        let error = error(fields[0], &fields[1].replace('¶', "\n"));
        if !error.contains(&format!("a.yaml:{}\n", fields[2]))
            || !fields[3..].iter().all(|part| error.contains(part))
        {
            wrong.push(format!("{case}\n{error}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

#[test]
fn all_mistakes_are_shown_with_their_lines() {
    assert_eq!(error("a", "a"), "(accepted)");
    let text = VALID.replace("{data}", "{dat}").replace("5s", "5");
    let error = StoreFile::parse(Path::new("a.yaml"), &text).unwrap_err();
    let expected = r"`{dat}` is not a placeholder
   ┌ a.yaml:12:14
12 │       data = {dat}
   │              ^^^^^ did you mean `{data}`?
   = for the text itself, write \{dat}
   = allowed here: {id} {number} {ordinal} {host} {data} {folder} {nodes} {majority} {token} {here} {api} {api.port} {peer} {peer.port} {gossip} {gossip.port} {all} {flags} {with.mode} {PORT.advertised} {first.…} {env.NAME}

`5` is not a duration
   ┌ a.yaml:13:18
13 │   starts_within: 5
   │                  ^
   = write a number above 0 with its unit, such as 500ms, 30s or 2m";
    assert_eq!(error.to_string(), expected);
}

#[test]
fn placeholders_need_quotes_and_a_value() {
    check(
        r"
        '{api}' | {api} | 8:16 | takes the braces of `{api}` for a map
        '{all}' | --all={all} | 8:31 | takes the braces of `{all}` for a map
        '{value}' | {value} | 16:48 | takes the braces of `{value}` for a map
        '{api}' | '{api.prot}' | 8:17 | did you mean `{api.port}`?
        '{api}' | '{frist.api}' | 8:17 | did you mean `{first.api}`?
        '{api}' | '{mode}' | 8:17 | did you mean `{with.mode}`?
        '{api}' | '{with.size}' | 8:17 | under `settings`
        '{api}' | '{key}' | 8:17 | `{key}` has no value here
        '{flags}' | 'x{flags}' | 8:36 | stands for several arguments
        GET /{key} | GET /{value} | 17:28 | `{value}` has no value here | allowed here: {key} {with.mode}
        GET /{key} | GET /{id} | 17:28 | `{id}` has no value here
        GET /{key} | GET /{key.base46} | 17:28 | did you mean `{key}`?
        name: a | name: a¶version: [a, '{all}'] | 2:15 | `{all}` has no value here
        each: '{peer}' | each: '{first.all}' | 5:3 | `{all}` refers to itself
        name: a | name: a¶choices: { c: { if: x, then: ['{arguments}'] } } | 2:31 | in a list or a choice
        each: '{peer}' | of: others | 5:3 | either `each` or `arguments`
        name: a | name: a¶choices: { c: { if: '{d}' }, d: { if: '{c}' } } | 2:12 | `{c}` refers to itself
        name: a | name: a¶options: { o: { each: '{nam}' } } | 2:24 | did you mean `name`?
    ",
    );
}

#[test]
fn names_and_nodes_are_checked() {
    check(
        r"
        name: a | name: a/b | 1:7 | cannot be the name of a store
        name: a | nmae: a | 1:1 | did you mean `name`?
        gossip/udp | 8080 | 2:20 | the run chooses the numbers
        gossip/udp | data | 2:20 | these names are taken
        gossip/udp | api | 2:20 | a port has that name already
        gossip/udp | all | 5:3 | a port has that name already
        gossip/udp | gossip/quic | 2:20 | gossip/tcp+udp
        [api, | [api/udp, | 2:9 | has to carry TCP
        name: a | name: a¶peer_ports: [peer] | 2:13 | the last ones
        name: a | name: a¶allowed: { mode: [safe] } | 4:19 | the default of `mode` is not allowed
        command: [a, | join: [a, | 7:1 | either `command` or `commands`
        [a, '{api}', '{all}', '{flags}'] | [] | 8:12 | needs a program
        [a, '{api}', '{all}', '{flags}'] | ['a --api {api}'] | 8:13 | no shell splits
        [a, '{api}', '{all}', '{flags}'] | a --api {api} | 8:12 | expected a list
        a.conf | ../a.conf | 10:5 | without `.` and `..`
        a.conf | /etc/a.conf | 10:5 | below `{folder}`
        a.conf | log | 10:5 | the output of the node
        a.conf | data | 10:5 | that is a directory
        starts_within: 5s | starts_within: 0s | 13:18 | above 0
        starts_within: 5s | starts_within: 500000000000y | 13:18 | at most 24h
        starts_within: 5s | directory: work | 13:14 | cannot be a relative path
        starts_within: 5s | creates_data: true¶  user: nobody | 13:3 | `user` cannot be given it
        starts_within: 5s | creates_data: true¶  directory: '{data}' | 13:3 | `directory` cannot be in it
        files: | creates_data: true¶  files:¶    data/id: x | 9:3 | `files` cannot be below data/
        starts_within: 5s | ready: { port: apii } | 13:18 | did you mean `api`?
        starts_within: 5s | ready: { log: 'up (' } | 13:17 | invalid regular expression
        starts_within: 5s | ready: { http: { request: GET /, port: gossip } } | 13:42 | carries no TCP
        name: a | name: a¶setup: [a, '{al}'] | 2:13 | did you mean `{all}`?
        name: a | name: a¶setup: { comand: [a] } | 2:10 | did you mean `command`?
        name: a | name: a¶setup: { on: all } | 2:8 | does nothing
    ",
    );
}

#[test]
fn calls_of_grpc_are_checked() {
    let right = "name: a\nports: [p]\nnode: { command: [a, '{p}'] }\nclient:\n  grpc:\n    \
        write: { request: kv.S/Put, json: { k: '{key}', v: '{value}' }, answers: [{ status: OK, is: ok }] }\n    \
        read: { request: kv.S/Get, json: { k: '{key}' }, answers: [{ status: [0, 5], is: ok, value: { json: /v } }] }\n";
    let parse = |text: &str| crate::StoreFile::parse("a.yaml".as_ref(), text).map(drop);
    parse(right).unwrap();
    parse(&right.replace("{ status: OK,", "{ value: { json: /redirect }, is: fail }, { status: OK,"))
        .unwrap();
    for (old, new, expected) in [
        ("{ status: [0, 5],", "{ is: ok, value: { json: /v } }, { status: [0, 5],", "never reached"),
        ("kv.S/Put", "PUT /kv", "is not a method of gRPC"),
        ("  grpc:", "  http:", "no response has the status 0"),
        ("status: OK", "status: 200", "no response has the status 200"),
        ("status: OK", "status: Fine", "NOT_FOUND"),
        (", value: { json: /v }", "", "where the value of a read is"),
        ("json: { k: '{key}' }", "body: '{key}'", "has no `body`"),
        ("S/Get,", "S/Get, headers: { shard: '{key}' },", "key"),
        ("S/Get,", "S/Get, headers: { grpc-timeout: 1S },", "belongs to gRPC itself"),
        ("OK, is: ok", "OK, is: ok, leader: { json: /l }", "nothing uses this `leader`"),
        ("  grpc:", "  grpc:\n    tls: { ca: a, cert: b }", "belong together"),
    ] {
        let error = parse(&right.replace(old, new)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn clients_and_guarantees_are_checked() {
    check(
        r"
        client: | client:¶  builtin: redis | 14:1 | exactly one of
        client: | client:¶  builtin: reddis | 15:12 | did you mean `redis`?
        client: | client:¶  operations: [read] | 15:15 | not for an HTTP client
        name: a | name: a¶observer: postgres | 2:11 | needs a port `patroni`
        name: a | name: a¶assume: [exact-samples] | 2:10 | this assumption needs
        [stale-reads], source: manual }] | [divergence], source: manual }]¶assume: [comparable-indexes] | 19:10 | nodes that converge
        'GET /{key}' | 'http://a/{key}' | 17:22 | without the host
        'GET /{key}' | 'GET /{key}', port: peer | 17:42 | go to the first port
        'PUT /{key}' | 'PUT /{key}', body: x | 16:23 | several bodies
        200, is: ok | 200, is: absent | 16:90 | `absent` is no answer to `write`
        200, is: ok | 200, is: fail | 16:23 | would count as a success
        200, is: ok | 200, is: next | 16:90 | no request follows
        200, is: ok | 200, is: ok, term: { json: /t } | 16:94 | nothing uses this `term`
        status: 200, is: ok } | is: ok }, { is: fail } | 16:83 | never reached
        '^v' | '^{key}' | 17:54 | by `equals`
        json: /v | json: $.v | 17:83 | not a JSON pointer
        json: /v | match: v.* | 17:84 | has no group
        when: { mode | when: { mdoe | 18:24 | did you mean `mode`?
        [stale-reads] | [] | 18:46 | allows nothing
        [stale-reads] | [stale-reads], after: kill | 18:68 | only for `lost-writes`
    ",
    );
}

#[test]
fn a_later_request_has_what_every_rule_before_it_keeps() {
    let cas = |second: &str| {
        let first = "{ status: 200, is: next, keep: { v: { header: etag } } }";
        let next = "{ request: 'PUT /{key}?v={kept.v.url}', answers: [{ is: ok }] }";
        let cas =
            format!("    cas: {{ request: 'GET /', answers: [{first}, {second}], next: {next} }}\n    read:");
        error("    read:", &cas)
    };
    assert_eq!(cas("{ is: mismatch }"), "(accepted)");
    assert!(cas("{ is: next }").contains("has to `keep` it"));
}

#[test]
fn a_file_on_disk_has_to_be_plausible() {
    let here = tempfile::tempdir().unwrap();
    std::fs::write(here.path().join("node.py"), "").unwrap();
    let messages = |old: &str, new: &str| {
        let path = here.path().join("a.yaml");
        std::fs::write(&path, VALID.replacen(old, new, 1)).unwrap();
        match StoreFile::read(&path) {
            Err(FileError::Invalid { problems, .. }) => {
                problems.into_iter().map(|problem| problem.message).collect()
            }
            other => other.map(|_| Vec::new()).unwrap(),
        }
    };
    assert!(messages("[a,", "[a, '{here}/node.py', other.py,").is_empty());
    assert!(messages("[a,", "[a, node.py,")[0].starts_with("`node.py` lies beside the store file"));
    assert_eq!(messages("'{api}'", "8080"), ["no node is told its port `api`"]);
    assert_eq!(messages("'{value}'", "1"), ["this operation does not use `{value}`"]);
}

#[test]
fn operators_need_what_proves_them_and_know_their_target() {
    let with = |operators: &str| error("guarantees:", &format!("operators: {{ {operators} }}\nguarantees:"));
    let changes = "members: { command: [ctl] }, add: { command: [ctl, '{target.peer.advertised}'] }";
    let remove = "remove: { http: { request: 'DELETE /{target.member}' } }";
    assert_eq!(with(&format!(r"{changes}, {remove}, member: '(\d+)={{target.id}}'")), "(accepted)");
    for (operators, expected) in [
        (format!("{changes}, {remove}"), "the first group of `operators.member`"),
        (format!("{changes}, {remove}, member: '(a)'"), "the same for every node"),
        (format!("{changes}, {remove}, member: '({{target.id}}'"), "invalid regular expression"),
        (changes.to_owned(), "`add` needs `remove`"),
        (remove.to_owned(), "`remove` needs `add`, `members`"),
        ("transfer: { command: [ctl] }".to_owned(), "needs to know who leads"),
        ("snapshot: { command: [ctl] }".to_owned(), "needs `snapshot_file`"),
        ("snapshot: {}, snapshot_file: a".to_owned(), "either `command`, `http`, `grpc` or `tcp`"),
        ("members: { command: [ctl, '{target.id}'] }".to_owned(), "is not a placeholder"),
    ] {
        let error = with(&operators);
        assert!(error.contains(expected), "{operators}: {error}");
    }
}

#[test]
fn formats_topologies_and_kept_values_are_checked() {
    for (added, expected) in [
        ("format: 1", "(accepted)"),
        ("of_the_future: 1\nformat: 2", "has format 2, and this release reads only format 1"),
        ("fixed_ports: { peer: 4369 }\nnodes: [9, 6]\nshards: {}\nleader: [a, '{key}']", "(accepted)"),
        ("leader: [a, '{key}']", "`{key}` has no value here"),
        ("fixed_ports: { per: 4369 }", "did you mean `peer`?"),
        ("fixed_ports: { api: 80 }", "cannot listen on port 80"),
        ("fixed_ports: { api: 4369, peer: 4369 }", "`api` has this number too"),
        ("fixed_ports: { api: 4369 }\naddresses: shared", "cannot share an address"),
        ("nodes: 12", "from 1 to 9"),
        ("shards:\nassume: [comparable-indexes]", "only for a store without `shards`"),
        ("setup: { command: [a], keep: { mode: {} } }", "(accepted)"),
        ("setup: { command: [a], keep: { token: {} } }", "there is no setting `token`"),
    ] {
        let error = error("name: a", &format!("name: a\n{added}"));
        assert!(error.contains(expected), "{added}\n{error}");
    }
    let too_early = error(
        "node:\n",
        "setup: { command: [a], keep: { mode: {} } }\nnode:\n  prepare: [a, '{with.mode}']\n",
    );
    assert!(too_early.contains("comes from `setup`"), "{too_early}");
}

#[test]
fn a_size_is_replaced_by_the_next_that_is_allowed() {
    let file = StoreFile::parse(Path::new("a.yaml"), &format!("{VALID}nodes: [6, 4]")).unwrap();
    assert_eq!([3, 4, 5, 9].map(|wanted| file.nearest_size(wanted)), [4, 4, 6, 6]);
    assert!(file.size_error(5).unwrap().contains("4 or 6") && file.size_error(6).is_none());
}
