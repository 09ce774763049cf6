//! Runs the relay as a child process, without a container.

use std::fs;
use std::os::unix::fs::symlink;
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;

use tokio::process::{Child, Command};

use super::*;

fn spawn(listener: &RelayListener, token: &str) -> Child {
    let mut command = Command::new(concat!(env!("OUT_DIR"), "/relay"));
    command.arg(&listener.address).env(TOKEN_VARIABLE, token).kill_on_drop(true);
    command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
}

async fn connect(listener: RelayListener) -> (Relay, Child) {
    let child = spawn(&listener, &listener.token);
    (listener.accept().await.unwrap(), child)
}

async fn start() -> (Relay, Child) {
    connect(RelayListener::on_host_network().unwrap()).await
}

#[tokio::test]
async fn a_relay_with_another_token_is_disconnected() {
    let listener = RelayListener::on_host_network().unwrap();
    let mut stranger = spawn(&listener, &random_name().unwrap());
    tokio::select! {
        accepted = listener.accept() => panic!("{accepted:?}"),
        _ = stranger.wait() => {}
    }
}

#[tokio::test]
async fn sockets_are_passed_through_a_chain_of_relays() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_str().unwrap();
    let (first, _first) = connect(RelayListener::in_folder(folder.path(), path).unwrap()).await;
    let (second, _second) = connect(first.listen_on_network().await.unwrap()).await;
    let server = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let socket = second.socket().await.unwrap();
    let client = socket.connect(server.local_addr().unwrap()).await.unwrap();
    assert_eq!(server.accept().await.unwrap().1, client.local_addr().unwrap());
}

#[tokio::test]
async fn a_program_takes_over_the_process_and_can_be_signalled() {
    let (relay, mut child) = start().await;
    let pid = child.id().unwrap();
    assert_ne!(relay.execute(&["sleep", "60"].map(String::from)).await.unwrap(), pid);
    relay.signal(pid, rustix::process::Signal::TERM.as_raw()).unwrap();
    assert_eq!(child.wait().await.unwrap().signal(), Some(15));
    assert!(relay.open_files(u32::MAX).is_err());
    assert!(relay.procfs().await.unwrap().path().join("uptime").exists());
}

#[tokio::test]
async fn a_missing_program_exits_as_in_a_shell() {
    let (relay, mut child) = start().await;
    relay.execute(&[String::from("/no/such/program")]).await.unwrap();
    assert_eq!(child.wait().await.unwrap().code(), Some(127));
}

#[tokio::test]
async fn a_mirror_undoes_changes_and_follows_no_link() {
    let (relay, _child) = start().await;
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    for name in ["original/sub", "outside"] {
        fs::create_dir_all(path(name)).unwrap();
    }
    for name in ["original/changed", "original/sub/removed", "outside/kept"] {
        fs::write(path(name), "before").unwrap();
    }
    relay.mirror(&path("original"), &path("copy")).await.unwrap();
    fs::write(path("copy/changed"), "after").unwrap();
    fs::write(path("copy/added"), "after").unwrap();
    fs::remove_dir_all(path("copy/sub")).unwrap();
    symlink(path("outside"), path("copy/sub")).unwrap();

    relay.mirror(&path("original"), &path("copy")).await.unwrap();
    for name in ["copy/changed", "copy/sub/removed", "outside/kept"] {
        assert_eq!(fs::read_to_string(path(name)).unwrap(), "before", "{name}");
    }
    assert!(!fs::exists(path("copy/added")).unwrap());
}
