//! Uploads to an agent the files that a store file refers to and that nodes need.
//!
//! The files keep their absolute paths, below a directory of the agent, so that `{here}/../bin/my-store` leads to the same file as here.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Component, Path, PathBuf};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use scenario::store::{Settings, Store, referenced_files};
use serde::{Deserialize, Serialize};
use storefile::StoreFile;

/// The directory for uploaded files, beside the directories of the nodes.
pub(super) const UPLOADS: &str = "uploads";
/// The fields of a store file whose commands run on the host of a node, and the fields that define the placeholders in them.
/// `operators` is not among them: its requests are sent from the machine of `chaos`, and `rejoin` follows only a `remove`, which is
/// refused on other hosts.
const FIELDS: [&str; 7] = ["node", "kinds", "setup", "version", "lists", "choices", "options"];
/// The upload limits. More suggests a whole checkout or home directory, which nobody wants on all hosts.
const FILES_MAX: usize = 5000;
const BYTES_MAX: u64 = 1 << 30;
/// The maximum size of a piece: a request has to fit into one message.
const PIECE_BYTES_MAX: u64 = 1 << 20;

/// The next part of a file.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Piece {
    /// The path of the file on the machine of `chaos`.
    path: PathBuf,
    /// The file's permission bits. Stores refuse a key that others may read.
    mode: u32,
    base64: String,
}

/// The files that the hosts need.
pub(crate) fn needed_files(file: &StoreFile, settings: &Settings) -> io::Result<Vec<PathBuf>> {
    let (mut files, mut bytes) = (Vec::new(), 0);
    for named in referenced_files(file, settings, &FIELDS) {
        let named = file.here().join(named);
        let mut open = vec![named.clone()];
        while let Some(path) = open.pop() {
            // A missing file, such as the target of a broken link, would be missing for a local node too.
            let Ok(found) = fs::metadata(&path) else { continue };
            if found.is_file() {
                bytes += found.len();
                files.push(path);
            } else if found.is_dir() && (path == named || !path.is_symlink()) {
                for entry in fs::read_dir(&path)? {
                    let entry = entry?;
                    // Hidden files belong to version control, or hold secrets.
                    open.extend(
                        (!entry.file_name().as_encoded_bytes().starts_with(b".")).then(|| entry.path()),
                    );
                }
            }
            if files.len() > FILES_MAX || bytes > BYTES_MAX {
                return Err(io::Error::other(format!(
                    "with {}, that would be more than {FILES_MAX} files or 1 GiB for each host; name only what nodes need, or \
                     install it on the hosts",
                    named.display()
                )));
            }
        }
    }
    files.sort_by_key(|path| mirrored(Path::new(""), path));
    files.dedup_by_key(|path| mirrored(Path::new(""), path));
    Ok(files)
}

/// The pieces of a file; at least one.
pub(crate) fn pieces(path: &Path) -> io::Result<impl Iterator<Item = io::Result<Piece>> + use<>> {
    let (file, path) = (File::open(path)?, path.to_owned());
    let found = file.metadata()?;
    let count = found.len().div_ceil(PIECE_BYTES_MAX).max(1);
    Ok((0..count).map(move |_| {
        let mut data = Vec::new();
        (&file).take(PIECE_BYTES_MAX).read_to_end(&mut data)?;
        Ok(Piece {
            path: path.clone(),
            mode: found.permissions().mode(),
            base64: BASE64_STANDARD.encode(data),
        })
    }))
}

impl Piece {
    /// Appends the piece to its file below the directory of an agent.
    pub(super) fn write(&self, folder: &Path) -> io::Result<()> {
        let path = mirrored(&folder.join(UPLOADS), &self.path);
        fs::create_dir_all(path.parent().unwrap_or(folder))?;
        // The previous piece may have left the file read-only.
        if path.exists() {
            fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        }
        let mut file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
        file.write_all(&BASE64_STANDARD.decode(&self.base64).map_err(io::Error::other)?)?;
        file.set_permissions(Permissions::from_mode(self.mode & 0o777))
    }
}

/// The store as the agent with this directory sees it: `{here}` leads to the files that were sent.
pub(super) fn uploaded(store: &Store, folder: &Path) -> io::Result<Store> {
    let Some(file) = store.user_file() else {
        return Ok(store.clone());
    };
    let moved = StoreFile::parse(&mirrored(&folder.join(UPLOADS), &file.path), &file.text);
    let moved = moved.map_err(io::Error::other)?;
    fs::create_dir_all(moved.here())?;
    Ok(Store::File(moved))
}

/// Maps `path` to a path below `root`. A `..` cannot escape `root`.
fn mirrored(root: &Path, path: &Path) -> PathBuf {
    let mut below = PathBuf::new();
    for part in path.components() {
        match part {
            Component::Normal(name) => below.push(name),
            Component::ParentDir => drop(below.pop()),
            Component::RootDir | Component::CurDir | Component::Prefix(_) => {}
        }
    }
    root.join(below)
}

