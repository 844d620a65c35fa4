//! Readers get priors without asking. The clinic requests, hospital B reads, and hospital A is the third hospital.

use std::collections::BTreeMap;

use tessera_consensus::wire::encode;
use tessera_policy::{SensitiveMark, VisibilityClass};

use super::*;
use crate::features::consultation::List;
use crate::features::consultation::priors::{CaseHistory, PriorEvent};
use crate::features::consultation::wire::{Event, Source};
use crate::features::policy::PolicyDocument::{AccessSettings, Hosting, SiteRules};
use crate::features::sensitivity::Class;
use crate::tests::harness::{error_code, patient};

const OWN: &str = "1.3.1";
const THIRD: &str = "1.3.2";
const ON: &str = "assignment_priors = true";

fn dated(study: &str, date: &str, description: &str) -> Description {
    let modality = if description.contains("DR") { "DX" } else { "CT" }.into();
    Description { study_date: date.into(), modality, ..scan(study, 1, description) }
}

fn marked() -> Class {
    Class { marks: [SensitiveMark::Hiv].into(), ..Class::default() }
}

impl Alliance {
    fn with_history(protocol: u8) -> Self {
        let this = Self::new();
        (3..=protocol).for_each(|version| this.activate_protocol(version));
        this[CLINIC].store_quiet(dated(OWN, "20251128", "胸部CT平扫"));
        this[A].store_quiet(dated(THIRD, "20240528", "胸部CT平扫"));
        [CLINIC, A].into_iter().for_each(|node| this.publish(node));
        this
    }

    fn find_priors(&self) {
        self.settle();
        ok(self[CLINIC].priors.round());
        self.settle();
    }

    fn reading(&self) -> String {
        let id = self.accepted_by(
            "resident",
            NewCase { agreement: Some(Agreement::SignedForm), ..new_case(CHEST, Service::Hosted) },
        );
        self.find_priors();
        id
    }

    fn priors_of(&self, id: &str) -> Vec<String> {
        let case = self.seen_by("resident", id);
        case.state.studies[1..]
            .iter()
            .filter(|it| it.source != Source::Withdrawn)
            .map(|it| it.uid.to_string())
            .collect()
    }

    fn set_class(&self, at: usize, study: &str, class: Class) {
        ok(self[at].access.sensitivity.set_override(&self[at].caller(), study, Some(class), "the patient asked"));
    }

    fn shows_third(&self, user: &str, id: &str) -> bool {
        let ((service, caller), case) = (self.user(user), self.seen_by("doctor", id));
        service.is_here(&caller, case.state.studies.iter().find(|it| it.uid.as_str() == THIRD).unwrap()).unwrap()
    }

    fn forbid_at(&self, at: usize, condition: &str) {
        let rules = format!(
            "@id(\"rest\") permit (principal, action, resource);\n\
             @id(\"no\") forbid (principal, action == Action::\"fetch\", resource) when {{ {condition} }};"
        );
        self.propose(at, SiteRules, &rules).unwrap();
    }

    fn opt_out_from(&self, site: usize) {
        let (consents, typed) = (&self[A].consent.consents, patient(1).reveal_command_form());
        self.while_committing(consents.opt_out(&self[A].caller(), &typed, Some(self[site].site_id()))).unwrap();
    }
}

#[test]
fn the_three_most_relevant_ordinary_studies_join_under_any_protocol() {
    for protocol in [2, 4] {
        let alliance = Alliance::with_history(protocol);
        let others = [
            (CLINIC, "1.4.1", "20260501", "胸部正位DR", Class::default()),
            (CLINIC, "1.4.2", "20200101", "胸部正位DR", Class::default()),
            (CLINIC, "1.4.3", "20260520", "头颅CT平扫", Class::default()),
            (CLINIC, "1.4.4", "20260529", "胸部CT平扫", Class::default()),
            (CLINIC, "1.4.5", "20260520", "胸部CT平扫", marked()),
            (
                CLINIC,
                "1.4.6",
                "20260520",
                "胸部CT平扫",
                Class { visibility: VisibilityClass::Hidden, ..Class::default() },
            ),
            (A, "1.4.7", "20260520", "胸部CT平扫", marked()),
        ];
        for (node, uid, date, description, class) in others {
            alliance[node].store_quiet(dated(uid, date, description));
            alliance.set_class(node, uid, class);
            alliance.publish(node);
        }
        alliance[CLINIC]
            .store_quiet(Description { patient_id: "2".into(), ..dated("1.4.8", "20260520", "胸部CT平扫") });
        let id = alliance.reading();
        assert_eq!(alliance.priors_of(&id), [OWN, THIRD, "1.4.1"]);
        assert_eq!(
            [OWN, THIRD].map(|uid| error_code(alliance.fetch("resident", &id, uid))),
            [None, Some("disclosure.refused")]
        );
        let case = alliance.seen_by("resident", &id);
        let (compared, _) = alliance[B].priors.comparison(&alliance.user("resident").1, &case).unwrap();
        assert_eq!(compared.unwrap().uid.as_str(), OWN);
        assert_eq!(case.entries().any(|it| matches!(it.event, Event::Priors(_))), protocol == 4);
    }
}

