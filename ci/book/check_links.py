"""Usage: check_links.py DIR

Check the local links and anchors of a built book. mdBook names pages and anchors differently from
GitHub, whose rules tests/offline/docs/links.rs applies. Web addresses are not fetched.
"""

import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urljoin, urlsplit


class Page(HTMLParser):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: list[str] = []
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, _tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src"):
                self.links.append(value)


def is_broken(link: str, source: Path, pages: dict[Path, Page]) -> bool:
    url = urlsplit(urljoin(source.as_uri(), link))
    if url.scheme != "file":
        return False
    target = Path(unquote(url.path))
    if url.fragment and target in pages:
        return unquote(url.fragment) not in pages[target].anchors
    return not target.exists()


def main() -> None:
    book = Path(sys.argv[1]).resolve()
    pages = {path: Page(path) for path in sorted(book.rglob("*.html"))}
    problems = [
        f"{path.relative_to(book)}: broken link {link}"
        for path, page in pages.items()
        for link in page.links
        if is_broken(link, path, pages)
    ]
    if not any(book.glob("searchindex*.js")):
        problems.append(f"{book} has no search index")
    if problems:
        sys.exit("\n".join(problems))
    print(f"checked the links of {len(pages)} pages")


if __name__ == "__main__":
    main()
