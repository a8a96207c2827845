"""The search for cycles of imports, on crates of three files."""

import unittest

from import_cycles import Module, find_cycle


def cycle(second: str) -> list[str]:
    root = "mod a;\nmod b;\npub use a::First;\npub use b::*;\npub struct Root(First);"
    first = "use crate::Second;\npub struct First(Second);"
    return sorted(find_cycle({("c",): Module(root), ("c", "a"): Module(first), ("c", "b"): Module(second)}))


class ImportCycles(unittest.TestCase):
    def test_a_cycle_is_found_through_groups_aliases_and_exports(self) -> None:
        found = cycle("use super::{a::{self, First as One}, Root};\npub struct Second(One);")
        self.assertEqual(found, ["c::a uses Second of c::b", "c::b uses One of c::a"])
        self.assertTrue(cycle("pub struct Second(crate::First);"))

    def test_a_module_may_use_the_items_of_its_parent(self) -> None:
        self.assertEqual(cycle("pub struct Second(super::Root);"), [])

    def test_comments_and_tests_do_not_count(self) -> None:
        self.assertEqual(cycle("/// crate::First\npub struct Second;\n#[cfg(test)]\nmod tests { type T = crate::First; }"), [])
