//! Stores as people run them: one table of set-ups, each with real servers. A load either works from its preload to its cleanup, or is
//! refused before it starts, with the store's error message.

mod lab;
mod redis;

use lab::Lab;

/// What `loadgen` does.
enum Expected {
    Works,
    /// The load is refused with a message that contains all these words.
    Refused(&'static [&'static str]),
}
use Expected::{Refused, Works};

struct SetUp {
    /// A script for each server: see [`Lab::start`].
    servers: &'static [&'static str],
    /// Scripts that prepare the servers. Each is repeated until it succeeds.
    prepare: &'static [&'static str],
    /// The target with further arguments, and the text for `--token-file` if there is one.
    loads: &'static [(&'static str, &'static str, Expected)],
}

const LOAD: &str = "$LOADGEN run -q --no-report --no-sampling --closed --clients 8 --operations 300 --preload --cleanup \
                    --key-space 50 --mix get=1,put=1,cas=1,delete=1 --threshold 'errors:count<1' --target";

impl SetUp {
    fn start(&self) -> Lab {
        let mut lab = Lab::new();
        lab.write("operator.conf", include_str!("operator.conf"));
        for server in self.servers {
            lab.start(server);
        }
        for script in self.prepare {
            lab.until(script);
        }
        lab
    }

    fn check(&self) {
        let lab = self.start();
        let mut wrong = String::new();
        for (arguments, token, expected) in self.loads {
            lab.write("token", token);
            let login = if token.is_empty() { "" } else { "--token-file token" };
            // A refusal may be retried until the timeout.
            let timeout = if matches!(expected, Works) { "30s" } else { "2s" };
            let (code, printed) = lab.run(&format!("{LOAD} {arguments} {login} --timeout {timeout}"));
            let is_right = match expected {
                Works => code == Some(0) && !printed.contains("is not among the endpoints"),
                Refused(words) => code == Some(5) && words.iter().all(|word| printed.contains(word)),
            };
            if !is_right || printed.contains("s3cret") {
                wrong += &format!("{arguments} with {token:.20}: {code:?}: {printed}\n");
            }
        }
        assert!(wrong.is_empty(), "{wrong}");
    }
}

macro_rules! set_ups {
    ($($name:ident, $needs:literal: $set_up:expr;)*) => {$(
        #[test]
        #[ignore = $needs]
        fn $name() {
            $set_up.check();
        }
    )*};
}

const REDIS_NODE: &str = "mkdir $PORT; exec $REDIS --port $PORT --dir $PORT --cluster-enabled yes --cluster-port $SPARE_PORT \
                          --cluster-node-timeout 2000 --repl-ping-replica-period 1 --user me on '>s3cret' '~*' +@all -@dangerous";

/// Three primaries, and then a replica of each.
const REDIS_CLUSTER: SetUp = SetUp {
    servers: &[REDIS_NODE; 6],
    prepare: &[
        "redis-cli --cluster create $(printf '127.0.0.1:%s ' $P0 $P1 $P2 $P3 $P4 $P5) --cluster-replicas 1 --cluster-yes",
        "for p in $P0 $P1 $P2 $P3 $P4 $P5; do redis-cli -p $p cluster info | grep state:ok; \
         [ $(redis-cli -p $p cluster slots | grep -c 127.0.0.1) = 6 ]; done",
    ],
    loads: &[
        ("redis://127.0.0.1:$P0", "", Works),
        ("redis://localhost:$P0,localhost:$P1,localhost:$P2", "", Works),
        ("redis://127.0.0.1:$P4", "me:s3cret", Works),
        ("redis://127.0.0.1:$P0?wait=1", "", Works),
        ("redis://127.0.0.1:$P0 --route round-robin", "", Works),
        ("redis://127.0.0.1:$P0 --reads serializable", "", Works),
    ],
};

const POSTGRES: &str = r#"
    $AS_POSTGRES initdb -D data -N -U postgres
    $AS_POSTGRES install -m 600 key.pem data/server.key
    cp cert.pem data/server.crt
    printf '%s\n' 'local all all trust' 'host all clear 127.0.0.1/32 password' 'host all hashed 127.0.0.1/32 md5' \
        'host all all 127.0.0.1/32 trust' >data/pg_hba.conf
    exec $AS_POSTGRES postgres -D data -h 127.0.0.1 -p $PORT -k "$PWD" -c fsync=off -c ssl=on"#;

