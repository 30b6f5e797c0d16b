use hosts::security::client::{SecurityFiles, Sources};
use hosts::security::{Verify, split_login};

use super::*;
use crate::builtin;

/// Passwords as people paste them, encoded or not, and what they mean. `SeCrEt` and `TaIl` must not be shown.
const PASSWORDS: [(&str, &str); 7] = [
    ("SeCrEt", "SeCrEt"),
    ("SeCrEt%40%2F%3A%C3%A4TaIl", "SeCrEt@/:äTaIl"),
    ("SeCrEt@TaIl", "SeCrEt@TaIl"),
    ("SeCrEt/#,:TaIl", "SeCrEt/#,:TaIl"),
    ("SeCrEt?a=TaIl", "SeCrEt?a=TaIl"),
    ("SeCrEt&%z+TaIl", "SeCrEt&%z+TaIl"),
    ("SeCrEt TaIl", "SeCrEt TaIl"),
];

fn assert_hidden(text: &str) {
    assert!(!text.contains("SeCrEt") && !text.contains("TaIl"), "{text}");
}

fn sources(url: &str, files: SecurityFiles) -> Result<Sources, String> {
    url.parse::<Endpoints>().unwrap().security(files).map(Sources::from)
}

#[test]
fn every_store_takes_every_form_of_its_urls_and_shows_no_password() {
    for store in builtin::ALL {
        let (name, dialect) = ((store.client)().scheme(), store.dialect);
        let port = dialect.default_port.unwrap();
        let all = [name].into_iter().chain(dialect.schemes.iter().chain(dialect.tls_schemes).copied());
        for (scheme, (written, password)) in
            all.flat_map(|scheme| PASSWORDS.map(|password| (scheme, password)))
        {
            let login = format!("me:{written}@");
            let mut urls = vec![
                format!("{scheme}://{login}a, [::1]:7/"),
                format!(" {}://{login}a:{port}/, {scheme}://{login}[::1]:7\n", scheme.to_uppercase()),
                format!("{scheme}://a,[::1]:7?user=me&password={written}"),
            ];
            urls.extend((!written.contains('@')).then(|| format!("{scheme}://{login}a,{login}[::1]:7")));
            for url in urls {
                let endpoints: Endpoints = url.parse().unwrap_or_else(|error| panic!("{url}: {error}"));
                assert_eq!(endpoints.target().scheme(), name);
                assert_eq!(endpoints.addresses(), [format!("a:{port}"), "[::1]:7".to_owned()], "{url}");
                let has_tls = endpoints.to_string().contains("sslmode=verify-full");
                assert_eq!(has_tls, dialect.tls_schemes.contains(&scheme), "{url}");
                assert_eq!(endpoints.parameters.password.as_ref().unwrap().expose(), password, "{url}");
                assert_hidden(&format!("{endpoints} {endpoints:?} {}", mask(&url)));
                let again: Endpoints = endpoints.to_string().parse().unwrap();
                assert_eq!(again.to_string(), endpoints.to_string());
            }
            for url in [
                format!("{scheme}://{login}a:0"),
                format!("{scheme}://{login}a,a"),
                format!("{scheme}://{login}"),
                format!("{scheme}://{login}a?x"),
                format!("{scheme}://{login}a?x=y"),
                format!("{scheme}://{login}a,{scheme}://me:other@b"),
                format!("{scheme}://me:%FF{written}@a"),
                format!("{scheme}://me:SeCrEt"),
                format!("{scheme}:/{login}a"),
                format!("{scheme}x://{login}a"),
                format!("{scheme}://a b?password={written}"),
                format!("{login}tcp(a:1)/{scheme}"),
                format!("host=a password={written}"),
            ] {
                let error = url.parse::<Endpoints>().expect_err(&url);
                assert_hidden(&format!("{error} {error:?} {}", mask(&url)));
            }
        }
        let endpoints: Endpoints = format!("{name}://me:SeCrEt:TaIl@a").parse().unwrap();
        let (target, security) = (endpoints.target(), endpoints.security(SecurityFiles::default()).unwrap());
        let wire = hosts::security::client::with_token(&security, &|token| target.credential(token));
        assert_eq!(split_login(wire.credential().unwrap()), (Some("me"), "SeCrEt:TaIl"));
        assert_hidden(&format!("{security:?} {wire:?} {:?}", target.codec(wire.credential())));
    }
}

