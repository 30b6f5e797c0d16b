//! Where progress bars are drawn: on standard error, while this process has the foreground of its terminal.

use std::io;

use console::Term;
use edges::terminal::is_foreground;
use indicatif::{ProgressBar, ProgressDrawTarget, TermLike};

/// A progress bar that is redrawn at most `hz` times a second.
pub fn progress_bar(length: Option<u64>, hz: u8) -> ProgressBar {
    let target = if ProgressDrawTarget::stderr().is_hidden() {
        ProgressDrawTarget::hidden()
    } else {
        ProgressDrawTarget::term_like_with_hz(Box::new(InForeground(Term::buffered_stderr())), hz)
    };
    ProgressBar::with_draw_target(length, target)
}

/// Whether a bar can be seen now. Otherwise, occasional lines have to show the progress.
pub fn is_drawn(bar: &ProgressBar) -> bool {
    !bar.is_hidden() && is_foreground()
}

/// A terminal that gets nothing from the background, where a bar would overwrite what the user types.
#[derive(Debug)]
struct InForeground(Term);

impl InForeground {
    fn draw(&self, draw: impl FnOnce(&Term) -> io::Result<()>) -> io::Result<()> {
        if is_foreground() { draw(&self.0) } else { Ok(()) }
    }
}

impl TermLike for InForeground {
    fn width(&self) -> u16 {
        self.0.size().1
    }

    fn height(&self) -> u16 {
        self.0.size().0
    }

    fn move_cursor_up(&self, lines: usize) -> io::Result<()> {
        self.draw(|term| term.move_cursor_up(lines))
    }

    fn move_cursor_down(&self, lines: usize) -> io::Result<()> {
        self.draw(|term| term.move_cursor_down(lines))
    }

    fn move_cursor_right(&self, columns: usize) -> io::Result<()> {
        self.draw(|term| term.move_cursor_right(columns))
    }

    fn move_cursor_left(&self, columns: usize) -> io::Result<()> {
        self.draw(|term| term.move_cursor_left(columns))
    }

    fn write_line(&self, text: &str) -> io::Result<()> {
        self.draw(|term| term.write_line(text))
    }

    fn write_str(&self, text: &str) -> io::Result<()> {
        self.draw(|term| term.write_str(text))
    }

    fn clear_line(&self) -> io::Result<()> {
        self.draw(Term::clear_line)
    }

    fn flush(&self) -> io::Result<()> {
        self.draw(Term::flush)
    }
}
