//! `tessera consult`: calls the running node and prints its answers.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use data_encoding::BASE64;
use tessera_api as api;
use tessera_api::consultation::{
    CaseAction, CaseList, CaseSummary, Consultation, ConsultationFigures, ConsultationStatistics, Exclusion,
    HostingEntry, NewAttachment, NewConsultation, NewMaterial, Participant, RosterImport, SiteRoster,
};
use tessera_api::quality::TABLE_BYTES_MAX;
use tessera_base::say::{say, tell};
use tessera_services::operations::settlement_table;
use tessera_site::features::consultation::ATTACHMENT_BYTES_MAX;
use tessera_site::message;
use tessera_site::text::Message;

use super::access::print_all;
use super::call;
use super::policy::print_outcome;
use super::recognition::{call_as, print_one, read_base64, show_as};
use crate::cli::{Acting, Consult, Material, OnCase, Requesting, TableFile};

pub async fn run(options: Consult) -> anyhow::Result<()> {
    match options {
        Consult::Request(options) => request(*options).await,
        Consult::List { acting, all, cursor } => {
            show_as(&acting, api::consultation::requested_cases(all, cursor), print_list).await
        }
        Consult::Show(OnCase { acting, case }) => {
            show_as(&acting, api::consultation::consultation(case), print_case).await
        }
        Consult::Supplement { on: OnCase { acting, case }, text, material } => {
            let (attachments, priors) = (attachments(&material)?, material.priors);
            let new = NewMaterial { case, text: text.unwrap_or_default(), priors, attachments };
            show_as(&acting, api::consultation::supplement_case(new), print_standing).await
        }
        Consult::ConfirmPatient(on) => act(on, CaseAction::ConfirmPatient).await,
        Consult::Note { on, text } => act(on, CaseAction::Note { text, key_image: None }).await,
        Consult::Cancel { on, reason } => act(on, CaseAction::Cancel { reason }).await,
        Consult::Reopen { on, reason } => act(on, CaseAction::Reopen { reason }).await,
        Consult::Acknowledge { on, finding, phoned, at, note } => {
            let note = note.unwrap_or_default();
            match phoned.zip(at) {
                Some((to, time)) => act(on, CaseAction::Phoned { finding, to, time, note }).await,
                None => act(on, CaseAction::Acknowledge { finding, note }).await,
            }
        }
        Consult::Report { on, format, number, to } => save_report(on, number, &format, &to).await,
        Consult::Evidence { on: OnCase { acting, case }, to } => export_evidence(&acting, case, &to).await,
        Consult::ReclaimEvidence { acting, from } => reclaim_evidence(&acting, from).await,
        Consult::Experts(listing) => {
            let rosters = call(&listing.dir, api::consultation::rosters()).await?;
            print_all(&listing, &rosters, "no hospital has a roster; see `tessera consult roster`", print_roster)
        }
        Consult::Roster { draft, table: TableFile { file, sheet }, site } => {
            let import = RosterImport {
                file: read_base64(&file, TABLE_BYTES_MAX)?,
                sheet,
                site,
                note: draft.note,
                dry_run: draft.dry_run,
            };
            print_outcome(&call(&draft.dir, api::consultation::import_roster(import)).await?)
        }
        Consult::Hosting { acting, provider, mode, modalities, responsible, end, site } => {
            let new = provider.zip(mode).zip(responsible);
            let new =
                new.map(|((provider, mode), responsible)| HostingEntry { provider, mode, modalities, responsible });
            hosting(&acting, site, new, end).await
        }
        Consult::Statistics(listing) => print_one(
            &listing,
            &call(&listing.dir, api::consultation::consultation_statistics()).await?,
            print_statistics,
        ),
        Consult::Settlement { dir, month } => {
            let statistics = call(&dir, api::consultation::consultation_statistics()).await?;
            let (head, rows) = settlement_table(&statistics, month.as_deref())?;
            Ok(std::io::stdout().write_all(&tessera_gateways::api::csv::encode(&head, rows.iter())?)?)
        }
    }
}

