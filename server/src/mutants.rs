//! Planted bugs, to measure how many of them a test suite finds.
//!
//! Each is a condition in the affected code, `if mutant!(M07) { … }`, and off by default. The flag `--mutant` or the
//! variable `WHITEWATER_MUTANT` enables it for a whole process, [`plant_here`] for one thread, such as one that
//! simulates a cluster. In an optimised build without the feature `mutants`, the condition is the constant `false`.
//!
//! `M` are bugs that real systems have had, `P` are performance bugs, and `E` are equivalent mutants: reporting one is
//! a false positive. What each needs to show, and its source, is in `chaos/mutants/cards.yaml`.
//!
//! `H` are held-out bugs, which were planted without a look at the generator of episodes.

/// Whether one of these bugs is planted.
#[cfg(any(debug_assertions, feature = "mutants"))]
macro_rules! mutant {
    ($($id:ident),+) => {
        ($($crate::mutants::is_planted($crate::mutants::Mutant::$id))||+)
    };
}

/// Whether one of these bugs is planted: never, in this build.
#[cfg(not(any(debug_assertions, feature = "mutants")))]
macro_rules! mutant {
    ($($id:ident),+) => {
        false
    };
}

/// Whether any bug is planted for the current thread.
pub(crate) fn is_any_planted() -> bool {
    Mutant::all().iter().any(|mutant| is_planted(*mutant))
}

/// The bugs in `WHITEWATER_MUTANT`, or the first name in it that is no bug of this build.
pub fn of_environment() -> Result<Vec<Mutant>, String> {
    let names = std::env::var_os("WHITEWATER_MUTANT").unwrap_or_default();
    let find = |name: &str| Mutant::named(name).ok_or(name.to_owned());
    names.to_string_lossy().split(',').filter(|name| !name.is_empty()).map(find).collect()
}

impl Mutant {
    /// The bug with this [name](Mutant::id), if this build has it.
    pub fn named(id: &str) -> Option<Mutant> {
        Mutant::all().iter().copied().find(|mutant| mutant.id() == id)
    }
}

#[cfg(any(debug_assertions, feature = "mutants"))]
pub use planted::*;

#[cfg(not(any(debug_assertions, feature = "mutants")))]
pub use none::*;

/// A build without planted bugs.
#[cfg(not(any(debug_assertions, feature = "mutants")))]
mod none {
    /// This build has no planted bugs.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Mutant {}

    impl Mutant {
        /// All planted bugs of this build.
        pub fn all() -> &'static [Mutant] {
            &[]
        }

        /// The name, such as `M07`.
        pub fn id(self) -> String {
            match self {}
        }

        /// A description of the bug.
        pub fn description(self) -> String {
            match self {}
        }
    }

    pub(super) fn is_planted(mutant: Mutant) -> bool {
        match mutant {}
    }

    /// Does nothing in this build.
    pub fn plant(_: &[Mutant]) {}

    /// Does nothing in this build.
    pub fn plant_here(_: &[Mutant]) {}
}

#[cfg(any(debug_assertions, feature = "mutants"))]
mod planted {
    use std::cell::Cell;
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

    use clap::ValueEnum;
    use clap::builder::PossibleValue;

