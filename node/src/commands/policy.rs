//! `tessera policy`: calls the running node and prints its answers.

use std::io::Read;
use std::path::Path;

use anyhow::{Context, anyhow, bail, ensure};
use tessera_api::policy::{
    Explanation, ExplanationQuery, PolicyDraft, PolicyOutcome, PolicyOverview, PolicyQuery, PolicyText, ProposalState,
    Ruling,
};
use tessera_api::{self as api};
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_policy::RULE_BASE_BYTES_MAX;
use tessera_site::features::policy::AccessSettings;
use tessera_site::message;
use tessera_site::text::Message;

use super::{call, json};
use crate::cli::{Dir, Drafting, Listing, Policy, Proposal};
use crate::locale::{localised, padded, term, term_of};

const SETTINGS: &str = "access-settings";
/// UTF-16 doubles a file's size.
const FILE_BYTES_MAX: usize = 2 * RULE_BASE_BYTES_MAX + 2;

pub async fn run(options: Policy) -> anyhow::Result<()> {
    match options {
        Policy::List(listing) => list(&listing).await,
        Policy::Show { dir, document, version, site, diff } => {
            let shown = text(&dir, PolicyQuery { name: document, site, version }).await?;
            match (diff, shown.diff) {
                (false, _) => say::lines(&shown.text),
                (true, Some(diff)) => say::lines(&diff),
                (true, None) => bail!("this node has no version before version {}", shown.version),
            }
            Ok(())
        }
        Policy::Diff(Proposal { dir, proposal }) => {
            let found = overview(&dir).await?.proposals.into_iter().find(|it| it.id.eq_ignore_ascii_case(&proposal));
            let found = found.with_context(|| message!("no open proposal has the ID {proposal}"))?;
            super::membership::print_briefing(&found.briefing);
            say::lines(&found.diff);
            found.fault.map_or(Ok(()), |fault| Err(anyhow!("the proposal is invalid: {fault}")))
        }
        Policy::Propose { draft, document, file, site } => {
            let text = read(&file).with_context(|| file.display().to_string())?;
            propose(draft, (document, site), text, None).await
        }
        Policy::Set {
            draft,
            encounter_access,
            encounter_groups,
            assignment_priors,
            encounter_hours_max,
            break_glass_budget,
        } => {
            let present = text(&draft.dir, PolicyQuery { name: SETTINGS.into(), site: None, version: None }).await?;
            let old = AccessSettings::parse(&present.text).unwrap_or_default();
            let new = AccessSettings {
                encounter_access: encounter_access.unwrap_or(old.encounter_access),
                encounter_hours_max: encounter_hours_max.unwrap_or(old.encounter_hours_max),
                break_glass_budget: break_glass_budget.unwrap_or(old.break_glass_budget),
            };
            let priors = assignment_priors.or(AccessSettings::assignment_priors(&present.text)) == Some(true);
            let groups = encounter_groups.or(AccessSettings::encounter_groups(&present.text)).unwrap_or_default();
            let edited = [new.to_text_with(priors), AccessSettings::encounter_groups_line(&groups)].concat();
            propose(draft, (SETTINGS.into(), None), edited, Some(present.version)).await
        }
        Policy::Approve(it) => print_outcome(&call(&it.dir, api::policy::approve_policy(it.proposal)).await?),
        Policy::Withdraw(it) => print_outcome(&call(&it.dir, api::policy::withdraw_policy(it.proposal)).await?),
        Policy::Explain { listing, study, role, title, purpose } => {
            let query = ExplanationQuery { study, role: Some(role), title, purpose: Some(purpose) };
            let explained: Explanation = call(&listing.dir, api::policy::explain(query)).await?;
            if listing.json { json(&explained) } else { print_explanation(&explained) }
        }
    }
}

fn read(file: &Path) -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(file)?.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= FILE_BYTES_MAX, "a document may have at most {} KiB", RULE_BASE_BYTES_MAX / 1024);
    let text = tessera_table::decode_text(&bytes)?;
    ensure!(!text.contains(['\0', '\u{fffd}']), "this is not a plain text file; save it as UTF-8 text");
    Ok(text)
}

async fn overview(dir: &Dir) -> anyhow::Result<PolicyOverview> {
    call(dir, api::policy::list_policies()).await
}

pub(super) async fn text(dir: &Dir, query: PolicyQuery) -> anyhow::Result<PolicyText> {
    call(dir, api::policy::policy_text(query)).await
}

