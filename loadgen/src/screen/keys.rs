//! The keys of the live screen.
//!
//! They are not read through crossterm, which spins for ever on a terminal that has closed.

use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::os::unix::fs::OpenOptionsExt;

use nix::fcntl::OFlag;

const CTRL_C: u8 = 0x03;
const CTRL_Z: u8 = 0x1a;
const ESCAPE: u8 = 0x1b;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Key {
    Stop,
    Pause,
    Suspend,
}

/// The input of the terminal, opened anew so that it does not block, and yet stays as it is for the shell.
pub(super) struct Keyboard(Option<File>);

impl Keyboard {
    pub(super) fn open() -> Keyboard {
        let flags = OFlag::O_NONBLOCK | OFlag::O_NOCTTY;
        let open = |path| File::options().read(true).custom_flags(flags.bits()).open(path).ok();
        let input = io::stdin().is_terminal().then(|| open("/dev/stdin"));
        Keyboard(input.flatten().or_else(|| open("/dev/tty")))
    }

    /// The keys that were pressed since the last call. The terminal has to be in raw mode.
    pub(super) fn pressed(&mut self) -> Vec<Key> {
        let mut bytes = [0; 256];
        let length = self.0.as_mut().and_then(|input| input.read(&mut bytes).ok());
        keys(&bytes[..length.unwrap_or(0)])
    }
}

fn keys(bytes: &[u8]) -> Vec<Key> {
    let mut is_escaped = false;
    let key = |byte: &u8| {
        // The sequences of other keys have letters too: F2 ends in `Q`.
        is_escaped |= *byte == ESCAPE;
        match *byte {
            CTRL_C => Some(Key::Stop),
            CTRL_Z => Some(Key::Suspend),
            b'q' | b'Q' if !is_escaped => Some(Key::Stop),
            b'p' | b'P' if !is_escaped => Some(Key::Pause),
            _ => None,
        }
    };
    bytes.iter().filter_map(key).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_recognised() {
        assert_eq!(keys(b"cpq"), [Key::Pause, Key::Stop]);
        assert_eq!(keys(b"\x1a\x03"), [Key::Suspend, Key::Stop]);
        assert_eq!(keys(b"\x1bOP\x1bOQ"), []);
        assert_eq!(keys(b"\x1b[A\x03"), [Key::Stop]);
    }
}
