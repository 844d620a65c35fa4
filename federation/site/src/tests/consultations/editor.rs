//! Stale drafts, returns, own studies, trainees and templates.

use tessera_storage::engine::Batch;

use super::*;
use crate::features::consultation::{Draft, Phase, Template};
use crate::store::Prefix;
use crate::tests::harness::error_code;

const STALE: Option<&str> = Some("consultation.draft_changed");
const INVALID: Option<&str> = Some("consultation.invalid");
const STAFF: &str = "trainee,T,trainee,township,1A,permanent,,chest,2
head,H,associate-chief,township,1A,permanent,permanent,chest,2";

fn save(alliance: &Alliance, user: &str, id: &str, impression: &str, revision: u32) -> Result<u32> {
    let (service, caller) = alliance.user(user);
    ready(service.save_draft(&caller, id, Draft { text: report(impression).text, revision })).map(|it| it.revision)
}

fn send_back(alliance: &Alliance, user: &str, id: &str, comment: &str) -> Option<&'static str> {
    error_code(alliance.act(user, id, Step::Return { comment: comment.into() }))
}

fn read_own(alliance: &Alliance, user: &str, study: &str) -> Result<String> {
    let (service, caller) = alliance.user(user);
    ready(service.read_own(&caller, study)).map(|it| it.id().to_string())
}

#[test]
fn a_stale_window_neither_saves_nor_signs_over_a_newer_draft() {
    let mut alliance = Alliance::new();
    let id = alliance.request(new_case(CHEST, Service::Difficult)).unwrap();
    assert_eq!([("a", 0), ("b", 1)].map(|(text, from)| save(&alliance, "chest", &id, text, from).unwrap()), [1, 2]);
    let case = alliance.seen_by("chest", &id);
    alliance.world.restart(C);
    alliance.pass(1);
    assert_eq!(save(&alliance, "chest", &id, "b", 0).unwrap(), 2, "a retry");

    alliance.fetch("chest", &id, CHEST).unwrap();
    let (service, caller) = alliance.user("chest");
    for (revision, expected) in [(0, STALE), (1, STALE), (2, None)] {
        let submission = Submission { is_confirmed: true, ..report("a") };
        assert_eq!(error_code(ready(service.submit_from(&caller, &id, submission, Some(revision)))), expected);
    }
    assert_eq!(error_code(save(&alliance, "chest", &id, "c", 2)), STALE, "it would begin a correction");
    assert_eq!(save(&alliance, "chest", &id, "d", 0).unwrap(), 3);
    assert_eq!(error_code(save(&alliance, "chest", &id, "c", 1)), STALE);
    let revisions = || alliance[C].base.store.all::<u32>(Prefix::DraftChanges, 9).unwrap();
    assert_eq!(revisions(), [3]);
    assert!(service.book.delete(&case.id(), u64::MAX, Batch::new()).unwrap());
    assert!(revisions().is_empty());
}

#[test]
fn a_returned_report_goes_to_its_author_and_back_to_the_same_auditor() {
    let mut alliance = Alliance::new();
    let id = alliance.request(new_case(CHEST, Service::Hosted)).unwrap();
    assert_eq!(send_back(&alliance, "resident", &id, "请测量"), Some("consultation.not_allowed"));
    alliance.read("resident", &id);
    assert_eq!(send_back(&alliance, "auditor", &id, " "), Some("consultation.incomplete"));
    save(&alliance, "auditor", &id, "实性结节。", 0).unwrap();
    assert_eq!(send_back(&alliance, "auditor", &id, "请测量\r\n建议改为：随访"), None);
    alliance.world.restart(CLINIC);
    alliance.commit_times(2);
    assert_eq!(alliance.assignments(&id), ["resident done", "auditor returned", "resident offered"]);
    let seen = alliance.seen_by("resident", &id);
    let comment = seen.entries().find_map(|it| seen.state.return_comment(&it.event));
    assert_eq!(comment, Some("请测量\n建议改为：随访\r\n诊断意见改为：实性结节。"));
    let edits = seen.entries().find_map(|it| seen.state.return_edits(&it.event));
    assert_eq!(edits, Some([None, Some("实性结节。".to_owned()), None]), "a comment is never taken for an edit");

    alliance.read("resident", &id);
    let (service, caller) = alliance.user("auditor");
    assert!(service.draft(&caller, &alliance.seen_by("auditor", &id)).unwrap().is_none());
    assert_eq!(alliance.alerts("doctor", &id), [""; 0]);
    alliance.read("auditor", &id);
    assert_eq!(alliance.statuses("resident", &id), ["preliminary", "preliminary", "final"]);
    let figures = alliance.at(CLINIC).figures(&alliance[CLINIC].caller()).unwrap();
    let totals =
        figures.values().fold((0, 0, 0), |sum, it| (sum.0 + it.readings, sum.1 + it.fee_fen, sum.2 + it.declined));
    assert_eq!(totals, (2, 3_000, 0));
}

