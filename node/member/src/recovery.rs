//! `tessera recovery`: how the operators of a core that can't certify any more begin a new epoch ([`tessera_consensus::recovery`]).
//!
//! Each operator stops the core node and has it make a statement; one of them makes the decision out of a quorum of these;
//! each gives it to the node and starts it again. A core node whose operator was not there learns of the decision from its
//! peers, keeps it, and carries it out when it is started the next time. So [`carry_out`] has one caller more than the
//! command, and may be cut off and called again.
//!
//! Each epoch has a directory of its own in the core's, with Raft log, watermark and signing guard. The one before stays, for
//! whoever wants to know what went wrong; of those before that the logs go, for they hold what may be erased since.

mod checks;
pub(crate) mod only_core;
pub mod rewind;
pub mod survey;

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, ensure};
use tessera_base::home::{Home, Secrets, hand_out, replace};
use tessera_base::say::{localised, say};
use tessera_base::time::now_ms;
use tessera_consensus::certify::Identity;
use tessera_consensus::checkpoint::{Certificate, Core, SigningGuard};
use tessera_consensus::merkle::Frontier;
use tessera_consensus::raft::state_machine::begin_epoch;
use tessera_consensus::recovery::{
    DECISION_BYTES_MAX, Decided, Decision, Knowledge, Recovery, SignedStatement, end_epoch,
};
use tessera_consensus::replica::recovering::BeginError;
use tessera_consensus::replica::{LedgerEntry, Replica};
use tessera_consensus::wire::v1::{Genesis, SignedJoin};
use tessera_consensus::{LedgerSize, UnixMillis, kernel};
use tessera_site::message;
use tessera_site::store::Vault;
use tessera_storage::engine::{Batch, Engine, wait_durable};

use crate::arguments;
use crate::databases::open_archive;
use crate::founding::installed;
use crate::member::claim::{self, Claim, KeyState, Replaced};
use crate::member::epochs::{directory, keep, waiting};
use crate::member::seat::{GUARD, admit_to_recovery, forfeit_seat, forgotten, give_up_seat};
use crate::member::{open_ledger, seat_keys};

/// The guard record as it was before the epoch was ended: it says what was signed last, should a statement be made again.
const ENDED: &str = "guard.ended";
/// Where the record of what this node signed last is: who has no seat in the present epoch signed nothing in it.
fn signed_in<'p>(of_present: &'p Path, of_ended: &'p Path) -> anyhow::Result<&'p Path> {
    Ok(if of_present.join(GUARD).try_exists()? { of_present } else { of_ended })
}

/// A stopped core node.
struct Stopped {
    home: Home,
    secrets: Secrets,
    own: SignedJoin,
    replica: Replica,
    archive: Arc<dyn Engine>,
}

/// What a statement is made from, in a stopped node or a running one.
struct Signer<'n> {
    home: &'n Home,
    secrets: &'n Secrets,
    own: &'n SignedJoin,
    replica: &'n Replica,
    archive: &'n dyn Engine,
}

impl Stopped {
    fn signer(&self) -> Signer<'_> {
        let Self { home, secrets, own, replica, archive } = self;
        Signer { home, secrets, own, replica, archive: &**archive }
    }

    fn open(dir: &Path) -> anyhow::Result<Self> {
        let home = Home::new(dir);
        let secrets = home.load_secrets()?;
        home.check_in_service()?;
        let (own, genesis) = installed(&home)?;
        let archive = Arc::new(open_archive(&home, &secrets.site)?);
        let replica = open_ledger(&home, genesis)?;
        Ok(Self { home, secrets, own, replica, archive })
    }
}

pub async fn run(command: arguments::Recovery) -> anyhow::Result<()> {
    use tessera_base::internal::spawn_blocking;
    match command {
        arguments::Recovery::Survey(options) => survey::run(&options).await,
        arguments::Recovery::Statement(options) => spawn_blocking(move || statement(options)).await?,
        arguments::Recovery::Decide(options) => spawn_blocking(move || decide(options)).await?,
        arguments::Recovery::Begin(options) => spawn_blocking(move || begin(options)).await?,
    }
}

