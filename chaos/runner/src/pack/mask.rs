//! Takes the paths, the names of users and hosts, and the secrets out of the lines of a run's files.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::{env, fs};

use edges::secrets::{MASK, mask_line, mask_yaml_line, secrets_of_setting};
use nix::unistd::{Uid, User};
use record::{Manifest, NodeInfo, RunFolder};
use scenario::{SCENARIO_FILE, STORE_FILE, Scenario};
use serde_yaml::Value;
use storefile::StoreFile;

use super::commands::Commands;
use super::states;
use crate::folder::FolderError;
use crate::run::PLACE_FILE;

/// What stands for the directory of a path.
const DIRECTORY: &str = "/masked";
/// Top directories that other machines may have, beside those of this one. They tell a path from a key, or from a part of a URL.
const USUAL_ROOTS: [&str; 9] = ["Users", "data", "home", "mnt", "opt", "root", "srv", "tmp", "var"];
/// Top directories that are alike on all machines.
const SYSTEM_ROOTS: [&str; 4] = ["bin", "dev", "proc", "sys"];
/// Names that identify nobody.
const COMMON_NAMES: [&str; 5] = ["", "root", "localhost", "chaos", NodeInfo::SIMULATED];
/// A shorter secret of a store file is only masked there, since it may be any word elsewhere.
const SECRET_BYTES_MIN: usize = 6;

/// What is to be masked in one run.
pub(super) struct Mask {
    pub(super) commands: Commands,
    roots: BTreeSet<String>,
    /// Directories that are known in full, and so may have spaces; the longest first.
    directories: Vec<String>,
    /// Words with their replacements, the longest first.
    names: Vec<(String, String)>,
    /// See [`masked_lines`].
    store_lines: BTreeMap<String, String>,
    /// See [`states::named`].
    pub(super) states: Vec<(String, String)>,
    /// Whether the run had a secret that its record lacks, so that nothing can be searched for it.
    pub(super) lacks_secrets: bool,
    /// Whether a name stays if it is a whole value.
    pub(super) keeps_single_words: bool,
}

impl Mask {
    pub(super) fn of(folder: &RunFolder) -> Result<Mask, FolderError> {
        let (manifest, (scenario, _)) = (folder.read_manifest()?, Scenario::of_run(folder)?);
        let (commands, store) = (Commands::of(&scenario, folder), scenario.cluster.target.value);
        let local = fs::read_dir("/").into_iter().flatten().flatten();
        let mut roots = BTreeSet::from_iter(local.filter_map(|entry| entry.file_name().into_string().ok()));
        roots.extend(USUAL_ROOTS.map(str::to_owned));
        roots.retain(|root| !SYSTEM_ROOTS.contains(&root.as_str()));

        let known = [
            folder.path().canonicalize().ok(),
            env::current_dir().ok(),
            env::current_exe().ok().and_then(|program| Some(program.parent()?.to_owned())),
            env::var_os("HOME").map(PathBuf::from),
            store.user_file().map(|file| file.here().to_owned()),
        ];
        let above = known.iter().flatten().flat_map(|path| path.ancestors());
        let mut directories = Vec::from_iter(
            above.filter(|path| path.file_name().is_some()).map(|path| path.display().to_string()),
        );
        directories.sort_by_key(|directory| Reverse(directory.len()));

        let nodes = manifest.iter().flat_map(|manifest| &manifest.nodes);
        let of_run = Vec::from_iter(nodes.map(|node| node.id.clone()).chain([store.to_string()]));
        let mut names = users_and_hosts(folder, manifest.as_ref());
        let store_lines = store.user_file().map(|file| masked_lines(file, &mut names)).unwrap_or_default();
        let mut lacks_secrets =
            manifest.iter().flat_map(|manifest| &manifest.command).any(|word| word.contains(MASK));
        for file in [SCENARIO_FILE, STORE_FILE] {
            let text = record::text_file::read(&folder.file(file)).unwrap_or_default();
            lacks_secrets |= file == SCENARIO_FILE && text.contains(MASK);
            add_secrets(&serde_yaml::from_str(&text).unwrap_or_default(), "", &mut names);
        }
        names.retain(|name| {
            let is_local =
                name.parse().is_ok_and(|address: IpAddr| address.is_loopback() || address.is_unspecified());
            !(is_local
                || COMMON_NAMES.contains(&name.as_str())
                || of_run.contains(name)
                || name.parse::<u64>().is_ok())
        });
        let mut names = Vec::from_iter(names.into_iter().zip((1..).map(|number| format!("masked{number}"))));
        names.sort_by_key(|(name, _)| Reverse(name.len()));
        let states = states::named(folder)?;
        Ok(Mask {
            commands,
            roots,
            directories,
            names,
            store_lines,
            states,
            lacks_secrets,
            keeps_single_words: false,
        })
    }