pub(super) async fn propose(
    options: Drafting,
    (name, site): (String, Option<String>),
    text: String,
    replaces: Option<u32>,
) -> anyhow::Result<()> {
    let draft = PolicyDraft { name, site, text, note: options.note, replaces, dry_run: options.dry_run };
    print_outcome(&call(&options.dir, api::policy::propose_policy(draft)).await?)
}

pub(super) fn print_skipped(skipped: &tessera_table::Skipped) {
    for note in skipped.notes() {
        let (what, list) = note.split_once(": ").unwrap_or_default();
        say::error(&format!("{}: {list}", localised(&what.into())));
    }
}

pub(super) fn print_outcome(outcome: &PolicyOutcome) -> anyhow::Result<()> {
    let name = term(&outcome.name);
    let version = outcome.version;
    let id = outcome.id.as_deref().unwrap_or_default();
    say::lines(&outcome.diff);
    outcome.skipped.iter().for_each(print_skipped);
    match outcome.state {
        ProposalState::Valid if outcome.diff.is_empty() => {
            tell!("the text is valid, and the same as the {name} in force")
        }
        ProposalState::Valid => tell!("the text is valid; nothing was proposed"),
        ProposalState::InForce => tell!("{name} version {version} is in force"),
        ProposalState::Withdrawn => tell!("proposal {id} is withdrawn"),
        ProposalState::Proposed => tell!(
            "{name} version {version} needs {} more of the core nodes to run: tessera policy approve {id}",
            outcome.approvals_missing
        ),
    }
    Ok(())
}

async fn list(options: &Listing) -> anyhow::Result<()> {
    let overview = overview(&options.dir).await?;
    if options.json {
        return json(&overview);
    }
    for document in &overview.documents {
        let name =
            document.site.as_ref().map_or_else(|| document.name.clone(), |site| format!("{} of {site}", document.name));
        let name = padded(&term(&name), 34);
        match document.versions.iter().find(|it| it.version == document.version) {
            Some(it) => {
                tell!("{name} version {}, {}, proposed by {}  {}", it.version, it.published, it.proposed_by, it.note)
            }
            None => tell!("{name} built-in default"),
        }
        document.fault.iter().for_each(|fault| tell!("    this node cannot load it: {fault}"));
    }
    if overview.has_local_rules {
        tell!("the rules in the file that [policy] site_rules names apply as well");
    }
    for it in &overview.proposals {
        let name = it.site.as_ref().map_or_else(|| it.name.clone(), |site| format!("{} of {site}", it.name));
        tell!("proposal {}  {name} version {}, by {}  {}", it.id, it.replaces + 1, it.proposed_by, it.note);
        tell!("    needs {} more of the core nodes; see `tessera policy diff {}`", it.approvals_missing, it.id);
        super::membership::print_briefing(&it.briefing);
        it.fault.iter().for_each(|fault| say!("    invalid: {fault}"));
    }
    if !overview.is_active {
        tell!("documents can be proposed once protocol 2 is active; see `tessera members` and `tessera protocol 2`");
    }
    Ok(())
}

fn ruling_text(ruling: &Ruling) -> Message {
    let word = |it: &str| term_of("ruling", it);
    let reasons = ruling.reasons.iter().map(|reason| match (&reason.level, &reason.rule) {
        (Some(level), Some(rule)) => {
            let (code, level) = (word(&reason.code), word(&level.to_string()));
            message!("{code} ({level} rule {rule})")
        }
        _ => word(&reason.code),
    });
    let (verdict, reasons) = (word(if ruling.allowed { "allowed" } else { "refused" }), Vec::from_iter(reasons));
    Message::join([verdict, Message::join(reasons, ", ")], ": ")
}

fn print_explanation(explained: &Explanation) -> anyhow::Result<()> {
    let word = |it: &str| term_of("ruling", it);
    let class = localised(&super::access::classification_text(&explained.classification));
    say!("{} {}: {class}", word("study"), explained.study);
    if explained.has_identity_conflict {
        tell!("its patient is under review (`tessera identity`), so no encounter or emergency opens it");
    }
    let versions = explained.policies.iter().map(|used| format!("{} {}", localised(&term(&used.name)), used.version));
    say!("{}: {}", word("versions"), Vec::from_iter(versions).join(", "));
    for site in &explained.sites {
        say!("{} ({})", site.site_name, site.site);
        for (way, ruling) in [
            ("ordinarily", &site.ordinary),
            ("in an encounter", &site.with_encounter),
            ("by break-glass", &site.with_break_glass),
        ] {
            say!("    {} {}", padded(&word(way), 16), localised(&ruling_text(ruling)));
        }
    }
    Ok(())
}
