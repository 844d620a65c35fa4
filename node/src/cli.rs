//! The command line: what a person types, and nothing of what it does.
//!
//! Commands that need the running node talk to its control socket; `init`, `ticket`, `found`, `join`, `config`,
//! `phantom`, `demo` and `bench` do not.

mod consent;
mod federation;
mod ledger;
mod node;
mod patients;
mod tools;

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};

pub use consent::{Consent, Contract};
pub use federation::{Approve, Found, Invite, Join, NodeNamed, Quota, RoleName, Ticket};
pub use ledger::{Export, Promote, Protocol, Recovery, RecoveryBegin, RecoveryDecide, RecoveryStatement, Verify};
pub use node::{Init, Node, Status};
pub use patients::{Crosswalk, Decide, Erase, Fetch, History, Import, Lookups, Quarantine};
pub use patients::{QuarantineCommand, QuarantineList};
pub use tools::{Bench, Demo, Phantom};

#[derive(Parser)]
#[command(
    name = "tessera",
    version,
    about = "A federated medical imaging index: every hospital keeps its own images, and finds what the others have of a patient",
    after_help = "Everything at once, on this machine:\n  tessera demo\n\n\
                  A single hospital:\n  tessera init --dir /srv/tessera --site county-a --legal-name 'County Hospital A'\n  \
                  tessera node --dir /srv/tessera\n\n\
                  A federation: each site writes a ticket, one founds it from all tickets, each joins with the genesis \
                  file:\n  tessera ticket --dir /srv/tessera --role core --out county-a.ticket\n  \
                  tessera found --name 'County alliance' --out genesis *.ticket\n  \
                  tessera join --dir /srv/tessera genesis\n\n\
                  Commands find their node by --dir or TESSERA_DIR; most need it to be running.",
    disable_help_subcommand = true
)]
pub struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

/// How a patient is named on the command line.
const PATIENT: &str = "The patient: resident:NUMBER, hospital:ISSUER/NUMBER, passport:COUNTRY/NUMBER, \
                       insurance:REGION/NUMBER, household:, officer:, hk-macau:, taiwan:, foreign-resident:, \
                       birth-certificate:NUMBER";
const PURPOSE: &str = "What for: treatment, recognition, consultation, emergency, quality-review, research, insurance, \
                       patient-access, legal";

/// The node's directory.
#[derive(Args, Clone)]
pub struct Dir {
    /// The node's directory, as `init` made it
    #[arg(long, short, env = "TESSERA_DIR", default_value = "tessera-node", value_name = "DIR")]
    pub dir: PathBuf,
}

#[derive(Subcommand)]
pub enum Command {
    /// Create a node: keys, configuration, and a federation of one
    Init(Init),
    /// Run the node until Ctrl-C or SIGTERM
    Node(Node),
    /// Print the configuration in force, defaults included
    Config(Dir),
    /// What the running node does: federation, ledger, freshness, archive
    Status(Status),
    /// What keeps this node from working (keys, ports, clock, names, the way to the others), and what to do about it
    Doctor(Status),
    /// Take DICOM files and directories into the archive
    Import(Import),
    /// Say which hospital numbers are whose: extend the crosswalk to resident numbers and other identifiers
    Crosswalk(Crosswalk),
    /// All examinations of a patient, at all sites
    History(History),
    /// Who looked a patient up at this node, and whether that record is whole
    Lookups(Lookups),
    /// Fetch an examination from the site that holds it
    Fetch(Fetch),
    /// Take an examination of this hospital out of the federation's ledger for good
    Erase(Erase),
    /// Record, revoke and list a patient's consents
    #[command(subcommand)]
    Consent(Consent),
    /// Standing contracts: what hospitals go on with while they are cut off from the others
    #[command(subcommand)]
    Contract(Contract),
    /// What was put aside: list it, look at it, release it into the archive, discard it
    Quarantine(Quarantine),
    /// Write this node's ticket, with which a founder takes it into a federation
    Ticket(Ticket),
    /// Found a federation from its nodes' tickets
    Found(Found),
    /// Take part in the federation that a genesis file describes, or in one that goes on already: by its invitation
    Join(Join),
    /// Write the invitation with which another hospital joins this node's federation
    Invite(Invite),
    /// Who belongs to the federation, and what waits to be approved
    Members(Status),
    /// Approve a change of the membership: the ticket of a node that wants to join, or a proposal
    Approve(Approve),
    /// Propose or approve that a node is not heard until it is resumed
    Suspend(NodeNamed),
    /// Propose or approve that a suspended node is heard again
    Resume(NodeNamed),
    /// Propose or approve that a node leaves the federation for good
    Remove(NodeNamed),
    /// Propose or approve how much a node may write in a day, as a multiple of what is usual
    Quota(Quota),
    /// Propose or approve that entries are applied by the next version of the protocol, once the hospitals' programs know it
    Protocol(Protocol),
    /// Propose or approve that a hospital comes into the core, or gets a new seat there; begin at that hospital
    Promote(Promote),
    /// Propose or approve that a hospital leaves the core; it goes on as a member
    Demote(NodeNamed),
    /// Give the node other signing keys; it stays the same node
    RotateKeys(Dir),
    /// Write the ledger as files that anybody can check, this program or another reader of transparency logs
    Export(Export),
    /// Check an exported ledger: every entry, and that the core signed what comes out; no node is needed
    Verify(Verify),
    /// Begin a new epoch when the core can't certify any more: a decision of its operators, with the nodes stopped
    #[command(subcommand)]
    Recovery(Recovery),
    /// Generate realistic examinations of generated patients
    Phantom(Phantom),
    /// Three hospitals and a regulator on this machine, and the whole story
    Demo(Demo),
    /// Measure, side by side with a peer where there is one
    #[command(subcommand)]
    Bench(Bench),
}
