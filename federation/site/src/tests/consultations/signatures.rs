//! Certificate signatures, made by the test authority.

use std::process::Command;
use std::sync::Mutex;

use futures::future::{self, BoxFuture};
use tessera_pki::Signature;

use super::*;
use crate::features::consultation::signatures::SignatureKind::{Account, Certificate, Pending, Refused, Timestamped};
use crate::features::consultation::signatures::{SignReply, SignRequest, SignatureKind, Signer, Trust};
use crate::features::consultation::{Alert, List};
use crate::ports::{PeerError, PeerReply};
use crate::tests::harness::error_code;

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Down,
    Declining,
    WithoutStamps,
    Working,
}

struct Authority {
    folder: tempfile::TempDir,
    mode: Mutex<Mode>,
    asked: Mutex<Option<SignRequest>>,
}

impl Authority {
    fn new(experts: &[String]) -> Arc<Self> {
        let this = Self { folder: tempfile::tempdir().unwrap(), mode: Mutex::new(Mode::Down), asked: Mutex::default() };
        for expert in experts {
            this.run(&["issue", expert.as_str()], b"");
        }
        Arc::new(this)
    }

    fn run(&self, words: &[&str], input: &[u8]) -> Vec<u8> {
        let program = std::env::var("CARGO_MANIFEST_DIR").unwrap() + "/../../node/authority/test_authority.py";
        let (mut command, path) = (Command::new("python3"), self.folder.path().join("input"));
        std::fs::write(&path, input).unwrap();
        command.arg(program).arg("--dir").arg(self.folder.path()).args(words);
        let output = command.stdin(std::fs::File::open(path).unwrap()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    }
}

impl Signer for Authority {
    fn sign(&self, request: SignRequest) -> PeerReply<'_, SignReply> {
        let (expert, mode) = (format!("{}@{}", request.signer.user, request.signer.site), *lock(&self.mode));
        let reply = match mode {
            Mode::Down => Err(PeerError("down".into())),
            Mode::Declining => Ok(SignReply::Declined),
            _ => Ok(SignReply::Signed {
                container: self.run(&["sign", expert.as_str()], request.content.as_bytes()),
                revocation_lists: Vec::new(),
            }),
        };
        *lock(&self.asked) = Some(request);
        Box::pin(future::ready(reply))
    }

    fn stamp(&self, request: Vec<u8>) -> BoxFuture<'_, Option<Result<Vec<u8>, PeerError>>> {
        let response = (*lock(&self.mode) == Mode::Working).then(|| self.run(&["stamp"], &request));
        Box::pin(future::ready(Some(response.ok_or_else(|| PeerError("down".into())))))
    }
}

fn experts(alliance: &Alliance) -> [String; 2] {
    ["chest", "neuro"].map(|user| format!("{user}@{}", alliance[C].site_id()))
}

fn connect(alliance: &Alliance, authority: &Arc<Authority>) {
    let signer: Arc<dyn Signer> = authority.clone();
    assert!(alliance.at(C).signer.set(signer).is_ok());
}

fn approved_authority(alliance: &Alliance) -> Arc<Authority> {
    let authority = Authority::new(&experts(alliance));
    let trust = std::fs::read_to_string(authority.folder.path().join("trust.toml")).unwrap();
    alliance.enact(PolicyDocument::SignatureTrust, &trust);
    alliance.commit_times(2);
    connect(alliance, &authority);
    authority
}

/// Gives a node a working authority that the alliance trusts, with a certificate for one expert.
pub(in crate::tests) fn certify(world: &World, node: usize, expert: String) {
    let authority = Authority::new(&[expert]);
    *lock(&authority.mode) = Mode::Working;
    let trust = std::fs::read_to_string(authority.folder.path().join("trust.toml")).unwrap();
    world.enact(PolicyDocument::SignatureTrust, &trust);
    world.commit_times(2);
    let signer: Arc<dyn Signer> = authority;
    assert!(world[node].exchange.consultations.signer.set(signer).is_ok());
}

fn reported(alliance: &Alliance) -> String {
    let id = alliance.request(new_case(CHEST, Service::Difficult)).unwrap();
    alliance.read("chest", &id);
    id
}

/// Runs the signer's worker once. Returns whether it had a job.
fn work(alliance: &Alliance, authority: &Authority, mode: Mode) -> bool {
    *lock(&authority.mode) = mode;
    let had_jobs = ok(alliance.at(C).signing.signing_round());
    alliance.settle();
    had_jobs
}

fn seen(alliance: &Alliance, user: &str, id: &str) -> (SignatureKind, String) {
    let case = alliance.seen_by(user, id);
    let it = alliance.user(user).0.signature(&case, case.state.signed().unwrap()).unwrap().unwrap();
    (it.kind, it.fault.unwrap_or_default())
}

