//! TLS between clients and the nodes of an external cluster.

use std::path::Path;

use notation::yaml::{Location, Problem, Spanned};
use rustls::pki_types::ServerName;
use serde::Deserialize;

use crate::security::SYSTEM;
use crate::security::client::{Security, SecurityFiles};
use crate::security::wire::WireSecurityError;

/// The key `tls` of the inventory file. Relative paths start at the directory of the file.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Tls {
    ca: Spanned<String>,
    cert: Option<Spanned<String>>,
    key: Option<Spanned<String>>,
    server_name: Option<Spanned<String>>,
}

/// How clients connect to nodes that accept only TLS.
#[derive(Debug, Clone)]
pub struct NodeTls {
    /// The authority that has signed the certificates of the nodes, and the certificate of the clients, if they have one.
    pub security: Security,
    /// The name in the certificates of all nodes; `None` for the names and addresses of their hosts.
    pub server_name: Option<ServerName<'static>>,
}

impl Tls {
    /// The location of the TLS settings in the inventory file.
    pub(super) fn location(&self) -> Option<Location> {
        self.ca.location()
    }

    /// The line about TLS for [`Preview::steps`](super::Preview::steps).
    pub(super) fn preview(&self) -> String {
        match &self.cert {
            Some(cert) => {
                format!("connect to the nodes with TLS, and the client certificate `{}`", cert.value)
            }
            None => "connect to the nodes with TLS".to_owned(),
        }
    }

    /// Reads the certificates. `folder` is the directory of the inventory file.
    pub(super) fn read(&self, folder: &Path) -> Result<NodeTls, Problem> {
        if let (Some(alone), None) | (None, Some(alone)) = (&self.cert, &self.key) {
            let problem = Problem::error(alone.location(), "`cert` and `key` need each other");
            return Err(problem.note("name both files of the client certificate, or none"));
        }
        let path = |file: &Spanned<String>| folder.join(&file.value);
        let ca = match path(&self.ca) {
            file if self.ca.value == SYSTEM && !file.is_file() => SYSTEM.into(),
            file => file,
        };
        let files = SecurityFiles {
            ca: Some(ca),
            certificate: self.cert.as_ref().map(path),
            key: self.key.as_ref().map(path),
            token: None,
        };
        let security = Security::try_from(files);
        Ok(NodeTls {
            security: security.map_err(|error| self.file_problem(&error, folder))?,
            server_name: self.server_name.as_ref().map(parse_name).transpose()?,
        })
    }

    fn file_problem(&self, error: &WireSecurityError, folder: &Path) -> Problem {
        let files = [Some(&self.ca), self.cert.as_ref(), self.key.as_ref()];
        let mut files = files.into_iter().flatten();
        let wrong = match error {
            WireSecurityError::File { file, .. } => files.find(|known| folder.join(&known.value) == *file),
            WireSecurityError::Token { .. } => None,
            // Usually, the key belongs to another certificate.
            WireSecurityError::Tls(_) => files.next_back(),
        };
        let problem = Problem::error(wrong.unwrap_or(&self.ca).location(), error.to_string());
        problem.note(
            "relative paths start at the directory of this file; `chaos replay` uses a copy of it elsewhere, unless --on \
             names this one",
        )
    }
}

fn parse_name(name: &Spanned<String>) -> Result<ServerName<'static>, Problem> {
    ServerName::try_from(name.value.clone()).map_err(|_| {
        let message = format!("`{}` is neither the name of a host nor an address", name.value);
        Problem::error(name.location(), message).note("name one that is in the certificates of all nodes")
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use crate::place;

    /// Parses a file in a directory with a certificate, `node.pem`, its key, and the key of another one.
    fn parse(text: &str) -> Result<place::Inventory, String> {
        let folder = tempfile::tempdir().unwrap();
        let issue = || rcgen::generate_simple_self_signed(["db1".to_owned()]).unwrap();
        let (node, other) = (issue(), issue());
        fs::write(folder.path().join("node.pem"), node.cert.pem()).unwrap();
        fs::write(folder.path().join("node.key"), node.signing_key.serialize_pem()).unwrap();
        fs::write(folder.path().join("other.key"), other.signing_key.serialize_pem()).unwrap();
        let file = folder.path().join("lab.yaml");
        fs::write(&file, text).unwrap();
        place::Inventory::load(&file).map_err(|error| error.to_string())
    }

    #[test]
    fn certificates_are_read_from_the_folder_of_the_file_in_all_places() {
        let tls = "tls: { ca: node.pem, cert: node.pem, key: node.key, server_name: etcd.internal }";
        for text in [
            format!("ssh: {{ hosts: [db1], running: {{ {tls} }} }}"),
            format!("containers: {{ running: [db1], {tls} }}"),
            format!("kubernetes: {{ context: lab, namespace: shop, image: nft, running: app=etcd, {tls} }}"),
        ] {
            let place = parse(&text).unwrap();
            let tls = place.tls().unwrap();
            assert!(tls.security.uses_tls());
            assert_eq!(tls.server_name, Some("etcd.internal".try_into().unwrap()));
        }
        assert!(parse("ssh: { hosts: [db1], running: {} }").unwrap().tls().is_none());
    }

    #[test]
    fn mistakes_are_shown_with_their_line() {
        for (tls, expected) in [
            ("ca: gone.pem", "gone.pem is not a certificate in PEM format"),
            ("ca: node.key", "it contains none"),
            ("ca: node.pem, cert: node.pem", "`cert` and `key` need each other"),
            ("ca: node.pem, key: node.key", "`cert` and `key` need each other"),
            ("ca: node.pem, cert: node.pem, key: node.pem", "is not a private key"),
            ("ca: node.pem, cert: node.pem, key: other.key", "cannot set up TLS"),
            ("ca: node.pem, server_name: 'a b'", "`a b` is neither the name"),
            ("ca: node.pem, name: db1", "allowed: ca, cert, key, server_name"),
        ] {
            let text = format!("ssh:\n  hosts: [db1]\n  running:\n    tls: {{ {tls} }}\n");
            let error = parse(&text).unwrap_err();
            assert!(error.contains(expected) && error.contains("lab.yaml:4:"), "{tls}: {error}");
        }
        let error = parse("containers: { image: x, tls: { ca: node.pem } }").unwrap_err();
        assert!(error.contains("`tls` has no effect on new containers"), "{error}");
    }
}
