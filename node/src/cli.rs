//! The command line: what a person types, and nothing of what it does.
//!
//! Commands that need the running node talk to its control socket; `init`, `ticket`, `found`, `join`, `config`,
//! `phantom`, `demo` and `bench` do not.

mod access;
mod backup;
mod clock;
mod cloud;
mod compression;
mod consent;
mod consult;
mod devices;
mod directory;
mod federation;
mod film;
mod harvest;
mod help;
mod hl7;
mod identity;
mod ledger;
mod media;
mod merges;
mod monthly_reports;
mod node;
mod off_site;
mod oversight;
mod partner;
mod patients;
mod procedures;
mod quality;
mod recognition;
mod recovery;
#[cfg(test)]
mod reference;
mod repair;
mod restrictions;
mod results;
mod retention;
mod short_help;
mod site;
mod standby;
mod tools;
mod transfers;
mod users;

use clap::{FromArgMatches, Parser, Subcommand};

pub use access::{BreakGlass, Class, Drafting, Encounter, Listing, NewRule, Overriding, Policy, Proposal, Sensitive};
pub use backup::{Backup, ExportImages, ProtectKeys, Restore};
pub use clock::{Clock, ClockCommand};
pub use cloud::Cloud;
pub use compression::{Compression, CompressionDecision};
pub use consent::{Consent, Contract};
pub use consult::{Consult, Material, OnCase, Requesting};
pub use devices::{Ae, AeAdd, AeNamed, SendStudy};
pub use directory::Directory;
pub use federation::{Allowance, Approve, NodeNamed, Quota};
pub use film::{Film, FilmOutput, FilmSlip};
pub use harvest::{Harvest, OfDevice, ReplacePacs};
pub use help::command;
pub use hl7::Hl7;
pub use identity::{Identity, IdentityCommand, IdentityDecision, IdentityList, PatientAttributes};
pub use ledger::{Export, Promote, Protocol, Verify};
pub use media::VerifyMedia;
pub use merges::{Merge, MergeDecision};
pub use monthly_reports::MonthlyReports;
pub use node::{Doctor, LogFormat, Node, Status};
pub use off_site::{BackupSetup, FromSheet, NamedCopy, OffSite};
pub use oversight::OversightCommand;
pub use partner::Partner;
pub use patients::{Crosswalk, Decide, Erase, Fetch, History, Import, Lookups, Quarantine};
pub use patients::{QuarantineCommand, QuarantineList};
pub use procedures::{Guide, Procedure, Reclaim, RotateKeys};
pub use quality::{PeerReview, Quality, Report};
pub use recognition::{Acting, Deciding, Mapping, Recognition, TableFile};
pub use recovery::Recovery;
pub use repair::{MissingImages, Repair};
pub use restrictions::Restrictions;
pub use results::Results;
pub use retention::Retention;
pub use site::SiteCommand;
pub use standby::{NewStandby, Standby};
pub use tessera_member::arguments::{Dir, Found, Init, Invite, Join, Move, Ticket};
pub use tessera_tools::bench::Bench;
pub use tessera_tools::demo::Demo;
pub use tools::{Completions, InstallWeb, Phantom};
pub use transfers::{OneTransfer, Transfer};
pub use users::{Token, User};

const AFTER_HELP: &str = "\
    Try everything on this machine:\n  \
    tessera demo\n\n\
    Run a single hospital:\n  \
    tessera init --dir /var/lib/tessera --site county-a --legal-name 'County Hospital A'\n  \
    tessera node --dir /var/lib/tessera\n\n\
    Create a federation. Each hospital gives its own site and host, and writes a ticket:\n  \
    tessera init --dir /var/lib/tessera --site county-a --legal-name 'County Hospital A' \\\n      \
    --peer 0.0.0.0:4400 --core 0.0.0.0:4500 --announce node.county-a.example\n  \
    tessera ticket --dir /var/lib/tessera --role core --out county-a.ticket\n\n\
    One of them collects the tickets, and sends the genesis file to all:\n  \
    tessera found --name 'County alliance' --out genesis *.ticket\n\n\
    Each joins and starts its node; `tessera doctor` then checks the connections:\n  \
    tessera join --dir /var/lib/tessera genesis\n  \
    tessera node --dir /var/lib/tessera\n\n\
    Commands locate the node by --dir or TESSERA_DIR; most need it to be running.\n\
    TESSERA_LOG sets the log filter, for example TESSERA_LOG=debug.\n\
    Run `tessera COMMAND --help` for the details of a command.";

