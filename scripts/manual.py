"""Builds the manual with mdBook into target/manual/book, and packs it for the program: docs/develop/manual.md"""

import re
import shutil
import sys
from pathlib import Path

from common import ROOT, run

DOCS = ROOT / "docs"
WORK = ROOT / "target/manual"
ARCHIVE = ROOT / "target/manual.tar.zst"
ARCHIVE_BYTES_MAX = 1 << 20
TOOLS = ROOT / "target/mdbook/bin"

LINK = re.compile(r"\[([^\[\]]*)\]\(([^):#\s]+)(?:#[^)]*)?\)")


def for_site(text: str, directory: Path, files: set[Path]) -> str:
    """A page without its tests' comments, and with a path in place of each link that leaves the site."""

    def link(match: re.Match[str]) -> str:
        target = (directory / match[2]).resolve()
        if target in files or not target.exists():
            return match[0].replace("README.md", "index.md")
        path = str(target.relative_to(ROOT))
        return f"{match[1]} (in the source)" if path in match[1] else f"{match[1]} (`{path}` in the source)"

    text = re.sub(r"(?ms)^ *<!--.*?-->\n", "", text)
    text = re.sub(r"(?m)^( *> )\*\*Warning:\*\* ", r"\1[!WARNING]\n\1", text)
    return LINK.sub(link, text)


def copy_sources() -> None:
    summary = DOCS / "SUMMARY.md"
    pages = {DOCS / match[2] for match in LINK.finditer(summary.read_text("utf-8"))}
    files = {summary, *pages, *DOCS.rglob("*.png")}
    for file in files:
        copy = WORK / "src" / file.relative_to(DOCS)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file in pages:
            copy.write_text(for_site(file.read_text("utf-8"), file.parent, files), "utf-8")
        else:
            shutil.copy(file, copy)
    shutil.copy(DOCS / "book.toml", WORK)
    shutil.copytree(DOCS / "theme", WORK / "theme")


def main() -> None:
    shutil.rmtree(WORK, ignore_errors=True)
    copy_sources()
    run("env", "MDBOOK_LOG=warn", f"{TOOLS}/mdbook", "build", str(WORK))
    packed = WORK / ARCHIVE.name
    reproducible = ["--sort=name", "--mtime=2027-01-01Z", "--owner=0", "--group=0", "--numeric-owner", "--mode=u=rwX,go=rX"]
    run("tar", "--create", *reproducible, f"--file={WORK}/manual.tar", f"--directory={WORK}/book", ".")
    run(f"{TOOLS}/zstd", "-19", "--quiet", "--rm", f"{WORK}/manual.tar")
    if (size := packed.stat().st_size) > ARCHIVE_BYTES_MAX:
        sys.exit(f"the packed manual has {size} bytes, and may add {ARCHIVE_BYTES_MAX} to the program: use fewer or smaller pictures")
    packed.replace(ARCHIVE)


if __name__ == "__main__":
    main()
