//! Runs the benchmark so that no process, namespace or file outlives it, even after `kill -9`.
//!
//! The program starts itself again as the first process of new PID and network namespaces, below a shell in a process
//! group of its own. That copy exits when the original's pipe closes. The kernel then kills everything else in the
//! namespace, and the shell removes the temporary folder.

use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode, Stdio};

const IS_ISOLATED: &str = "TESSERA_BENCH_IS_ISOLATED";
const SUPERVISOR: &str = r#"
    TMPDIR=$(mktemp -d) || exit
    export TMPDIR PATH="$PATH:/usr/sbin:/sbin"
    unshare --user --map-root-user --net --pid --fork --mount-proc sh -ec 'ip link set lo up; exec "$@"' sh "$@"
    status=$?
    rm -rf "$TMPDIR"
    exit $status"#;

pub fn run(benchmark: impl FnOnce()) -> ExitCode {
    if std::env::var_os(IS_ISOLATED).is_some() {
        std::thread::spawn(|| {
            // An error also means that the original is gone.
            std::io::copy(&mut std::io::stdin(), &mut std::io::sink()).ok();
            std::process::exit(1);
        });
        benchmark();
        return ExitCode::SUCCESS;
    }
    let mut shell = Command::new("sh");
    shell.args(["-c", SUPERVISOR, "sh"]).arg(std::env::current_exe().expect("a running program has a path"));
    shell.args(std::env::args_os().skip(1)).env(IS_ISOLATED, "1").stdin(Stdio::piped()).process_group(0);
    let mut shell = shell.spawn().expect("sh starts");
    // Waiting would close it.
    let _pipe = shell.stdin.take();
    if shell.wait().expect("our own child can be waited for").success() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