#[test]
fn a_report_goes_out_during_an_outage_and_its_signature_follows_and_lasts() {
    let mut alliance = Alliance::new();
    alliance.activate_protocol_3();
    let authority = approved_authority(&alliance);
    let backup = alliance[CLINIC].host.disk.image();
    let id = reported(&alliance);
    let waits = |alliance: &Alliance| alliance.at(CLINIC).awaits_signature(&alliance.seen_by("doctor", &id), 1);
    assert!(waits(&alliance));
    alliance.act("chest", &id, Step::Critical { code: String::new(), text: "主动脉夹层".into() }).unwrap();
    assert!(!waits(&alliance), "an urgent report is filed at once");

    alliance.world.restart(C);
    connect(&alliance, &authority);
    for (mode, kind) in [(Mode::Down, Pending), (Mode::WithoutStamps, Certificate), (Mode::Working, Timestamped)] {
        assert!(work(&alliance, &authority, mode));
        assert_eq!(seen(&alliance, "doctor", &id), (kind, String::new()));
    }
    assert!(!work(&alliance, &authority, Mode::Working));

    alliance.world.restart_with(CLINIC, |host| {
        host.disk = tessera_storage::memory::MemoryEngine::restore(&backup).auto_flush(true)
    });
    alliance[CLINIC].restrictions().open(None, true).unwrap();
    alliance.reconcile();
    alliance.settle();
    alliance.enact(PolicyDocument::SignatureTrust, Trust::DEFAULT);
    alliance.commit_times(2);
    assert_eq!(seen(&alliance, "doctor", &id).0, Timestamped);
}

#[test]
fn the_receiver_refuses_a_changed_character_a_foreign_root_and_a_colleagues_certificate() {
    let alliance = Alliance::new();
    alliance.activate_protocol_3();
    let id = reported(&alliance);
    let (own, names) = (approved_authority(&alliance), experts(&alliance));
    assert_eq!(seen(&alliance, "doctor", &id).0, Account);
    let again = |user: &str| {
        let (service, caller) = alliance.user(user);
        error_code(ready(service.sign_again(&caller, &id, 1)).map(drop))
    };
    let refused = Some("consultation.not_allowed");
    assert_eq!([again("doctor"), again("chest"), again("chest")], [refused, None, refused]);
    work(&alliance, &own, Mode::Declining);
    assert_eq!(seen(&alliance, "chest", &id), (Pending, "declined".to_owned()));
    assert_eq!(alliance.at(C).overdue_signatures(&alliance[C].caller()).unwrap(), 1);

    let SignRequest { signer, content, .. } = lock(&own.asked).take().unwrap();
    let labels = Vec::from_iter(content.lines().filter_map(|it| it.split('：').next())).join(" ");
    let frozen = "格式 会诊标识 报告版本 申请医院 患者姓名 性别 出生日期 患者编号 编号机构 检查标识 影像摘要 报告医师 审核医师 \
                  更正说明 影像所见 诊断意见 建议";
    assert_eq!(labels, frozen);
    let (foreign, changed) = (Authority::new(&names[..1]), content.replacen('右', "左", 1));
    for (authority, name, signed, claimed, fault) in [
        (&own, &names[0], &changed, &content, "mismatch"),
        (&foreign, &names[0], &content, &content, "foreign-root"),
        (&own, &names[0], &changed, &changed, "mismatch"),
        (&own, &names[1], &content, &content, "wrong-signer"),
    ] {
        let container = authority.run(&["sign", name.as_str()], signed.as_bytes());
        let signature = Signature { container, ..Signature::default() };
        assert!(alliance.at(C).signing.send_signature((id.parse().unwrap(), 1), &signer, claimed, signature).unwrap());
        alliance.settle();
        assert_eq!(seen(&alliance, "doctor", &id), (Refused, fault.to_owned()));
    }
    assert_eq!(again("chest"), None);
    work(&alliance, &own, Mode::Working);
    assert_eq!(seen(&alliance, "doctor", &id).0, Timestamped);

    let correction =
        Submission { reason: "补充".into(), is_confirmed: true, ..report("右肺上叶结节，建议随访。") };
    alliance.submit("chest", &id, correction).unwrap();
    assert_eq!(seen(&alliance, "doctor", &id).0, Pending, "each version has its own signature");
}

#[test]
fn a_refreshed_revocation_list_refuses_a_signature_that_encloses_none() {
    let alliance = Alliance::new();
    alliance.activate_protocol_3();
    let (authority, [expert, _]) = (approved_authority(&alliance), experts(&alliance));
    let earlier = authority.run(&["crl", &expert], b"");
    authority.run(&["revoke", &expert], b"");
    let id = reported(&alliance);
    work(&alliance, &authority, Mode::Working);
    // The time stamp shows that it was signed after the revocation.
    for (list, is_stamped) in [(earlier, true), (authority.run(&["crl", &expert], b""), false)] {
        let list = tessera_pki::RevocationList::parse(&list).unwrap();
        alliance[CLINIC].quality.standards.set_revocation_lists(vec![Arc::new(list)]);
        let expected = if is_stamped { (Timestamped, String::new()) } else { (Refused, "revoked".to_owned()) };
        assert_eq!(seen(&alliance, "doctor", &id), expected);
    }
}