fn attachments(material: &Material) -> anyhow::Result<Vec<NewAttachment>> {
    let mut read = Vec::new();
    for path in &material.attachments {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        read.push(NewAttachment { name, file: read_base64(path, ATTACHMENT_BYTES_MAX)? });
        ensure!(
            read.iter().map(|it| it.file.len() / 4 * 3).sum::<usize>() <= 17 << 20,
            "the attachments exceed 16 MiB together"
        );
    }
    Ok(read)
}

/// Fails after the export if some images are not here, so that no script takes it for complete.
async fn export_evidence(acting: &Acting, case: String, to: &Path) -> anyhow::Result<()> {
    let pinned = call_as(acting, api::evidence::pinned_evidence(case.clone())).await?;
    let files: Vec<PathBuf> =
        call_as(acting, api::consultation::export_case_evidence(case, std::path::absolute(to)?)).await?;
    print_one(&acting.listing, &files, |files| tell!("{} files are in {}", files.len(), to.display()))?;
    let absent = Vec::from_iter(pinned.items.iter().filter(|it| it.objects_here < it.objects).map(|it| &it.text));
    ensure!(
        absent.is_empty(),
        message!(
            "the export is incomplete ({}): a dispute or a legal hold on the case fetches the images back",
            Message::join(absent, "; ")
        )
    );
    Ok(())
}

async fn reclaim_evidence(acting: &Acting, holder: String) -> anyhow::Result<()> {
    let count = call_as(acting, api::evidence::reclaim_evidence_from(holder)).await?;
    print_one(&acting.listing, &count, |count| {
        tell!("{count} studies are not back yet; repeat this command until none is left")
    })
}

async fn request(it: Requesting) -> anyhow::Result<()> {
    let new = NewConsultation {
        attachments: attachments(&it.material)?,
        priors: it.material.priors,
        study: it.study,
        service: it.service,
        urgency: it.urgency.unwrap_or_default(),
        specialty: it.specialty.unwrap_or_default(),
        question: it.question.unwrap_or_default(),
        history: it.history.unwrap_or_default(),
        agreement: it.agreement.unwrap_or_default(),
        department: it.department.unwrap_or_default(),
        physician: it.physician.unwrap_or_default(),
        phone: it.phone.unwrap_or_default(),
        experts: it.experts,
        panel: it.panel,
        accepts_associate: it.accept_associate,
        confirms_patient: it.confirm_patient,
        results: Vec::new(),
    };
    show_as(&it.acting, api::consultation::request_consultation(new), print_standing).await
}

async fn act(OnCase { acting, case }: OnCase, action: CaseAction) -> anyhow::Result<()> {
    show_as(&acting, api::consultation::act_on_case(case, action), print_standing).await
}

async fn save_report(
    OnCase { acting, case }: OnCase,
    version: Option<u32>,
    format: &str,
    to: &Path,
) -> anyhow::Result<()> {
    let file: String = call_as(&acting, api::consultation::report_file(case.clone(), version, format.into())).await?;
    let mut out = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(to)
        .with_context(|| to.display().to_string())?;
    out.write_all(&BASE64.decode(file.as_bytes())?)?;
    if version.is_none() {
        call_as(&acting, api::consultation::act_on_case(case, CaseAction::Seen)).await?;
    }
    print_one(&acting.listing, &to, |to| say!("the report is in {}", to.display()))
}

async fn hosting(
    acting: &Acting,
    site: Option<String>,
    new: Option<HostingEntry>,
    end: Option<String>,
) -> anyhow::Result<()> {
    let mut entries: Vec<HostingEntry> = call_as(acting, api::consultation::hosting(site.clone())).await?;
    if let Some(changed) = end.or_else(|| new.as_ref().map(|it| it.provider.clone())) {
        ensure!(new.is_some() || entries.iter().any(|it| it.provider == changed), "no studies are sent to {changed}");
        entries.retain(|it| it.provider != changed);
        entries.extend(new);
        // The first entry that matches counts, so one for all modalities goes last.
        entries.sort_by_key(|it| it.modalities.is_empty());
        entries = call_as(acting, api::consultation::set_hosting(site, entries)).await?;
    }
    print_all(&acting.listing, &entries, "no studies are sent for hosted reading", |it| {
        let studies = if it.modalities.is_empty() { "all".into() } else { it.modalities.join(", ") };
        say!("{studies} studies go to {} under {} hosting, in the name of {}", it.provider, it.mode, it.responsible);
    })
}