const POSTGRES_ROLES: &str = r#"psql -h 127.0.0.1 -p $P0 -U postgres -c "
    CREATE ROLE clear LOGIN PASSWORD 's3cret'; CREATE ROLE few LOGIN CONNECTION LIMIT 4; CREATE ROLE none_left LOGIN CONNECTION LIMIT 0;
    CREATE ROLE quiet LOGIN; ALTER ROLE quiet SET client_min_messages = error;
    SET password_encryption = md5; CREATE ROLE hashed LOGIN PASSWORD 's3cret';
    CREATE TABLE whitewater (k bytea PRIMARY KEY, v bytea NOT NULL); GRANT ALL ON whitewater TO public""#;

/// PgBouncer has a database for each mode, and reaches the server by its Unix socket.
const PGBOUNCER: &str = r#"
    printf '"%s" "s3cret"\n' postgres quiet >users
    echo '[databases]' >pool.ini
    for mode in session transaction statement; do echo "$mode = host=$PWD port=$P0 dbname=postgres pool_mode=$mode" >>pool.ini; done
    printf '%s\n' 'narrow = '"host=$PWD port=$P0"' dbname=postgres pool_mode=transaction pool_size=2' '[pgbouncer]' \
        'listen_addr = 127.0.0.1' "listen_port = $PORT" 'unix_socket_dir =' 'auth_type = scram-sha-256' 'auth_file = users' \
        'default_pool_size = 48' 'client_tls_sslmode = allow' 'client_tls_cert_file = cert.pem' 'client_tls_key_file = key.pem' >>pool.ini
    exec $AS_POSTGRES pgbouncer pool.ini"#;

const NKEY: &str = "SUAAAAICAMCAKBQHBAEQUCYMBUHA6EARCIJRIFIWC4MBSGQ3DQOR4H776Y";