    /// A planted bug.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
    #[value(rename_all = "verbatim")]
    pub enum Mutant {
        /// A leader commits entries of earlier terms by counting replicas.
        M01,
        /// A candidate gets a vote for its later term alone, whatever its log lacks.
        M02,
        /// A vote is sent before it is on disk.
        M03,
        /// A node forgets its vote whenever a peer connects.
        M04,
        /// A candidate does not record its vote for itself.
        M05,
        /// Entries of a deposed leader are accepted, because they are checked against a different term than votes.
        M06,
        /// Votes compare logs by length alone.
        M07,
        /// A heartbeat updates the term without the state that depends on it.
        M08,
        /// A leader counts a follower's whole log as replicated, not only the part it has compared.
        M09,
        /// Every append truncates the log after it, even a delayed one.
        M10,
        /// A new leader serves reads from a state before its first entry.
        M12,
        /// A write whose leader was deposed is reported as not executed.
        M13,
        /// Followers count entries as applied without applying them.
        M14,
        /// The log is truncated before the snapshot that replaces it is durable.
        M15,
        /// A membership change waits neither for the previous one nor for majorities of both configurations.
        M16,
        /// A new leader changes the membership before it has committed an entry.
        M17,
        /// Installing a snapshot does not replace the old membership.
        M18,
        /// A removed node may rejoin under its name without its votes and entries.
        M19,
        /// A membership stays in effect after its entry was truncated.
        M21,
        /// A follower whose log is longer than a snapshot refuses it forever.
        M22,
        /// A snapshot is installed, and the log that conflicts with it stays.
        M23,
        /// A leader sends nothing to any follower while one does not respond.
        M25,
        /// A restarted node takes its whole log for applied.
        M26,
        /// A restarted leader continues as leader.
        M27,
        /// A leader does not step down when it has lost contact to the majority.
        M28,
        /// A leader does not step down when its disk hangs.
        M29,
        /// Writes are acknowledged before they are on disk.
        M30,
        /// The log never waits for its syncs.
        M31,
        /// A follower acknowledges entries before they are on its disk.
        M32,
        /// A snapshot claims to include an entry whose effect it lacks.
        M33,
        /// A restarted node applies an entry a second time.
        M34,
        /// A gap between snapshot and log is ignored.
        M35,
        /// A node that has lost a part of its log votes as if it had all of it.
        M36,
        /// A leader serves reads without confirming its leadership.
        M37,
        /// Followers get a read index from before the leader's first entry.
        M38,
        /// A lease outlasts the followers' stickiness, and holds during leadership transfers.
        M39,
        /// A read is confirmed by responses to heartbeats from before it.
        M40,
        /// A follower serves reads before it has applied their read index.
        M41,
        /// A snapshot whose transfer failed is never sent again.
        M42,
        /// The check for contact to the majority rounds to whole seconds, so a leader steps down at once.
        M43,
        /// Sessions are missing from snapshots.
        M44,
        /// A leader acknowledges writes before they are replicated.
        M45,
        /// A node whose disk was reset to an older copy votes as if it remembered everything.
        M46,
        /// A candidate becomes the leader before its own vote is on disk.
        M47,
        /// A returning node is not checked for lost votes and entries.
        M48,
        /// A node that has moved is contacted only at its old address.
        M49,
        /// Nodes accept entries from other clusters.
        M50,
        /// A delayed handshake from a process that has ended counts as the newest.
        M51,
        /// A leader sends a snapshot without checking it for damage.
        M52,
        /// The log's last frame is removed while the next segment waits for disk space.
        M53,
        /// A stopping node waits for its disk without a limit.
        M54,
        /// A write that had to wait for the disk is logged twice.
        M55,
        /// A lease read is served after the lease has expired during a pause of the process.
        M56,
        /// A stopping node reports writes in its log as not executed.
        M57,
        /// A leader truncates the log after a snapshot while a follower is still receiving that.
        M58,
        /// Each append carries only one entry.
        P1,
        /// The log is synced for each entry, without group commit.
        P2,
        /// Every commit scans the whole log.
        P3,
        /// All nodes have the same election timeout.
        P4,
        /// The queue of writes is unbounded.
        P5,
        /// Small packets are delayed (Nagle's algorithm).
        P6,
        /// Reads wait for all writes before them.
        P7,
        /// Appends are sent to the followers in a different order.
        E1,
        /// Heartbeats are sent a little later, but still in time.
        E2,
        /// A heartbeat commits entries of a follower that were never compared with the leader's.
        H01,
        /// A candidate counts votes that it was given in an earlier term.
        H02,
        /// Installing a snapshot keeps the keys that were deleted in the meantime.
        H03,
        /// A restarted node has the membership of its snapshot, and ignores the changes in its log.
        H04,
        /// The directory is not synced when a segment of the log is created.
        H05,
        /// A received snapshot replaces the log without being synced.
        H06,
        /// A failed sync of the log is repeated, and the second result is believed.
        H07,
        /// A restarted node votes at once, although it may have granted a lease before.
        H08,
        /// A read joins an earlier one that still waits for its round, and gets its read index.
        H09,
        /// A watch silently skips the changes that its node has only from a snapshot.
        H10,
        /// A leadership transfer that a step-down interrupts never ends, so the node refuses writes when it leads again.
        H11,
        /// A rejected pre-vote does not pass on the later term.
        H12,
        /// A leader never leaves a joint configuration that it has inherited.
        H13,
        /// A node that takes itself for a learner does not answer candidates.
        H14,
        /// A leader releases fewer bytes for a committed entry than it has reserved, until it refuses all writes.
        H15,
        /// A voter whose log is all in a snapshot takes its last term for 0.
        H16,
        /// A leader that steps down removes the entries after its commit index.
        H17,
        /// An acknowledgement that has waited for the disk goes to whoever leads by then, in that term.
        H18,
        /// A write of a deposed leader succeeds with whatever entry is applied at its index.
        H19,
        /// A snapshot has the newest membership of the log, even an uncommitted one.
        H20,
        /// A change that was buffered during a snapshot overrides a later write of its key.
        H21,
        /// A snapshot records the term of a later entry as that of its last one.
        H22,
        /// A node cannot start if its log ends before its snapshot.
        H23,
        /// Responses of learners count as those of voters when a leader confirms that it still leads.
        H24,
        /// A follower votes for another candidate while its leader holds a lease.
        H25,
        /// A snapshot that could not be written stays in progress, so the node never takes another.
        H26,
        /// A leader ignores a later term in a response.
        H27,
        /// Appends that were lost with a connection occupy the follower's window for the rest of the term.
        H28,
        /// A partly received snapshot makes a node refuse every other one.
        H29,
        /// A node cannot start if the last write to its log is torn.
        H30,
        /// A candidate counts a late pre-vote as a vote.
        H31,
        /// Acknowledgements of learners count as those of voters when a leader commits.
        H32,
        /// A follower acknowledges entries at once if they replace ones that were on its disk.
        H33,
        /// A node's own snapshot replaces the log without being synced.
        H34,
        /// After a snapshot, the log on disk is removed up to the last applied entry, not only to the end of the snapshot.
        H35,
        /// A snapshot that is finished after a later one was installed counts as the newest.
        H36,
        /// A leader keeps the matching index of a follower that reconnects, and never sends it earlier entries again.
        H37,
        /// A new leader serves reads by lease before it has committed an entry.
        H38,
        /// A lease starts when the responses arrive, not when the heartbeats were sent.
        H39,
        /// Sessions forget their replies when the leader changes.
        H40,
        /// A leadership transfer is never abandoned once its target was asked to take over.
        H41,
        /// A candidate whose election fails never starts another.
        H42,
        /// A log that has found its disk full never writes again, even when there is space.
        H43,
        /// A candidate needs the votes of a majority of all members, although learners have none.
        H44,
        /// A restarted node ignores the membership in its snapshot.
        H45,
    }