fn names(core: &Core) -> String {
    core.members().iter().map(|member| member.name.as_str()).collect::<Vec<_>>().join(", ")
}

fn statement(options: arguments::RecoveryStatement) -> anyhow::Result<()> {
    let stopped = Stopped::open(&options.dir.dir)?;
    let signed = write_statement(&stopped.signer(), &options, false)?.statement;
    let (epoch, size) = (signed.ends.0, signed.certified.checkpoint().size.0);
    say!(
        "{}",
        localised(&message!(
            "This node has stopped signing in epoch {epoch}. It knows {size} entries to be certified."
        ))
    );
    say!(
        "{}",
        localised(&message!(
            "Statement in {}: send it to the operator who runs `tessera recovery decide`.",
            options.out.display()
        ))
    );
    if rewind::is_ahead(rewind::ledger_time(&stopped.replica)?) {
        say!(
            "{}",
            localised(&message!(
                "The ledger is ahead of this clock, and will stay so. If the clock is right, use `tessera \
                 recovery rewind`."
            ))
        );
    }
    Ok(())
}

fn write_statement(
    signer: &Signer,
    options: &arguments::RecoveryStatement,
    rewinds: bool,
) -> anyhow::Result<SignedStatement> {
    let &Signer { home, secrets, own, replica, archive } = signer;
    let (node, federation) = (own.node_id(), replica.federation());
    let certified = replica
        .certificate()
        .context("nothing was ever certified, so there is nothing to recover: create a new federation")?;
    // An epoch that began and has certified nothing is given up too.
    let (ends, present, begun) =
        (certified.checkpoint().epoch, replica.core()?.epoch(), kernel::core(replica.view())?.epoch);
    let core = replica.core_of(ends)?;
    let member = core.member(&node).context("this node is not in the core")?;
    let (of_present, of_ended) = (directory(home, federation, present), directory(home, federation, ends));
    let vault = Vault::new(&secrets.site, federation, tessera_base::rng());
    let mut unknown = Vec::new();
    for (epoch, directory) in [(ends, &of_ended), (present, &of_present)] {
        let Some(why) = forgotten(archive, &vault, epoch, directory)? else { continue };
        ensure!(
            options.restored,
            message!(
                "cannot write a statement, because this node has no reliable record of what it signed: {why}. If the other \
             core nodes are too few without it, run `tessera recovery survey` while it is running, then stop it and \
             add --restored"
            )
        );
        survey::check_done(home, &certified)?;
        unknown.push((epoch, directory));
    }
    let next = checks::next_core(&core, options)?;
    let (path, kept) = (signed_in(&of_present, &of_ended)?.join(GUARD), of_ended.join(ENDED));
    // A node that was restored from before this epoch has no guard for it.
    let guard = if unknown.is_empty() || path.try_exists()? { read_guard(&path)? } else { SigningGuard::new() };
    let is_first = guard.last().is_none_or(|(signed, _)| signed.epoch == ends);
    let before = if !is_first && kept.try_exists()? { Some(read_guard(&kept)?) } else { None };
    let name = member.name.clone();
    let checkpoint_key = seat_keys::of_seat(home, secrets, &member.checkpoint_key);
    let identity = Identity { node, federation, name, checkpoint_key };
    let knowledge = Knowledge { certified: &certified, present: begun, guard: &guard, before: before.as_ref() };
    let (statement, ended) = end_epoch(&identity, knowledge, next, UnixMillis(now_ms()), options.reason.clone())?;
    let statement = if rewinds { tessera_consensus::recovery::rewind(&identity, statement) } else { statement };
    checks::statement(&statement, &core, federation)?;
    checks::writable(&options.out, statement.to_bytes().len())?;
    // Kept apart before its record goes: a statement may have to be made again.
    if is_first {
        replace(&kept, &guard.to_bytes(), 0o600)?;
    }
    // Nothing more is signed in this epoch before anybody hears that nothing is.
    replace(&path, &ended.to_bytes(), 0o600)?;
    for (epoch, directory) in unknown {
        admit_to_recovery(archive, &vault, epoch, directory)?;
    }
    // The operator has declared that the old machine never runs again.
    if options.restored && claim::is_pending(home) {
        Claim::update(home, |claim| claim.keys = KeyState::Kept)?;
    }
    hand_out(&options.out, &statement.to_bytes(), true)?;
    Ok(statement)
}

