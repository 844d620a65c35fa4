//! Faults that are put into the world to see whether the checks notice, each with the plan in which it must show. The shipped
//! code stays as it is: a mutation changes what stands around it (a disk that lies, a driver that does not wait).
//!
//! Not here: what each does, which stands where it is done.

use crate::journal::Promise;
use crate::plan::Plan;
use crate::world::run;

/// Seeds within which each must be found.
pub const SEEDS_MAX: u64 = 16;

/// What is wrong in the world.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Mutation {
    /// The Raft log's disk reports writes as durable before they are synced.
    AcknowledgeBeforeFsync,
    /// Members' disks report writes as durable before they are synced.
    SuccessBeforeFsync,
    /// A failed sync is treated as successful.
    IgnoreFailedSync,
    /// A core node sends cosignatures without waiting for the guard record.
    SignBeforeGuard,
    /// A core node waits for the guard record for a new size, but not for a new timestamp on the same size.
    DateBeforeGuard,
    /// Signers use the proposer's timestamp.
    DatedByProposer,
    /// Members accept signatures from only half of the core.
    QuorumOfHalf,
    /// One core node's state machine drops an entry.
    ForgetfulMachine,
    /// Core nodes report every command in the ledger as successfully applied.
    PresumeApplied,
    /// After a restore from backup, an origin reuses the sequence numbers of its previous run.
    ReuseSequence,
    /// An origin treats a work item as done when it is committed, not when it is certified.
    DoneAtCommit,
    /// Holders decide on stale state.
    DecideOnStaleState,
    /// Holders measure the age of their state by the wall clock alone.
    FreshnessFromWallClock,
    /// Holders time their read lease (the freshness limit) with a clock that runs 10% slow.
    LeaseUnderDrift,
    /// Holders send images before the disclosure is recorded.
    DiscloseAfterFirstByte,
    /// Holders do not check on whose behalf a requester claims to act.
    ClaimsNotChecked,
    /// Holders disclose withdrawn studies.
    ShowWithdrawn,
    /// Running transfers are not notified of state changes.
    TransfersNotTold,
    /// A node that is cut off from the core stops ingesting images.
    StopsWhenCutOff,
    /// Data meant only for regulators is stored in the ledger unencrypted.
    SealsNothing,
    /// A requester's disk returns different bytes than were written.
    KeepsOtherBytes,
    /// The core accepts commands regardless of who signed them.
    SignatureNotChecked,
    /// The core's operators start a new epoch from an outdated certificate.
    RecoverFromOldNote,
    /// Hospitals accept a patient's key from a core node without checking the proof.
    ProofNotChecked,
    /// Holders decide even when their ledger is behind the requester's.
    IgnoresWhatOthersSaw,
    /// Nodes queue unlimited requests for entries that they do not have yet.
    EverybodyWaits,
    /// Leaders tell the others that every core node has all entries.
    ForgetsWhoIsAway,
    /// A core node stays in the old core after the others have handed over to the next one.
    ClingsToItsSeat,
    /// A node that installs a snapshot keeps data that it rejected.
    KeepsWhatItRefused,
    /// A core node's disk still returns sealed bodies that were erased.
    KeepsWhatIsErased,
    /// A hospital keeps signing with its old keys after a key rotation.
    GoesOnWithOldKeys,
    /// Holders accept requests from any former member, even a suspended one.
    HearsStrangers,
    /// A restarted core node forgets how much of their budgets other nodes have used.
    ForgetsBudgets,
    /// Holders decide using crosswalk rows that their hospitals have removed.
    GoesByOldLinks,
    /// A doctor is told that a decision is recorded before it is stored.
    AcknowledgesDecisionEarly,
    /// A hospital counts a decision again when the doctor retries it.
    CountsRetriedDecision,
    /// A restarted regulator keeps its figures, and counts the ledger again from the start.
    RegulatorRecounts,
    /// A restarted node forgets its consultations.
    ForgetsCases,
    /// An expert's hospital does not learn that the reading went to somebody else.
    KeepsReplacedExpert,
    /// A node's timers of more than a minute take ten times as long.
    OversleepsDeadlines,
    /// Holders open a consultation's study to every user at the assignee's hospital.
    OpensToColleagues,
    /// Holders' retrieval sessions multiply the freshness limit by 1,000.
    FreshnessTimesThousand,
    /// The validity check gets neither a copy's identity grounds nor its recall.
    IgnoresCorrections,
}

/// A mutation, the plan in which it shows, and the promise that it breaks.
pub type Trial = (Mutation, fn(u64) -> Plan, Promise);