#[derive(Parser)]
#[command(
    name = "tessera",
    version,
    about = "A federated medical imaging index: hospitals keep their own images and find a patient's studies elsewhere",
    after_help = AFTER_HELP,
    disable_help_subcommand = true
)]
pub struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

/// Parses the process's arguments. Prints help, the version or a usage error and exits where clap would.
pub fn parse() -> Cli {
    short_help::print_if_asked();
    let mut command = command();
    let matches = command.get_matches_mut();
    Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.format(&mut command).exit())
}

/// How a patient is named on the command line.
const PATIENT: &str = "Patient identifier: a resident ID number or a patient ID of this hospital as it is, or \
                       resident:NUMBER, hospital:ISSUER/NUMBER, passport:COUNTRY/NUMBER, \
                       insurance:REGION/NUMBER, or KIND:NUMBER where KIND is household, officer, hk-macau, taiwan, \
                       foreign-resident or birth-certificate";
const PURPOSE: &str = "Purpose of use: treatment, recognition, consultation, emergency, quality-review, research, \
                       insurance, patient-access or legal";

#[derive(Subcommand)]
pub enum Command {
    /// Create a node: keys, configuration and a single-node federation
    Init(Init),
    /// Run the node until Ctrl-C or SIGTERM
    Node(Node),
    /// Print the effective configuration, including defaults
    Config(Dir),
    /// Show the state of the running node: federation, ledger, freshness, archive
    Status(Status),
    /// Diagnose problems with keys, disk space, clock, ports, DNS and connectivity
    Doctor(Doctor),
    /// List everything with an end date, and how to renew it
    Expiries(Status),
    /// Replace a lost archive database; recovers the images, but not the crosswalk, lookup log or consent codes
    RebuildArchive(Dir),
    /// Back the node up, while it runs; only what is new is copied
    Backup(Backup),
    /// Restore a node from its backups and continuous copies, or check one
    Restore(Restore),
    /// Export the own images of a stopped node or a backup as DICOM files
    ExportImages(ExportImages),
    /// Set up backups and the continuous copy, check it, and print its recovery sheet
    #[command(subcommand)]
    OffSite(OffSite),
    /// Keep a second machine ready to take over, and promote it
    #[command(subcommand)]
    Standby(Standby),
    /// Show the saving from lossless compression, or compress an existing archive
    #[command(subcommand)]
    Compression(Compression),
    /// Heal a running node's damaged images from a backup or a continuous copy
    Repair(Repair),
    /// List the studies to send again after a restore or disk damage, or write them off
    MissingImages(MissingImages),
    /// Show whether the node trusts its clock, or confirm the time
    Clock(Clock),
    /// Check and confirm a restored node's restrictions
    #[command(subcommand)]
    Restrictions(Restrictions),
    /// Move a node to another disk or machine, keeping its seat in the core
    #[command(subcommand)]
    Move(Move),
    /// Keep the key to the node's data outside its directory
    ProtectKeys(ProtectKeys),
    /// Manage the accounts with which people sign in.
    #[command(subcommand)]
    User(User),
    /// Manage the tokens with which programs use the API and DICOMweb.
    #[command(subcommand)]
    Token(Token),
    /// Register, list, remove and test DICOM devices
    #[command(subcommand)]
    Ae(Ae),
    /// Issue and manage patients' cloud films and consent credentials
    #[command(subcommand)]
    Film(Film),
    /// Send a study to a PACS or a workstation
    Send(SendStudy),
    /// Index an existing PACS; its images stay there until they are needed
    #[command(subcommand)]
    Harvest(Harvest),
    /// Assign the studies of a regional cloud to their hospitals
    #[command(subcommand)]
    Cloud(Cloud),
    /// Import DICOM files and directories into the archive
    Import(Import),
    /// Map hospital patient IDs to resident ID numbers and other identifiers
    Crosswalk(Crosswalk),
    /// Review identity conflicts, correct a study or move it to another patient
    Identity(Identity),
    /// List the merges of patient IDs, or undo one
    #[command(subcommand)]
    Merge(Merge),
    /// Place legal holds, and delete what is past its retention period
    #[command(subcommand)]
    Retention(Retention),
    /// List a patient's studies at all sites
    History(History),
    /// Show who looked up a patient at this node, and verify the lookup log
    Lookups(Lookups),
    /// Fetch a study from the site that holds it
    Fetch(Fetch),
    /// Follow, cancel and retry the transfers from other sites
    #[command(subcommand)]
    Transfer(Transfer),
    /// Permanently erase one of this hospital's studies from the ledger
    Erase(Erase),
    /// Check an order for studies that need not be repeated, and manage the catalogue
    #[command(subcommand)]
    Recognition(Recognition),
    /// Show the regulator's overview, and issue or verify monthly reports
    #[command(subcommand)]
    Oversight(OversightCommand),
    /// Show the quality checks of this hospital's studies, and grade them
    #[command(subcommand)]
    Quality(Quality),
    /// Attach a report to a study, or read a study's reports
    #[command(subcommand)]
    Report(Report),
    /// Have reviewers at other hospitals grade a random sample of studies
    #[command(subcommand)]
    PeerReview(PeerReview),
    /// Have an expert at another hospital read a study, and manage rosters and hosting
    #[command(subcommand)]
    Consult(Consult),
    /// Record, revoke and list a patient's consents
    #[command(subcommand)]
    Consent(Consent),
    /// Show, propose and approve rules, settings and other governed documents
    #[command(subcommand)]
    Policy(Policy),
    /// Conceal or mark this hospital's sensitive studies, by rule or by hand
    #[command(subcommand)]
    Sensitive(Sensitive),
    /// Record which clinician is treating which patient
    #[command(subcommand)]
    Encounter(Encounter),
    /// List and review emergency accesses
    #[command(subcommand)]
    BreakGlass(BreakGlass),
    /// Manage contracts that keep sharing available while the core is unreachable
    #[command(subcommand)]
    Contract(Contract),
    /// List, inspect, release or discard quarantined objects
    Quarantine(Quarantine),
    /// Review the results that have not reached the HIS
    #[command(subcommand)]
    Results(Results),
    /// Review the HL7 messages that were not applied, and list the orders
    #[command(subcommand)]
    Hl7(Hl7),
    /// Write this node's ticket, which the founder needs to create a federation
    Ticket(Ticket),
    /// Create a federation from its nodes' tickets
    Found(Found),
    /// Join a federation with its genesis file or an invitation
    Join(Join),
    /// Write an invitation for another hospital to join this node's federation
    Invite(Invite),
    /// List the members of the federation and the pending proposals
    Members(Status),
    /// List, move and retire sites, and name custodians
    #[command(subcommand)]
    Site(SiteCommand),
    /// Approve the ticket of a joining node, or a proposal
    Approve(Approve),
    /// List, export and import the sites' names, telephone numbers and areas
    #[command(subcommand)]
    Directory(Directory),
    /// Propose or approve suspending a node until it is resumed
    Suspend(NodeNamed),
    /// Propose or approve resuming a suspended node
    Resume(NodeNamed),
    /// Propose or approve permanently removing a node
    Remove(NodeNamed),
    /// Propose or approve a node's daily write quota
    Quota(Quota),
    /// Propose a larger lookup budget for a node, permanently or for some days
    Allowance(Allowance),
    /// Propose or approve activating the next protocol version
    Protocol(Protocol),
    /// Propose or approve that no single node holds the index keys of future years
    ProtectIndex(Dir),
    /// Propose or approve adding a node to the core, or making it a voter again
    Promote(Promote),
    /// Propose or approve removing a node from the core; it remains a member
    Demote(NodeNamed),
    /// Replace the node's signing keys; its node ID stays the same
    RotateKeys(RotateKeys),
    /// Take the node back from a machine that replaced this one by mistake
    Reclaim(Reclaim),
    /// Show the steps of a procedure, and how far this node is
    Guide(Guide),
    /// Export the certified ledger as transparency log files
    Export(Export),
    /// Verify an exported ledger's entries and signatures, without a node
    Verify(Verify),
    /// Verify an exported study's files and signature, without a node
    VerifyMedia(VerifyMedia),
    /// Start a new epoch when the core can no longer certify
    #[command(subcommand)]
    Recovery(Recovery),
    /// Store other hospitals' encrypted continuous copies
    #[command(subcommand)]
    Partner(Partner),
    /// Add the console, the viewer and the manual to a program that was installed without them
    InstallWeb(InstallWeb),
    /// Print a shell's completion script
    Completions(Completions),
    /// Generate realistic studies of synthetic patients
    Phantom(Phantom),
    /// Run a guided demo with three hospitals and a regulator on this machine
    Demo(Demo),
    /// Run benchmarks, against a comparable system where there is one
    #[command(subcommand)]
    Bench(Bench),
}
