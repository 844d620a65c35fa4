//! Rules, encounter access and catalogues that name the directory's groups, as hospitals join and leave them.

use tessera_clinical::catalogue::Catalogue;

use super::harness::{A, B, C, CLINIC, EXAMINED, World, ok, patient};
use crate::features::disclosure::Claim;
use crate::features::policy::PolicyDocument::{self, AccessSettings, Directory, Hosting, ProvincialRules, SiteRules};

const OPEN: &str = "allowed: encounter";
const FORBIDDEN: &str = "refused: rule-forbids";
const ENCOUNTERS: &str = "encounter_groups = ['alliance:甲', 'alliance:乙']";
const CATALOGUE: &str = "code,name,modality,validity_days,scope\nCT-CHEST,胸部CT平扫,CT,30,Alliance：甲、alliance:乙\n";
pub(super) const WITHIN: &str = r#"@id("allow-the-rest") permit (principal, action, resource);
@id("within-group-1") forbid (principal, action in Action::"disclose", resource)
when { resource in Group::"alliance:甲" }
unless { principal in [Group::"alliance:甲", Group::"holder-alliances"] || context has break_glass };"#;

/// The alliances of hospitals A, B and C, and of the clinic.
fn directory(alliances: [&str; 4]) -> String {
    let rows = ["hospital-a", "hospital-b", "hospital-c", "clinic"].into_iter().zip(alliances);
    let rows = Vec::from_iter(rows.map(|(site, alliances)| format!("{site},{site},甲市,甲县,{alliances}")));
    format!("site,name,city,county,alliances\n{}", rows.join("\n"))
}

impl World {
    /// Protocol 2 must be active.
    pub(super) fn begin_groups(&self, alliances: [&str; 4]) {
        self.activate_protocol(3);
        self.activate_protocol(4);
        self.regroup(alliances);
    }

    pub(super) fn regroup(&self, alliances: [&str; 4]) {
        self.enact(Directory, &directory(alliances));
    }

    pub(super) fn group_codes(&self, at: usize) -> Vec<&'static str> {
        self[at].group_findings().unwrap().iter().map(|it| it.code).collect()
    }
}

/// What speaks against hospital A's study in an order check.
fn obstacles(world: &World, at: usize) -> String {
    let check =
        ok(world[at].recognition.checks.check(&world[at].caller(), &patient(1).reveal_command_form(), "CT-CHEST"));
    let found = check.candidates.iter().find(|it| it.study.uid.as_str() == EXAMINED).expect("the index is shared");
    Vec::from_iter(found.obstacles.iter().map(|it| it.name())).join(" ")
}

#[test]
fn a_group_needs_protocol_4_and_a_row_in_the_directory() {
    let world = World::with_study();
    let documents = [
        (ProvincialRules, WITHIN),
        (SiteRules, WITHIN),
        (AccessSettings, ENCOUNTERS),
        (PolicyDocument::Catalogue, CATALOGUE),
        (Hosting, "prefer_groups = ['city:甲市', 'county:甲市/甲县', 'alliance:甲']"),
    ];
    let refuses = |document: PolicyDocument, text: &str, cause: &str| {
        let refusal = world.propose(B, document, text).unwrap_err().to_string();
        assert!(refusal.contains(cause), "{document:?}: {refusal}");
    };
    documents.iter().for_each(|(document, text)| refuses(*document, text, "needs protocol 4"));
    world.begin_groups(["乙", "", "", ""]);
    documents.iter().for_each(|(document, text)| refuses(*document, text, "no group alliance:甲"));
    refuses(AccessSettings, &format!("encounter_access = true\n{ENCOUNTERS}"), "applies to every hospital");
    refuses(PolicyDocument::Catalogue, &CATALOGUE.replace("alliance:乙", "全国"), "not both");
    world.regroup(["甲", "", "", ""]);
    world.enact(ProvincialRules, WITHIN);
    refuses(Directory, &directory(["乙", "", "", ""]), "still name these groups");
}