fn size(certificate: &Certificate) -> u64 {
    certificate.checkpoint().size.0
}

fn read_guard(path: &Path) -> anyhow::Result<SigningGuard> {
    let bytes = std::fs::read(path).with_context(|| path.display().to_string())?;
    SigningGuard::from_bytes(&bytes).with_context(|| path.display().to_string())
}

fn decide(options: arguments::RecoveryDecide) -> anyhow::Result<()> {
    let Stopped { replica, .. } = Stopped::open(&options.dir.dir)?;
    let statements = options.statements.iter().map(|path| {
        let bytes = std::fs::read(path).with_context(|| path.display().to_string())?;
        SignedStatement::from_bytes(&bytes).with_context(|| message!("{}: not a valid statement", path.display()))
    });
    let recovery = Recovery::new(statements.collect::<anyhow::Result<_>>()?);
    ensure!(
        recovery.statements().all(|it| it.rewinds() == recovery.rewinds()),
        "only some statements set the time back: make all of them with `tessera recovery rewind`"
    );
    let core = ended_core(&replica, &recovery)?;
    let decided = recovery.verify(&core, replica.federation())?;
    let (before, entries) = entries_before(&replica, &recovery, &decided)?;
    let decision = Decision::new(recovery, before, entries);
    checks::decision(&replica, &decision).map_err(|error| match error {
        BeginError::Void { .. } => anyhow::anyhow!(
            "this node has newer certified entries than these statements, and the decision would lose them: \
             write its statement too, and include it"
        ),
        other => other.into(),
    })?;
    hand_out(&options.out, &decision.to_bytes(), false)?;
    tell(&replica, &decision, &core, &decided)?;
    say!(
        "{}",
        localised(&message!(
            "Send {} to the operator of every core node, who runs `tessera recovery begin`.",
            options.out.display()
        ))
    );
    Ok(())
}

/// Those who signed in the epoch that it ends.
fn ended_core(replica: &Replica, recovery: &Recovery) -> anyhow::Result<Core> {
    let ends = recovery.ends().context("no statements were given")?;
    replica.core_of(ends).with_context(|| message!("epoch {} has not started on this node", ends.0))
}

/// Those that a core node may lack which knows less to be certified, and the tree before them.
fn entries_before(
    replica: &Replica,
    recovery: &Recovery,
    decided: &Decided,
) -> anyhow::Result<(Frontier, Vec<LedgerEntry>)> {
    let base = decided.base.checkpoint();
    let known = recovery.statements().map(|statement| statement.certified.checkpoint().size);
    let from = known.min().unwrap_or(base.size);
    let has_them = replica.size() >= base.size && replica.root_at(base.size)? == base.root;
    ensure!(
        has_them,
        message!(
            "this node's ledger does not have the {} certified entries: run `tessera recovery decide` on the most \
         up-to-date core node",
            base.size.0
        )
    );
    let (mut entries, mut bytes) = (Vec::new(), 0);
    while from.0 + (entries.len() as u64) < base.size.0 {
        let next = LedgerSize(from.0 + entries.len() as u64);
        let some = replica.entries(next, base.size, DECISION_BYTES_MAX / 4)?;
        ensure!(!some.is_empty(), message!("entry {} is missing from the ledger", next.0));
        bytes += some.iter().map(LedgerEntry::bytes).sum::<usize>();
        ensure!(
            bytes < DECISION_BYTES_MAX / 2,
            message!(
                "the least up-to-date node is {} entries behind, too many to include in a decision: decide without its \
             statement",
                base.size.0 - from.0
            )
        );
        entries.extend(some);
    }
    Ok((replica.frontier_at(from)?, entries))
}