#[test]
fn a_study_that_failed_quality_control_joins_last_and_is_not_compared() {
    let alliance = Alliance::with_history(4);
    let fail = |study: &str| {
        let review = &alliance[CLINIC].quality.review;
        ok(review.grade(&alliance[CLINIC].caller(), study, tessera_clinical::Grade::D, "motion"));
        alliance.publish(CLINIC);
    };
    for (uid, date) in [("1.4.1", "20260501"), ("1.4.2", "20260401")] {
        alliance[CLINIC].store_quiet(dated(uid, date, "胸部CT平扫"));
    }
    alliance.publish(CLINIC);
    fail("1.4.1");
    let id = alliance.reading();
    assert_eq!(alliance.priors_of(&id), ["1.4.2", OWN, THIRD]);
    fail("1.4.2");
    let case = alliance.seen_by("doctor", &id);
    let (compared, _) = alliance[CLINIC].priors.comparison(&alliance.user("doctor").1, &case).unwrap();
    assert_eq!(compared.unwrap().uid.as_str(), OWN);
}

#[test]
fn a_restart_or_a_choice_by_hand_adds_nothing_twice() {
    let mut alliance = Alliance::with_history(4);
    let id = alliance.reading();
    let entries = alliance.seen_by("doctor", &id).entries().count();
    ok(alliance[CLINIC].base.store.sync());
    alliance.world.restart(CLINIC);
    alliance.commit();
    alliance.find_priors();
    assert_eq!(alliance.seen_by("doctor", &id).entries().count(), entries);
    let material = NewMaterial { priors: vec![OWN.into()], ..NewMaterial::default() };
    ok(alliance.at(CLINIC).supplement(&alliance.user("doctor").1, &id, material));
    alliance.settle();
    assert_eq!(alliance.priors_of(&id), [OWN, THIRD]);
}

#[test]
fn an_automatic_prior_that_becomes_restricted_leaves_and_the_reader_stays() {
    let restrictions: [fn(&Alliance); 2] = [
        |it| it.set_class(CLINIC, "1.4.1", marked()),
        |it| it.forbid_at(CLINIC, "resource.modalities.contains(\"DX\")"),
    ];
    for restrict in restrictions {
        let alliance = Alliance::with_history(4);
        alliance[CLINIC].store_quiet(dated("1.4.1", "20260501", "胸部正位DR"));
        let id = alliance.reading();
        assert_eq!(alliance.priors_of(&id).len(), 3);
        restrict(&alliance);
        assert_eq!(error_code(alliance.fetch("resident", &id, "1.4.1")), Some("disclosure.refused"));
        alliance.find_priors();
        assert_eq!(alliance.priors_of(&id), [OWN, THIRD]);
        assert_eq!(alliance.assignments(&id), ["resident reading"]);
    }
}

#[test]
fn a_prior_whose_images_name_another_person_is_flagged_and_not_compared() {
    for (sex, differs) in [("M", false), ("F", true)] {
        let alliance = Alliance::new();
        (3..=4).for_each(|version| alliance.activate_protocol(version));
        alliance.enact(AccessSettings, ON);
        alliance[A].store_quiet(Description { sex: sex.into(), ..dated(THIRD, "20240528", "胸部CT平扫") });
        alliance.publish(A);
        let (id, priors, reader) = (alliance.reading(), &alliance[B].priors, alliance.user("resident").1);
        alliance.fetch("resident", &id, THIRD).unwrap();
        let case = alliance.seen_by("resident", &id);
        assert_eq!(priors.names_other_person(&reader, &case, &case.state.studies[1]).unwrap(), differs);
        assert_eq!(priors.comparison(&reader, &case).unwrap().0.is_none(), differs);
    }
}

#[test]
fn a_third_hospitals_prior_stays_open_and_is_fetched_again_once_it_has_grown() {
    let alliance = Alliance::with_history(4);
    alliance.enact(AccessSettings, ON);
    let (id, reader) = (alliance.reading(), alliance.user("resident").1);
    let lacks_additions = || alliance[B].disclosure.copies.lacks_additions(&reader, THIRD).unwrap();
    alliance.fetch("resident", &id, THIRD).unwrap();
    alliance[A]
        .store_quiet(Description {
            sop_instance: format!("{THIRD}.1.2"), ..dated(THIRD, "20240528", "胸部CT平扫")
        });
    alliance.publish(A);
    assert!(lacks_additions() && alliance.shows_third("resident", &id));
    alliance.fetch("resident", &id, THIRD).unwrap();
    assert!(!lacks_additions() && alliance.shows_third("resident", &id));
}

