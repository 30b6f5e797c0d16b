//! System calls on x86-64.

pub(in crate::engine) use nix::libc::*;
use nix::sys::ptrace;
use nix::unistd::Pid;
use seccompiler::TargetArch;

pub(in crate::engine) const ARCHITECTURE: TargetArch = TargetArch::x86_64;

pub(in crate::engine) const SYS_io_pgetevents: i64 = 333;

#[derive(Clone, Copy)]
pub(in crate::engine) struct Registers(user_regs_struct);

impl Registers {
    pub(in crate::engine) fn load(thread: Pid) -> nix::Result<Registers> {
        ptrace::getregs(thread).map(Registers)
    }

    pub(in crate::engine) fn store(self, thread: Pid) -> nix::Result<()> {
        ptrace::setregs(thread, self.0)
    }

    pub(in crate::engine) fn number(&self) -> i64 {
        self.0.orig_rax.cast_signed()
    }

    pub(in crate::engine) fn set_number(&mut self, number: i64) {
        self.0.orig_rax = number.cast_unsigned();
    }

    pub(in crate::engine) fn arguments(&self) -> [u64; 6] {
        let all = &self.0;
        [all.rdi, all.rsi, all.rdx, all.r10, all.r8, all.r9]
    }

    pub(in crate::engine) fn set_arguments(&mut self, arguments: [u64; 6]) {
        let all = &mut self.0;
        [all.rdi, all.rsi, all.rdx, all.r10, all.r8, all.r9] = arguments;
    }

    pub(in crate::engine) fn result(&self) -> i64 {
        self.0.rax.cast_signed()
    }

    pub(in crate::engine) fn set_result(&mut self, result: i64) {
        self.0.rax = result.cast_unsigned();
    }

    pub(in crate::engine) fn program_counter(&self) -> u64 {
        self.0.rip
    }

    pub(in crate::engine) fn stack_pointer(&self) -> u64 {
        self.0.rsp
    }
}