fn tell(replica: &Replica, decision: &Decision, core: &Core, decided: &Decided) -> anyhow::Result<()> {
    let recovery = &decision.recovery;
    say!("{}", localised(&message!("Decision {}", recovery.hash())));
    say!(
        "  {}",
        localised(&message!(
            "the ledger resumes from {} certified entries; entries committed after them are discarded and \
                 resubmitted",
            size(&decided.base)
        ))
    );
    say!("  {}", localised(&message!("epoch {}, core: {}", decided.next.epoch().0, names(&decided.next))));
    if recovery.rewinds() {
        say!("  {}", localised(&message!("the ledger returns to {} Beijing time", rewind::beijing(decided.time))));
    }
    for statement in recovery.statements() {
        let name = core.member(&statement.node).map_or("?", |member| member.name.as_str());
        say!("  {name}: {}", localised(&statement.reason.as_str().into()));
    }
    if recovery.may_miss_a_certificate(core, &decided.base) {
        say!(
            "  {}",
            localised(&message!(
                "Warning: a newer checkpoint may have been certified that none of these nodes received. All nodes \
             should have run, connected, for a minute before they were stopped. A node with a newer checkpoint will \
             report that its ledger conflicts with the new epoch."
            ))
        );
    }
    let present = replica.core_of(kernel::core(replica.view())?.epoch)?;
    if present.epoch() != core.epoch() && recovery.may_be_two(&present) {
        say!(
            "  {}",
            localised(&message!(
                "Warning: that core had handed over to {}. If enough of those nodes are still running, two ledgers \
             would be certified, irreversibly. Continue only when they are stopped, and keep them stopped until they \
             have this decision.",
                names(&present)
            ))
        );
    }
    say!("{}", localised(&message!("Compare the decision ID with the other operators before you continue.")));
    Ok(())
}

fn begin(options: arguments::RecoveryBegin) -> anyhow::Result<()> {
    let Stopped { home, secrets, own, replica, archive } = Stopped::open(&options.dir.dir)?;
    let path = &options.decision;
    let bytes = std::fs::read(path).with_context(|| path.display().to_string())?;
    let decision =
        Decision::from_bytes(&bytes).with_context(|| message!("{}: not a valid decision", path.display()))?;
    let core = ended_core(&replica, &decision.recovery)?;
    let decided = decision.recovery.verify(&core, replica.federation());
    let decided = decided.with_context(|| message!("{} is not a valid decision for this ledger", path.display()))?;
    checks::decision(&replica, &decision)?;
    let [of_present, of_ended] =
        [replica.core()?.epoch(), core.epoch()].map(|it| directory(&home, replica.federation(), it));
    let signed = signed_in(&of_present, &of_ended)?;
    ensure!(
        signed.try_exists()?,
        "this node had no seat in that epoch: start it, and it follows the new one by itself"
    );
    if signed.join(GUARD).try_exists()? {
        read_guard(&signed.join(GUARD))?;
    }

    tell(&replica, &decision, &core, &decided)?;
    keep(&home, replica.federation(), &decision)?;
    match carry_out(&home, &secrets, &own, &replica, &*archive)? {
        None => say!(
            "{}",
            localised(&message!("Epoch {} has started on this node. Start the node.", replica.core()?.epoch().0))
        ),
        Some(why) => say!(
            "{}",
            localised(&message!(
                "This node is no longer a voter in the core: {why}. Start it; it continues as a member."
            ))
        ),
    }
    Ok(())
}

/// At a start: what peers told this core node, or what a crash cut off.
pub fn finish(
    home: &Home,
    secrets: &Secrets,
    own: &SignedJoin,
    genesis: &Genesis,
    archive: &dyn Engine,
) -> anyhow::Result<()> {
    if !waiting(home, genesis.federation_id()).try_exists()? {
        return Ok(());
    }
    let replica = open_ledger(home, genesis.clone())?;
    if let Some(why) = carry_out(home, secrets, own, &replica, archive)? {
        tracing::error!(why, "this node is no longer a voter in the core and continues as a member");
    }
    Ok(())
}