fn who(it: &Participant) -> String {
    format!("{} ({}@{})", it.name, it.user, it.site)
}

fn print_text(label: &str, text: &str) {
    for (number, line) in text.lines().enumerate() {
        say!("    {:<11} {}", if number == 0 { label } else { "" }, line.replace('\t', "    "));
    }
}

fn print_summary(it: &CaseSummary) {
    let pooled = it.pooled.map(|_| ", in the pool".to_owned());
    let expert = it.expert.as_ref().map(|expert| format!(", {}", who(expert))).or(pooled).unwrap_or_default();
    let alerts = if it.alerts.is_empty() {
        String::new()
    } else {
        format!("  [{}]", Vec::from_iter(it.alerts.iter().map(<&str>::from)).join(", "))
    };
    say!("{}  {} {} {} {}{alerts}", it.id, it.patient_id, it.patient_name, it.modality, it.description);
    let service = if it.in_house { "own reading".to_owned() } else { format!("{} service", it.service) };
    say!("    {service}, {} urgency, due {}: {}{expert}", it.urgency, it.due, it.state);
}

fn print_list(list: &CaseList) {
    for it in &list.held {
        say!("held  {}  {}  {}  {} {}", it.study_uid, it.patient_id, it.patient_name, it.modality, it.description);
        say!("  the patient's identity is under review; see `tessera identity`, or have a clinician run");
        say!("  `tessera consult request --study {} --service hosted --confirm-patient`", it.study_uid);
    }
    for it in &list.unsent {
        say!("unsent  {}  {}  {}  {} {}", it.study_uid, it.patient_id, it.patient_name, it.modality, it.description);
        say!("  it is dated, or arrived, over 7 days ago; request it by hand if it needs a report");
    }
    if list.items.is_empty() {
        say!("no cases; closed ones are listed only with --all");
    }
    list.items.iter().for_each(print_summary);
    list.next.iter().for_each(|cursor| say!("there are more; repeat the command with --cursor {cursor}"));
}

fn print_exclusions(excluded: &[Exclusion]) {
    excluded.iter().for_each(|it| say!("        {} left out: {}", it.experts, it.message));
}

/// Who has the case and why, and what is wanting.
fn print_standing(case: &Consultation) {
    print_summary(&case.summary);
    match case.identity {
        api::consultation::CaseIdentity::Undoubted => {}
        api::consultation::CaseIdentity::InDoubt if case.actions.iter().any(|it| it == "confirm-patient") => {
            say!("  THE PATIENT'S IDENTITY IS UNDER REVIEW; see `tessera consult confirm-patient`")
        }
        _ => say!("  THE PATIENT'S IDENTITY IS UNDER REVIEW"),
    }
    for (it, choice) in case.assignments.iter().map(|it| (it, &it.choice)) {
        say!("    assignment {} to {} for {}: {}", it.number, it.duty, who(&it.expert), it.state);
        let specialty =
            choice.specialty_rank.map_or("another specialty".into(), |rank| format!("specialty rank {rank}"));
        let claim = if choice.named { "named".into() } else { format!("best of {}", choice.available) };
        say!("        {claim}: {} level, {specialty}, load {} of {}", choice.level, choice.load, choice.capacity);
    }
    case.expired_contracts.iter().for_each(|it| say!("    {}", crate::locale::localised(it)));
    for it in &case.vacancies {
        say!("    nobody is eligible to {} now; the case waits, and is routed again by itself", it.duty);
        print_exclusions(&it.excluded);
        if it.excluded.is_empty() {
            say!("        no other hospital's roster lists an expert; see `tessera consult experts`");
        }
        print_text("refusal", &it.refusal);
    }
    for it in &case.critical {
        let told = it.told.as_ref().zip(it.told_at.as_ref()).map(|(who, at)| format!("{who} was told at {at}"));
        say!("    critical finding {}  {}: {}", it.id, it.name, told.as_deref().unwrap_or("NOT ACKNOWLEDGED"));
        print_text("", &it.text);
    }
    if case.opt_out_unchecked {
        say!("    OPT-OUT UNCHECKED: sent without checking for an opt-out at another hospital; ask the patient");
    }
    if case.undelivered {
        say!("    UNDELIVERED: another site cannot be reached, or has rejected a message; it is retried");
    }
    if case.summary.alerts.contains(&tessera_api::consultation::CaseAlert::CriticalUndelivered) {
        say!("    a critical finding has not arrived; telephone the requesting hospital now");
    }
}

