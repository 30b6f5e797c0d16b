"""Evaluates each line of its input, and answers with the result or with the name of the error."""

import ctypes
import errno
import mmap
import os
import select
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path


def write(name: str, text: str, at: int = 0, flags: int = 0) -> int:
    return os.pwrite(os.open(name, os.O_WRONLY | os.O_CREAT | flags), text.encode(), at)


def sync(name: str) -> None:
    os.fsync(os.open(name, os.O_RDONLY))


def write_out(name: str) -> None:
    ctypes.CDLL(None).sync_file_range(os.open(name, os.O_RDWR), ctypes.c_int64(0), ctypes.c_int64(0), 7)


def mapped(name: str, text: str) -> mmap.mmap:
    memory = mmap.mmap(os.open(name, os.O_RDWR), 0)
    memory.write(text.encode())
    return memory


def protected(name: str, text: str) -> None:
    """Stores into a mapping that was made for reading."""
    libc, long = ctypes.CDLL(None), ctypes.c_long
    libc.mmap.restype = long
    address = libc.mmap(None, long(4096), mmap.PROT_READ, mmap.MAP_SHARED, os.open(name, os.O_RDWR), long(0))
    libc.mprotect(long(address), long(4096), mmap.PROT_READ | mmap.PROT_WRITE)
    ctypes.memmove(address, text.encode(), len(text))


def submit(name: str, text: str, flags: int = 0) -> None:
    """Writes with Linux AIO, and waits for the end of that."""
    setup, hand_over, wait = {"x86_64": (206, 209, 208), "aarch64": (0, 2, 4)}[os.uname().machine]
    libc, long, buffer = ctypes.CDLL(None), ctypes.c_long, ctypes.create_string_buffer(text.encode())
    context, request = long(), (long * 8)(0, 0, 1 | os.open(name, os.O_RDWR | flags) << 32, ctypes.addressof(buffer), len(text))
    libc.syscall(setup, 1, ctypes.byref(context))
    assert libc.syscall(hand_over, context, long(1), ctypes.byref(ctypes.pointer(request))) == 1
    assert libc.syscall(wait, context, long(1), long(1), (long * 4)(), None) == 1


def punch(name: str, at: int, length: int) -> None:
    ctypes.CDLL(None).fallocate(os.open(name, os.O_RDWR), 3, ctypes.c_int64(at), ctypes.c_int64(length))


def exchange(name: str, other: str) -> None:
    ctypes.CDLL(None).renameat2(-100, name.encode(), -100, other.encode(), 2)


def read(name: str) -> str:
    return Path(name).read_text()


def wait_for_semaphore(seconds: float) -> None:
    """Until a deadline on the monotonic clock. Some builds of Python give their locks one on the wall clock, which a healing moves."""
    libc, semaphore = ctypes.CDLL(None), (ctypes.c_long * 4)()
    libc.sem_init(semaphore, 0, 0)
    deadline = divmod(time.monotonic_ns() + round(seconds * 1e9), 10**9)
    libc.sem_clockwait(semaphore, time.CLOCK_MONOTONIC, (ctypes.c_long * 2)(*deadline))


def waits_fully(seconds: float) -> bool:
    """Waits in several ways at once. None may end early on the clock of this process."""
    ways: list[Callable[[float], object]] = [
        time.sleep,
        wait_for_semaphore,
        select.epoll().poll,
        lambda seconds: select.select([], [], [], seconds),
        lambda seconds: select.poll().poll(seconds * 1000),
    ]
    began, ends = time.monotonic(), list[float]()

    def wait(way: Callable[[float], object]) -> None:
        way(seconds)
        ends.append(time.monotonic())

    threads = [threading.Thread(target=wait, args=[way]) for way in ways]
    for thread in threads:
        thread.start()
    print("waiting", flush=True)
    for thread in threads:
        thread.join()
    return len(ends) == len(ways) and min(ends) - began > seconds * 0.99


def steps_back_until(name: str) -> int:
    steps, last = 0, 0
    while not os.path.exists(name):
        for _ in range(1000):
            now = time.monotonic_ns()
            steps, last = steps + (now < last), now
    return steps


for line in sys.stdin:
    try:
        print(eval(line), flush=True)
    except OSError as error:
        print(errno.errorcode[error.errno or 0], flush=True)