#[cfg(test)]
mod tests {
    use stores::store::NodeOptions;

    use super::*;

    #[test]
    fn an_agent_gets_what_nodes_need_and_finds_it_from_here() {
        let (source, agent) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let large = "x".repeat(PIECE_BYTES_MAX as usize + 1);
        let names = ["bin/node", "store/lib/a/b.py", "store/lib/.env", "store/client.py", "store/other"];
        for name in names {
            let path = source.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, &large).unwrap();
        }
        fs::set_permissions(source.path().join("bin/node"), Permissions::from_mode(0o550)).unwrap();
        let text = "name: a\nports: [api]\nnode: { command: [../bin/node, '{api}'], env: { PYTHONPATH: '{here}/lib' } }\n\
                    client: { command: [python3, '{here}/client.py'] }\n";
        let file = StoreFile::parse(&source.path().join("store/a.yaml"), text).unwrap();
        for path in needed_files(file, &Settings::new()).unwrap() {
            pieces(&path).unwrap().for_each(|piece| piece.unwrap().write(agent.path()).unwrap());
        }
        let store = uploaded(&Store::File(file), agent.path()).unwrap();
        let here = store.user_file().unwrap().here();
        assert!(here.starts_with(agent.path()));
        let is_there =
            |name: &&str| fs::read_to_string(here.join("..").join(name)).is_ok_and(|text| text == large);
        assert_eq!(Vec::from_iter(names.into_iter().filter(is_there)), names[..2]);
        assert_eq!(here.join("../bin/node").metadata().unwrap().permissions().mode() & 0o777, 0o550);
        assert_eq!(mirrored(Path::new("/root"), Path::new("/a/../../../b")), Path::new("/root/b"));
    }

    #[test]
    fn the_files_of_each_kind_of_node_are_uploaded() {
        let source = tempfile::tempdir().unwrap();
        let names = ["data.conf", "gateway.sh"];
        for name in names {
            fs::write(source.path().join(name), "").unwrap();
        }
        let text = "name: a
ports: [api, peer]
kinds:
  data: { nodes: 3, ports: [peer], command: [my-store, '{here}/data.conf', '{peer}', '{data}'] }
  gateway: { nodes: 1, ports: [api], stores_keys: false, command: [./gateway.sh, '{api}'] }
client: { command: [my-client] }
";
        let file = StoreFile::parse(&source.path().join("a.yaml"), text).unwrap();
        assert_eq!(needed_files(file, &Settings::new()).unwrap(), names.map(|name| file.here().join(name)));
    }

    #[test]
    fn the_files_of_a_client_are_uploaded_only_for_calls_that_the_agent_makes() {
        let source = tempfile::tempdir().unwrap();
        let of_client = ["ca.pem", "client.key", "client.pem", "kv.proto"];
        for name in of_client {
            fs::write(source.path().join(name), "syntax = \"proto3\";").unwrap();
        }
        let grpc = "client:
  grpc:
    proto: [kv.proto]
    tls: { ca: ca.pem, cert: client.pem, key: '{here}/client.key' }
    write: { request: kv.Store/Put, json: { key: '{key}', value: '{value}' }, answers: [{ status: OK, is: ok }] }
    read:
      request: kv.Store/Get
      json: { key: '{key}' }
      answers: [{ status: NOT_FOUND, is: absent }, { status: OK, value: { json: /value }, is: ok }]
";
        let http = "client:
  http:
    write: { request: 'PUT /{key}', body: '{value}', answers: [{ status: 200, is: ok }] }
    read: { request: 'GET /{key}', answers: [{ status: 404, is: absent }, { status: 200, is: ok }] }
";
        for (client, ready, more, is_needed) in [
            (grpc, "port: api", "", false),
            (grpc, "http: { request: GET /health }", "setup: { http: [{ request: POST /init }] }", false),
            (grpc, "port: api", "chores: { tidy: { grpc: { request: kv.Store/Tidy } } }", false),
            (grpc, "grpc: { request: kv.Store/Status }", "", true),
            (grpc, "port: api", "setup: { grpc: [{ request: kv.Store/Init }] }", true),
            (http, "http: { request: GET /health }", "", false),
        ] {
            let node = format!("node: {{ command: [sh, '{{api}}'], ready: {{ {ready} }} }}");
            let text = format!("name: a\nports: [api]\n{node}\n{client}{more}\n");
            let file = StoreFile::parse(&source.path().join("a.yaml"), &text).unwrap();
            let expected = of_client.iter().filter(|_| is_needed).map(|name| file.here().join(name));
            assert_eq!(needed_files(file, &Settings::new()).unwrap(), Vec::from_iter(expected), "{text}");

            // An agent starts its nodes without them.
            let agent = tempfile::tempdir().unwrap();
            let store = uploaded(&Store::File(file), agent.path()).unwrap();
            let options = NodeOptions { is_without_client: true, ..NodeOptions::default() };
            assert_eq!(store.kind(options).err().map(|error| error.to_string()), None, "{text}");
        }
    }
}