set_ups! {
    redis_cluster, "needs redis-server": REDIS_CLUSTER;

    redis_with_limits, "needs redis-server": SetUp {
        servers: &[
            "exec $REDIS --port $PORT --user me on '>s3cret' '~*' +@all -@dangerous --user reader on '>s3cret' '~*' +@read",
            "exec $REDIS --port $PORT --replicaof 127.0.0.1 $P0 --user me on '>s3cret' '~*' +@all -@dangerous",
            "exec $REDIS --port $PORT --maxclients 4 --rename-command INFO '' --rename-command HELLO ''",
            "echo \"sentinel monitor db 127.0.0.1 $P0 1\" >s.conf; exec redis-server s.conf --sentinel --bind 127.0.0.1 --port $PORT",
            "exec $REDIS --port $PORT --cluster-enabled yes --cluster-port $SPARE_PORT",
        ],
        prepare: &["redis-cli -p $P1 info | grep link_status:up"],
        loads: &[
            ("redis://127.0.0.1:$P1,127.0.0.1:$P0?wait=1", "me:s3cret", Works),
            ("redis://127.0.0.1:$P0", "reader:s3cret", Refused(&["NOPERM"])),
            ("redis://127.0.0.1:$P2 --connections 3", "", Works),
            ("redis://127.0.0.1:$P3", "", Refused(&["Sentinel", "name the primary (127.0.0.1:"])),
            ("redis://127.0.0.1:$P4", "", Refused(&["CLUSTERDOWN"])),
        ],
    };

    nats_with_tls, "needs nats-server": SetUp {
        servers: &[
            "exec $NATS -p $PORT -js --tls --tlscert cert.pem --tlskey key.pem --user me --pass s3cret",
            "exec $NATS -p $PORT -js -sd mutual --tlsverify --tlscert cert.pem --tlskey key.pem --tlscacert cert.pem",
            "exec $NATS -p $PORT",
        ],
        prepare: &[],
        loads: &[
            ("nats://127.0.0.1:$P0 --tls-ca cert.pem", "me:s3cret", Works),
            ("nats://127.0.0.1:$P0 --tls-ca cert.pem", "me:wrong", Refused(&["Authorization Violation"])),
            ("nats://127.0.0.1:$P0", "me:s3cret", Refused(&["requires TLS", "--tls-ca"])),
            ("nats://127.0.0.1:$P1 --tls-ca cert.pem --tls-cert cert.pem --tls-key key.pem", "", Works),
            ("nats://127.0.0.1:$P1 --tls-ca cert.pem", "", Refused(&["--tls-cert"])),
            ("nats://127.0.0.1:$P2 --tls-ca cert.pem", "", Refused(&["does not offer TLS"])),
            ("nats://127.0.0.1:$P2", "", Refused(&["JetStream not enabled"])),
        ],
    };

    nats_with_logins, "needs nats-server": SetUp {
        servers: &[
            "exec $NATS -p $PORT -js --auth s3cret",
            r#"echo 'accounts {
                a { jetstream: enabled, users: [
                    { nkey: UAB2CB576PHBBPQ5ODORRZ2LYCMWPZGWGCN2KDK7DXOIMZASKUY3RLKK }
                    { user: reader, password: s3cret, permissions: { publish: "$JS.API.>" } }
                ] }
                b { users: [{ user: other, password: s3cret }] }
            }' >accounts.conf; exec $NATS -p $PORT -js -sd accounts -c accounts.conf"#,
            "exec $NATS -p $PORT -js -sd operator -c operator.conf",
        ],
        prepare: &[],
        loads: &[
            ("nats://127.0.0.1:$P0", "s3cret", Works),
            ("nats://127.0.0.1:$P0", "", Refused(&["Authorization Violation", "--token-file"])),
            ("nats://127.0.0.1:$P0", NKEY, Refused(&["no users with an NKey"])),
            ("nats://127.0.0.1:$P1", NKEY, Works),
            ("nats://127.0.0.1:$P1", "reader:s3cret", Refused(&["Permissions Violation for Publish"])),
            ("nats://127.0.0.1:$P1", "other:s3cret", Refused(&["JetStream not enabled for account"])),
            ("nats://127.0.0.1:$P2", include_str!("user.creds"), Works),
        ],
    };

    newer_nats_with_handshake_first, "needs nats-server 2.10 or later": SetUp {
        servers: &[
            "echo 'tls { cert_file: cert.pem, key_file: key.pem, handshake_first: true }' >a.conf; exec $NATS -p $PORT -js -c a.conf",
            "echo 'tls { cert_file: cert.pem, key_file: key.pem, handshake_first: auto }' >b.conf; exec $NATS -p $PORT -js -sd b -c b.conf",
        ],
        prepare: &[],
        loads: &[
            ("nats://127.0.0.1:$P0 --tls-ca cert.pem", "", Works),
            ("nats://127.0.0.1:$P0", "", Refused(&["requires TLS"])),
            ("nats://127.0.0.1:$P1 --tls-ca cert.pem", "", Works),
        ],
    };

    postgres_with_logins, "needs postgres (Debian: postgresql)": SetUp {
        servers: &[POSTGRES],
        prepare: &[POSTGRES_ROLES],
        loads: &[
            ("postgres://127.0.0.1:$P0/postgres --tls-ca cert.pem", "clear:s3cret", Works),
            ("postgres://127.0.0.1:$P0", "clear:s3cret", Refused(&["clear text", "--tls-ca"])),
            ("postgres://127.0.0.1:$P0/postgres", "hashed:s3cret", Works),
            ("postgres://127.0.0.1:$P0/postgres?user=quiet", "", Works),
            ("postgres://127.0.0.1:$P0/postgres?user=few --connections 4 --retries 0", "", Works),
            ("postgres://127.0.0.1:$P0/postgres?user=none_left", "", Refused(&["too many connections for role", "--connections"])),
            ("postgres://127.0.0.1:$P0?database=other", "", Refused(&["\"other\" does not exist", "name another one"])),
        ],
    };

    postgres_behind_pgbouncer, "needs postgres and pgbouncer (Debian: postgresql pgbouncer)": SetUp {
        servers: &[POSTGRES, PGBOUNCER],
        prepare: &[POSTGRES_ROLES],
        loads: &[
            ("postgres://127.0.0.1:$P1?database=session", "s3cret", Works),
            ("postgres://127.0.0.1:$P1?database=transaction --tls-ca cert.pem", "s3cret", Works),
            ("postgres://127.0.0.1:$P1?database=statement --connections 4", "s3cret", Works),
            ("postgres://127.0.0.1:$P1?database=narrow", "quiet:s3cret", Works),
            ("postgres://127.0.0.1:$P1?database=session", "wrong", Refused(&["authentication failed", "--token-file"])),
            ("postgres://127.0.0.1:$P1?database=other", "s3cret", Refused(&["no such database"])),
        ],
    };

    mariadb_without_galera, "needs mariadbd (Debian: mariadb-server)": SetUp {
        servers: &[
            r#"O="--no-defaults --datadir=$PWD/data --tmpdir=$PWD --user=$(id -un)"
            mariadb-install-db $O --auth-root-authentication-method=normal --skip-test-db
            exec mariadbd $O --bind-address=127.0.0.1 --port=$PORT --socket= --innodb-flush-log-at-trx-commit=0"#,
        ],
        prepare: &[
            r#"mariadb --no-defaults -h 127.0.0.1 -P $P0 -u root -e "INSTALL SONAME 'auth_ed25519'; CREATE DATABASE mine;
            CREATE USER few@'127.0.0.1' IDENTIFIED BY 's3cret' WITH MAX_USER_CONNECTIONS 2; GRANT ALL ON mine.* TO few@'127.0.0.1';
            CREATE USER curve@'127.0.0.1' IDENTIFIED VIA ed25519 USING PASSWORD('s3cret')""#,
        ],
        loads: &[
            ("galera://127.0.0.1:$P0", "", Works),
            ("galera://127.0.0.1:$P0?database=mine --connections 2", "few:s3cret", Works),
            ("galera://127.0.0.1:$P0", "curve:s3cret", Refused(&["ed25519"])),
        ],
    };

    newer_mysql, "needs mysqld of MySQL 8 or later": SetUp {
        servers: &[
            r#"O="--no-defaults --datadir=$PWD/data --user=$(id -un)"
            echo "CREATE USER me IDENTIFIED BY 's3cret', old IDENTIFIED WITH sha256_password BY 's3cret';
                GRANT ALL ON *.* TO me, old;" >users.sql
            mysqld $O --initialize-insecure
            exec mysqld $O --bind-address=127.0.0.1 --port=$PORT --socket= --mysqlx=0 --init-file=$PWD/users.sql --skip-log-bin \
                --innodb-flush-log-at-trx-commit=0 --ssl-cert=$PWD/cert.pem --ssl-key=$PWD/key.pem"#,
        ],
        prepare: &["grep 'ready for connections' 0.log"],
        loads: &[
            ("galera://127.0.0.1:$P0", "me:s3cret", Refused(&["caching_sha2_password", "--tls-ca"])),
            ("galera://127.0.0.1:$P0 --tls-ca cert.pem", "me:s3cret", Works),
            // The server has the password in its cache now.
            ("galera://127.0.0.1:$P0?cas=transaction", "me:s3cret", Works),
            ("galera://127.0.0.1:$P0 --tls-ca cert.pem", "old:s3cret", Works),
            ("galera://127.0.0.1:$P0 --tls-ca cert.pem", "me:wrong", Refused(&["Access denied"])),
        ],
    };

    zookeeper_with_digest, "needs ZooKeeper (Debian: zookeeper)": SetUp {
        servers: &[
            r#"printf '%s\n' dataDir=data clientPort=$PORT clientPortAddress=127.0.0.1 admin.enableServer=false forceSync=no >zoo.cfg
            exec java -XX:-UsePerfData -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.ZooKeeperServerMain ./zoo.cfg"#,
        ],
        prepare: &[
            r#"printf '%s\n' 'addauth digest me:s3cret' 'create /whitewater x auth::cdrwa' 'getAcl /whitewater' |
            java -cp /usr/share/java/zookeeper.jar:/usr/share/java/commons-cli.jar org.apache.zookeeper.ZooKeeperMain \
                -server 127.0.0.1:$P0 2>&1 | grep "'digest,'me:""#,
        ],
        loads: &[
            ("zookeeper://127.0.0.1:$P0", "me:s3cret", Works),
            ("zookeeper://127.0.0.1:$P0", "me:wrong", Refused(&["NOAUTH"])),
        ],
    };
}
