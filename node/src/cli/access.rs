//! Arguments of the policy, sensitive, encounter and break-glass commands.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};

use super::{Dir, PATIENT, PURPOSE};

const DOCUMENT: &str = "national-rules, provincial-rules, federation-rules, site-rules, access-settings, catalogue, \
                        accreditation, recognition-settings, national-quality-rules, alliance-quality-rules, \
                        site-quality-rules, expert-roster, consultation-settings, hosting, lookup-allowances, \
                        signature-trust, directory, regulator-scopes or privacy-settings";
const SITE: &str = "Site ID, on a node with several sites [default: the first]";
const VISIBILITY: &str =
    "What other sites find in the ledger: open, existence-only (that this site has a study) or hidden";
const MARK: &str = "Sensitive mark; repeat the option or separate several with commas: psychiatry, hiv, \
                    reproduction, sexual-health, genetics or violence";

fn parse_switch(text: &str) -> Result<bool, &'static str> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "on" | "yes" => Ok(true),
        "false" | "off" | "no" => Ok(false),
        _ => Err("write true or false"),
    }
}

/// A command that only reads.
#[derive(Args)]
pub struct Listing {
    #[command(flatten)]
    pub dir: Dir,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}

#[derive(Subcommand)]
pub enum Policy {
    /// List the documents in force and the open proposals
    List(Listing),
    /// Print a document's text
    #[command(after_help = "Example:\n  tessera policy show federation-rules > rules.cedar")]
    Show {
        #[command(flatten)]
        dir: Dir,
        #[arg(help = DOCUMENT)]
        document: String,
        /// 0 is the built-in default [default: the version in force]
        #[arg(long, value_name = "NUMBER")]
        version: Option<u32>,
        #[arg(long, help = SITE)]
        site: Option<String>,
        /// Print what this version changed instead
        #[arg(long)]
        diff: bool,
    },
    /// Print what a proposal would change
    Diff(Proposal),
    /// Validate a new version and propose it; this site's own rules need no approval
    #[command(after_help = "Example:\n  tessera policy propose federation-rules rules.cedar --note 'No trainees'")]
    Propose {
        #[command(flatten)]
        draft: Drafting,
        #[arg(help = DOCUMENT)]
        document: String,
        /// Cedar for access rules, CSV for the catalogue, the accreditation list and a roster, TOML for the others
        file: PathBuf,
        #[arg(long, help = SITE)]
        site: Option<String>,
    },
    /// Propose other access settings
    #[command(group = ArgGroup::new("setting").required(true).multiple(true))]
    #[command(after_help = "Example:\n  tessera policy set --encounter-access true --note 'Agreed on 3 March'")]
    Set {
        #[command(flatten)]
        draft: Drafting,
        /// Whether an encounter with a patient notice opens ordinary studies without a code
        #[arg(long, group = "setting", value_parser = parse_switch, value_name = "true|false")]
        encounter_access: Option<bool>,
        /// The same only within each of these groups, such as alliance:NAME; without a value, in none (protocol 4)
        #[arg(long, group = "setting", num_args = 0.., value_name = "GROUP")]
        encounter_groups: Option<Vec<String>>,
        /// Whether a reader's assignment opens the case's priors at a third hospital, as an encounter does (protocol 4)
        #[arg(long, group = "setting", value_parser = parse_switch, value_name = "true|false")]
        assignment_priors: Option<bool>,
        /// The longest encounter (1 to 2160)
        #[arg(long, group = "setting", value_name = "HOURS")]
        encounter_hours_max: Option<u32>,
        /// Unreviewed break-glass cases that a holder accepts from one site (0 to 1000; 0 turns break-glass off)
        #[arg(long, group = "setting", value_name = "CASES")]
        break_glass_budget: Option<u32>,
    },
    /// Approve a proposal, on a core node
    Approve(Proposal),
    /// Withdraw one of this node's proposals
    Withdraw(Proposal),
    /// Explain who may see one of this hospital's studies, and why
    Explain {
        #[command(flatten)]
        listing: Listing,
        /// Study Instance UID
        study: String,
        /// The role of the user who would ask
        #[arg(long, default_value = "physician")]
        role: String,
        /// That user's professional title
        #[arg(long)]
        title: Option<String>,
        #[arg(long, default_value = "treatment", help = PURPOSE)]
        purpose: String,
    },
}

#[derive(Args)]
pub struct Drafting {
    #[command(flatten)]
    pub dir: Dir,
    /// Why it changes; every member can read this
    #[arg(long, default_value = "", hide_default_value = true)]
    pub note: String,
    /// Only validate it and print the diff
    #[arg(long)]
    pub dry_run: bool,
}

#[derive(Args)]
pub struct Proposal {
    #[command(flatten)]
    pub dir: Dir,
    /// Proposal ID, as shown by `tessera policy list`
    pub proposal: String,
}

