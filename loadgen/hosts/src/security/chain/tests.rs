//! `openssl` makes the certificates, and judges each chain too.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use rustls::pki_types::pem::PemObject as _;

use super::*;

/// The verdict, and a chain from its root to the server. `+` marks what the CA file has; the server sends the others. A certificate is its
/// extensions, or `expired` and `future`, or its subject. `CA` is a usual authority, and `SAN` a usual server. `=` in front of a chain's
/// second certificate renews the first.
const CHAINS: &str = "
    accepted                   +CA > SAN
    accepted                   +CA > v1
    accepted                   +v1 > SAN
    accepted                   +keyUsage=keyCertSign > SAN
    accepted                   +CA > CA > SAN
    accepted                   +CA > CA > v1
    accepted                   +CA > +CA > SAN
    accepted                   +CA expired > =+CA > SAN
    accepted                   +SAN
    accepted                   +SAN CA
    accepted                   +basicConstraints=CA:TRUE,pathlen:1 > CA > SAN
    accepted                   +CA extendedKeyUsage=serverAuth > SAN keyUsage=digitalSignature 1.2.3=ASN1:NULL
    accepted                   +CA nameConstraints=permitted;DNS:example > SAN
    accepted                   +CA nameConstraints=permitted;DNS:example > subjectAltName=IP:127.0.0.1
    UnknownIssuer              CA > SAN
    UnknownIssuer              SAN
    UnknownIssuer              +CA /CN=same > v1 /CN=same
    root                       CA > +CA > SAN
    root                       CA > +SAN
    Expired                    +CA expired > SAN
    Expired                    +CA expired > v1
    Expired                    +CA expired > +CA > SAN
    Expired                    +CA > +CA expired > SAN
    Expired                    +CA > SAN expired
    Expired                    +SAN expired
    NotValidYet                +CA future > SAN
    NotValidYet                +SAN future
    CA:TRUE                    +basicConstraints=CA:FALSE > SAN
    CA:TRUE                    +basicConstraints=CA:FALSE keyUsage=keyCertSign > v1
    CA:TRUE                    +SAN > SAN
    CA:TRUE                    +CA > +v1 > SAN
    CA:TRUE                    +CA > keyUsage=keyCertSign > v1
    keyCertSign                +CA keyUsage=digitalSignature > SAN
    keyCertSign                +CA > CA keyUsage=digitalSignature > SAN
    pathlen                    +basicConstraints=CA:TRUE,pathlen:0 > CA > SAN
    pathlen                    +basicConstraints=CA:TRUE,pathlen:0 > +CA > v1
    InvalidPurpose             +CA extendedKeyUsage=clientAuth > SAN
    InvalidPurpose             +CA > SAN extendedKeyUsage=anyExtendedKeyUsage
    InvalidPurpose             +CA > SAN keyUsage=nonRepudiation
    InvalidPurpose             +CA > SAN nsCertType=client
    InvalidPurpose             +SAN extendedKeyUsage=clientAuth
    UnhandledCriticalExtension +CA 1.2.3=critical,ASN1:NULL > SAN
    UnhandledCriticalExtension +SAN 1.2.3=critical,ASN1:NULL
    NameConstraintViolation    +CA nameConstraints=permitted;DNS:other > SAN
    NameConstraintViolation    +CA nameConstraints=excluded;DNS:example > +CA > SAN
    constraints                +CA nameConstraints=permitted;DNS:other > v1 /CN=db.example
    constraints                +CA > CA nameConstraints=permitted;DNS:other > basicConstraints=CA:FALSE /CN=db.example
    constraints                +CA nameConstraints=permitted;DNS:other > subjectAltName=IP:127.0.0.1 /CN=db.example
    constraints                +CA nameConstraints=permitted;email:other > SAN /CN=db/emailAddress=me@example";

const CONFIGURATION: &str = "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\nserial=serial\ndefault_md=sha256\n\
    unique_subject=no\npolicy=any\n[any]\ncommonName=optional\nemailAddress=optional\n";

