//! The throughput in a progress line.

use std::time::Duration;

/// The time and the successes of the last progress line. A line has the rate since then, because at a low rate most moments have none.
#[derive(Debug, Default)]
pub struct LastLine {
    elapsed: Duration,
    ok: u64,
}

impl LastLine {
    /// Moves on to the next line, and returns the successes per second between the two.
    pub fn advance(&mut self, elapsed: Duration, ok: u64) -> f64 {
        let last = std::mem::replace(self, LastLine { elapsed, ok });
        match elapsed.saturating_sub(last.elapsed) {
            Duration::ZERO => 0.0,
            time => ok.saturating_sub(last.ok) as f64 / time.as_secs_f64(),
        }
    }
}

/// A rate as a whole number, or with a decimal if it is below 1.
pub fn rounded_rate(rate: f64) -> String {
    let digits = usize::from(rate > 0.0 && rate < 1.0);
    format!("{rate:.digits$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_the_rate_since_the_line_before() {
        let mut last = LastLine::default();
        let rates = [(10, 24), (20, 27), (30, 27), (30, 28)]
            .map(|(seconds, ok)| rounded_rate(last.advance(Duration::from_secs(seconds), ok)));
        assert_eq!(rates, ["2", "0.3", "0", "0"]);
    }
}
