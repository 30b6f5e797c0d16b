"""What a run of the benchmark does not show: `python3 loadgen/benches/peers/tests.py`."""

import unittest
from functools import partial

import h2load
from programs import Failed, run
from trials import Plan, Row


def written(index: int) -> bytes:
    return b"\0\0\0\0\0\x10" + h2load.varint(index)


class Tests(unittest.TestCase):
    def test_the_order_of_the_sides_alternates(self) -> None:
        order: list[str] = []
        Plan(3, 1).in_turns("load", {name: partial(order.append, name) for name in "abc"})
        self.assertEqual("".join(order), "abccbaabc")

    def test_ratios_are_of_the_trials_of_one_round(self) -> None:
        cells = Row("load", "measure", "a", [1000, 40_049, 9000], "b", [2000, 10_000, 1000]).cells()
        self.assertEqual([cells[3], cells[6]], ["9,000 (1,000 to 40,000)", "4.00 (0.500 to 9.00)"])

    def test_a_figure_that_one_trial_lacks_has_no_ratio(self) -> None:
        cells = Row("load", "p99", "a", [1, float("nan")], "b", [2, 2]).cells()
        self.assertEqual([cells[3], cells[5], cells[6]], ["too few operations", "2.00 (2.00 to 2.00)", "too few operations"])

    def test_one_failed_put_of_h2load_is_noticed(self) -> None:
        h2load.check(h2load.RAFT, "put", 200, 0, written(100), written(301))
        self.assertRaises(Failed, h2load.check, h2load.RAFT, "put", 200, 0, written(100), written(300))

    def test_one_failed_read_of_h2load_is_noticed_and_so_is_a_missing_key(self) -> None:
        found, missing = b"v" * 280, b"v" * 20
        h2load.check(h2load.ETCD, "get", 200, 200 * 280, found, found)
        self.assertRaises(Failed, h2load.check, h2load.ETCD, "get", 200, 199 * 280, found, found)
        self.assertRaises(Failed, h2load.check, h2load.ETCD, "get", 200, 200 * 20, missing, missing)

    def test_a_program_that_fails_is_quoted_and_a_missing_one_is_named(self) -> None:
        self.assertRaisesRegex(Failed, "ended with 3: why", run, ["sh", "-c", "echo why >&2; exit 3"])
        self.assertRaisesRegex(Failed, "cannot run no-such-program.*measure peers", run, ["no-such-program"])


if __name__ == "__main__":
    unittest.main()
