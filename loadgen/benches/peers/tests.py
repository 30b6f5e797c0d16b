"""What a run of the benchmark does not show: `python3 loadgen/benches/peers/tests.py`."""

import math
import sys
import unittest
from dataclasses import replace
from functools import partial

import h2load
from programs import Failed, run
from trials import Load, Sample, compared, in_turns

PUT = Load(256, 1, 1)
GET = replace(PUT, operation="get")


def written(index: int) -> bytes:
    return b"\0\0\0\0\0\x10" + h2load.varint(index)


class Tests(unittest.TestCase):
    def test_the_order_of_the_sides_alternates(self) -> None:
        order: list[str] = []
        in_turns(3, {name: partial(order.append, name) for name in "abc"})
        self.assertEqual("".join(order), "abccbaabc")

    def test_ratios_are_of_the_trials_of_one_round(self) -> None:
        cells = compared({"a": [1000, 40_049, 9000], "b": [2000, 10_000, 1000]})
        self.assertEqual([cells[0], cells[3]], ["9,000 (1,000 to 40,000)", "4.00 (0.500 to 9.00)"])

    def test_a_figure_that_one_trial_lacks_has_no_ratio(self) -> None:
        cells = compared({"a": [1, math.nan], "b": [2, 2]})
        self.assertEqual([cells[0], cells[2], cells[3]], ["too few operations", "2.00 (2.00 to 2.00)", "too few operations"])

    def test_the_start_and_the_end_are_subtracted_and_never_give_a_negative_cost(self) -> None:
        idle = [Sample(cpu, 2, 1) for cpu in (0.2, 0.9, 0.3)]
        self.assertAlmostEqual(Sample(0.8, 100_002, 1).microseconds(idle), 5)
        self.assertTrue(math.isnan(Sample(0.25, 100, 1).microseconds(idle)))

    def test_the_cpu_time_of_a_program_has_its_threads_and_not_its_children(self) -> None:
        busy = "import threading, time; threading.Thread(target=lambda: any(time.thread_time() > 0.2 for _ in iter(int, 1))).start()"
        self.assertGreater(run([sys.executable, "-c", busy]).cpu, 0.2)
        self.assertLess(run(["sh", "-c", '"$@"; exit', "sh", sys.executable, "-c", busy]).cpu, 0.1)

    def test_one_failed_put_of_h2load_is_noticed(self) -> None:
        h2load.check(h2load.RAFT, PUT, 200, 0, written(100), written(301))
        self.assertRaises(Failed, h2load.check, h2load.RAFT, PUT, 200, 0, written(100), written(300))

    def test_one_failed_read_of_h2load_is_noticed_and_so_is_a_missing_key(self) -> None:
        found, missing = b"v" * 280, b"v" * 20
        h2load.check(h2load.ETCD, GET, 200, 200 * 280, found, found)
        self.assertRaises(Failed, h2load.check, h2load.ETCD, GET, 200, 199 * 280, found, found)
        self.assertRaises(Failed, h2load.check, h2load.ETCD, GET, 200, 200 * 20, missing, missing)

    def test_a_program_that_fails_is_quoted_and_a_missing_one_is_named(self) -> None:
        self.assertRaisesRegex(Failed, "ended with 3: why", run, ["sh", "-c", "echo why >&2; exit 3"])
        self.assertRaisesRegex(Failed, "cannot run no-such-program.*measure peers", run, ["no-such-program"])


if __name__ == "__main__":
    unittest.main()