#[test]
fn tls_is_verified_as_the_url_says() {
    let folder = tempfile::tempdir().unwrap();
    let ca = folder.path().join("ca.pem");
    let issued = rcgen::generate_simple_self_signed(["a".to_owned()]).unwrap();
    std::fs::write(&ca, issued.cert.pem()).unwrap();
    let with_ca = || SecurityFiles { ca: Some(ca.clone()), ..SecurityFiles::default() };
    for name in builtin::names() {
        let of = |query: &str, files| {
            let sources = sources(&format!("{name}://a?{query}"), files)?;
            Ok::<_, String>((sources.files.ca.is_some(), sources.verify))
        };
        let none = SecurityFiles::default;
        assert_eq!(of("sslmode=disable", none()), Ok((false, None)));
        assert_eq!(of("sslmode=require", none()), Ok((true, Some(Verify::Nothing))));
        assert_eq!(of("sslmode=require", with_ca()), Ok((true, Some(Verify::Authority))));
        assert_eq!(of("ssl=true", with_ca()), Ok((true, None)));
        assert_eq!(of(&format!("sslrootcert={}", ca.display()), none()), Ok((true, None)));
        assert!(of("sslmode=disable", with_ca()).unwrap_err().contains("turns TLS off"));
        assert!(of("sslrootcert=other", with_ca()).unwrap_err().contains("different files"));
        assert!(of("sslcert=a", with_ca()).unwrap_err().contains("need each other"));
        let unverified: Endpoints = format!("{name}://a?sslmode=require").parse().unwrap();
        let warnings = unverified.warnings(&unverified.security(none()).unwrap());
        assert!(warnings[0].contains("does not verify"), "{warnings:?}");
    }
}

/// A URL, and its `sslmode`; `-` for none. Other lines name the driver.
const TLS_OF_DRIVERS: &str = "
    redis-py
    rediss://a                                                          verify-full
    rediss://a?ssl_cert_reqs=required                                   verify-full
    rediss://a?ssl_cert_reqs=optional                                   verify-full
    rediss://a?ssl_cert_reqs=none                                       require
    rediss://a?ssl_cert_reqs=required&ssl_check_hostname=false          verify-ca
    rediss://a?ssl_cert_reqs=none&ssl_check_hostname=false              require
    rediss://a?ssl_cert_reqs=verify-ca                                  verify-ca
    rediss://a?ssl_cert_reqs=prefer                                     refused
    redis://a?ssl_cert_reqs=required                                    verify-full
    redis://a?ssl_cert_reqs=required&ssl=false                          refused
    Celery
    rediss://a?ssl_cert_reqs=CERT_REQUIRED                              verify-full
    rediss://a?ssl_cert_reqs=CERT_NONE                                  require
    go-redis
    rediss://a?skip_verify=true                                         require
    rediss://a?skip_verify=false                                        verify-full
    redis://a?skip_verify=false                                         -
    Connector/NET
    mysql://a?SslMode=None                                              disable
    mysql://a?SslMode=Prefered                                          prefer
    mysql://a?SslMode=Required                                          require
    mysql://a?SslMode=VerifyCA                                          verify-ca
    mysql://a?SslMode=VerifyFull                                        verify-full
    Connector/J of MySQL and of MariaDB
    jdbc:mysql://a?sslMode=VERIFY_IDENTITY                              verify-full
    jdbc:mysql://a?useSSL=false&verifyServerCertificate=true            disable
    jdbc:mysql://a?useSSL=false&requireSSL=false                        disable
    jdbc:mysql://a?requireSSL=false                                     prefer
    jdbc:mysql://a?useSSL=true&requireSSL=false                         verify-full
    jdbc:mysql://a?requireSSL=true&verifyServerCertificate=false        require
    jdbc:mysql://a?verifyServerCertificate=true                         verify-full
    jdbc:mariadb://a?sslMode=trust                                      require
    jdbc:mariadb://a?useSsl=true&trustServerCertificate=true            require
    PyMySQL
    mysql+pymysql://a?ssl_verify_cert=true                              verify-full
    mysql+pymysql://a?ssl_verify_cert=true&ssl_verify_identity=false    verify-ca
    mysql+pymysql://a?ssl_verify_identity=true                          verify-full
    Go
    mysql://a?tls=true                                                  verify-full
    mysql://a?tls=skip-verify                                           require
    mysql://a?tls=preferred                                             prefer
    mysql://a?tls=custom                                                refused
    libpq, pgJDBC, asyncpg, node-postgres and Npgsql
    postgres://a?requiressl=0                                           prefer
    jdbc:postgresql://a?ssl=true&sslmode=require                        require
    postgresql+asyncpg://a?ssl=verify-ca                                verify-ca
    postgres://a?sslmode=no-verify                                      require
    postgres://a?SslMode=Require&TrustServerCertificate=false           verify-full
    Several
    rediss://a?ssl_cert_reqs=required&skip_verify=true                  verify-full
    rediss://a?ssl_cert_reqs=required&sslmode=require                   verify-full
    rediss://a?ssl_cert_reqs=none&sslmode=verify-full                   verify-full
    rediss://a?sslmode=none                                             refused
    mysql://a?sslmode=preferred&ssl_verify_cert=true                    verify-full
    mysql://a?sslmode=require&tls=preferred                             refused