    impl Mutant {
        /// All planted bugs of this build.
        pub fn all() -> &'static [Mutant] {
            Mutant::value_variants()
        }

        /// The name, such as `M07`.
        pub fn id(self) -> String {
            self.possible_value().get_name().to_owned()
        }

        /// A description of the bug.
        pub fn description(self) -> String {
            self.possible_value().get_help().map(ToString::to_string).unwrap_or_default()
        }

        fn possible_value(self) -> PossibleValue {
            self.to_possible_value().expect("none is hidden")
        }
    }

    /// One bit per bug.
    type MutantSet = u128;

    /// The bugs of the whole process, in two halves.
    static PROCESS_MUTANTS: [AtomicU64; 2] = [const { AtomicU64::new(0) }; 2];

    thread_local! {
        static THREAD_MUTANTS: Cell<MutantSet> = const { Cell::new(0) };
    }

    /// Plants exactly these bugs in the whole process.
    pub fn plant(mutants: &[Mutant]) {
        let set = to_set(mutants);
        PROCESS_MUTANTS[0].store(set as u64, Relaxed);
        PROCESS_MUTANTS[1].store((set >> 64) as u64, Relaxed);
    }

    /// Plants exactly these bugs in the current thread, but not in threads that it starts.
    pub fn plant_here(mutants: &[Mutant]) {
        THREAD_MUTANTS.set(to_set(mutants));
    }

    /// Whether a bug is planted for the current thread.
    pub fn is_planted(mutant: Mutant) -> bool {
        let place = mutant as usize;
        let of_process = PROCESS_MUTANTS[place / 64].load(Relaxed) >> (place % 64);
        let of_thread = THREAD_MUTANTS.get() >> place;
        (of_process | of_thread as u64) & 1 == 1
    }

    fn to_set(mutants: &[Mutant]) -> MutantSet {
        mutants.iter().fold(0, |set, mutant| set | 1 << *mutant as u64)
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[test]
        fn each_bug_is_planted_by_itself_and_only_where_it_was_asked_for() {
            for mutant in Mutant::all() {
                plant_here(&[*mutant]);
                let planted = Mutant::all().iter().filter(|other| is_planted(**other));
                assert_eq!(planted.collect::<Vec<_>>(), [mutant]);
            }
            let elsewhere = std::thread::spawn(|| is_planted(Mutant::H45));
            assert!(!elsewhere.join().expect("it only looks"));
        }
    }
}
