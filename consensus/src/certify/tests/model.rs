//! Four certifiers, one of them replaced by a liar, under loss, reordering, crashes between record and completion,
//! two rival histories, and clocks that differ. Checked from outside: one size is certified with one content, no
//! certificate is dated after the certification of what it lacks, and all goes on once messages flow.

use proptest::prelude::*;

use super::*;

const MEMBERS: usize = 4;
/// Member 0 signs whatever it is asked and proposes both histories.
const LIAR: usize = 0;
/// The histories part after this size.
const FORK: u64 = 1;
const CLOCK_ERROR_MS: u64 = 2_000;
const EVENTS: usize = 3_000;

/// SplitMix64: the model's choices from one seed.
struct Choices(u64);

impl Choices {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((z ^ (z >> 31)) % bound as u64) as usize
    }

    fn one_in(&mut self, chance: usize) -> bool {
        self.below(chance) == 0
    }
}

/// What the disk promises.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Disk {
    /// A record that was reported durable survives.
    Honest,
    /// Mutation: records are lost in every crash, as if there were no guard.
    Forgets,
}

struct Member {
    certifier: Certifier,
    disk: SigningGuard,
    /// Written, not yet durable; a crash may or may not lose it.
    persisting: Option<SigningGuard>,
    branch: u8,
    applied: u64,
    clock_ahead_ms: u64,
}

#[derive(Clone)]
enum Message {
    Request { from: usize, to: usize, checkpoint: Checkpoint, asked_at: UnixMillis },
    Reply { from: usize, to: usize, checkpoint: Checkpoint, result: CosignResult },
}

struct World {
    choices: Choices,
    disk: Disk,
    /// Real time; a member's clock is this and up to [`CLOCK_ERROR_MS`] more.
    now: UnixMillis,
    core: Core,
    members: Vec<Member>,
    messages: Vec<Message>,
    /// With the real time of completion.
    certificates: Vec<(Certificate, UnixMillis)>,
    convicted: std::collections::BTreeSet<NodeId>,
    largest: u64,
}

fn branch_end(branch: u8, size: u64) -> BatchEnd {
    let branch = if size <= FORK { 0 } else { branch };
    let bytes = [&[branch][..], &size.to_be_bytes()].concat();
    BatchEnd { root: Hash::sha256(&[&bytes]), digest: Hash::blake3(&[&bytes]).into(), ..end(size) }
}

fn member_of(node: NodeId) -> usize {
    (0..MEMBERS).find(|m| super::node(*m) == node).unwrap()
}

impl World {
    fn new(seed: u64, disk: Disk) -> Self {
        let mut choices = Choices(seed);
        let member = |m: usize, choices: &mut Choices| Member {
            certifier: certifier(m, SigningGuard::new()),
            disk: SigningGuard::new(),
            persisting: None,
            branch: choices.below(2) as u8,
            applied: 0,
            clock_ahead_ms: choices.below(CLOCK_ERROR_MS as usize + 1) as u64,
        };
        let members = (0..MEMBERS).map(|m| member(m, &mut choices)).collect();
        let core = core_of(1, &[0, 1, 2, 3]);
        let (messages, certificates, convicted) = Default::default();
        Self { choices, disk, now: START, core, members, messages, certificates, convicted, largest: FORK + 3 }
    }

    fn step(&mut self, member: usize, input: Input) {
        if member == LIAR {
            return;
        }
        let now = self.now.plus_ms(self.members[member].clock_ahead_ms);
        let view = View { cores: std::slice::from_ref(&self.core), sites: 4 };
        for output in self.members[member].certifier.step(Clocks { wall: now, boot_ms: now.0 }, input, view) {
            match output {
                Output::PersistGuard { guard } => {
                    assert_eq!(self.members[member].persisting.replace(guard), None, "one record at a time");
                }
                Output::SendRequest { to, checkpoint, asked_at } => {
                    self.messages.push(Message::Request { from: member, to: member_of(to), checkpoint, asked_at });
                }
                Output::SendReply { to, checkpoint, result } => {
                    self.messages.push(Message::Reply { from: member, to: member_of(to), checkpoint, result });
                }
                Output::Certified(certificate) => self.certificates.push((certificate, self.now)),
                // An answer that was long on its way looks like one of a wrong clock.
                Output::Divergence { .. } | Output::FaultyReply { fault: ReplyFault::Clock { .. }, .. } => {}
                Output::FaultyReply { peer, fault } => assert_eq!(peer, node(LIAR), "{fault}"),
                Output::Evidence(evidence) => drop(self.convicted.insert(evidence.accused())),
            }
        }
    }

