"""Tests of the pages as the site gets them."""

import unittest

from manual import DOCS, for_site


class ForSite(unittest.TestCase):
    def test_a_link_that_leaves_the_site_becomes_a_path(self) -> None:
        page = "[Install](install.md#crun), [the licence](../../LICENSE), [below](#below)"
        self.assertEqual(
            for_site(page, DOCS / "start", {DOCS / "start/install.md"}),
            "[Install](install.md#crun), the licence (`LICENSE` in the source), [below](#below)",
        )

    def test_a_step_keeps_its_warning_and_loses_its_hidden_commands(self) -> None:
        page = "1. Erase.\n   <!-- test: a\n   b -->\n   > **Warning:** Data is lost.\n"
        self.assertEqual(for_site(page, DOCS, set()), "1. Erase.\n   > [!WARNING]\n   > Data is lost.\n")
