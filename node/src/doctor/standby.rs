//! `tessera doctor` in a standby's directory.

use tessera_api::checks::CheckResult;
use tessera_base::home::Home;
use tessera_member::standby::{Folder, UNREADY};
use tessera_services::standby;
use tessera_site::finding::Finding;

use super::GATEWAY_CHECKS;

const CHECK: &str = "standby";
const STATUS_AGE_MAX_S: u64 = 60;

/// Blocks.
pub fn examine(home: &Home) -> Vec<CheckResult> {
    let (folder, mut all) = (Folder::of(home), Vec::new());
    match folder.status().filter(|it| folder.is_running() && it.silent_seconds < STATUS_AGE_MAX_S) {
        Some(status) => {
            all.push(CheckResult::passed(CHECK, "running and responding"));
            // The machine is checked afresh below.
            for finding in status.findings.into_iter().filter(|it| it.code != UNREADY) {
                let mut result = CheckResult::passed(CHECK, &finding.text);
                result.finding = Some(finding);
                all.push(result);
            }
        }
        None => {
            let says = "the standby does not respond: check its free disk space, and restart the service";
            all.push(CheckResult::found(CHECK, Finding::error("standby.stopped", says)));
        }
    }
    if home.config().exists() {
        let findings = standby::findings(home, GATEWAY_CHECKS);
        all.extend(findings.is_empty().then(|| {
            CheckResult::passed(CHECK, "this machine has the addresses, files and folders that the node needs")
        }));
        all.extend(findings.into_iter().map(|it| CheckResult::found(CHECK, it)));
    }
    all
}
