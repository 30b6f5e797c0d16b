//! Suggests a replacement for an unknown field or word, which may be mistyped or from another tool.
//!
//! A guess with another meaning is worse than none, so words that merely look alike, such as `packet-loss` and `power-loss`, are not
//! suggested.

use super::{Location, Problem, nearest};

/// Our word, and its synonyms in Chaos Mesh, Chaos Toolkit, Toxiproxy, Pumba, Jepsen, Kubernetes, Ansible and load generators. A line
/// applies where our word is allowed, and the first one that does counts.
const SYNONYMS: &[(&str, &str)] = &[
    ("about", "description desc summary title comment doc"),
    ("faults", "nemesis nemeses toxics chaos experiments method actions failures injections attacks"),
    ("workload", "load traffic generator client"),
    (
        "checks",
        "checker checkers check assertions asserts thresholds expect probes steady-state-hypothesis slo",
    ),
    ("cluster", "db database system sut"),
    ("for", "duration length lasts time-limit"),
    ("duration", "time-limit run-time runtime time length"),
    ("at", "start start-at start-time after offset delay begin"),
    ("every", "interval period repeat-every frequency schedule cron"),
    ("times", "repeat repeats count repetitions iterations"),
    ("nodes", "replicas size members node-count count servers instances"),
    ("target", "node nodes selector victim host pod store db database type"),
    ("with", "settings config configuration options args flags parameters"),
    ("rate", "rps qps tps throughput ops arrival-rate bandwidth"),
    ("clients", "concurrency threads users vus workers connections"),
    ("keys", "key-count key-space keyspace record-count records"),
    ("value_size", "data-size payload-size field-length"),
    ("mix", "operations ratio weights"),
    ("get", "read reads"),
    ("put", "write writes set update insert"),
    ("cas", "compare-and-set compare-and-swap"),
    ("delete", "del remove"),
    ("latency", "delay lag network-delay slow-network response-time http-req-duration percentiles"),
    ("delay", "latency time"),
    ("p50", "median med"),
    ("p99.9", "p999"),
    ("jump", "offset time-offset skew bump"),
    ("kill", "crash sigkill pod-failure terminate"),
    ("stop", "restart shutdown sigterm graceful-stop"),
    ("pause", "freeze suspend sigstop hang hammer-time"),
    ("partition", "isolate split-brain netsplit blackhole disconnect network-chaos timeout down"),
    ("bandwidth", "throttle rate rate-limit"),
    ("reset", "abort"),
    ("slice", "slicer"),
    ("clock", "time time-chaos time-skew skew time-travel"),
    ("disk", "io io-chaos io-delay io-fault io-error bit-flip bitflip corrupt-file file-corruption"),
    ("power-loss", "power-off power-cut power-failure reboot"),
    ("transfer", "step-down switchover failover move-leader"),
    ("leader", "primary primaries master"),
    ("follower", "replica secondary slave standby backup"),
    ("random", "one any"),
    ("split", "halves random-halves majority minority"),
    ("refuse", "reject"),
    ("hosts", "nodes servers machines inventory"),
    ("host", "hostname name ansible-host"),
    ("address", "ip"),
    ("containers", "docker podman compose"),
    ("kubernetes", "k8s kube"),
];