    /// Whether a file of any format has a name, a known directory below the top, or what looks like a secret.
    pub(super) fn finds(&self, content: &[u8]) -> bool {
        let pieces = content.split(u8::is_ascii_control).filter(|piece| !piece.is_empty());
        pieces.map(String::from_utf8_lossy).any(|text| {
            // The bytes around a name may happen to be letters, but a short name may be part of any word.
            let has_name = |name: &str| {
                if name.len() >= SECRET_BYTES_MIN {
                    text.contains(name)
                } else {
                    !places_of_word(&text, name).is_empty()
                }
            };
            self.names.iter().any(|(name, _)| has_name(name))
                || self
                    .directories
                    .iter()
                    .any(|path| path.rfind('/') > Some(0) && text.contains(path.as_str()))
                || (text.len() >= SECRET_BYTES_MIN && mask_line(&text) != *text)
        })
    }

    /// A line of the file with this name, without its line ending.
    pub(super) fn line(&self, file: &str, line: &str) -> String {
        match Path::new(file).extension().and_then(|ending| ending.to_str()) {
            Some("json" | "jsonl") => self.json(line),
            Some("yaml") if file == STORE_FILE => {
                self.yaml(self.store_lines.get(line).map_or(line, String::as_str))
            }
            Some("yaml") => self.yaml(line),
            Some("hlog") if !line.starts_with('#') => line.to_owned(),
            _ => self.text(&mask_line(line)),
        }
    }

    /// Masks the strings of a line of JSON, but for the names of fields.
    fn json(&self, mut rest: &str) -> String {
        let mut masked = String::with_capacity(rest.len());
        while let Some(start) = rest.find('"') {
            let mut strings = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<String>();
            let Some(Ok(string)) = strings.next() else {
                return masked + &self.text(rest);
            };
            let (through, after) = rest.split_at(start + strings.byte_offset());
            if after.starts_with(':') && string.chars().all(is_in_word) {
                masked += through;
            } else {
                masked += &through[..start];
                masked += &serde_json::Value::from(self.value(&string)).to_string();
            }
            rest = after;
        }
        masked + rest
    }

    /// Masks a line of YAML, but for its key.
    fn yaml(&self, line: &str) -> String {
        match line.split_once(':') {
            Some((key, value))
                if key.trim_start_matches([' ', '-']).chars().all(is_in_word)
                    && (value.is_empty() || value.starts_with(' ')) =>
            {
                format!("{key}:{}", self.value(value))
            }
            _ => self.text(line),
        }
    }

    fn value(&self, value: &str) -> String {
        if self.keeps_single_words && value.trim().chars().all(|letter| is_in_word(letter) || letter == '-') {
            return value.to_owned();
        }
        self.text(value)
    }

    fn text(&self, text: &str) -> String {
        let mut text = self.commands.text(text);
        // That is where a state is once the archive is unpacked.
        for (directory, name) in &self.states {
            text = text.replace(directory, &format!("run/{name}"));
        }
        text = self.without_directories(&text);
        for (name, replacement) in &self.names {
            for at in places_of_word(&text, name).into_iter().rev() {
                text.replace_range(at..at + name.len(), replacement);
            }
        }
        text
    }

    fn without_directories(&self, mut rest: &str) -> String {
        let mut masked = String::with_capacity(rest.len());
        while let Some(start) = rest.find('/') {
            masked += &rest[..start];
            rest = &rest[start..];
            let continues = masked.ends_with(|letter| is_in_word(letter) || "}.*".contains(letter));
            let length = self.directory_length(rest, continues);
            masked += length.map_or("/", |_| DIRECTORY);
            rest = &rest[length.unwrap_or(1)..];
        }
        masked + rest
    }

    /// The length of the directory, if the text begins with an absolute path. If the text `continues` a word, as after a flag or an escape
    /// sequence, only a known directory below the top counts.
    fn directory_length(&self, text: &str, continues: bool) -> Option<usize> {
        let is_end = |letter: char| letter.is_whitespace() || "\"'`,;:()[]{}<>\\".contains(letter);
        let known = self.directories.iter().find(|directory| {
            text.strip_prefix(*directory)
                .is_some_and(|rest| rest.chars().next().is_none_or(|next| next == '/' || is_end(next)))
        });
        let known = known.map_or(0, String::len);
        let path = &text[..text[known..].find(is_end).map_or(text.len(), |end| known + end)];
        let (root, _) = path[1..].split_once('/')?;
        let is_of_machine = self.roots.contains(root) || path.starts_with("/dev/shm/");
        if known <= root.len() + 1 && (continues || !is_of_machine) {
            return None;
        }
        // The place of a file within the run stays.
        Some(path.rfind("/nodes/").or(path.rfind('/'))?.max(known))
    }
}

