"""Calls on clocks that Python does not make by itself. `clocks.rs` loads them into `probe.py`."""

import ctypes
import errno
import os
import select
import signal
import time

libc = ctypes.CDLL(None, use_errno=True)
SECOND = 10**9
ABSOLUTE = 1
# On x86-64 and on aarch64.
NUMBERS = {
    "adjtimex": (159, 171),
    "clock_adjtime": (305, 266),
    "clock_nanosleep": (230, 115),
    "epoll_pwait": (281, 22),
    "futex": (202, 98),
    "futex_wait": (455, 455),
    "futex_waitv": (449, 449),
    "gettimeofday": (96, 169),
    "io_pgetevents": (333, 292),
    "io_setup": (206, 0),
    "nanosleep": (35, 101),
    "ppoll": (271, 73),
    "timerfd_create": (283, 85),
    "timerfd_settime": (286, 86),
}


def words(*values: int) -> "ctypes.Array[ctypes.c_int64]":
    return (ctypes.c_int64 * len(values))(*values)


def call(name: str, *arguments: object) -> int:
    number = NUMBERS[name][os.uname().machine == "aarch64"]
    result: int = libc.syscall(*(ctypes.c_int64(one) if isinstance(one, int) else one for one in (number, *arguments)))
    if result < 0:
        raise OSError(ctypes.get_errno(), name)
    return result


def time_by(name: str, *clock: int) -> float:
    """The time in the `timex` of `adjtimex` or `clock_adjtime`."""
    state = words(*[0] * 26)
    call(name, *clock, state)
    has_nanoseconds = state[5] & 0x2000
    return float(state[9] + state[10] / (1e9 if has_nanoseconds else 1e6))


def time_of_day(by_kernel: bool) -> float:
    now = words(0, 0)
    assert (call("gettimeofday", now, 0) if by_kernel else libc.gettimeofday(now, None)) == 0
    return float(now[0] + now[1] / 1e6)


def set_timer(clock: int, flags: int, end: int) -> int:
    timer = call("timerfd_create", clock, 0)
    call("timerfd_settime", timer, flags, words(0, 0, *divmod(end, SECOND)), 0)
    return timer


def wait_by(name: str, seconds: float, clock: int = time.CLOCK_MONOTONIC) -> bool:
    """Whether the call times out, and not early on this clock."""
    span, futex, poller, context = int(seconds * SECOND), words(0), select.epoll(), words(0)
    end = time.clock_gettime_ns(clock) + span
    relative, absolute = words(*divmod(span, SECOND)), words(*divmod(end, SECOND))
    private, wait_bitset, of_32_bits, realtime = 128, 9, 2, 256 * (clock == time.CLOCK_REALTIME)
    if name == "io_pgetevents":
        call("io_setup", 1, context)
    arguments: dict[str, tuple[object, ...]] = {
        "clock_nanosleep": (clock, ABSOLUTE, absolute, 0),
        "futex": (futex, wait_bitset | private | realtime, 0, absolute, 0, -1),
        "futex_wait": (futex, 0, 0xFFFFFFFF, of_32_bits | private, absolute, clock),
        "futex_waitv": (words(0, ctypes.addressof(futex), of_32_bits | private), 1, 0, absolute, clock),
        "epoll_pwait": (poller.fileno(), words(0, 0), 1, int(seconds * 1000), 0, 8),
        "io_pgetevents": (context[0], 1, 1, words(0, 0, 0, 0), relative, 0),
        "nanosleep": (relative, 0),
        "ppoll": (0, 0, relative, 0, 8),
    }
    print("waiting", flush=True)
    try:
        if name == "timerfd":
            os.read(set_timer(clock, ABSOLUTE, end), 8)
        else:
            assert call(name, *arguments[name]) == 0
    except OSError as error:
        if error.errno != errno.ETIMEDOUT:
            raise
    return time.clock_gettime_ns(clock) > end - span / 100


def left_after_signal(seconds: int) -> int:
    """The seconds that `nanosleep` has left when the handler of SIGUSR1 ends it."""
    signal.signal(signal.SIGUSR1, lambda *_: None)
    left = words(0, 0)
    print("waiting", flush=True)
    try:
        call("nanosleep", words(seconds, 0), left)
    except InterruptedError:
        return int(left[0])
    return -1
