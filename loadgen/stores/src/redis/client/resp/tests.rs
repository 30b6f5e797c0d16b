use proptest::prelude::*;

use super::*;

/// The results of requests after these bytes have arrived.
fn results(codec: &mut Resp, mut bytes: &[u8]) -> Vec<(u64, Result<String, String>)> {
    let mut results = Vec::new();
    while let Some((length, received)) = codec.decode(bytes, &mut Vec::new()).unwrap() {
        bytes = &bytes[length..];
        if let Received::Result { number, result } = received {
            let result = result.map(|body| String::from_utf8(body).unwrap());
            results.push((number, result.map_err(|status| status.message)));
        }
    }
    results
}

fn put() -> Request {
    Request::Call { call: Call::Put { key: "k".into(), value: "v".into() }, serializable: false }
}

#[test]
fn a_write_that_too_few_replicas_have_is_not_acknowledged() {
    let mut codec = Resp::new(None, Some(1));
    let mut out = Vec::new();
    for number in 0..4 {
        codec.request(number, &put(), &mut out);
    }
    let text = String::from_utf8(out).unwrap();
    assert!(text.starts_with("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n*3\r\n$4\r\nWAIT\r\n"));
    let results =
        results(&mut codec, b"+OK\r\n:2\r\n+OK\r\n:0\r\n-READONLY no\r\n:0\r\n+OK\r\n-NOPERM no\r\n");
    assert_eq!(results[0], (0, Ok("+OK\r\n".into())));
    assert!(results[1].1.as_ref().unwrap_err().starts_with("NOTREPLICATED "));
    assert_eq!(results[2], (2, Err("READONLY no".into())));
    assert_eq!(results[3], (3, Err("NOTREPLICATED NOPERM no".into())));
}

fn request(call: Call, serializable: bool) -> Request {
    Request::Call { call, serializable }
}

#[test]
fn a_deletion_before_wait_always_writes() {
    let sent = |wait| {
        let mut out = Vec::new();
        Resp::new(None, wait).request(0, &request(Call::Delete { key: "k".into() }, false), &mut out);
        String::from_utf8(out).unwrap()
    };
    assert!(sent(Some(1)).contains("redis.call('SET'"));
    assert_eq!(sent(None), "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n");
}

#[test]
fn a_redirect_of_wait_does_not_undo_the_write() {
    let mut codec = Resp::new(None, Some(1)).asking(true);
    for number in 0..2 {
        codec.request(number, &put(), &mut Vec::new());
    }
    let answers = b"+OK\r\n-MOVED 1 a:1\r\n:0\r\n+OK\r\n+OK\r\n-MOVED 1 a:1\r\n";
    let expected = ["MOVED to a:1", "NOTREPLICATED MOVED 1 a:1"].map(|error| Err(error.to_owned()));
    assert_eq!(results(&mut codec, answers), (0..).zip(expected).collect::<Vec<_>>());
}

#[test]
fn a_replica_in_a_cluster_is_told_once_that_it_may_serve_reads() {
    let (mut codec, mut out) = (Resp::new(None, None), Vec::new());
    codec.request(0, &request(Call::Get { key: "k".into() }, true), &mut Vec::new());
    codec.decode(b"-MOVED 1 a:1\r\n", &mut out).unwrap();
    assert_eq!(out, b"*1\r\n$8\r\nREADONLY\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n");
    let elsewhere = results(&mut codec, b"+OK\r\n-MOVED 1 a:1\r\n");
    assert_eq!(elsewhere, [(0, Err("MOVED to a:1".to_owned()))]);
}

#[test]
fn an_error_does_not_repeat_the_arguments() {
    let error = b"ERR unknown command 'GETEX', with args beginning with: 'secret' ";
    let message = refusal(error, "a:1").message;
    assert!(message.starts_with("ERR unknown command 'GETEX'; ") && !message.contains("secret"));
}

