//! The word that a mistyped one may stand for.

/// The least share of letter pairs that two words must have in common.
const LIKENESS_MIN: f64 = 0.4;

/// The candidate most like `word` in any letter case, and the first one of several; `None` if there is none like it.
///
/// Pairs of letters are compared, with a hyphen around each word. Unlike an edit distance, this also finds `leader-kill`
/// for `kill-leader`, and `bit-flip` for `flip`.
pub fn nearest<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let word = format!("-{}-", word.to_lowercase());
    let likeness = |candidate: &str| {
        let candidate = format!("-{}-", candidate.to_lowercase());
        let likeness = strsim::sorensen_dice(&word, &candidate);
        // One wrong letter of two leaves a single pair.
        match strsim::osa_distance(&word, &candidate) {
            1 => likeness.max(LIKENESS_MIN),
            _ => likeness,
        }
    };
    let rated = candidates.into_iter().map(|one| (likeness(one), one));
    let alike = rated.filter(|(likeness, _)| *likeness >= LIKENESS_MIN);
    let best = alike.reduce(|best, next| if next.0 > best.0 { next } else { best });
    best.map(|(_, nearest)| nearest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_name_has_a_nearest_one() {
        let names = ["alone", "bit-flip", "clock-jump", "leader-isolated", "leader-kill", "leader-pauses"];
        for (word, expected) in [
            ("leader-kil", Some("leader-kill")),
            ("kill-leader", Some("leader-kill")),
            ("flip", Some("bit-flip")),
            ("alnoe", Some("alone")),
            ("nonsense", None),
            ("x", None),
            ("", None),
        ] {
            assert_eq!(nearest(word, names), expected, "{word}");
        }
    }

    #[test]
    fn short_words_with_a_single_mistake_are_found() {
        let words = ["target", "at", "mode", "etcd", "n1", "n2"];
        for (word, expected) in [
            ("Target", Some("target")),
            ("taregt", Some("target")),
            ("mdoe", Some("mode")),
            ("ectd", Some("etcd")),
            ("n12", Some("n1")),
            ("ad", Some("at")),
            ("links", None),
        ] {
            assert_eq!(nearest(word, words), expected, "{word}");
        }
    }
}