";

#[test]
fn no_parameter_is_weaker_than_in_its_driver_in_any_order() {
    for line in TLS_OF_DRIVERS.lines().filter(|line| line.contains("://")) {
        let (url, expected) = line.trim().split_once(' ').unwrap();
        let (nodes, query) = url.split_once('?').unwrap_or((url, ""));
        let reversed = format!("{nodes}?{}", Vec::from_iter(query.rsplit('&')).join("&"));
        for url in [url, &reversed] {
            let endpoints = url.parse::<Endpoints>();
            let mode = endpoints.as_ref().map_or("refused", |endpoints| {
                endpoints.parameters.settings.get("sslmode").map_or("-", String::as_str)
            });
            assert_eq!(mode, expected.trim(), "{url}");
        }
    }
}

#[test]
fn a_warning_quotes_the_parameter_as_it_was_written() {
    let endpoints: Endpoints = "rediss://a?ssl_cert_reqs=none".parse().unwrap();
    let warnings = endpoints.warnings(&endpoints.security(SecurityFiles::default()).unwrap());
    assert!(warnings[0].starts_with("`ssl_cert_reqs=none` encrypts"), "{warnings:?}");
}

#[test]
fn a_password_has_one_source() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "word").unwrap();
    let with_file = || SecurityFiles { token: Some(file.path().to_owned()), ..SecurityFiles::default() };
    assert!(sources("zk://me:a@b", with_file()).unwrap_err().contains("leave out one"));
    assert!(sources("zk://me:***@b", with_file()).unwrap().password.is_none());
    for (url, advice) in [("zk://me:***@b", "--token-file"), ("zk://:a@b", "without a user")] {
        let error = sources(url, SecurityFiles::default()).unwrap_err();
        assert!(error.contains(advice), "{error}");
    }
}

#[test]
fn only_secrets_are_masked() {
    for text in [
        "10s@100..1k",
        "--token-file=a",
        "x=http://{host}:{port}/a",
        "postgres://me@a:1?user=a@b",
        "http://[::1]:1",
    ] {
        assert_eq!(mask_text(text), text);
    }
    for (given, masked) in [
        ("nats://token@a, nats://token@b", "nats://***@a, nats://***@b"),
        ("a:b/my.yaml@c:1?dsn=mysql://me:word@c&x=1", "a:b/my.yaml@c:1?dsn=mysql://me:***@c&x=1"),
        ("redis://app:2024?Sec=ret@a:1", "redis://app:***@a:1"),
        ("redis://app:one@two?x=y@a:1", "redis://app:***@a:1"),
        ("redis://a?auth=word", "redis://a?auth=***"),
        ("a:6379,password=word,ssl=true", "a:6379,password=***"),
    ] {
        assert_eq!(mask(given), masked);
    }
}