/// All of them.
pub const TRIALS: [Trial; 43] = [
    (Mutation::AcknowledgeBeforeFsync, Plan::first_page, Promise::NothingLost),
    (Mutation::SuccessBeforeFsync, Plan::member_without_power, Promise::NothingLost),
    (Mutation::IgnoreFailedSync, Plan::slow_failing_disk, Promise::NothingLost),
    (Mutation::SignBeforeGuard, Plan::first_page, Promise::NothingForged),
    (Mutation::DateBeforeGuard, Plan::idle_core_without_power, Promise::NothingForged),
    (Mutation::DatedByProposer, Plan::leader_ahead, Promise::NothingForged),
    (Mutation::QuorumOfHalf, Plan::lying_core, Promise::NothingForged),
    (Mutation::ForgetfulMachine, Plan::first_page, Promise::OneHistory),
    (Mutation::PresumeApplied, Plan::first_page, Promise::OneOrder),
    (Mutation::ReuseSequence, Plan::old_copies, Promise::OneHistory),
    (Mutation::DoneAtCommit, Plan::first_page, Promise::NothingLost),
    (Mutation::DecideOnStaleState, Plan::cut_off_holder, Promise::RevocationBites),
    (Mutation::FreshnessFromWallClock, Plan::cut_off_holder, Promise::HolderDecides),
    (Mutation::LeaseUnderDrift, Plan::quietly_cut_off_holder, Promise::HolderDecides),
    (Mutation::DiscloseAfterFirstByte, Plan::cut_off_holder, Promise::HolderDecides),
    (Mutation::ClaimsNotChecked, Plan::borrowed_name, Promise::HolderDecides),
    (Mutation::ShowWithdrawn, Plan::withdrawn_study, Promise::HolderDecides),
    (Mutation::TransfersNotTold, Plan::slow_transfer, Promise::RevocationBites),
    (Mutation::StopsWhenCutOff, Plan::cut_off_at_work, Promise::CutOffNotShutDown),
    (Mutation::SealsNothing, Plan::first_page, Promise::NobodyHoldsTheList),
    (Mutation::KeepsOtherBytes, Plan::borrowed_name, Promise::WhatWasSent),
    (Mutation::SignatureNotChecked, Plan::lying_core, Promise::NothingForged),
    (Mutation::RecoverFromOldNote, Plan::divided_core, Promise::Liveness),
    (Mutation::ProofNotChecked, Plan::lying_core, Promise::NothingLost),
    (Mutation::IgnoresWhatOthersSaw, Plan::holder_behind, Promise::HolderDecides),
    (Mutation::EverybodyWaits, Plan::flooded, Promise::Bounded),
    (Mutation::ForgetsWhoIsAway, Plan::long_away, Promise::Liveness),
    (Mutation::ClingsToItsSeat, Plan::changed_core, Promise::Liveness),
    (Mutation::KeepsWhatItRefused, Plan::damaged_ledgers, Promise::OneHistory),
    (Mutation::KeepsWhatIsErased, Plan::first_page, Promise::NobodyHoldsTheList),
    (Mutation::GoesOnWithOldKeys, Plan::stolen_keys, Promise::Liveness),
    (Mutation::HearsStrangers, Plan::suspended_requester, Promise::HolderDecides),
    (Mutation::ForgetsBudgets, Plan::flooded, Promise::NobodyHoldsTheList),
    (Mutation::GoesByOldLinks, Plan::taken_back_row, Promise::HolderDecides),
    (Mutation::AcknowledgesDecisionEarly, Plan::member_without_power, Promise::NothingLost),
    (Mutation::CountsRetriedDecision, Plan::first_page, Promise::OneHistory),
    (Mutation::RegulatorRecounts, Plan::member_without_power, Promise::OneHistory),
    (Mutation::ForgetsCases, Plan::county_reads, Promise::NoCaseLost),
    (Mutation::KeepsReplacedExpert, Plan::county_reads, Promise::OneAssignee),
    (Mutation::OversleepsDeadlines, Plan::county_reads, Promise::NoneSilentlyLate),
    (Mutation::OpensToColleagues, Plan::county_reads, Promise::AccessByAssignment),
    (Mutation::FreshnessTimesThousand, Plan::quietly_cut_off_holder, Promise::HolderDecides),
    (Mutation::IgnoresCorrections, Plan::undone_merge, Promise::RightPerson),
];

/// The first seed in which a mutation breaks `promise` first. In other seeds it may break another one sooner.
pub fn find_breach(mutation: Mutation, plan: fn(u64) -> Plan, promise: Promise) -> Option<u64> {
    (1..=SEEDS_MAX).find(|seed| {
        let report = run(&plan(*seed).with(mutation));
        report.record.breaches.first().is_some_and(|first| first.promise == promise) && run(&plan(*seed)).passed()
    })
}

/// The first seed in which a mutation was found, and what it broke. The same seed breaks nothing without it.
pub fn find(mutation: Mutation, plan: fn(u64) -> Plan) -> Option<(u64, Promise)> {
    (1..=SEEDS_MAX).find_map(|seed| {
        let report = run(&plan(seed).with(mutation));
        let broken = report.record.breaches.first()?.promise;
        run(&plan(seed)).passed().then_some((seed, broken))
    })
}
