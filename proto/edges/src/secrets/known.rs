//! The secrets that this process has been given. A store may repeat one anywhere, without a name that gives it away.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{PoisonError, RwLock};

use super::{MASK, mask_options, mask_setting, named_secrets, replaced, secret_of_login};

/// A shorter text is too often part of other words and numbers.
const BYTES_MIN: usize = 6;
/// A longer line of a file is searched in pieces.
const LINE_BYTES_MAX: u64 = 16 << 20;

static KNOWN: RwLock<Vec<String>> = RwLock::new(Vec::new());

/// Has [`mask_known`] and [`mask_file`] find this text from now on.
pub fn remember(secret: &str) {
    let mut known = KNOWN.write().unwrap_or_else(PoisonError::into_inner);
    // Files and logs are searched line by line.
    for line in secret.lines().filter(|line| line.len() >= BYTES_MIN) {
        if !known.iter().any(|one| one == line) {
            known.push(line.to_owned());
        }
    }
}

/// The parts of a setting that [`mask_setting`] masks.
pub fn secrets_of_setting<'a>(name: &str, value: &'a str) -> Vec<&'a str> {
    if mask_setting(name, value) == MASK {
        return vec![value];
    }
    let login = secret_of_login(value).filter(|_| value.contains("://"));
    named_secrets(value).into_iter().chain(login).collect()
}

/// Remembers what [`mask_options`] masks.
pub fn remember_options(options: &[String]) {
    for (option, masked) in options.iter().zip(mask_options(options)) {
        if masked == MASK {
            remember(option);
        } else {
            secrets_of_setting("", option).into_iter().for_each(remember);
        }
    }
}

/// The slices of a text that are known secrets. The password `postgres` is not in `postgresql`.
pub(super) fn known_in(text: &str) -> Vec<&str> {
    let known = KNOWN.read().unwrap_or_else(PoisonError::into_inner);
    let is_inside = |at: usize, secret: &str, class: fn(char) -> bool| {
        let (before, after) = (&text[..at], &text[at + secret.len()..]);
        secret.chars().all(class)
            && ((before.ends_with(class) && !ends_with_escape(before)) || after.starts_with(class))
    };
    let found = known.iter().flat_map(|secret| text.match_indices(secret.as_str()));
    let whole = found.filter(|(at, secret)| {
        !is_inside(*at, secret, char::is_lowercase) && !is_inside(*at, secret, char::is_numeric)
    });
    whole.map(|(_, secret)| secret).collect()
}

/// Whether the last letter or digit belongs to an escape sequence of JSON, a URL or a terminal, or to a short option, and not to a word.
fn ends_with_escape(text: &str) -> bool {
    match text.as_bytes() {
        [.., b'\\' | b'-', _]
        | [.., b'%', _, _]
        | [.., b'\\', b'x', _, _]
        | [.., b'\\', b'u', _, _, _, _] => true,
        [before @ .., b'm'] => before.iter().rfind(|byte| !matches!(byte, b'0'..=b'9' | b';')) == Some(&b'['),
        _ => false,
    }
}

/// A text from a store without the known secrets. Call it before the text is shortened.
pub fn mask_known(text: &str) -> String {
    replaced(text, known_in(text))
}

/// Overwrites each byte of the known secrets in a text file with `*`, so that offsets into it stay valid.
pub fn mask_file(path: &Path) -> io::Result<()> {
    if KNOWN.read().unwrap_or_else(PoisonError::into_inner).is_empty()
        || !fs::symlink_metadata(path)?.is_file()
    {
        return Ok(());
    }
    let (mut reader, mut line, mut offset) = (BufReader::new(File::open(path)?), Vec::new(), 0);
    if reader.fill_buf()?.contains(&0) {
        return Ok(());
    }
    while reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)? > 0 {
        for secret in line.utf8_chunks().flat_map(|chunk| known_in(chunk.valid())) {
            let at = offset + secret.as_ptr().addr() - line.as_ptr().addr();
            // Opened only now: a file without secrets may be read-only.
            File::options().write(true).open(path)?.write_all_at(&vec![b'*'; secret.len()], at as u64)?;
        }
        offset += line.len();
        line.clear();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_secret_is_found_without_its_name() {
        let options =
            "--requirepass first-word --token=second-word url=pg://me:third-word@a --pass a --mode no-secret";
        remember_options(&Vec::from_iter(options.split(' ').map(str::to_owned)));
        assert_eq!(mask_known("a first-word,xsecond-word third-word no-secret"), "a ***,x*** *** no-secret");
        remember("postgres");
        assert_eq!(mask_known("postgresql.conf: postgres"), "postgresql.conf: ***");
        remember("480913");
        assert_eq!(mask_known("mypostgres 1480913"), "mypostgres 1480913");
        for escape in [r"\n", r"\u003d", r"\u0022", r"\x0a", "%3a", "%20", "\x1b[1;31m", " -p"] {
            for secret in ["postgres", "480913"] {
                assert_eq!(mask_known(&format!("a{escape}{secret}")), format!("a{escape}***"));
            }
        }
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, b"up\n\xff first-word\nthird-word").unwrap();
        mask_file(file.path()).unwrap();
        assert_eq!(fs::read(&file).unwrap(), b"up\n\xff **********\n**********");
        fs::write(&file, b"\0first-word").unwrap();
        mask_file(file.path()).unwrap();
        assert_eq!(fs::read(&file).unwrap(), b"\0first-word");
    }
}