#[test]
fn valid_targets_are_parsed() {
    let table: &[(&str, &str, bool)] = &[
        ("raft://a:1,b:2", "raft://a:1,b:2", false),
        ("a:1,b:2", "raft://a:1,b:2", false),
        ("localhost:50051", "raft://localhost:50051", false),
        ("etcd://127.0.0.1:2379", "etcd://127.0.0.1:2379", false),
        ("etcd://[::1]:2379, b:1", "etcd://[::1]:2379,b:1", false),
        ("ETCD://a:1", "etcd://a:1", false),
        ("echo://a:65535", "echo://a:65535", false),
        ("null://", "null://", false),
        ("null", "null://", false),
        ("raft", "raft://", true),
        ("raft://", "raft://", true),
        ("etcd", "etcd://", true),
        ("echo://", "echo://", true),
        ("raft://a/", "raft://a:50051", false),
        ("redis://a/2", "redis://a:6379?db=2", false),
        ("rediss://word@a?ssl_cert_reqs=none", "redis://a:6379?sslmode=require", false),
        ("postgresql://me@a/my%20db", "postgres://a:5432?database=my db&user=me", false),
        ("postgres://a:1?user=me@cloud", "postgres://a:1?user=me@cloud", false),
        ("postgres://?user=me", "postgres://?user=me", true),
        ("postgres:///db?host=a,::1&port=1,2", "postgres://a:1,[::1]:2?database=db", false),
        (
            "postgresql+psycopg://a,b?target_session_attrs=read-write&connect_timeout=3",
            "postgres://a:5432,b:5432",
            false,
        ),
        (
            "jdbc:postgresql://a/db?ssl=true&password=",
            "postgres://a:5432?database=db&sslmode=verify-full",
            false,
        ),
        (
            "jdbc:mariadb:sequential://a?useSSL=false&serverTimezone=UTC",
            "galera://a:3306?sslmode=disable",
            false,
        ),
        ("mysql://a?ssl-mode=VERIFY_CA", "galera://a:3306?sslmode=verify-ca", false),
        ("nats://token@a,b", "nats://a:4222,b:4222", false),
        ("zk://a,b:1/my/app", "zookeeper://a:2181,b:1?chroot=my/app", false),
        ("http://a:1,http://b:2", "etcd://a:1,b:2", false),
        ("etcd://https://a:1,https://b", "etcd://a:1,b:2379?sslmode=verify-full", false),
        ("redis://a:1?wait=2", "redis://a:1?wait=2", false),
        ("valkey?wait=1&appendonly=yes", "valkey://?appendonly=yes&wait=1", true),
    ];
    for (given, shown, local) in table {
        let endpoints: Endpoints = given.parse().unwrap();
        assert_eq!(endpoints.to_string(), *shown, "{given}");
        assert_eq!(endpoints.wants_local_cluster(), *local, "{given}");
        let again: Endpoints = endpoints.to_string().parse().unwrap();
        assert_eq!(again.addresses(), endpoints.addresses(), "{given}");
    }
}