    fn tick(&mut self, ms: u64) {
        self.now = self.now.plus_ms(ms);
        (0..MEMBERS).for_each(|member| self.step(member, Input::Tick));
    }

    fn deliver(&mut self, message: Message) {
        match message {
            Message::Request { from, to: LIAR, checkpoint, .. } => {
                let time = self.now.seconds() + self.choices.below(10) as u64 - 4;
                let signed = cosign(&checkpoint, &name(LIAR), &key(LIAR), time);
                self.step(
                    from,
                    Input::CosignReply { from: node(LIAR), checkpoint, result: CosignResult::Signed(signed) },
                );
            }
            Message::Request { from, to, checkpoint, asked_at } => {
                self.step(to, Input::CosignRequest { from: node(from), checkpoint, asked_at });
            }
            Message::Reply { from, to, checkpoint, result } => {
                self.step(to, Input::CosignReply { from: node(from), checkpoint, result });
            }
        }
    }

    fn durable(&mut self, member: usize) {
        if let Some(guard) = self.members[member].persisting.take() {
            self.members[member].disk = guard.clone();
            self.step(member, Input::GuardDurable { guard });
        }
    }

    fn durable_perhaps(&mut self, member: usize) {
        if self.choices.one_in(2) {
            self.durable(member);
        }
    }

    /// The process dies and comes back on what its disk kept, perhaps after applying the other history.
    fn crash(&mut self, member: usize) {
        let landed = self.choices.one_in(2);
        let branch = self.choices.below(2) as u8;
        let state = &mut self.members[member];
        match (self.disk, state.persisting.take()) {
            (Disk::Honest, Some(guard)) if landed => state.disk = guard,
            (Disk::Honest, _) => {}
            (Disk::Forgets, _) => state.disk = SigningGuard::new(),
        }
        let now = self.now.plus_ms(state.clock_ahead_ms);
        state.certifier = Certifier::new(identity(member), state.disk.clone(), None, now);
        state.branch = branch;
        let applied = std::mem::take(&mut state.applied);
        (0..applied).for_each(|_| self.apply(member));
    }

    fn apply(&mut self, member: usize) {
        let state = &mut self.members[member];
        if state.applied < self.largest {
            state.applied += 1;
            let end = branch_end(state.branch, state.applied);
            self.step(member, Input::Applied(end));
        }
    }

    fn lie(&mut self) {
        let (branch, size) = (self.choices.below(2) as u8, 1 + self.choices.below(self.largest as usize) as u64);
        let (to, checkpoint) = (self.choices.below(MEMBERS), checkpoint(branch_end(branch, size)));
        let asked_at = self.now;
        self.step(to, Input::CosignRequest { from: node(LIAR), checkpoint, asked_at });
    }

    fn gossip(&mut self, member: usize) {
        if !self.certificates.is_empty() {
            let certificate = self.certificates[self.choices.below(self.certificates.len())].0.clone();
            self.step(member, Input::CertificateSeen(certificate));
        }
    }

    fn one_event(&mut self) {
        let member = self.choices.below(MEMBERS);
        match self.choices.below(40) {
            0..12 if !self.messages.is_empty() => {
                let message = self.messages.swap_remove(self.choices.below(self.messages.len()));
                if !self.choices.one_in(10) {
                    self.deliver(message);
                }
            }
            0..12 => {}
            12..20 => (0..MEMBERS).for_each(|member| self.durable_perhaps(member)),
            20..26 => {
                let ms = if self.choices.one_in(10) { 4_000 } else { 100 };
                let ms = self.choices.below(ms) as u64;
                self.tick(ms);
            }
            26..33 => self.apply(member),
            33 | 34 if self.choices.one_in(2) => self.crash(member),
            33 | 34 => {}
            35 => {
                let leader = (!self.choices.one_in(4)).then(|| node(self.choices.below(MEMBERS)));
                self.step(member, Input::LeaderChanged { leader });
            }
            36 => self.gossip(member),
            37 if self.choices.one_in(6) => self.largest += 1,
            _ => self.lie(),
        }
    }

