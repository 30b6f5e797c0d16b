//! The seccomp filter, which decides in the kernel which system calls stop for the tracer.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::{Duration, Instant};
use std::{env, fs, io};

use nix::libc;
use rustix::process::{PTracer, Pid, set_ptracer};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter, SeccompRule,
};

use super::abi::ARCHITECTURE;
use super::thread::field;
use super::{ATTACH_INTERVAL, clock, disk};
use crate::{TracedArgs, Watch};

const TRACER_TIMEOUT: Duration = Duration::from_secs(60);
const ASAN_OPTIONS: &str = "ASAN_OPTIONS";

/// A condition for the argument with an index.
#[derive(Clone, Copy)]
pub(super) enum Argument {
    /// Its bits in the mask, the second field, have this value.
    Bits(u8, i32, i32),
    NotNull(u8),
    Positive(u8),
}

/// The calls that stop. A call with rules stops if one of them holds. Negative numbers are of calls that do not exist.
#[derive(Default)]
pub(super) struct Filter(BTreeMap<i64, Vec<Vec<Argument>>>);

impl Filter {
    pub(super) fn stop(&mut self, calls: &[i64]) {
        self.0.extend(calls.iter().map(|call| (*call, Vec::new())));
    }

    pub(super) fn stop_if(&mut self, call: i64, all: &[Argument]) {
        self.0.entry(call).or_default().push(all.to_vec());
    }

    fn apply(self) -> Result<(), seccompiler::Error> {
        let mut calls = BTreeMap::new();
        for (call, rules) in self.0.into_iter().filter(|(call, _)| *call >= 0) {
            calls.insert(call, rules.into_iter().map(rule).collect::<Result<_, _>>()?);
        }
        let filter = SeccompFilter::new(calls, SeccompAction::Allow, SeccompAction::Trace(0), ARCHITECTURE)?;
        seccompiler::apply_filter(&BpfProgram::try_from(filter)?)
    }
}

fn rule(all: Vec<Argument>) -> Result<SeccompRule, seccompiler::BackendError> {
    use SeccompCmpArgLen::{Dword, Qword};
    use SeccompCmpOp::{Gt, Le, MaskedEq, Ne};
    let conditions = all.into_iter().flat_map(|argument| match argument {
        Argument::Bits(index, mask, value) => {
            vec![SeccompCondition::new(
                index,
                Dword,
                MaskedEq(mask.cast_unsigned().into()),
                value.cast_unsigned().into(),
            )]
        }
        Argument::NotNull(index) => vec![SeccompCondition::new(index, Qword, Ne, 0)],
        Argument::Positive(index) => {
            vec![
                SeccompCondition::new(index, Dword, Gt, 0),
                SeccompCondition::new(index, Dword, Le, i32::MAX as u64),
            ]
        }
    });
    SeccompRule::new(conditions.collect::<Result<_, _>>()?)
}

fn filter(watch: Watch) -> Filter {
    let mut filter = Filter::default();
    filter.stop(&[libc::SYS_io_uring_setup]);
    disk::add_calls(&mut filter, watch);
    clock::add_calls(&mut filter, watch);
    filter
}

/// The options of AddressSanitizer. Its leak check traces its own process, and fails the program if it cannot. The last setting counts.
fn without_leak_check() -> OsString {
    let mut options = env::var_os(ASAN_OPTIONS).unwrap_or_default();
    if !options.is_empty() {
        options.push(":");
    }
    options.push("detect_leaks=0");
    options
}

/// Waits until the tracer has attached, and replaces this process with the program. Returns only on failure.
pub fn exec_traced(args: &TracedArgs) -> io::Result<()> {
    // It fails without Yama, where it is not needed.
    let _ = set_ptracer(Pid::from_raw(args.tracer.max(0)).map_or(PTracer::None, PTracer::ProcessID));
    let (tracer, deadline) = (args.tracer.to_string(), Instant::now() + TRACER_TIMEOUT);
    while field(&fs::read_to_string("/proc/self/status")?, "TracerPid:") != Some(&tracer) {
        if Instant::now() > deadline || !fs::exists(format!("/proc/{tracer}/exe")).unwrap_or(true) {
            return Err(io::Error::other(format!("the tracer, process {tracer}, has not attached")));
        }
        std::thread::sleep(ATTACH_INTERVAL);
    }
    filter(args.watch)
        .apply()
        .map_err(|error| io::Error::other(format!("cannot install a seccomp filter: {error}")))?;
    let (program, arguments) = args.program.split_first().expect("clap requires a program");
    let error = Command::new(program).args(arguments).env(ASAN_OPTIONS, without_leak_check()).exec();
    Err(io::Error::other(format!("cannot run {}: {error}", program.display())))
}