#[test]
fn the_setting_needs_protocol_4() {
    assert_eq!(error_code(Alliance::with_history(3).propose(B, AccessSettings, ON)), Some("document.invalid_text"));
}

#[test]
fn an_assignment_opens_a_third_hospitals_prior_to_its_reader_while_it_lasts() {
    let endings: [fn(&Alliance, &str); 3] = [
        |it, id| ["resident", "auditor"].iter().for_each(|user| it.read(user, id)),
        |it, _| it.enact(AccessSettings, "assignment_priors = false"),
        |it, _| it.opt_out_from(B),
    ];
    for end in endings {
        let alliance = Alliance::with_history(4);
        alliance.enact(AccessSettings, ON);
        let id = alliance.reading();
        alliance.fetch("resident", &id, THIRD).unwrap();
        assert_eq!(["resident", "auditor"].map(|user| alliance.shows_third(user, &id)), [true, false]);
        end(&alliance, &id);
        assert!(!alliance.shows_third("resident", &id) && alliance.fetch("resident", &id, THIRD).is_err());
    }
}

#[test]
fn an_assignment_opens_nothing_that_the_patient_or_the_holder_restricts() {
    let restrictions: [fn(&Alliance); 5] = [
        |it| it.opt_out_from(B),
        |it| it.opt_out_from(CLINIC),
        |it| it.set_class(A, THIRD, marked()),
        |it| it.forbid_at(A, "context has ground && context.ground.duty == Duty::\"encounter\""),
        |it| it.forbid_at(A, "context.purpose == Purpose::\"consultation\""),
    ];
    for (number, restrict) in restrictions.into_iter().enumerate() {
        let alliance = Alliance::with_history(4);
        alliance.enact(AccessSettings, ON);
        let id = alliance.reading();
        restrict(&alliance);
        assert_eq!(error_code(alliance.fetch("resident", &id, THIRD)), Some("disclosure.refused"), "{number}");
    }
}

#[test]
fn a_reader_lists_the_history_and_gets_only_the_patients_ordinary_studies_on_request() {
    let alliance = Alliance::with_history(4);
    alliance.set_class(CLINIC, OWN, marked());
    alliance[CLINIC].store_quiet(Description { patient_id: "2".into(), ..scan("1.4.8", 1, "") });
    let (id, priors, reader) = (alliance.reading(), &alliance[B].priors, alliance.user("resident").1);
    let CaseHistory::Listed(history) = ok(priors.history(&reader, &id)) else { panic!("no history") };
    let uid_of =
        |record| history.studies.iter().find(|it| it.record == record)?.study.as_ref().map(|it| it.study_uid.as_str());
    let newer = history.newer_studies(&alliance[B].quality.standards.catalogue().unwrap().value);
    let newer = BTreeMap::from_iter(
        history.studies.iter().zip(newer).map(|(it, newer)| (uid_of(it.record).unwrap(), newer.and_then(uid_of))),
    );
    assert_eq!([THIRD, OWN, CHEST, HEAD].map(|uid| newer[uid]), [Some(CHEST), Some(CHEST), None, None]);

    [HEAD, OWN, "1.4.8"].into_iter().for_each(|uid| _ = ok(priors.ask(&reader, &id, uid)));
    alliance.find_priors();
    assert_eq!(alliance.priors_of(&id), [THIRD, HEAD]);
    let case = alliance.seen_by("resident", &id);
    assert_eq!(Vec::from_iter(case.state.priors.refused.iter().map(|it| it.as_str())), [OWN, "1.4.8"]);
    assert_eq!((case.state.priors.wanted.len(), priors.relevant(&case).unwrap().len()), (0, 1));
    alliance.act("doctor", &id, Step::Cancel { reason: "转院".into() }).unwrap();
    assert_eq!(error_code(ready(priors.history(&reader, &id))), Some("consultation.not_allowed"));
}

#[test]
fn a_reader_learns_no_identifier_of_a_patient_without_a_history() {
    let alliance = Alliance::with_history(4);
    alliance[CLINIC].store_quiet(Description { patient_id: "2".into(), ..scan("1.4.8", 1, "胸部CT平扫") });
    let id = alliance.accepted_by("resident", new_case("1.4.8", Service::Hosted));
    let history = || ok(alliance[B].priors.history(&alliance.user("resident").1, &id));
    assert!(matches!(history(), CaseHistory::Unknown));
    alliance.find_priors();
    assert!(matches!(history(), CaseHistory::Empty));
}

