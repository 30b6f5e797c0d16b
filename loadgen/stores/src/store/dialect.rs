//! How the tools of a store write its URLs.

/// The names under which the parameters of all URLs are kept.
pub(crate) const USER: &str = "user";
pub(crate) const PASSWORD: &str = "password";
pub(crate) const HOST: &str = "host";
pub(crate) const PORT: &str = "port";
pub(crate) const SSL_MODE: &str = "sslmode";
pub(crate) const SSL_ROOT_CERT: &str = "sslrootcert";
pub(crate) const SSL_CERT: &str = "sslcert";
pub(crate) const SSL_KEY: &str = "sslkey";

/// What is particular to the URLs of one store.
#[derive(Debug)]
pub(crate) struct Dialect {
    /// The store's schemes besides its name.
    pub(crate) schemes: &'static [&'static str],
    /// The schemes that mean TLS.
    pub(crate) tls_schemes: &'static [&'static str],
    pub(crate) default_port: Option<u16>,
    /// The client setting that a path after the nodes stands for.
    pub(crate) path: Option<&'static str>,
    pub(crate) login: Login,
    /// The environment variable in which the store's tools expect the password.
    pub(crate) password_variable: Option<&'static str>,
    /// The environment variable with which the store's tools demand TLS.
    pub(crate) tls_variable: Option<&'static str>,
    /// Whether the rules of libpq for the system's CAs apply.
    pub(crate) is_libpq: bool,
    /// The store's URL parameters besides [`COMMON`], and the settings of its client.
    pub(crate) parameters: &'static [Parameter],
}

/// What may stand before the `@`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Login {
    /// `user:password`, `:password` or `user`.
    UserFirst,
    /// `user:password` or `user`: a password requires a user.
    UserAlways,
    /// `user:password`, or a password or token alone.
    SecretFirst,
    /// A token alone.
    Token,
}

/// A URL parameter: its spellings in lower case, without `-` and `_`, and what it means.
pub(crate) type Parameter = (&'static [&'static str], Rule);

/// What a parameter means.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Rule {
    /// The parameter is another name for this setting.
    Is(&'static str),
    /// The parameter affects the [`SSL_MODE`].
    Tls(TlsRule),
    /// These values describe what the client does anyway. Any other is refused with the advice.
    Only(&'static [&'static str], &'static str),
    /// The parameter changes neither what is measured nor who can read the traffic. A warning says why it has no effect.
    NoEffect(&'static str),
}

/// What a parameter says about TLS.
#[derive(Debug, Clone, Copy)]
pub(crate) enum TlsRule {
    /// The parameter names a mode.
    Mode,
    /// The parameter turns TLS on or off, or names a mode.
    Switch,
    /// If true, the parameter turns TLS on. Otherwise TLS is optional.
    Required,
    /// The parameter turns TLS on, and says with Python's values whether the certificate is verified.
    Certificate,
    /// Whether the certificate is verified. The parameter implies TLS.
    Verify,
    /// Whether verification is skipped. If false, the parameter does not imply TLS.
    SkipVerify,
    /// Whether the name of the host is verified.
    VerifyName,
}

impl Dialect {
    /// The dialect of a store without tools of its own.
    pub(crate) const PLAIN: Dialect = Dialect {
        schemes: &[],
        tls_schemes: &[],
        default_port: None,
        path: None,
        login: Login::Token,
        password_variable: None,
        tls_variable: None,
        is_libpq: false,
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

/// The URL parameters of all stores, in the spellings of their drivers.
const COMMON: &[Parameter] = &[
    (&["user", "username"], Rule::Is(USER)),
    (&["password", "pass", "pwd", "token", "authtoken"], Rule::Is(PASSWORD)),
    (&["ssl", "tls", "usessl"], Rule::Tls(TlsRule::Switch)),
    (&["requiressl"], Rule::Tls(TlsRule::Required)),
    (&["sslmode"], Rule::Tls(TlsRule::Mode)),
    (&["sslcertreqs"], Rule::Tls(TlsRule::Certificate)),
    (&["sslcheckhostname", "sslverifyidentity"], Rule::Tls(TlsRule::VerifyName)),
    (&["sslrootcert", "sslca", "sslcacerts", "tlsca", "cacert", "serversslcert"], Rule::Is(SSL_ROOT_CERT)),
    (&["sslcert", "sslcertfile", "tlscert"], Rule::Is(SSL_CERT)),
    (&["sslkey", "sslkeyfile", "tlskey"], Rule::Is(SSL_KEY)),
    (&["verifyservercertificate", "sslverifycert"], Rule::Tls(TlsRule::Verify)),
    (&["trustservercertificate", "insecureskipverify", "skipverify"], Rule::Tls(TlsRule::SkipVerify)),
    (&["sslpassword", "sslkeypassword"], Rule::Only(&[], "decrypt the key first, with `openssl pkey`")),
    (&["passfile"], Rule::Only(&[], "name a file with only the password, with --token-file")),
    (
        &["socket", "unixsocket", "socketpath"],
        Rule::Only(&[], "Unix sockets are not supported: name the host and its TCP port"),
    ),
    (
        &["connecttimeout", "dialtimeout", "socketconnecttimeout", "logintimeout"],
        Rule::NoEffect("the time limit for connecting is fixed, and --timeout limits each operation"),
    ),
    (
        &["timeout", "sockettimeout", "readtimeout", "writetimeout", "pooltimeout"],
        Rule::NoEffect("--timeout limits each operation"),
    ),
    (
        &["connectionlimit", "pool", "poolsize", "poolmaxconns", "maxpoolsize", "maxconnections"],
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
