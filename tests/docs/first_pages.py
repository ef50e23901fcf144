"""The pages that a newcomer reads in order stay short and plain, and each fault on them names a real test."""
import pathlib
import re

FAULTS = pathlib.Path("docs/operations/failures.md")
TIMEOUTS = re.compile(r"(?<=\n)\| after \|.*\n(\|.*\n)+")  # The page's only table that lists no faults.
WORDS_MAX = 15_000
INTERNAL_TERM = re.compile(r"\b(stub|watermark|horizon|resync|lease|ingress|amendment|backdat)", re.I)


def section_of_site(top, title):
    """Returns the file names in one section of the site's table of contents."""
    entries = re.search(rf"- {title}:\n((?: {{6}}.*\n)+)", (top / "docs/mkdocs.yml").read_text("utf-8"))[1]
    return re.findall(r"\S+\.md", entries)


def problem_of_test(top, cell):
    """A cell names a file, and a part of the name of a test in it."""
    named = re.fullmatch(r"`(tests/\S+)`: `([^`]+)`", cell.strip())
    if not named:
        return "names no test"
    file, words = named.groups()
    if not (top / file).is_file():
        return f"there is no {file}"
    names = re.findall(r'^(?:def test_\w+|TEST_CASE[^"]*"[^"]+)', (top / file).read_text("utf-8"), re.M)
    return None if any(words in name for name in names) else f"{file} has no test with '{words}' in its name"


def cases(top, pages):
    """Yields (name, problem or None)."""
    first = [pages[pathlib.Path("docs", name)] for name in section_of_site(top, "Manual")]
    internals = section_of_site(top, "Internals")
    words = sum(len(line.split()) for page in first for line in page.lines)
    yield "the first pages: length", f"{words} words, {WORDS_MAX} at most" if words > WORDS_MAX else None
    for page in first:
        found = [f"line {line} uses {term}" for line, text in page.prose
                 for term in INTERNAL_TERM.findall(text)]
        found += [f"line {line} links to {target}" for line, target in page.links()
                  if target.partition("#")[0] in internals]
        yield f"{page.path}: needs no internals", "; ".join(found) or None
    table = re.sub(TIMEOUTS, "", "\n".join(pages[FAULTS].lines)).splitlines()
    _heading, _rule, *rows = (line.split("|")[1:-1] for line in table if line.startswith("|"))
    for fault, *_, test in rows:
        yield f"{FAULTS}: the test of '{fault.strip()}'", problem_of_test(top, test)