#[test]
fn during_a_backlog_an_empty_history_is_unknown_and_names_no_identifier() {
    use crate::catalogue::backlog::{Coverage, Listed};

    let alliance = Alliance::with_history(4);
    let site = alliance[A].caller().site.as_str().to_owned();
    alliance[A].base.catalogue.set_listed(&Listed { device: "PACS".into(), site, coverage: Coverage::Dated }).unwrap();
    alliance.publish(A);
    alliance[CLINIC].store_quiet(Description { patient_id: "2".into(), ..scan("1.4.8", 1, "胸部CT平扫") });
    let id = alliance.accepted_by("resident", new_case("1.4.8", Service::Hosted));
    alliance.find_priors();
    assert!(alliance.seen_by("resident", &id).state.priors.identifier().is_none());
    assert!(matches!(ok(alliance[B].priors.history(&alliance.user("resident").1, &id)), CaseHistory::Unknown));
}

#[test]
fn a_prior_from_a_backlog_joins_an_open_case() {
    use futures::FutureExt;

    use crate::catalogue::backlog::{Coverage, Listed};

    let alliance = Alliance::with_history(4);
    let site = alliance[A].site_id().to_string();
    alliance[A].base.catalogue.set_listed(&Listed { device: "PACS".into(), site, coverage: Coverage::Dated }).unwrap();
    alliance.publish(A);
    let id = alliance.reading();
    assert_eq!(alliance.priors_of(&id), [OWN, THIRD]);
    alliance[A].store_quiet(dated("1.4.7", "20230101", "胸部CT平扫"));
    let mut worker = Box::pin(alliance[CLINIC].priors.clone().run());
    for _ in 0..6 {
        assert!(worker.as_mut().now_or_never().is_none());
        alliance.publish(A);
    }
    alliance.settle();
    assert_eq!(alliance.priors_of(&id), [OWN, THIRD, "1.4.7"]);
}

#[test]
fn a_wrong_crosswalk_row_takes_its_priors_and_its_history_with_it() {
    let alliance = Alliance::with_history(4);
    let rows = ["TRIAL,1,resident,000000198001010013", "TRIAL,7,resident,000000198001010013"];
    alliance[A].store_quiet(Description { patient_id: "7".into(), ..dated("1.4.7", "20260101", "胸部CT平扫") });
    for (node, row) in [CLINIC, A].into_iter().zip(rows) {
        alliance[node].load_rows(&[row]);
        alliance.publish(node);
    }
    let id = alliance.reading();
    let identifier = || alliance.seen_by("resident", &id).state.priors.identifier().map(str::to_owned);
    assert_eq!(alliance.priors_of(&id), ["1.4.7", OWN, THIRD]);
    assert_eq!(identifier().as_deref(), Some("resident:000000198001010013"));
    alliance[CLINIC].remove_rows(&rows[..1]);
    alliance.publish(CLINIC);
    alliance.find_priors();
    assert_eq!(alliance.priors_of(&id), [OWN, THIRD]);
    assert_eq!(identifier(), Some(patient(1).reveal_command_form()));
}

#[test]
fn a_new_study_that_is_another_cases_prior_still_gets_its_hosted_reading() {
    let alliance = Alliance::new();
    alliance
        .propose(CLINIC, Hosting, "[[hosting]]\nprovider = 'hospital-b'\nmode = 'whole'\nresponsible = 'doctor'")
        .unwrap();
    alliance[CLINIC].store_at("clinic", dated(OWN, "20260527", "胸部CT平扫"), alliance.now().0);
    let id = alliance.reading();
    assert_eq!(alliance.seen_by("doctor", &id).state.studies[1].uid.as_str(), OWN);
    alliance.pass(1);
    assert_eq!(alliance.at(CLINIC).pressing(&alliance.user("doctor").1, List::Requested).len(), 2);
}

#[test]
fn the_events_keep_their_bytes() {
    let table: [(PriorEvent, &[u8]); 4] = [
        (PriorEvent::Searched(Some("a:1".into())), b"\x16\x00\x01\x03a:1"),
        (PriorEvent::Retracted, b"\x16\x01"),
        (PriorEvent::Wanted("1.2".parse().unwrap()), b"\x16\x02\x031.2"),
        (PriorEvent::Refused("1.2".parse().unwrap()), b"\x16\x03\x031.2"),
    ];
    for (event, bytes) in table {
        assert_eq!(encode(&Event::Priors(event)), bytes);
    }
}