#[test]
fn errors_say_what_to_write_instead() {
    let table: &[(&str, &str)] = &[
        ("", "raft://, etcd://, redis://"),
        ("localhost", "raft://, etcd://, redis://"),
        ("mongodb://a:1", "raft://, etcd://, redis://"),
        ("etcd//a:1", "nothing may follow the port"),
        ("echo://a", "the port is missing"),
        ("raft://a:0", "1 to 65535"),
        ("raft://a:70000", "1 to 65535"),
        ("raft://a:+1", "1 to 65535"),
        ("raft://:1", "the host is missing"),
        ("raft://a:1,", "extra comma"),
        ("raft://,a:1", "extra comma"),
        ("etcd://a:1/v3", "nothing may follow"),
        ("raft://a:1?x=y", "remove it"),
        ("a:2181/app", "as in zookeeper://"),
        ("redis://a/one", "expected a number"),
        ("redis://a/1,redis://b/2", "twice"),
        ("redis+sentinel://a/main", "list the primary"),
        ("unix:///run/redis.sock", "Unix sockets"),
        ("postgres://%2Frun/db", "Unix sockets"),
        ("postgres:///db?host=/run", "Unix sockets"),
        ("postgres:///db", "the host is missing"),
        ("postgresql://", "the host is missing"),
        ("postgres://a?channel_binding=require", "use sslmode=verify-full"),
        ("postgres://a?sslmode=yes-please", "verify-ca"),
        ("host=a dbname=b", "as a URL"),
        ("rediss://a?sslmode=disable", "both on and off"),
        ("nats://a,tls://b", "the same scheme"),
        ("zk://a/b//c", "no path of ZooKeeper"),
        ("my.yaml@me:word@a:1", "--token-file"),
        ("raft://a:1,etcd://b:1", "write the scheme once"),
        ("raft://me:word@a:1", "user names"),
        ("raft://::1:5", "needs brackets, as in"),
        ("raft://[::1:5", "needs brackets, as in"),
        ("raft://[a]:5", "only an IPv6 address"),
        ("raft://a b:5", "by commas only"),
        ("raft://a:5 b:5", "by commas only"),
        ("raft://a_€:5", "letters, digits"),
        ("a:1,b:2,a:1", "`a:1` is listed twice"),
        ("null://a:1", "write only `null://`"),
        ("redis://?wait", "as name=value"),
        ("redis://?wait=", "as name=value"),
        ("redis://?wait=1&wait=2", "twice"),
        ("redis://?wait=many", "a number of replicas"),
        ("redis://a:1?appendonly=yes", "`appendonly`: this is a setting of the servers"),
    ];
    for (given, expected) in table {
        let error = given.parse::<Endpoints>().unwrap_err().to_string();
        assert!(error.contains(expected), "{given:?}: {error}");
    }
}

#[test]
fn a_store_file_stands_for_a_scheme() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a@b.yaml").display().to_string();
    let text = "name: mine\nports: [p]\nsettings: { sync: 1, wait: '' }\nnode: { command: [a, '{p}', '{with.sync}'] }\n\
                client: { builtin: redis, with: { wait: '{with.wait}' } }\n";
    std::fs::write(&path, text).unwrap();
    let parse = |rest: &str| format!("{path}{rest}").parse::<Endpoints>();
    for (rest, is_local) in [("", true), ("?sync=0", true), ("@a:1,b:2?wait=1", false)] {
        let endpoints = parse(rest).unwrap();
        assert_eq!(endpoints.to_string(), format!("{path}{rest}"));
        assert_eq!((endpoints.target().scheme(), endpoints.wants_local_cluster()), ("mine", is_local));
    }
    for (rest, expected) in [
        ("?snyc=0", "did you mean `sync`?"),
        ("@a:1?sync=0", "a setting of the servers"),
        ("@a", "the port is missing"),
        (".yml", "cannot read the store file"),
    ] {
        let error = parse(rest).unwrap_err().to_string();
        assert!(error.contains(expected), "{rest}: {error}");
    }
}

#[test]
fn too_many_nodes_are_refused() {
    let of = |count: usize| {
        let nodes: Vec<_> = (1..=count).map(|port| format!("a:{port}")).collect();
        nodes.join(",").parse::<Endpoints>()
    };
    assert_eq!(of(ENDPOINTS_MAX).unwrap().addresses().len(), ENDPOINTS_MAX);
    assert_eq!(of(ENDPOINTS_MAX + 1).unwrap_err(), InvalidEndpoints::TooMany { given: ENDPOINTS_MAX + 1 });
}
