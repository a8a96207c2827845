"""Tests of the soak's order, limits and record, with shell commands as slices."""

import signal
import tempfile
import unittest
from pathlib import Path

from slices import MINUTES_MAX, Slice, all_slices, stems
from soak import Result, Soak, read_record, write_record

HOUR = 3600


def one(name: str, command: str = "true", minutes: int = 0, prepare: str = "true") -> Slice:
    return Slice(name, command, minutes, prepare)


class SoakTest(unittest.TestCase):
    def setUp(self) -> None:
        # A background job ignores SIGINT, and the slices would inherit that.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.path = self.directory / "record.txt"

    def soak(self, slices: list[Slice], seconds: float = HOUR, slice_seconds_max: float = 1200) -> Soak:
        soak = Soak(slices, self.path, self.directory, slice_seconds_max)
        soak.run(slices, seconds)
        return soak

    def outcomes(self) -> dict[str, str]:
        return {name: result.outcome for name, result in read_record(self.path).items()}

    def test_the_longest_unrun_goes_first_and_no_history_is_kept(self) -> None:
        years = {"recent": "2021", "old": "2020", "removed": "2019"}
        write_record(self.path, {name: Result("failed", "abc", year, 1, "-") for name, year in years.items()})
        self.assertEqual(self.soak([one("recent"), one("old"), one("new")]).finished, ["new", "old", "recent"])
        self.assertEqual(self.outcomes(), dict.fromkeys(["new", "old", "recent"], "passed"))

    def test_a_failure_holds_up_no_other_slice_and_stays_reported(self) -> None:
        self.soak([one("bad", "false"), one("unbuilt", prepare="false"), one("good")])
        self.assertEqual(self.outcomes(), {"bad": "failed", "unbuilt": "unprepared", "good": "passed"})
        later = [one("bad", minutes=61), one("good")]
        soak = self.soak(later)
        self.assertEqual(soak.finished, ["good"])
        self.assertFalse(soak.report(later))
        self.assertTrue(soak.report(later[1:]))

    def test_a_slice_that_hangs_is_ended(self) -> None:
        self.soak([one("hangs", "sleep 600")], slice_seconds_max=0.2)
        self.assertEqual(self.outcomes(), {"hangs": "timeout"})

    def test_a_slice_that_the_deadline_cuts_has_no_result(self) -> None:
        slices = [one("cut", "sleep 600")]
        self.assertFalse(self.soak(slices, seconds=0.5).report(slices))
        self.assertEqual(self.outcomes(), {})

    def test_each_run_gets_a_fresh_seed_and_records_it(self) -> None:
        first = self.soak([one("seeded", "echo $SEED")]).record["seeded"].seed
        second = self.soak([one("seeded", "echo $SEED")]).record["seeded"].seed
        self.assertNotEqual(first, second)
        self.assertEqual((self.directory / "seeded.log").read_text().split()[-1], second)

    def test_a_damaged_record_is_refused_by_its_line(self) -> None:
        self.path.write_text("\ufeffa passed abc 2020 1 -\r\n<<<<<<< HEAD\r\n")
        with self.assertRaisesRegex(SystemExit, "record.txt:2:"):
            read_record(self.path)

    def test_every_story_is_in_a_slice(self) -> None:
        slices = all_slices()
        self.assertEqual(len({each.name for each in slices}), len(slices))
        self.assertLessEqual(max(each.minutes for each in slices), MINUTES_MAX)
        words = {word for each in slices for word in each.command.split()}
        stories = {"install" if name.startswith("install-") else name for name in stems("tests/machine/**/*.sh")}
        self.assertEqual(stories - words, {"lib", "ledger", "guest"})