#[test]
fn no_signature_enters_a_log_before_protocol_3() {
    let alliance = Alliance::new();
    let (authority, id) = (approved_authority(&alliance), reported(&alliance));
    let (service, caller) = alliance.user("chest");
    let again = || error_code(ready(service.sign_again(&caller, &id, 1)).map(drop));
    assert!(service.signing_awaits_protocol() && !alliance.at(CLINIC).signing_awaits_protocol());
    assert_eq!(again(), Some("consultation.not_allowed"));
    assert!(!work(&alliance, &authority, Mode::Working));
    assert_eq!(seen(&alliance, "doctor", &id).0, Account);

    alliance.activate_protocol_3();
    assert!(!service.signing_awaits_protocol());
    assert_eq!(again(), None);
    work(&alliance, &authority, Mode::Working);
    assert_eq!(seen(&alliance, "doctor", &id).0, Timestamped);
}

#[test]
fn a_mistake_in_the_list_of_certificates_is_named_with_its_line() {
    let signer =
        |expert: &str, bytes: usize| format!("[[signer]]\nexpert = '{expert}'\nsha256 = '{}'\n", "AB:".repeat(bytes));
    for (text, line) in [
        (signer("li@county", 32), None),
        (signer("li", 32), Some(2)),
        (signer("li@county", 20), Some(3)),
        ([signer("li@county", 32), signer("wang@county", 32)].concat(), Some(6)),
        ("[[root]]\ncertificate = 'x'".to_owned(), Some(2)),
    ] {
        assert_eq!(Trust::parse(&text).err().map(|it| it.line), line, "{text}");
    }
}

#[test]
fn the_requester_learns_that_the_signers_node_refused_a_certificate() {
    let alliance = Alliance::new();
    alliance.activate_protocol_3();
    let (authority, id) = (approved_authority(&alliance), reported(&alliance));
    alliance.enact(PolicyDocument::SignatureTrust, Trust::DEFAULT);
    alliance.commit_times(2);
    work(&alliance, &authority, Mode::Working);
    for user in ["chest", "doctor"] {
        assert_eq!(seen(&alliance, user, &id), (Refused, "foreign-root".to_owned()));
    }
    let (service, caller) = alliance.user("chest");
    let listed = service.pressing(&caller, List::Worklist);
    assert!(service.row_alerts(&caller, &listed[0]).contains(&Alert::SignatureMissing));
}

#[test]
fn a_restored_signer_resumes_a_pending_signature() {
    let mut alliance = Alliance::new();
    alliance.activate_protocol_3();
    let (authority, id) = (approved_authority(&alliance), reported(&alliance));
    work(&alliance, &authority, Mode::Working);
    let backup = alliance.world.backup_of(C);
    let correction =
        Submission { reason: "补充".into(), is_confirmed: true, ..report("右肺上叶结节，建议随访。") };
    alliance.submit("chest", &id, correction).unwrap();
    alliance.world.restore_from(C, &backup);
    connect(&alliance, &authority);
    alliance.reconcile();
    alliance.settle();
    assert_eq!(seen(&alliance, "doctor", &id).0, Pending);
    assert!(work(&alliance, &authority, Mode::Working));
    assert_eq!(seen(&alliance, "doctor", &id).0, Timestamped);
}

#[test]
fn a_draft_list_may_be_pasted_from_tools_but_must_be_usable() {
    let authority = Authority::new(&["li@county".to_owned()]);
    let list = std::fs::read_to_string(authority.folder.path().join("trust.toml")).unwrap();
    let signer = |site: &str, label: &str| {
        format!("\n[[signer]]\nexpert = 'wang@{site}'\nsha256 = '{label}{}'\n", "AB".repeat(32))
    };
    for (text, is_valid) in [
        ([list.clone(), signer("county", "\u{200e}")].concat(), true),
        ([list.clone(), signer("county", "sha256 Fingerprint=")].concat(), true),
        (list.replace("-----BEGIN", "Bag Attributes\n-----BEGIN"), true),
        (list.replace("-----BEGIN", "-----END PRIVATE KEY-----\n-----BEGIN"), false),
        ([list.clone(), signer("conuty", "")].concat(), false),
        (signer("county", ""), false),
        ("\n".to_owned(), false),
    ] {
        assert_eq!(Trust::check_draft(&text, &["county".parse().unwrap()]).is_ok(), is_valid, "{text}");
    }
    let described = Trust::parse(&list).unwrap().describe_roots();
    assert_eq!(described.matches("SHA-256=").count(), list.matches("[[root]]").count());
}