/// Brings a core node into the epoch of the decision that it keeps. Who was too far behind goes on as a member: why.
fn carry_out(
    home: &Home,
    secrets: &Secrets,
    own: &SignedJoin,
    replica: &Replica,
    archive: &dyn Engine,
) -> anyhow::Result<Option<String>> {
    let federation = replica.federation();
    let waits = waiting(home, federation);
    let decision =
        Decision::from_bytes(&std::fs::read(&waits)?).context("cannot parse the pending recovery decision")?;
    let (present, vault) = (replica.core()?.epoch(), Vault::new(&secrets.site, federation, tessera_base::rng()));
    let drop_it = || std::fs::remove_file(&waits).with_context(|| waits.display().to_string());
    // Where the ledger was removed it comes again from the others, who tell of the decision as well.
    let Ok(core) = ended_core(replica, &decision.recovery) else {
        tracing::warn!(
            "dropping a pending recovery decision for an epoch that the local ledger has not reached; peers will send \
             it again"
        );
        drop_it()?;
        return Ok(None);
    };
    // Before anything of this epoch's is touched.
    if let Err(other @ BeginError::Other(_)) = replica.decided(&decision.recovery) {
        drop_it()?;
        return Err(other.into());
    }
    let decided = decision.recovery.verify(&core, federation)?;
    if !decision.has_entries_of(decided.base.checkpoint()) {
        // Made anew it may do: this one is in the way.
        drop_it()?;
        return Err(BeginError::OtherEntries.into());
    }
    let next = decided.next.epoch();
    if next > present {
        let of_epochs = [present, core.epoch()].map(|epoch| (epoch, directory(home, federation, epoch)));
        let mut remembers = true;
        for (epoch, directory) in &of_epochs {
            remembers &= forgotten(archive, &vault, *epoch, directory)?.is_none();
        }
        let old = signed_in(&of_epochs[0].1, &of_epochs[1].1)?;
        let guard = if old.join(GUARD).try_exists()? { read_guard(&old.join(GUARD))? } else { SigningGuard::new() };
        // A statement ends the epoch in its author's guard first. If not in this one, another machine has the next seat.
        let stated = decision.recovery.statements().find(|it| it.node == own.node_id());
        if let Some(stated) = stated.filter(|it| remembers && guard.last().is_some_and(|last| last.0.epoch < it.begins))
        {
            let replaced = Replaced::record(home, stated.time.0, None);
            forfeit_seat(archive, &vault, present, "another machine has run as this node")?;
            return Err(replaced.into());
        }
        let ended = decision.recovery.guard_for(&decided, guard);
        replace(&old.join(GUARD), &ended.to_bytes(), 0o600)?;
        let new = directory(home, federation, next);
        std::fs::create_dir_all(&new)?;
        // Where the ledger was removed and comes again from its beginning, the epoch's own record is there. An old copy may have
        // signed in that epoch too, and gets none. Who is left out of the next core may have to state that it signed nothing.
        if remembers && core.member(&own.node_id()).is_some() && !new.join(GUARD).try_exists()? {
            replace(&new.join(GUARD), &ended.to_bytes(), 0o600)?;
        }
    }
    let lost = match begin_epoch(replica, &decision) {
        Ok(began) => {
            tracing::info!(epoch = began.epoch.0, size = began.size.0, "the core's operators started a new epoch");
            None
        }
        // It follows from what was certified here, as a member.
        Err(why @ (BeginError::Behind { .. } | BeginError::Differs { .. })) => {
            ensure!(replica.take_back_uncertified()? || !replica.is_diverged(), "{why}");
            for epoch in [present, next] {
                give_up_seat(archive, &vault, epoch, &why.to_string())?;
            }
            Some(why.to_string())
        }
        Err(error) => return Err(error.into()),
    };
    // When a write is durable, all before it are.
    let engine = &**replica.engine();
    wait_durable(engine, engine.submit(Batch::new())?)?;
    drop_it()?;
    Ok(lost)
}