fn places_of_word(text: &str, word: &str) -> Vec<usize> {
    let is_whole =
        |at: &usize| !text[..*at].ends_with(is_in_word) && !text[at + word.len()..].starts_with(is_in_word);
    text.match_indices(word).map(|(at, _)| at).filter(is_whole).collect()
}

fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// This user and this machine, and those that the run has reached.
fn users_and_hosts(folder: &RunFolder, manifest: Option<&Manifest>) -> BTreeSet<String> {
    let mut names =
        BTreeSet::from_iter(["USER", "LOGNAME", "SUDO_USER", "HOSTNAME"].into_iter().flat_map(env::var));
    names.extend(User::from_uid(Uid::current()).ok().flatten().map(|user| user.name));
    let mut addresses = Vec::from_iter(fs::read_to_string("/proc/sys/kernel/hostname"));
    addresses.extend(nodes::agent::host_addresses().iter().map(ToString::to_string));
    let mut given = record::text_file::read(&folder.file(PLACE_FILE)).unwrap_or_default();
    if let Some(manifest) = manifest {
        addresses.extend(manifest.machine.hosts.iter().map(|host| host.name.clone()));
        addresses.extend(manifest.nodes.iter().map(|node| node.endpoint.clone()));
        given = format!("{given} {}", manifest.command.join(" "));
    }
    let urls = given
        .split_whitespace()
        .filter_map(|word| word.split_once("://")?.1.split(['/', '?', '"', '\'']).next());
    for address in
        urls.flat_map(|hosts| hosts.split(',')).chain(addresses.iter().map(|address| address.trim()))
    {
        let (login, host) = address.rsplit_once('@').unwrap_or(("", address));
        let host = match host.strip_prefix('[') {
            Some(bracketed) => bracketed.split(']').next(),
            None if host.parse::<IpAddr>().is_ok() => Some(host),
            None => host.split([':', ']']).next(),
        };
        let short = host.and_then(|host| host.split('.').next());
        names.extend([login.split(':').next(), host, short].into_iter().flatten().map(str::to_owned));
    }
    names
}

/// Adds the secrets in a YAML value, whose key or flag is `name`. That need not be in the same line.
fn add_secrets(value: &Value, name: &str, names: &mut BTreeSet<String>) {
    match value {
        Value::Mapping(fields) => {
            for (key, field) in fields {
                add_secrets(field, key.as_str().unwrap_or_default(), names);
            }
        }
        Value::Sequence(words) => {
            let mut flag = None;
            for word in words {
                let next = word.as_str().filter(|word| word.starts_with('-'));
                add_secrets(word, flag.filter(|_| next.is_none()).unwrap_or_default(), names);
                flag = next.filter(|flag| !flag.contains('='));
            }
        }
        Value::String(text) => {
            let lines = secrets_of_setting(name, text).into_iter().flat_map(str::lines);
            // A placeholder is no secret.
            let secrets = lines.filter(|line| line.len() >= SECRET_BYTES_MIN && !line.contains('{'));
            names.extend(secrets.map(str::to_owned));
        }
        _ => {}
    }
}

/// The lines of a store file that have secrets, each with its masked form. Adds the secrets to `names`.
fn masked_lines(file: &StoreFile, names: &mut BTreeSet<String>) -> BTreeMap<String, String> {
    let mut lines = BTreeMap::new();
    for line in file.text.lines() {
        let letters =
            Vec::from_iter(line.chars().zip(mask_yaml_line(line).chars().map(|letter| letter == '*')));
        let (mut masked, mut end) = (line.to_owned(), 0);
        for part in letters.chunk_by(|one, next| one.1 == next.1) {
            let text = String::from_iter(part.iter().map(|(letter, _)| letter));
            end += text.len();
            if !part[0].1 || text.trim_matches('*').is_empty() {
                continue;
            }
            let mut tried = masked.clone();
            // In YAML, a value that begins with `*` is an alias.
            tried.replace_range(end - text.len()..end, &"x".repeat(text.len()));
            // A map that the format needs only says where a secret is found, as in `token: { json: id }`.
            if text.starts_with('{')
                && StoreFile::parse(&file.path, &file.text.replace(line, &tried)).is_err()
            {
                continue;
            }
            masked = tried;
            let secret = text.trim_matches(['"', '\'']);
            names.extend((secret.len() >= SECRET_BYTES_MIN).then(|| secret.to_owned()));
        }
        if masked != line {
            lines.insert(line.to_owned(), masked);
        }
    }
    lines
}