fn print_case(case: &Consultation) {
    print_standing(case);
    print_text("question", &case.question);
    print_text("history", &case.history);
    case.studies
        .iter()
        .for_each(|it| say!("    {:<11} {} at {}", if it.prior { "prior" } else { "study" }, it.study_uid, it.holder));
    case.attachments.iter().for_each(|it| say!("    attachment  {}, {} bytes", it.name, it.bytes));
    for it in &case.reports {
        let version = it.version.map(|version| format!(" {version}")).unwrap_or_default();
        let signer = it.signer.as_ref().map(|signer| format!(", signed by {}", who(signer))).unwrap_or_default();
        let marks = [
            (it.withdrawn, "; WITHDRAWN"),
            (it.superseded, "; superseded"),
            (it.study_changed, "; the study has changed since"),
        ];
        let marks: String = marks.into_iter().filter_map(|(is_so, mark)| is_so.then_some(mark)).collect();
        say!("report{version} ({}) by {}{signer}, {}{marks}", it.status, who(&it.author), it.time);
        let parts = [("findings", &it.text.findings), ("impression", &it.text.impression), ("advice", &it.text.advice)];
        parts.into_iter().chain([("reason", &it.reason)]).for_each(|(label, text)| print_text(label, text));
    }
    for it in &case.results {
        print_text("result", &format!("{}, {}", it.summary(), it.status));
    }
    for it in &case.timeline {
        let about =
            [it.assignment.map(|number| format!("assignment {number}")), it.detail.clone(), it.by.as_ref().map(who)];
        say!("{}  {:<21} {}", it.time, it.kind, Vec::from_iter(about.into_iter().flatten()).join(", "));
        print_text("", &it.text);
    }
}

fn print_roster(roster: &SiteRoster) {
    let contract = if roster.own || roster.contract { "" } else { "; no consultation contract with it is in force" };
    say!("{} ({}), {} experts{contract}", roster.site_name, roster.site, roster.experts.len());
    for it in &roster.experts {
        let expiring = if it.expiring { "  [a qualification has expired, or soon will]" } else { "" };
        say!(
            "    {} {}, {}; {}; {}; capacity {}{expiring}",
            it.user,
            it.name,
            it.title,
            it.specialties.join(", "),
            it.duty_hours,
            it.capacity
        );
    }
}

fn print_statistics(figures: &ConsultationStatistics) {
    let mut groups = BTreeMap::<_, Vec<&ConsultationFigures>>::new();
    figures.rows.iter().for_each(|it| groups.entry((&it.month, &it.requester)).or_default().push(it));
    if groups.is_empty() {
        say!("nothing has been counted yet");
    }
    for ((month, requester), rows) in groups {
        let sum = |count: fn(&ConsultationFigures) -> u64| rows.iter().map(|it| count(it)).sum::<u64>();
        let (reported, minutes) = (sum(|it| it.reported), sum(|it| it.turnaround_seconds) as f64 / 60.0);
        let mean = if reported > 0 {
            format!(", mean turnaround {:.1} minutes", minutes / reported as f64)
        } else {
            String::new()
        };
        let (requested, in_time, overdue) =
            (sum(|it| it.requested), sum(|it| it.reported_in_time), sum(|it| it.overdue));
        let due = in_time + sum(|it| it.late);
        say!("{month} {requester}  {requested} requested, {in_time}/{due} reported in time, {overdue} overdue{mean}");
        say!("    {}/{} critical findings told in time", sum(|it| it.critical_in_time), sum(|it| it.critical));
        for it in rows.iter().filter(|it| it.readings > 0) {
            let expert = it.expert.as_ref().map(|user| format!("{user}@")).unwrap_or_default();
            say!(
                "    {} {} readings by {expert}{}",
                it.readings,
                it.service,
                it.provider.as_deref().unwrap_or_default()
            );
        }
    }
}
