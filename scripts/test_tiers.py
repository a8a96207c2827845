"""Tests of the choice of tests, and of the reading of their results."""

import tempfile
import unittest
from pathlib import Path

from nextest import filtersets, passed_in
from tiers import Test, Tiers, part

TIERS = Tiers(
    sets={"clusters": ["tests::"], "main-path": ["tests::net::main"], "fixed": ["tests::net::"], "long": ["tests::net::long"]},
    needs={"engine": ["tests::"], "nginx": ["net-ingress::nginx"]},
    quick_tools=["engine"],
    ci_parts=4,
)
UNIT, BESIDE_NGINX = Test("skep-net-ingress", "routes"), Test("skep-net-ingress", "nginx")
MAIN, FIXED, LONG = (Test("skep-tests::net", name) for name in ("main", "fixed", "long"))
TESTS = {UNIT, BESIDE_NGINX, MAIN, FIXED, LONG, *(Test("skep-tests::pods", f"case_{number}") for number in range(30))}


class TiersTest(unittest.TestCase):
    def test_one_rotation_runs_each_test_but_the_long_ones_once(self) -> None:
        groups = [TIERS.quick(TESTS), TIERS.fixed(TESTS), *(part(TIERS.rest(TESTS), number, 3) for number in (1, 2, 3, 4))]
        self.assertCountEqual([test for group in groups for test in group], TESTS - {LONG})

    def test_the_quick_tier_needs_only_its_tools(self) -> None:
        self.assertEqual(TIERS.quick(TESTS), {UNIT, MAIN})
        self.assertEqual(TIERS.tools({UNIT}), [])
        self.assertEqual(TIERS.tools({BESIDE_NGINX, MAIN}), ["engine", "nginx"])

    def test_the_real_main_path_needs_only_the_quick_tools(self) -> None:
        tiers = Tiers.load()
        tests = {Test(*prefix.split("::", 1)) for prefix in tiers.sets["main-path"]}
        self.assertLessEqual(set(tiers.tools(tests)), set(tiers.quick_tools))

    def test_a_renamed_test_is_noticed(self) -> None:
        self.assertEqual(TIERS.stale(TESTS), [])
        self.assertEqual(TIERS.stale(TESTS - {MAIN}), ["tests::net::main"])

    def test_filtersets_name_the_smaller_side(self) -> None:
        self.assertEqual(filtersets({MAIN}, TESTS), ["binary_id(=skep-tests::net) & (test(=main))"])
        self.assertEqual(
            filtersets({UNIT, BESIDE_NGINX, MAIN, FIXED}, TESTS),
            ["binary_id(=skep-net-ingress)", "binary_id(=skep-tests::net) - (test(=long))"],
        )

    def test_a_test_passes_only_if_each_of_its_runs_does(self) -> None:
        cases = [("main", ""), ("fixed", ""), ("fixed", "<failure/>"), ("long", "<error/>")]
        body = "".join(f'<testcase classname="skep-tests::net" name="{name}">{inner}</testcase>' for name, inner in cases)
        report = Path(self.enterContext(tempfile.TemporaryDirectory()), "report.xml")
        report.write_text(f"<testsuites>{body}</testsuites>")
        self.assertEqual(passed_in(report), {MAIN})