#[test]
fn only_a_server_that_lacks_getex_is_read_with_get() {
    let get = request(Call::Get { key: "k".into() }, false);
    for (reads, error, is_repeated) in [
        (ReadCommand::GetExOrGet, "-ERR unknown command 'GETEX'\r\n", true),
        (ReadCommand::GetExOrGet, "-Unsupported command\r\n", true),
        (ReadCommand::GetEx, "-ERR unknown command 'GETEX'\r\n", false),
    ] {
        let (mut codec, mut out) = (Resp::new(None, None).reading_with(reads), Vec::new());
        codec.request(0, &get, &mut Vec::new());
        let (_, received) = codec.decode(error.as_bytes(), &mut out).unwrap().unwrap();
        assert_eq!(received == Received::Nothing, is_repeated, "{error}");
        if is_repeated {
            codec.request(1, &get, &mut out);
            assert_eq!(out, b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n".repeat(2));
            assert_eq!(results(&mut codec, b"$-1\r\n"), [(0, Ok("$-1\r\n".to_owned()))]);
        }
    }
}

/// The commands for two reads in turn from another store than Redis, which gives these answers, and the result of the first.
fn two_reads(answers: &[&str]) -> (String, Result<String, String>) {
    let get = request(Call::Get { key: "k".into() }, false);
    let (mut codec, mut out) = (Resp::new(None, None).reading_with(ReadCommand::GetExOrGet), Vec::new());
    codec.request(0, &get, &mut out);
    let (last, earlier) = answers.split_last().unwrap();
    for answer in earlier {
        let (_, received) = codec.decode(format!("{answer}\r\n").as_bytes(), &mut out).unwrap().unwrap();
        assert_eq!(received, Received::Nothing, "{answer}");
    }
    let (_, result) = results(&mut codec, format!("{last}\r\n").as_bytes()).remove(0);
    codec.request(1, &get, &mut out);
    let sent = String::from_utf8(out).unwrap();
    let commands = sent.lines().filter(|line| line.starts_with(char::is_uppercase));
    (Vec::from_iter(commands).join(" "), result)
}

#[test]
fn a_store_may_word_its_error_for_an_unknown_command_in_any_way() {
    for [error, other] in [
        ["-ERR no such thing"; 2],
        ["-ERR"; 2],
        ["-"; 2],
        ["-Error: unsupported"; 2],
        ["-request 9: what is 'getex'?", "-request 10: what is 'xyzzy'?"],
    ] {
        let expected = ("GETEX XYZZY GET GET".to_owned(), Ok("$-1\r\n".to_owned()));
        assert_eq!(two_reads(&[error, other, "$-1"]), expected, "{error}");
    }
}

#[test]
fn a_passing_error_does_not_end_the_reads_with_getex() {
    for code in
        ["LOADING", "READONLY", "MOVED", "NOAUTH", "NOPERM", "OOM", "BUSY", "MASTERDOWN", "CLUSTERDOWN"]
    {
        let (commands, result) = two_reads(&[&format!("-{code} the command is not supported now")]);
        assert_eq!(commands, "GETEX GETEX", "{code}");
        assert!(result.unwrap_err().starts_with(code));
    }
    for other in ["-ERR unknown command 'XYZZY'", "-ERR", "+OK"] {
        let expected = ("GETEX XYZZY GETEX".to_owned(), Err("ERR unknown leader".to_owned()));
        assert_eq!(two_reads(&["-ERR unknown leader", other]), expected, "{other}");
    }
    let expected = ("GETEX XYZZY GET GETEX".to_owned(), Err("ERR starting".to_owned()));
    assert_eq!(two_reads(&["-ERR starting"; 3]), expected);
}

#[test]
fn a_store_that_has_answered_getex_is_never_read_with_get() {
    let mut codec = Resp::new(None, None).reading_with(ReadCommand::GetExOrGet);
    for number in 0..2 {
        codec.request(number, &request(Call::Get { key: "k".into() }, false), &mut Vec::new());
    }
    let results = results(&mut codec, b"$-1\r\n-ERR invalid command for a follower\r\n");
    assert_eq!(results[1], (1, Err("ERR invalid command for a follower".to_owned())));
}

#[test]
fn a_full_server_has_not_executed_the_command_that_it_answers() {
    let mut codec = Resp::new(None, None);
    codec.request(0, &put(), &mut Vec::new());
    codec.request(1, &put(), &mut Vec::new());
    let refused = codec.decode(b"-ERR max number of clients reached\r\n", &mut Vec::new());
    assert!(refused.unwrap_err().to_string().contains("max number of clients") && codec.has_only_read(0));
    assert!(!codec.has_only_read(1));
}

#[test]
fn replicas_refuse_what_must_not_be_old() {
    let key: Arc<str> = "k".into();
    let swap = Call::Cas { key: key.clone(), expected: None, value: "v".into() };
    for call in [Call::Get { key }, swap] {
        let mut out = Vec::new();
        write_call(&call, false, &mut out);
        let text = String::from_utf8(out).unwrap();
        assert!(text.contains("GETEX"), "{text}");
    }
}

#[test]
fn a_connection_begins_with_the_password() {
    let mut codec = Resp::new(Some("me:secret"), None);
    let mut out = Vec::new();
    assert!(codec.open(&mut out));
    assert_eq!(out, b"*3\r\n$4\r\nAUTH\r\n$2\r\nme\r\n$6\r\nsecret\r\n");
    let refused = codec.decode(b"-WRONGPASS invalid\r\n", &mut out);
    assert!(refused.unwrap_err().to_string().contains("WRONGPASS"));
    assert!(!Resp::new(None, None).open(&mut out));
}

proptest! {
    #![proptest_config(testkit::properties(256))]

    /// Whatever arrives, in whatever pieces: no panic, and a value is only read once it is complete.
    #[test]
    fn any_bytes_are_read_or_refused(bytes in prop::collection::vec(prop_oneof![Just(b'\r'), Just(b'\n'), Just(b'$'), Just(b'*'), Just(b':'), b'0'..=b'9', any::<u8>()], 0..60)) {
        if let Ok(Some((value, length))) = Value::read(&bytes, 0) {
            prop_assert!(length <= bytes.len());
            prop_assert_eq!(Value::parse(&bytes[..length]).unwrap(), value);
            prop_assert_eq!(Value::read(&bytes[..length - 1], 0).unwrap_or(None), None);
        }
    }

    #[test]
    fn commands_are_values(parts in prop::collection::vec(".*", 1..5)) {
        let mut out = Vec::new();
        command(&parts.iter().map(String::as_str).collect::<Vec<_>>(), &mut out);
        let expected = parts.iter().map(|part| Value::Bulk(Some(part.as_bytes()))).collect();
        prop_assert_eq!(Value::parse(&out).unwrap(), Value::Array(expected));
    }
}