#[derive(Subcommand)]
pub enum Sensitive {
    /// List a patient's studies at this hospital, with their visibility and marks
    List {
        #[command(flatten)]
        listing: Listing,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
    },
    /// Set one study's visibility and marks; concealing it erases its earlier ledger records
    #[command(after_help = "Example:\n  tessera sensitive set 1.2.3 --visibility hidden --reason 'The patient asked'")]
    Set {
        #[command(flatten)]
        study: Overriding,
        #[command(flatten)]
        class: Class,
    },
    /// Remove a study's manual setting, so that the rules apply again
    Clear(Overriding),
    /// List this hospital's rules
    Rules {
        #[command(flatten)]
        listing: Listing,
        #[arg(long, help = SITE)]
        site: Option<String>,
    },
    /// Add or replace a rule; it also applies to stored studies
    ///
    /// A study matches if it meets every condition that is given. Separate alternatives with commas.
    #[command(after_help = "Example:\n  \
        tessera sensitive add-rule Obstetrics --description 产科,胎儿,fetal --visibility existence-only --mark reproduction")]
    AddRule(Box<NewRule>),
    /// Remove a rule; the studies that only it concealed are listed again
    RemoveRule(RuleNamed),
}

#[derive(Args)]
pub struct Overriding {
    #[command(flatten)]
    pub dir: Dir,
    /// Study Instance UID
    pub study: String,
    /// Recorded in the audit trail
    #[arg(long)]
    pub reason: String,
}

#[derive(Args)]
#[group(required = true, multiple = true)]
pub struct Class {
    #[arg(long, help = VISIBILITY)]
    pub visibility: Option<String>,
    #[arg(long = "mark", value_delimiter = ',', value_name = "MARK", help = MARK)]
    pub marks: Vec<String>,
}

#[derive(Args)]
pub struct RuleNamed {
    #[command(flatten)]
    pub dir: Dir,
    /// The rule's name
    pub name: String,
    #[arg(long, help = SITE)]
    pub site: Option<String>,
}

#[derive(Args)]
pub struct NewRule {
    #[command(flatten)]
    pub rule: RuleNamed,
    /// Words in the study's or a series' description
    #[arg(long, value_name = "WORDS")]
    pub description: Vec<String>,
    /// Modality codes, such as US
    #[arg(long, value_name = "CODES")]
    pub modality: Vec<String>,
    /// Values of Body Part Examined
    #[arg(long, value_name = "CODES")]
    pub body_part: Vec<String>,
    /// Words in the referring physician's name
    #[arg(long, value_name = "WORDS")]
    pub referrer: Vec<String>,
    /// AE titles of the sending devices
    #[arg(long, value_name = "TITLES")]
    pub sender: Vec<String>,
    #[command(flatten)]
    pub class: Class,
}

#[derive(Subcommand)]
pub enum Encounter {
    /// Record that a clinician is treating a patient; prints the encounter's ID on the first line
    #[command(
        after_help = "Example:\n  tessera encounter open --id 11010519491231002X --clinician li.wei --notice-given"
    )]
    Open {
        #[command(flatten)]
        dir: Dir,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: String,
        /// The account of a physician or radiologist
        #[arg(long, value_name = "NAME")]
        clinician: String,
        /// The patient was told that other hospitals' images may be opened; without this, none are
        #[arg(long)]
        notice_given: bool,
        /// How long it lasts [default: 24]
        #[arg(long)]
        hours: Option<u32>,
        /// The hospital's own visit number
        #[arg(long, default_value = "", hide_default_value = true, value_name = "NUMBER")]
        reference: String,
    },
    /// List the open encounters
    List {
        #[command(flatten)]
        listing: Listing,
        #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
        id: Option<String>,
    },
    /// Close an encounter, and with it the images that it opened
    Close {
        #[command(flatten)]
        dir: Dir,
        /// Encounter ID, as shown by `tessera encounter list`
        encounter: String,
    },
}

#[derive(Subcommand)]
pub enum BreakGlass {
    /// List the cases that await review
    List {
        #[command(flatten)]
        listing: Listing,
        /// Also list the reviewed cases
        #[arg(long)]
        all: bool,
    },
    /// Review a case; at the holder this frees the requester's budget
    #[command(group = ArgGroup::new("verdict").required(true))]
    Review {
        #[command(flatten)]
        dir: Dir,
        /// Case ID, as shown by `tessera break-glass list`
        case: String,
        /// The access was necessary
        #[arg(long, group = "verdict")]
        justified: bool,
        /// It was not; the case ends at once
        #[arg(long, group = "verdict", requires = "note")]
        unjustified: bool,
        /// The reviewer's findings
        #[arg(long)]
        note: Option<String>,
    },
}
