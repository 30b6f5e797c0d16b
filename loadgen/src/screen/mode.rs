//! Selects the display from the user's options and the terminal environment.

use std::env;
use std::io::{self, IsTerminal};

use clap::ValueEnum;
pub use reports::ColorMode;

/// `--screen`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum ScreenMode {
    /// The live screen if standard error is a terminal, except with `--json` and in CI.
    #[default]
    Auto,
    /// The live screen if standard error is a terminal, also in CI.
    On,
    /// A progress bar or plain lines.
    Off,
}

/// The display options of the user.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DisplayPreferences {
    /// `--screen`.
    pub screen: ScreenMode,
    /// `--color`.
    pub color: ColorMode,
    /// `--quiet`.
    pub quiet: bool,
    /// `--json`: a program reads the output.
    pub json: bool,
}

/// The terminal environment of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TerminalEnvironment {
    /// Standard output is a terminal.
    stdout_is_terminal: bool,
    /// Standard error is a terminal.
    stderr_is_terminal: bool,
    /// `TERM` is `dumb` or empty: the terminal has no cursor control.
    dumb: bool,
    /// `CI` is set, and neither empty nor `false`.
    ci: bool,
    /// `NO_COLOR` is set and not empty (no-color.org).
    no_color: bool,
}

impl TerminalEnvironment {
    /// Detects the environment.
    pub(super) fn detect() -> TerminalEnvironment {
        let variable = |name| env::var_os(name).filter(|value| !value.is_empty());
        TerminalEnvironment {
            stdout_is_terminal: io::stdout().is_terminal(),
            stderr_is_terminal: io::stderr().is_terminal(),
            dumb: variable("TERM").is_none_or(|term| term == "dumb"),
            ci: variable("CI").is_some_and(|ci| ci != "false"),
            no_color: variable("NO_COLOR").is_some(),
        }
    }
}

/// The type of display.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DisplayMode {
    /// No output.
    Silent,
    /// The live screen.
    Screen {
        /// With colours.
        color: bool,
    },
    /// A progress bar.
    Bar,
    /// A line from time to time.
    Lines,
}

impl DisplayMode {
    /// Selects the best available display. `--quiet` has priority. `--screen on` ignores `CI`, `--json` and a
    /// redirected standard output, but needs a terminal with cursor control on standard error.
    pub(super) fn choose(options: DisplayPreferences, environment: TerminalEnvironment) -> DisplayMode {
        if options.quiet {
            return DisplayMode::Silent;
        }
        if !environment.stderr_is_terminal {
            return DisplayMode::Lines;
        }
        let convenient = environment.stdout_is_terminal && !environment.ci && !options.json;
        let screen = match options.screen {
            ScreenMode::Off => false,
            ScreenMode::On => !environment.dumb,
            ScreenMode::Auto => !environment.dumb && convenient,
        };
        let color = match options.color {
            ColorMode::Auto => !environment.no_color,
            chosen => chosen == ColorMode::Always,
        };
        match screen {
            true => DisplayMode::Screen { color },
            false if environment.dumb => DisplayMode::Lines,
            false => DisplayMode::Bar,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TERMINAL: TerminalEnvironment = TerminalEnvironment {
        stdout_is_terminal: true,
        stderr_is_terminal: true,
        dumb: false,
        ci: false,
        no_color: false,
    };

    const SCREEN: DisplayMode = DisplayMode::Screen { color: true };

    fn check(
        screen: ScreenMode,
        change: impl FnOnce(&mut DisplayPreferences, &mut TerminalEnvironment),
        expected: DisplayMode,
    ) {
        let mut options = DisplayPreferences { screen, ..DisplayPreferences::default() };
        let mut environment = TERMINAL;
        change(&mut options, &mut environment);
        assert_eq!(DisplayMode::choose(options, environment), expected, "{options:?} {environment:?}");
    }

    #[test]
    fn the_screen_is_used_only_where_it_is_visible() {
        use DisplayMode::*;
        use ScreenMode::*;
        check(Auto, |_, _| {}, SCREEN);
        check(Auto, |options, _| options.quiet = true, Silent);
        check(Auto, |options, _| options.json = true, Bar);
        check(Auto, |_, environment| environment.ci = true, Bar);
        check(Auto, |_, environment| environment.dumb = true, Lines);
        check(Auto, |_, environment| environment.stdout_is_terminal = false, Bar);
        check(Auto, |_, environment| environment.stderr_is_terminal = false, Lines);
        check(Off, |_, _| {}, Bar);
        check(Off, |_, environment| environment.dumb = true, Lines);
        check(On, |_, _| {}, SCREEN);
        check(
            On,
            |options, environment| {
                (options.json, environment.ci, environment.stdout_is_terminal) = (true, true, false);
            },
            SCREEN,
        );
        check(On, |_, environment| environment.dumb = true, Lines);
        check(On, |_, environment| environment.stderr_is_terminal = false, Lines);
        check(On, |options, _| options.quiet = true, Silent);
    }

    #[test]
    fn colours_depend_on_the_flag_and_the_variable() {
        let always = |options: &mut DisplayPreferences, environment: &mut TerminalEnvironment| {
            (options.color, environment.no_color) = (ColorMode::Always, true);
        };
        check(ScreenMode::Auto, always, SCREEN);
        let plain = DisplayMode::Screen { color: false };
        check(ScreenMode::Auto, |_, environment| environment.no_color = true, plain);
        check(ScreenMode::Auto, |options, _| options.color = ColorMode::Never, plain);
    }
}
