//! What `bisect` decides before it starts a server.

use super::evidence::without_engine;
use crate::program::Ended;

fn bisect(line: &str) -> Ended {
    without_engine(&["bisect"].into_iter().chain(line.split(' ')).collect::<Vec<_>>())
}

#[test]
fn bisect_rejects_a_search_that_cannot_work() {
    for (line, message) in [
        ("kafak --good 4.1.2 --bad 4.3.1", "unknown server or client library `kafak`"),
        ("rdkafka --good 0.38 --bad latest", "--> --bad:1:1"),
        ("kafka --good v4.1.2 --bad 4.1.2", "are both 4.1.2"),
        ("kafka --good 4.1.2 --bad 4.3.1 --pin kafka=4.2.0", "pinned twice"),
        ("kafka --good 4.1.2 --bad 4.3.1 --without kafka", "no selected cell runs with kafka"),
    ] {
        let ended = bisect(line);
        assert!(ended.expect_code(2).stderr.contains(message), "{}", ended.stderr);
    }
}

#[test]
fn bisect_names_no_release_without_an_engine() {
    let ended = bisect("kafka --good 4.1.2 --bad 4.3.1 --versions 4.4.0,4.3.0,4.2.0");
    assert_eq!(ended.expect_code(3).stdout, "");
    assert!(ended.stderr.contains("kafka: 4.1.2, 4.2.0, 4.3.0, 4.3.1\n"), "{}", ended.stderr);
}
