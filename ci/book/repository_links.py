"""An mdBook preprocessor that rewrites the links which work only inside the repository."""

import json
import os
import re
import sys
from pathlib import Path
from typing import Any

CHECKOUT = Path(__file__).resolve().parents[2]
# The table of contents becomes the sidebar, which mdBook also writes as a page.
CONTENTS_LINK = re.compile(r"\]\(SUMMARY\.md\)")


def rewrite_links(items: list[Any], source_url: str) -> None:
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            chapter = item["Chapter"]
            content = CONTENTS_LINK.sub("](toc.html)", chapter["content"])
            to_checkout = "../" * len(Path(chapter["path"]).parts)
            chapter["content"] = content.replace(f"]({to_checkout}", f"]({source_url}/")
            rewrite_links(chapter["sub_items"], source_url)


def main() -> None:
    # mdBook first asks whether its renderer is supported. Exit code 0 says that it is.
    if sys.argv[1:2] == ["supports"]:
        return
    _context, book = json.load(sys.stdin.buffer)
    source_url = os.environ.get("ACKPROOF_SOURCE_URL") or CHECKOUT.as_uri()
    rewrite_links(book["items"], source_url.rstrip("/"))
    json.dump(book, sys.stdout)


if __name__ == "__main__":
    main()
