//! Checks that relative links lead to existing files and headings.

use std::path::Path;

use regex::Regex;

use super::markdown::Page;
use super::{PAGES, check_pages, find_files, page};

fn targets(page: &Page) -> Vec<&str> {
    // Code spans match first, without a capture, so that links inside them are skipped.
    let link = Regex::new(r"(?m)`[^`\n]*`|\]\(([^)\s]+)|^\[[^\]]+\]: +(\S+)").unwrap();
    link.captures_iter(&page.prose)
        .filter_map(|captures| captures.get(1).or(captures.get(2)))
        .map(|target| target.as_str())
        .filter(|target| !target.contains(':'))
        .collect()
}

/// Derives anchors from headings as GitHub does.
fn has_anchor(page: &Page, anchor: &str) -> bool {
    page.prose.lines().filter(|line| line.starts_with('#')).any(|line| {
        let heading = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        heading.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).eq(anchor.chars())
    })
}

fn resolves(page: &Page, target: &str) -> bool {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    if file.is_empty() {
        return has_anchor(page, anchor);
    }
    let path = Path::new(&page.path).parent().unwrap().join(file);
    path.exists() && (anchor.is_empty() || has_anchor(&Page::read(&path), anchor))
}

fn broken_links(page: &Page) -> Vec<String> {
    let broken = targets(page).into_iter().filter(|target| !resolves(page, target));
    broken.map(|target| format!("broken link {target}")).collect()
}

#[test]
fn relative_links_resolve() {
    check_pages(broken_links);
}

#[test]
fn missing_files_and_headings_are_reported() {
    let text = "# 1. A `b`\n[ok](#1-a-b) [ok](../LICENSE) [ok](https://example.org) `[ok](x)`\n\
                [`a`](#c) ![b](gone.png) [c](README.md#gone)\n[d]: gone.md\n";
    let expected = ["#c", "gone.png", "README.md#gone", "gone.md"];
    let expected = expected.map(|target| format!("broken link {target}"));
    assert_eq!(broken_links(&Page::parse("docs/example.md", text)), expected);
}

#[test]
fn the_contents_list_every_page() {
    let listed = targets(page("docs/SUMMARY.md"));
    for name in PAGES.iter().filter_map(|page| page.path.strip_prefix("docs/")) {
        assert!(name == "SUMMARY.md" || listed.contains(&name), "add {name} to docs/SUMMARY.md");
    }
}

/// Messages and comments cite pages by their path in the repository.
#[test]
fn pages_that_the_source_cites_exist() {
    let citation = Regex::new(r"docs/[a-z/-]+\.md(#[a-z0-9_-]+)?").unwrap();
    let mut citations = 0;
    for path in find_files(Path::new("src"), "rs") {
        let source = std::fs::read_to_string(&path).unwrap();
        for target in citation.find_iter(&source).map(|found| found.as_str()) {
            assert!(resolves(page("README.md"), target), "{}: {target}", path.display());
            citations += 1;
        }
    }
    assert!(citations > 0);
}