    /// From now on messages arrive, disks write, and all honest members, started together on the certificate that they
    /// kept, apply one history to one size.
    fn heal(&mut self, seconds: u64) {
        self.largest += 2;
        let kept = self.certificates.last().map(|(newest, _)| newest.clone());
        for member in 1..MEMBERS {
            let state = &mut self.members[member];
            let now = self.now.plus_ms(state.clock_ahead_ms);
            state.certifier = Certifier::new(identity(member), state.disk.clone(), kept.clone(), now);
            (state.persisting, state.branch, state.applied) = (None, 0, 0);
            (0..self.largest).for_each(|_| self.apply(member));
        }
        self.messages.clear();
        let leader = Some(node(self.choices.below(MEMBERS)));
        (0..MEMBERS).for_each(|member| self.step(member, Input::LeaderChanged { leader }));
        for _ in 0..seconds * 10 {
            let known = self.certificates.len();
            self.tick(100);
            // The liar is silent here: the honest three are a quorum by themselves.
            while !self.messages.is_empty() || self.members.iter().any(|m| m.persisting.is_some()) {
                (0..MEMBERS).for_each(|member| self.durable(member));
                let messages = std::mem::take(&mut self.messages);
                let to_liar = |m: &Message| matches!(m, Message::Request { to: LIAR, .. });
                messages.into_iter().filter(|m| !to_liar(m)).for_each(|message| self.deliver(message));
            }
            let new: Vec<Certificate> = self.certificates[known..].iter().map(|(new, _)| new.clone()).collect();
            for certificate in new {
                (0..MEMBERS).for_each(|m| self.step(m, Input::CertificateSeen(certificate.clone())));
            }
        }
    }

    /// Two certificates of one size with different contents.
    fn two_histories(&self) -> Option<(Checkpoint, Checkpoint)> {
        let mut by_size = std::collections::BTreeMap::new();
        self.certificates.iter().find_map(|(certificate, _)| {
            let checkpoint = *certificate.checkpoint();
            let first = *by_size.entry(checkpoint.size).or_insert(checkpoint);
            (first != checkpoint).then_some((first, checkpoint))
        })
    }

    /// A certificate dated after the completion of one that holds more, beyond the error of honest clocks.
    fn late_date(&self) -> Option<(&Certificate, UnixMillis)> {
        let larger = |small: &Certificate, large: &Certificate| large.checkpoint().size > small.checkpoint().size;
        self.certificates.iter().find_map(|(lacking, _)| {
            let completed = |(c, done): &(Certificate, UnixMillis)| larger(lacking, c).then_some(*done);
            let first = self.certificates.iter().filter_map(completed).min()?;
            (lacking.time() > first.plus_ms(CLOCK_ERROR_MS)).then_some((lacking, first))
        })
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn one_history_is_certified_and_dated_right(seed: u64) {
        let mut world = World::new(seed, Disk::Honest);
        (0..EVENTS).for_each(|_| world.one_event());
        world.heal(45);
        prop_assert_eq!(world.two_histories(), None);
        prop_assert_eq!(world.late_date(), None);
        prop_assert!(world.convicted.iter().all(|convicted| *convicted == node(LIAR)), "{:?}", world.convicted);
        let (newest, _) = world.certificates.last().expect("certified once messages flow");
        prop_assert_eq!(newest.checkpoint(), &checkpoint(branch_end(0, world.largest)));
        let age_ms = world.now.since(newest.time());
        prop_assert!(age_ms <= 2 * TURN_MS + SILENCE_MS + 1_000, "an idle ledger stays fresh: {} ms", age_ms);
    }
}

/// The model can fail: with the same seeds and no guard records, two histories are certified, and those that forgot what
/// they had signed are convicted, as the liar is.
#[test]
fn without_the_guard_two_histories_are_certified() {
    let (mut broken, mut convicted, mut liars) = (0, 0, 0);
    for seed in 0..60 {
        let mut world = World::new(seed, Disk::Forgets);
        (0..EVENTS).for_each(|_| world.one_event());
        broken += usize::from(world.two_histories().is_some());
        liars += usize::from(world.convicted.remove(&node(LIAR)));
        convicted += usize::from(!world.convicted.is_empty());
    }
    assert!(broken > 0 && convicted > 0 && liars > 0, "{broken} {convicted} {liars}");
}