/// A word that is allowed in the same place, words of other tools that we have none for, and what to do instead.
const UNSUPPORTED: &[(&str, &str, &str)] = &[
    (
        "partition",
        "packet-loss loss network-loss packet-drop drop netem duplicate packet-duplication reorder packet-reorder corrupt packet-corruption",
        "there is no such fault: links fail as streams, not as packets. Closest are `latency` with `jitter`, `reset`, and a short `partition` with `every`",
    ),
    (
        "partition",
        "stress stress-chaos cpu cpu-stress cpu-hog cpu-pressure cpu-burn memory memory-stress memory-hog memory-pressure oom",
        "there is no such fault. Closest are `pause` for a node that gets no CPU, and `kill` for one that runs out of memory",
    ),
    ("partition", "dns dns-chaos dns-error", "there is no such fault. `move` gives a node another address"),
    (
        "faults",
        "nodes replicas target store with",
        "it belongs under `cluster`, whose fields are `nodes`, `target` and `with`",
    ),
    (
        "faults",
        "rate clients concurrency keys mix timeout",
        "it belongs under `workload`, as in `workload: { rate: 400/s, clients: 8 }`",
    ),
    (
        "faults",
        "api-version kind metadata spec version",
        "a scenario is no Kubernetes manifest, and has no version; `chaos new NAME` writes one to start from",
    ),
    (
        "hosts",
        "user port identity-file key private-key password",
        "pass it to `ssh` with `options`, or set it in ~/.ssh/config",
    ),
];

/// The shortest common prefix that makes two words alike. A shorter one, as in `timeout` and `times`, says nothing.
const STEM_LETTERS_MIN: usize = 5;

/// The error for `found`, with the words that are allowed instead.
pub(super) fn unknown_word(
    location: Option<Location>,
    message: String,
    found: &str,
    allowed: &[&'static str],
) -> Problem {
    let problem = Problem::error(location, message).note(format!("allowed: {}", allowed.join(", ")));
    let word = normalized(found);
    let applies = |ours: &str, theirs: &str| {
        allowed.contains(&ours) && theirs.split(' ').any(|one| normalized(one) == word)
    };
    if let Some((.., advice)) = UNSUPPORTED.iter().find(|(ours, theirs, _)| applies(ours, theirs)) {
        return problem.note(*advice);
    }
    let respelt = || allowed.iter().copied().find(|one| normalized(one) == word);
    let synonym = || SYNONYMS.iter().find(|(ours, theirs)| applies(ours, theirs)).map(|(ours, _)| *ours);
    let alike = || nearest(found, allowed.iter().copied().filter(|one| may_mean(found, one)));
    match respelt().or_else(synonym).or_else(alike) {
        Some(meant) => problem.hint(format!("did you mean `{meant}`?")),
        None => problem,
    }
}

/// A word in lower case and without separators: the same for `packetLoss`, `packet_loss` and `packet-loss`.
fn normalized(word: &str) -> String {
    word.to_lowercase().replace(['-', '_', ' '], "")
}

/// Whether `found` is `ours` with a typo, with another ending, or with more or fewer parts.
fn may_mean(found: &str, ours: &str) -> bool {
    let (one, other) = (normalized(found), normalized(ours));
    // Skip long words: the edit distance takes quadratic time.
    if one.len() > 4 * other.len() + 16 {
        return false;
    }
    let stem = one.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
    let has_parts_of = |long: &str, short: &str| {
        let mut parts = short.split(['-', '_']);
        parts.all(|part| long.split(['-', '_']).any(|known| known.eq_ignore_ascii_case(part)))
    };
    strsim::osa_distance(&one, &other) <= (other.len() / 4).max(1)
        || stem >= STEM_LETTERS_MIN.min(one.len()).min(other.len()).max(3)
        || has_parts_of(found, ours)
        || has_parts_of(ours, found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_guess_has_the_same_meaning_or_is_left_out() {
        let allowed =
            ["duration", "times", "power-loss", "slow-close", "bit-flip", "kill", "election", "value_size"];
        for (found, meant) in [
            ("durtion", Some("duration")),
            ("Kil", Some("kill")),
            ("killing", Some("kill")),
            ("pod-kill", Some("kill")),
            ("flip", Some("bit-flip")),
            ("elected", Some("election")),
            ("valueSize", Some("value_size")),
            ("timeLimit", Some("duration")),
            ("description", None),
            ("location", None),
            ("timeout", None),
            ("data-loss", None),
            ("slow-start", None),
            ("", None),
        ] {
            let hint = unknown_word(None, String::new(), found, &allowed).hint;
            assert_eq!(hint, meant.map(|meant| format!("did you mean `{meant}`?")), "{found}");
        }
    }
}
