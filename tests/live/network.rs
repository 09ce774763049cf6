//! Runs `try` on a service that calls two servers outside the run, and ignores their errors.

use std::net::TcpListener;

use super::binary::CliOutput;
use super::consumers::run_with_python;

const CONSUMER: &str = "fixtures/testdata/network/consumer.py";

/// A stand-in for a real server, in a process that ackproof has not started.
struct Server(TcpListener);

impl Server {
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        listener.set_nonblocking(true).expect("non-blocking");
        Self(listener)
    }

    fn address(&self) -> String {
        self.0.local_addr().expect("an address").to_string()
    }

    fn was_reached(&self) -> bool {
        self.0.accept().is_ok()
    }
}

fn try_with(config: &Server, notify: &Server, options: &[&str]) -> CliOutput {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let line = format!(
        "try --dir {} --broker kafka --only published-twice --settle 1 \
         --message {{\"id\":\"{{event}}\"}} --env CONFIG_URL=http://{} --env NOTIFY_URL=http://{}",
        directory.path().display(),
        config.address(),
        notify.address()
    );
    run_with_python(&Vec::from_iter(line.split(' ').chain(options.iter().copied())), &[])
}

/// `service` has the options that start the consumer.
fn expect_a_stop_before_any_fault(service: &[&str]) {
    let (config, notify) = (Server::start(), Server::start());
    let output = try_with(&config, &notify, service);
    output.expect_exit_code(3);
    assert!(!config.was_reached() && !notify.was_reached());
    for expected in [
        format!("{} (python3 in consumer, from CONFIG_URL), at its start", config.address()),
        format!("{} (python3 in consumer, from NOTIFY_URL), while it handled", notify.address()),
        String::from("NOTIFY_URL: '{http:api"),
        String::from("`reach: ['127.0.0.1:"),
        String::from("`ignore-address: ['127.0.0.1:"),
        String::from("the run ended after its fault-free runs"),
    ] {
        assert!(output.stdout.contains(&expected), "{expected}\n{}", output.stdout);
    }
}

#[test]
#[ignore = "needs a container engine"]
fn an_address_that_is_refused_during_an_event_prevents_a_verdict() {
    expect_a_stop_before_any_fault(&["--", "python3", CONSUMER]);
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "needs a container engine"]
    fn an_allowed_or_ignored_address_lets_a_service_pass() {
        for (option, is_reached) in [("--reach", true), ("--ignore-address", false)] {
            let (config, notify) = (Server::start(), Server::start());
            let options = [option, &notify.address(), "--", "python3", CONSUMER];
            let output = try_with(&config, &notify, &options);
            output.expect_exit_code(0);
            assert_eq!((config.was_reached(), notify.was_reached()), (false, is_reached));
            let (_, gaps) = output.stdout.split_once("Not tested:").expect("the gaps");
            assert!(gaps.contains(&config.address()), "{gaps}");
            assert!(gaps.contains(&notify.address()), "{gaps}");
            assert_eq!(gaps.contains("effects behind `reach`"), is_reached, "{gaps}");
        }
    }

    /// It needs the images of `ci/images/compose-example`.
    mod compose {
        use super::*;

        #[test]
        #[ignore = "needs a container engine"]
        fn the_network_of_an_image_is_closed() {
            let script = std::fs::read_to_string(CONSUMER).expect("the consumer");
            let image = ["--image", "ackproof/example-python"];
            expect_a_stop_before_any_fault(
                &[&image[..], &["--", "python3", "-c", &script]].concat(),
            );
        }
    }
}
