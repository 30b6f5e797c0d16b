//! System calls on aarch64.

use nix::errno::Errno;
pub(in crate::engine) use nix::libc::*;
use nix::sys::ptrace;
use nix::unistd::Pid;
use seccompiler::TargetArch;

pub(in crate::engine) const ARCHITECTURE: TargetArch = TargetArch::aarch64;

pub(in crate::engine) const SYS_renameat: i64 = 38;
pub(in crate::engine) const SYS_io_pgetevents: i64 = 292;

// Programs make the successors of these calls, such as `openat`. Each has its number on x86-64, negated.
pub(in crate::engine) const SYS_open: i64 = -2;
pub(in crate::engine) const SYS_poll: i64 = -7;
pub(in crate::engine) const SYS_select: i64 = -23;
pub(in crate::engine) const SYS_rename: i64 = -82;
pub(in crate::engine) const SYS_mkdir: i64 = -83;
pub(in crate::engine) const SYS_rmdir: i64 = -84;
pub(in crate::engine) const SYS_creat: i64 = -85;
pub(in crate::engine) const SYS_link: i64 = -86;
pub(in crate::engine) const SYS_unlink: i64 = -87;
pub(in crate::engine) const SYS_symlink: i64 = -88;
pub(in crate::engine) const SYS_time: i64 = -201;
pub(in crate::engine) const SYS_epoll_wait: i64 = -232;

/// The register set with the number of the call in progress.
const NT_ARM_SYSTEM_CALL: usize = 0x404;

#[derive(Clone, Copy)]
pub(in crate::engine) struct Registers {
    general: user_regs_struct,
    /// The kernel has copied it from `x8`, which stays as the program has set it.
    number: c_int,
    /// It takes the place of the first argument in `x0`, but only in the thread.
    result: Option<i64>,
}

impl Registers {
    pub(in crate::engine) fn load(thread: Pid) -> nix::Result<Registers> {
        let general = ptrace::getregs(thread)?;
        Ok(Registers { general, number: general.regs[8] as c_int, result: None })
    }

    #[allow(unsafe_code, reason = "`nix` does not know NT_ARM_SYSTEM_CALL")]
    pub(in crate::engine) fn store(mut self, thread: Pid) -> nix::Result<()> {
        self.general.regs[0] = self.result().cast_unsigned();
        ptrace::setregs(thread, self.general)?;
        let mut number = iovec { iov_base: (&raw mut self.number).cast(), iov_len: size_of::<c_int>() };
        // SAFETY: the kernel reads the number, and writes the length in the `iovec`. Both outlive the call.
        let status =
            unsafe { ptrace(PTRACE_SETREGSET, thread.as_raw(), NT_ARM_SYSTEM_CALL, &raw mut number) };
        Errno::result(status).map(drop)
    }

    pub(in crate::engine) fn number(&self) -> i64 {
        self.number.into()
    }

    pub(in crate::engine) fn set_number(&mut self, number: i64) {
        self.number = number as c_int;
    }

    pub(in crate::engine) fn arguments(&self) -> [u64; 6] {
        std::array::from_fn(|index| self.general.regs[index])
    }

    pub(in crate::engine) fn set_arguments(&mut self, arguments: [u64; 6]) {
        self.general.regs[..6].copy_from_slice(&arguments);
    }

    pub(in crate::engine) fn result(&self) -> i64 {
        self.result.unwrap_or(self.general.regs[0].cast_signed())
    }

    pub(in crate::engine) fn set_result(&mut self, result: i64) {
        self.result = Some(result);
    }

    pub(in crate::engine) fn program_counter(&self) -> u64 {
        self.general.pc
    }

    pub(in crate::engine) fn stack_pointer(&self) -> u64 {
        self.general.sp
    }
}