#[test]
fn an_alliance_keeps_its_images_as_hospitals_join_and_leave_and_when_it_vanishes() {
    let world = World::with_assessed_study();
    world.begin_groups(["甲", "", "", ""]);
    world.enact(AccessSettings, "encounter_access = true");
    world.propose(A, SiteRules, WITHIN).unwrap();
    for (alliances, ruling, obstacle, findings) in [
        (["甲", "甲", "", ""], OPEN, "", ""),
        (["甲", "乙", "", ""], FORBIDDEN, "not-shared", ""),
        (["甲;乙", "乙", "", ""], OPEN, "", ""),
        (["", "", "甲", ""], OPEN, "", ""),
        (["", "", "", ""], FORBIDDEN, "not-shared", "groups.missing"),
    ] {
        world.regroup(alliances);
        let found = [world.ruling(Claim::Encounter), obstacles(&world, B), world.group_codes(A).join(" ")];
        assert_eq!(found, [ruling, obstacle, findings], "{alliances:?}");
    }
}

#[test]
fn two_spellings_of_a_group_are_refused_and_stored_ones_are_one_group() {
    let world = World::with_assessed_study();
    world.begin_groups(["", "", "甲(a)", ""]);
    let alliances =
        ["甲（a）", "甲 (a)", "甲\u{200b}(a)", "甲\u{ad}(a)", "甲(A)"].map(|it| directory([it, "", "甲(a)", ""]));
    let areas = ["甲市", "甲县"].map(|it| directory([""; 4]).replacen(it, &format!("{it}\u{fe0f}"), 1));
    for text in alliances.iter().chain(&areas) {
        let refusal = world.propose(B, Directory, text).unwrap_err().to_string();
        assert!(refusal.contains("write them alike"), "{text}: {refusal}");
    }
    world.enact(AccessSettings, "encounter_access = true");
    world.enact(ProvincialRules, &WITHIN.replace('甲', "甲(a)"));
    let (documents, subject) = (&world[B].base.documents, Directory.subject(&world[B].site_id()));
    let newest = documents.newest(&subject).unwrap();
    world.while_committing(documents.propose(subject, newest, &alliances[0], "")).unwrap();
    let open = documents.proposals().unwrap().pop().unwrap();
    world.while_committing(world[C].base.documents.approve(&open)).unwrap();
    assert_eq!(world.ruling(Claim::Encounter), FORBIDDEN);
    assert_eq!([B, C].map(|at| obstacles(&world, at)), ["not-shared", ""]);
    world.regroup(["甲(a)", "甲(a)", "甲(a)", ""]);
    assert_eq!(world.ruling(Claim::Encounter), "allowed: agreed", "the province's permit is listed first");
}

#[test]
fn encounters_and_items_count_only_within_one_of_their_groups() {
    let world = World::with_assessed_study();
    world.begin_groups(["甲;乙", "甲", "乙", ""]);
    world.enact(AccessSettings, ENCOUNTERS);
    world.enact(PolicyDocument::Catalogue, &Catalogue::parse(CATALOGUE).unwrap().to_text());
    assert_eq!(world.ruling(Claim::Encounter), OPEN);
    assert_eq!([B, C, CLINIC].map(|at| obstacles(&world, at)), ["", "", "outside-scope"]);
    for alliances in [["甲", "乙", "", ""], ["丙", "丙", "", ""]] {
        world.regroup(alliances);
        assert_eq!([world.ruling(Claim::Encounter), obstacles(&world, B)], ["refused: no-basis", "outside-scope"]);
    }
    assert_eq!(world.group_codes(B), ["groups.missing"]);
}

#[test]
fn an_approver_is_told_who_leaves_and_joins() {
    let world = World::with_study();
    world.begin_groups(["甲", "乙", "", ""]);
    let change = world.propose(B, Directory, &directory(["甲", "甲", "", ""])).unwrap();
    let lines = change.briefing(&world[B].base.ledger).unwrap();
    for part in ["stops: 乙", "hospital-b leaves 乙", "hospital-b joins 甲"] {
        assert!(lines.iter().any(|it| it.as_str().contains(part)), "{part}: {lines:?}");
    }
}
