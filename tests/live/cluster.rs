//! Runs scenarios on a Pulsar cluster of containers.

use nix::sys::signal::Signal;

use super::binary::{CliOutput, run, spawn_ackproof};
use super::engine::{expect_cleaned_up, resources_of_run};
use super::signals::{eventually, send_signal, take_stderr, wait_for_exit, wait_for_line};

const OWNER_KILLED: [&str; 4] = ["run", "suites", "--filter", "id(cluster/sigkill-before-ack@*)"];

fn expect_passed(output: &CliOutput, cell_count: usize) {
    output.expect_exit_code(0);
    assert_eq!(output.report()["summary"]["pass"], cell_count, "{}", output.stdout);
    output.expect_verified();
    expect_cleaned_up(output);
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "needs a container engine"]
    fn a_new_owner_redelivers_through_the_proxy() {
        let output = run(&OWNER_KILLED);
        expect_passed(&output, 1);
        let cell = output.cell("cluster/sigkill-before-ack");
        let receipt = cell["faults"][1]["receipt"].as_str().expect("a receipt");
        assert!(receipt.contains("took the topic over"), "{receipt}");
        let mut findings = cell["findings"].as_array().expect("findings").iter();
        let links_only = findings.find(|finding| finding["check"] == "links_only");
        assert_eq!(links_only.expect("an always-on check")["outcome"], "holds");
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_node_that_does_not_start_is_named_with_its_log() {
        let output = run(&["run", "fixtures/suites/cluster/bookie-exits.yaml"]);
        let cell = output.expect_exit_code(3).cell("cluster/bookie-exits");
        let reason = cell["reason"].as_str().expect("a reason");
        assert!(reason.starts_with("bookie "), "{reason}");
        assert!(reason.contains("exited with code 1; last log lines:"), "{reason}");
        // A bookie prints its usage after the error, so only the saved log has the cause.
        assert!(output.read_file("logs/pulsar-5.0.2-bookie-1.log").contains("NoSuchStorage"));
        expect_cleaned_up(&output);
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn ctrl_c_and_sigkill_leave_nothing_behind() {
        for stage in ["postgres 19: ready", "phase failover"] {
            let (mut runner, out_dir) = spawn_ackproof(&OWNER_KILLED);
            let mut progress = take_stderr(&mut runner);
            wait_for_line(&mut progress, &[stage]);
            send_signal(&runner, Signal::SIGINT);
            expect_cleaned_up(wait_for_exit(runner, progress, out_dir).expect_exit_code(130));

            let (mut runner, out_dir) = spawn_ackproof(&OWNER_KILLED);
            wait_for_line(&mut take_stderr(&mut runner), &[stage]);
            send_signal(&runner, Signal::SIGKILL);
            runner.wait().expect("reaped");
            let run_id = ackproof::judge(out_dir.path()).expect("a killed run").run.id;
            eventually("the clean-up", || resources_of_run(&run_id).is_empty());
        }
    }
}
