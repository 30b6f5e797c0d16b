//! How the tools of a store write its URLs.

/// The names under which the parameters of all URLs are kept.
pub(crate) const USER: &str = "user";
pub(crate) const PASSWORD: &str = "password";
pub(crate) const HOST: &str = "host";
pub(crate) const PORT: &str = "port";
/// A switch; it becomes an [`SSL_MODE`].
pub(crate) const SSL: &str = "ssl";
pub(crate) const SSL_MODE: &str = "sslmode";
pub(crate) const SSL_ROOT_CERT: &str = "sslrootcert";
pub(crate) const SSL_CERT: &str = "sslcert";
pub(crate) const SSL_KEY: &str = "sslkey";

/// What is particular to the URLs of one store.
#[derive(Debug)]
pub(crate) struct Dialect {
    /// Its schemes besides its name.
    pub(crate) schemes: &'static [&'static str],
    /// Those that mean TLS.
    pub(crate) tls_schemes: &'static [&'static str],
    pub(crate) default_port: Option<u16>,
    /// The setting of its client that a path after the nodes stands for.
    pub(crate) path: Option<&'static str>,
    pub(crate) login: Login,
    /// The environment variable in which its tools expect the password.
    pub(crate) password_variable: Option<&'static str>,
    /// The one with which they demand TLS.
    pub(crate) tls_variable: Option<&'static str>,
    /// Besides [`COMMON`], and the settings of its client.
    pub(crate) parameters: &'static [Parameter],
}

/// What may stand before the `@`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Login {
    /// `user:password`, `:password` or `user`.
    UserFirst,
    /// `user:password` or `user`: a password is nothing without a user.
    UserAlways,
    /// `user:password`, or a password or token alone.
    SecretFirst,
    /// A token alone.
    Token,
}

/// Its spellings in lower case, without `-` and `_`, and what it means.
pub(crate) type Parameter = (&'static [&'static str], Rule);

/// What a parameter means.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Rule {
    /// It is another name for this setting.
    Is(&'static str),
    /// A switch with which this value turns off the verification of certificates.
    Unverified(bool),
    /// These values describe what the client does anyway. Any other is refused with the advice.
    Only(&'static [&'static str], &'static str),
    /// It changes neither what is measured nor who can read it. A warning says why it has no effect.
    NoEffect(&'static str),
}

impl Dialect {
    /// That of a store without tools of its own.
    pub(crate) const PLAIN: Dialect = Dialect {
        schemes: &[],
        tls_schemes: &[],
        default_port: None,
        path: None,
        login: Login::Token,
        password_variable: None,
        tls_variable: None,
        parameters: &[],
    };

    pub(crate) fn rule(&self, name: &str) -> Option<Rule> {
        let name = spelling(name);
        let mut all = self.parameters.iter().chain(COMMON);
        all.find_map(|(names, rule)| names.contains(&name.as_str()).then_some(*rule))
    }
}

/// A name as [`Parameter`] has it.
pub(crate) fn spelling(name: &str) -> String {
    name.to_ascii_lowercase().replace(['-', '_'], "")
}

/// Those of all stores, in the spellings of their drivers.
const COMMON: &[Parameter] = &[
    (&["user", "username"], Rule::Is(USER)),
    (
        &["password", "pass", "pwd", "token", "authtoken"],
        Rule::Is(PASSWORD),
    ),
    (&["ssl", "tls", "usessl", "requiressl"], Rule::Is(SSL)),
    (&["sslmode", "sslcertreqs"], Rule::Is(SSL_MODE)),
    (
        &[
            "sslrootcert",
            "sslca",
            "sslcacerts",
            "tlsca",
            "cacert",
            "serversslcert",
        ],
        Rule::Is(SSL_ROOT_CERT),
    ),
    (&["sslcert", "sslcertfile", "tlscert"], Rule::Is(SSL_CERT)),
    (&["sslkey", "sslkeyfile", "tlskey"], Rule::Is(SSL_KEY)),
    (
        &["verifyservercertificate", "sslverifycert"],
        Rule::Unverified(false),
    ),
    (
        &["trustservercertificate", "insecureskipverify", "skipverify"],
        Rule::Unverified(true),
    ),
    (
        &["sslpassword", "sslkeypassword"],
        Rule::Only(&[], "decrypt the key first, with `openssl pkey`"),
    ),
    (
        &["passfile"],
        Rule::Only(&[], "name a file with only the password, with --token-file"),
    ),
    (
        &["socket", "unixsocket", "socketpath"],
        Rule::Only(
            &[],
            "Unix sockets are not supported: name the host and its TCP port",
        ),
    ),
    (
        &[
            "connecttimeout",
            "dialtimeout",
            "socketconnecttimeout",
            "logintimeout",
        ],
        Rule::NoEffect("the time limit for connecting is fixed, and --timeout limits each operation"),
    ),
    (
        &[
            "timeout",
            "sockettimeout",
            "readtimeout",
            "writetimeout",
            "pooltimeout",
        ],
        Rule::NoEffect("--timeout limits each operation"),
    ),
    (
        &[
            "connectionlimit",
            "pool",
            "poolsize",
            "poolmaxconns",
            "maxpoolsize",
            "maxconnections",
        ],
        Rule::NoEffect("--connections sets the number of connections"),
    ),
    (
        &[
            "keepalives",
            "keepalivesidle",
            "keepalivesinterval",
            "keepalivescount",
            "tcpkeepalive",
            "tcpusertimeout",
            "socketkeepalive",
            "healthcheckinterval",
        ],
        Rule::NoEffect("a connection is closed when its node is silent for twice the --timeout"),
    ),
];