#[test]
fn an_own_study_is_drafted_by_a_trainee_and_stays_in_the_hospital() {
    let alliance = Alliance::new();
    alliance.enrol(CLINIC, STAFF);
    assert_eq!(error_code(read_own(&alliance, "doctor", CHEST)), Some("consultation.not_eligible"));
    assert_eq!(error_code(read_own(&alliance, "auditor", CHEST)), INVALID);
    let id = read_own(&alliance, "trainee", CHEST).unwrap();
    assert_eq!(read_own(&alliance, "head", CHEST).unwrap(), id);
    alliance.read("trainee", &id);
    assert_eq!(send_back(&alliance, "head", &id, "请测量"), None);
    ["trainee", "head"].iter().for_each(|user| alliance.read(user, &id));
    assert_eq!(alliance.statuses("trainee", &id), ["preliminary", "preliminary", "final"]);
    assert_eq!(alliance.at(CLINIC).writer.filings.all().unwrap().len(), 1);

    let id = read_own(&alliance, "head", HEAD).unwrap();
    alliance.act("head", &id, Step::Critical { code: String::new(), text: "脑疝".into() }).unwrap();
    let finding = alliance.seen_by("doctor", &id).state.critical[0].id;
    let acknowledge = |user| error_code(alliance.act(user, &id, Step::Acknowledge { finding, note: String::new() }));
    assert_eq!(["head", "doctor"].map(acknowledge), [INVALID, None]);
    alliance.act("head", &id, Step::Decline { reason: "手术中".into() }).unwrap();
    alliance.pass(300);
    assert_eq!(alliance.seen_by("doctor", &id).state.phase(), Phase::Unassigned);
    assert!(alliance.at(CLINIC).figures(&alliance[CLINIC].caller()).unwrap().is_empty());
}

#[test]
fn an_own_studys_audit_is_taken_from_the_pool_and_a_return_passes_it_by() {
    let alliance = Alliance::new();
    alliance.activate_protocol_3();
    alliance.enrol(CLINIC, STAFF);
    let id = read_own(&alliance, "trainee", CHEST).unwrap();
    alliance.read("trainee", &id);
    assert_eq!(read_own(&alliance, "trainee", CHEST).unwrap(), id);
    assert_eq!(alliance.assignments(&id), ["trainee done", "* offered"]);
    assert_eq!(read_own(&alliance, "head", CHEST).unwrap(), id);
    assert_eq!(send_back(&alliance, "head", &id, "请测量"), None);
    ["trainee", "head"].iter().for_each(|user| alliance.read(user, &id));
    assert_eq!(alliance.assignments(&id), ["trainee done", "* closed", "head returned", "trainee done", "head done"]);
}

#[test]
fn templates_belong_to_a_reader_or_a_hospital() {
    let mut alliance = Alliance::new();
    let template = |text: &str| Template {
        name: "结节".into(),
        modality: "CT".into(),
        specialty: String::new(),
        text: report(text).text,
    };
    let table = [
        ("resident", true, None, Some("a"), INVALID),
        ("resident", false, None, Some("a"), None),
        ("resident", false, None, Some("b"), INVALID),
        ("auditor", false, Some("a"), None, INVALID),
        ("auditor", true, None, Some("b"), None),
        ("auditor", true, Some("b"), Some("c"), None),
        ("auditor", true, Some("b"), Some("d"), INVALID),
        ("auditor", false, None, Some("e"), None),
        ("auditor", false, Some("e"), None, None),
    ];
    for (number, (user, is_shared, old, new, expected)) in table.into_iter().enumerate() {
        let (service, caller) = alliance.user(user);
        let outcome = ready(service.change_template(&caller, is_shared, old.map(template), new.map(template)));
        assert_eq!(error_code(outcome), expected, "row {number}");
    }
    alliance.world.restart(B);
    for (user, expected) in [("resident", "ac"), ("auditor", "c")] {
        let (service, caller) = alliance.user(user);
        let all = [false, true].map(|is_shared| service.templates(&caller, is_shared).unwrap()).concat();
        assert_eq!(String::from_iter(all.into_iter().map(|it| it.text.impression)), expected);
    }
}