fn openssl(here: &Path, line: &str) -> Output {
    let output = Command::new("openssl").args(line.split_whitespace()).current_dir(here).output();
    output.expect("this test needs the program `openssl`")
}

/// Makes the certificate `NUMBER.pem`, and returns its text.
fn issue(here: &Path, number: usize, description: &str) -> String {
    let run = |line: String| {
        let output = openssl(here, &line);
        assert!(output.status.success(), "{line}: {output:?}");
    };
    let is_renewal = description.starts_with('=');
    let own = number - usize::from(is_renewal);
    let (mut subject, mut years, mut extensions) = (format!("/CN=n{own}"), (2000, 2200), String::new());
    for word in description.trim_start_matches(['=', '+']).split(' ') {
        match word {
            "v1" => {}
            "expired" => years.1 = 2001,
            "future" => years.0 = 2199,
            "CA" => extensions += "basicConstraints=critical,CA:TRUE\n",
            "SAN" => extensions += "subjectAltName=DNS:db.example\n",
            _ if word.starts_with('/') => word.clone_into(&mut subject),
            _ => extensions += &format!("{word}\n"),
        }
    }
    let key = if is_renewal {
        fs::copy(here.join("0.key"), here.join("1.key")).unwrap();
        "-key 1.key".to_owned()
    } else {
        format!("-newkey ed25519 -nodes -keyout {number}.key")
    };
    run(format!("req -new {key} -subj {subject} -out request"));
    let issuer = match own.checked_sub(1) {
        None => "-selfsign -keyfile 0.key".to_owned(),
        Some(above) => format!("-cert {above}.pem -keyfile {above}.key"),
    };
    fs::write(here.join("extensions"), &extensions).unwrap();
    let extensions = if extensions.is_empty() { "" } else { "-extfile extensions" };
    run(format!(
        "ca -batch -notext -config configuration -in request -out {number}.pem {issuer} {extensions} \
         -startdate {}0101000000Z -enddate {}0101000000Z",
        years.0, years.1
    ));
    fs::read_to_string(here.join(format!("{number}.pem"))).unwrap()
}

#[test]
fn a_chain_is_judged_as_openssl_judges_it() {
    let algorithms = crate::security::provider().signature_verification_algorithms.all;
    let read =
        |text: &str| Vec::from_iter(CertificateDer::pem_slice_iter(text.as_bytes()).map(Result::unwrap));
    let mut wrong = Vec::new();
    for line in CHAINS.trim().lines() {
        let (expected, chain) = line.trim().split_once(' ').unwrap();
        let folder = tempfile::tempdir().unwrap();
        let here = folder.path();
        let write = |name: &str, text: &str| fs::write(here.join(name), text).unwrap();
        for (name, text) in [("configuration", CONFIGURATION), ("index", ""), ("serial", "01\n")] {
            write(name, text);
        }
        // No CA file is empty.
        let mut in_file = rcgen::generate_simple_self_signed([]).unwrap().cert.pem();
        let (mut sent, mut shown) = (String::new(), String::new());
        for (number, description) in chain.trim().split(" > ").enumerate() {
            shown = issue(here, number, description);
            *(if description.contains('+') { &mut in_file } else { &mut sent }) += &shown;
        }
        write("trusted", &in_file);
        write("sent", &(sent.clone() + &shown));
        write("shown", &shown);
        let theirs =
            openssl(here, "verify -no-CApath -purpose sslserver -CAfile trusted -untrusted sent shown");
        let mut trusted = Trusted::default();
        for der in read(&in_file) {
            trusted.add(der).unwrap();
        }
        let ours = trusted.check(&read(&shown)[0], &read(&sent), UnixTime::now(), algorithms);
        let ours = ours.map_or_else(|error| format!("{error:?}"), |()| "accepted".to_owned());
        if !ours.contains(expected) || theirs.status.success() != (expected == "accepted") {
            wrong.push(format!("{line}: {ours}; {theirs:?}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
