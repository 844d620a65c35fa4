//! `tessera init`, `ticket`, `found`, `join`: how a node comes to be, and how nodes become a federation.
//!
//! A ticket is the node's signed join command; the founder puts the tickets into a genesis; every node takes the
//! genesis by hand and compares its hash. `init` founds a federation of one, so that a single hospital has a working
//! archive with a ledger at once. When it joins another federation later, the archive stays and everything is
//! registered anew from the catalogue; the next start carries the restrictions over from the ledger of one.

pub mod sites;
mod tickets;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, bail, ensure};
use rand::RngCore;
use tessera_base::config::address::Endpoint;
use tessera_base::config::{
    ArchiveConfig, Config, CoreConfig, DicomConfig, HttpConfig, LedgerConfig, PeerConfig, PeopleConfig, PolicyConfig,
    SiteConfig,
};
use tessera_base::home::{Home, Secrets, hand_out, replace, write_new};
use tessera_base::say::{localised, say, tell};
use tessera_base::time::now_ms;
use tessera_base::{rng, setup_link, tls};
use tessera_consensus::UnixMillis;
use tessera_consensus::kernel::custody::SEATS_MIN;
use tessera_consensus::wire::v1::{Genesis, JoinCommand, NodeKeys, Role, SignedJoin, SiteDeclaration, VERSION};
use tessera_federation::blind::{SealingKey, YearSeeds, found_oprf};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{
    DomainGenesis, FRESHNESS_LIMIT_MS, OprfBudget, OprfParameters, RECORDS_KEPT_MS, YEAR_MS,
};
use tessera_site::clock::year_of;
use tessera_site::message;
use tessera_site::text::Message;

use crate::arguments::{self, IndexKeys};

/// On Linux (unix(7)).
const SOCKET_PATH_BYTES_MAX: usize = 107;
/// The files of `init --host`, in the node's directory.
const CERTIFICATE: &str = "settings/console.crt";
const CERTIFICATE_KEY: &str = "settings/console.key";

pub fn init(options: arguments::Init) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    let socket = std::path::absolute(home.socket())?;
    ensure!(
        socket.as_os_str().len() <= SOCKET_PATH_BYTES_MAX,
        message!(
            "the socket path {} is too long (at most {SOCKET_PATH_BYTES_MAX} bytes): choose a shorter --dir",
            socket.display()
        )
    );
    let mut config = configuration(&options)?;
    let host = options.host.as_deref().map(|host| {
        Endpoint::new(host, 1)
            .filter(Endpoint::is_dialable)
            .context("--host: give a name or an IP address, without a port")
    });
    let host = host.transpose()?;
    if let Some(host) = &host {
        config.http.open_as(host);
        config.http.tls_certificate = Some(CERTIFICATE.into());
        config.http.tls_key = Some(CERTIFICATE_KEY.into());
    }
    config.validate()?;
    let (secrets, making) = home.create()?;
    write_new(&home.config(), config.to_explained_toml().as_bytes(), 0o644)?;
    let ticket = ticket_of(&config, &secrets, Role::Core)?;
    let genesis = genesis(format!("{} alone", config.name), vec![ticket.clone()], FRESHNESS_LIMIT_MS, RECORDS_KEPT_MS)?;
    install(&home, &ticket, &genesis)?;
    if let Some(host) = &host {
        let (certificate, key) = tls::self_signed(&host.host)?;
        replace(&home.root().join(CERTIFICATE), certificate.as_bytes(), 0o644)?;
        replace(&home.root().join(CERTIFICATE_KEY), key.as_bytes(), 0o600)?;
    }
    setup_link::create(&home)?;
    making.finish()?;
    tell!("Created node {} ({:?}) in {}", config.name, ticket.node_id(), options.dir.dir.display());
    tell!("Start it:           {}", home.start_command());
    tell!("Send images to:     {} (AE title {})", options.dicom, options.ae_title);
    tell!("Then open this link, which creates the first account (启动后打开此链接，创建第一个账号):");
    say!("  {}", setup_link::url(&home, &config.http).unwrap_or_default());
    if host.is_some() {
        tell!("The certificate's SHA-256 (证书指纹): {}", tls::fingerprint(&home.root().join(CERTIFICATE))?);
    }
    if let Err(error) = config.check_announced(Role::Member) {
        tell!("Before it joins a federation: {}.", Message::from_stored(&error.to_string()));
    }
    Ok(())
}

/// Copies the certificate in use to the file that clients are given, unless a listener still reads that file.
pub fn export_certificate(home: &Home, config: &Config) -> anyhow::Result<()> {
    if let Some(path) = &config.http.tls_certificate
        && !config.to_toml().contains(CERTIFICATE)
    {
        // The file may hold the private key too.
        let pem = tls::certificates_as_pem(&home.root().join(path))?;
        replace(&home.root().join(CERTIFICATE), pem.as_bytes(), 0o644)?;
    }
    Ok(())
}

/// The `--announce` host with the ports of `--peer`, and with that of `--core`.
fn announced(options: &arguments::Init) -> anyhow::Result<(Vec<String>, Option<String>)> {
    let peers = options.peer.iter().map(|text| Endpoint::parse(text).map(|endpoint| endpoint.port));
    let ports: BTreeSet<u16> = peers.collect::<Result<_, _>>().map_err(anyhow::Error::msg).context("--peer")?;
    let Some(host) = &options.announce else { return Ok((Vec::new(), None)) };
    ensure!(!ports.is_empty() || options.core.is_some(), "--announce needs --peer or --core, which give the ports");
    let at = |port| {
        let why = || message!("--announce: {host:?} is not a host name or an IP address; give it without a port");
        Endpoint::new(host, port).map(|endpoint| endpoint.to_string()).with_context(why)
    };
    let peers = ports.into_iter().map(at).collect::<anyhow::Result<_>>()?;
    Ok((peers, options.core.map(|core| at(core.port())).transpose()?))
}

fn configuration(options: &arguments::Init) -> anyhow::Result<Config> {
    let site = SiteConfig {
        id: options.site.parse().context("--site")?,
        legal_name: options.legal_name.clone(),
        issuer: options.issuer.clone().unwrap_or_else(|| options.site.to_uppercase()),
        ae_title: String::new(),
    };
    let (announce, core_announce) = announced(options)?;
    Ok(Config {
        name: options.name.clone().unwrap_or_else(|| options.site.clone()),
        security: None,
        site: vec![site],
        dicom: DicomConfig {
            listen: Some(options.dicom),
            ae_title: options.ae_title.clone(),
            accept_unknown_senders: options.accept_unknown_senders,
            ..Default::default()
        },
        http: HttpConfig { listen: Some(options.http), viewer: options.viewer.clone(), ..Default::default() },
        peer: PeerConfig { listen: options.peer.clone(), announce, ..Default::default() },
        core: CoreConfig { listen: options.core, announce: core_announce, ..Default::default() },
        archive: ArchiveConfig { quiet_period_ms: options.quiet_period_ms, ..Default::default() },
        ledger: LedgerConfig::default(),
        policy: PolicyConfig::default(),
        people: PeopleConfig { role: options.users_role.clone(), ..Default::default() },
        oidc: None,
        cds: None,
        hl7: None,
        consultation: None,
        signature: None,
        results: Vec::new(),
        platform: Vec::new(),
        compression: None,
        connections: None,
        jpeg_ls: None,
        alerts: None,
        trust: None,
        sms: None,
        transfers: None,
        portal: None,
        backup: None,
        tiers: Default::default(),
        watched_folder: Vec::new(),
        cloud: Vec::new(),
        former_issuer: Vec::new(),
        monitoring: None,
        audit_export: None,
        off_site: Vec::new(),
    })
}

/// A fresh join command for this configuration.
pub fn ticket_of(config: &Config, secrets: &Secrets, role: Role) -> anyhow::Result<SignedJoin> {
    let mut nonce = [0; 16];
    rng().fill_bytes(&mut nonce);
    let join = JoinCommand {
        version: VERSION,
        name: config.name.clone(),
        role,
        sites: config
            .site
            .iter()
            .map(|site| SiteDeclaration { id: site.id.clone(), legal_name: site.legal_name.clone() })
            .collect(),
        keys: NodeKeys {
            command: secrets.command.public(),
            checkpoint: secrets.checkpoint.public(),
            transport: secrets.transport.public(),
            sealing: SealingKey::from_seed(&secrets.sealing).public(),
        },
        peer_addresses: config.peer.announced(),
        core_address: (role == Role::Core).then(|| config.core_address().unwrap_or_else(|| "127.0.0.1:0".into())),
        nonce,
    };
    let signed = join.sign(&secrets.command, &secrets.checkpoint, &secrets.transport);
    signed.verify()?;
    Ok(signed)
}

pub fn ticket(options: arguments::Ticket) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    home.check_finished()?;
    let config = Config::read(&home.config())?;
    let role = match options.role {
        arguments::RoleName::Core => Role::Core,
        arguments::RoleName::Member => Role::Member,
        arguments::RoleName::Observer => Role::Observer,
    };
    ensure!(
        role != Role::Core || config.core.listen.is_some(),
        message!(
            "a core node needs [core] listen in {}: the address where the other core nodes connect",
            home.config().display()
        )
    );
    config.check_announced(role)?;
    let ticket = ticket_of(&config, &home.load_secrets()?, role)?;
    // A ticket may be made again, and is of no use to others before it is in a genesis.
    hand_out(&options.out, &ticket.to_bytes(), true)?;
    tell!("Ticket of {:?} as {role:?} in {}", ticket.node_id(), options.out.display());
    print_addresses(&ticket.join, &home);
    Ok(())
}

fn tell(message: Message) {
    say!("{}", localised(&message));
}

fn print_addresses(join: &JoinCommand, home: &Home) {
    let shown = |address: &String| Endpoint::parse(address).map_or_else(|_| address.clone(), |at| at.to_string());
    let addresses: Vec<String> = join.peer_addresses.iter().chain(&join.core_address).map(shown).collect();
    if let Some(all) = addresses.into_iter().map(Message::verbatim).reduce(|one, other| message!("{one} and {other}")) {
        tell(message!("Other nodes will connect to {all}; allow that in your firewall."));
    }
    if join.peer_addresses.is_empty() && join.role != Role::Observer {
        tell(message!(
            "This node has no peer address, so it reaches only nodes that have one. To accept connections, set listen \
             and announce under [peer] in {}.",
            home.config().display()
        ));
    }
}

pub fn found(options: arguments::Found) -> anyhow::Result<()> {
    let mut tickets = Vec::new();
    for path in &options.tickets {
        let bytes = std::fs::read(path).with_context(|| path.display().to_string())?;
        tickets
            .push(SignedJoin::from_bytes(&bytes).with_context(|| message!("{}: not a valid ticket", path.display()))?);
    }
    let notes = check_tickets(&tickets)?;
    let records_kept_ms = u64::from(options.records_kept_years) * YEAR_MS;
    let genesis = genesis_with(options.index_keys, options.name, tickets, options.freshness_limit_ms, records_kept_ms)?;
    // Another one in its place would be another federation, with nodes in both.
    hand_out(&options.out, &genesis.to_bytes(), false)?;
    tell!("Federation {}", genesis.federation_id());
    print_members(&genesis);
    for note in notes {
        tell!("Note: {}", Message::from_stored(&note));
    }
    tell!(
        "Send {} to every node's operator; each compares this federation ID after `tessera join`.",
        options.out.display()
    );
    Ok(())
}

/// Refuses tickets that cannot form a federation. Returns notes on what the founder should check.
pub fn check_tickets(joins: &[SignedJoin]) -> anyhow::Result<Vec<String>> {
    one_node_a_site(joins)?;
    tickets::check(&Vec::from_iter(joins.iter().map(|ticket| &ticket.join)))
}

/// A new federation of these nodes, with the default kind of index keys.
pub fn genesis(
    name: String,
    joins: Vec<SignedJoin>,
    freshness_limit_ms: u64,
    records_kept_ms: u64,
) -> anyhow::Result<Genesis> {
    genesis_with(None, name, joins, freshness_limit_ms, records_kept_ms)
}

pub(crate) fn genesis_with(
    index_keys: Option<IndexKeys>,
    name: String,
    joins: Vec<SignedJoin>,
    freshness_limit_ms: u64,
    records_kept_ms: u64,
) -> anyhow::Result<Genesis> {
    let core = joins.iter().filter(|signed| signed.join.role == Role::Core);
    let core: Vec<_> = core.map(|signed| (signed.node_id(), signed.join.keys.sealing)).collect();
    let mut rng = rng();
    let now = now_ms();
    let (founding_year, budget) = (year_of(UnixMillis(now)), OprfBudget::default());
    let (oprf, oprf_shares) = match (index_keys, core.len() >= SEATS_MIN) {
        (Some(IndexKeys::Shared) | None, true) => (OprfParameters::shared(budget), Vec::new()),
        (Some(IndexKeys::Shared), false) => bail!("shared index keys need at least three core nodes"),
        _ => found_oprf(founding_year, &YearSeeds::draw(&mut rng), budget, &core, &mut rng)?,
    };
    let domain = DomainGenesis {
        version: tessera_federation::wire::v1::VERSION,
        oprf,
        oprf_shares,
        founding_year,
        rule_base: None,
        freshness_limit_ms,
        records_kept_ms,
    };
    domain.validate()?;
    let genesis = Genesis { version: VERSION, name, created: UnixMillis(now), joins, domain: domain.to_bytes() };
    genesis.verify()?;
    Ok(genesis)
}

/// A node speaks for the sites that its ticket names, so nobody's ticket may name another's. A second node of a site joins
/// later, when the first one approves.
fn one_node_a_site(joins: &[SignedJoin]) -> anyhow::Result<()> {
    let mut spoken_for = BTreeMap::new();
    for SignedJoin { join, .. } in joins {
        for site in &join.sites {
            if let Some(other) = spoken_for.insert(&site.id, &join.name) {
                bail!(
                    "the tickets of {other} and {} both name the site {}: either node could read and revoke on that \
                     site's behalf. Ask both operators, then run `tessera found` with only the correct ticket",
                    join.name,
                    site.id
                );
            }
        }
    }
    Ok(())
}

/// Nodes, roles and sites of a federation, for people to compare with what they know.
fn print_members(genesis: &Genesis) {
    for SignedJoin { join, .. } in &genesis.joins {
        let role = format!("{:?}", join.role).to_lowercase();
        let sites: Vec<String> = join.sites.iter().map(|site| format!("{} ({})", site.id, site.legal_name)).collect();
        let [role, sites] = [role.into(), message!("acts for {}", sites.join(", "))].map(|it| localised(&it));
        say!("  {role:<8} {:<16} {sites}", join.name);
    }
}

pub fn join(options: arguments::Join) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    let secrets = home.load_secrets()?;
    let bytes = std::fs::read(&options.genesis).with_context(|| options.genesis.display().to_string())?;
    let genesis = Genesis::from_bytes(&bytes)
        .with_context(|| message!("{}: not a valid genesis file or invitation", options.genesis.display()))?;
    let role = if options.observer { Role::Observer } else { Role::Member };
    let left = installed(&home).ok().filter(|(_, old)| *old != genesis && home.ledger(old.federation_id()).exists());
    let (own, invited) = enter(&home, &secrets, &genesis, role, options.anew)?;
    tell(match own.join.role {
        Role::Core => message!("Joined {} as Core", genesis.name),
        Role::Member => message!("Joined {} as Member", genesis.name),
        Role::Observer => message!("Joined {} as Observer", genesis.name),
    });
    tell(message!("Federation {}", genesis.federation_id()));
    print_members(&genesis);
    tell("Before you start the node, compare this federation ID with the founder's and check the names above.".into());
    if let Some((_, old)) = left {
        tell(message!(
            "The next start carries over opt-outs, denials, withdrawals, erasures and this hospital's access rules, \
             before anything is shared. `tessera status` shows the result."
        ));
        tell(message!(
            "Warning: grants, consent codes, rosters, hosting, contracts and other rules stay in the ledger of {}. \
             Enter them again.",
            old.name
        ));
    }
    if invited {
        tell(message!("This node's ID is {}: the operators compare it when they approve.", own.node_id().short()));
        let ticket = options.ticket.unwrap_or_else(|| format!("{}.ticket", own.join.name).into());
        hand_out(&ticket, &own.to_bytes(), true)?;
        print_addresses(&own.join, &home);
        tell(message!(
            "Send {} to the hospital that invited you: the core's operators approve it with `tessera approve`.",
            ticket.display()
        ));
        tell("You can start the node now: it works standalone until it is admitted.".into());
    }
    Ok(())
}

/// Makes `genesis` the node's federation from its next start. Returns its ticket, and whether that must be admitted.
/// `role` counts only if the node is not a founder.
pub fn enter(
    home: &Home,
    secrets: &Secrets,
    genesis: &Genesis,
    role: Role,
    anew: bool,
) -> anyhow::Result<(SignedJoin, bool)> {
    // What this node is there already, if it runs the command again.
    let before = installed(home).ok().filter(|(_, of)| of == genesis).map(|(own, _)| own);
    let own = genesis.joins.iter().find(|signed| signed.join.keys.command == secrets.command.public());
    let own = before.or(own.cloned()).filter(|own| !anew && genesis.joins.contains(own));
    let (own, invited) = match own {
        Some(own) => (own, false),
        None => (invited(home, secrets, genesis, role, anew)?, true),
    };
    // A crash in the middle of doing it again would cost what is there.
    if !installed(home).is_ok_and(|before| before == (own.clone(), genesis.clone())) {
        install(home, &own, genesis)?;
    }
    Ok((own, invited))
}

/// The join command for a federation that goes on already: the same one when it is asked for again, for it may be approved.
fn invited(home: &Home, secrets: &Secrets, genesis: &Genesis, role: Role, anew: bool) -> anyhow::Result<SignedJoin> {
    let before = installed(home).ok().filter(|(own, of)| !anew && of == genesis && own.join.role == role);
    match before {
        Some((own, _)) => Ok(own),
        None => {
            let config = Config::read(&home.config())?;
            config.check_announced(role)?;
            ticket_of(&config, secrets, role)
        }
    }
}

/// The setting with which a new node recognises this founder, if its keys are no longer those in the invitation.
pub fn known_address(home: &Home) -> Option<String> {
    let ((own, genesis), key) = (installed(home).ok()?, home.load_secrets().ok()?.transport.public());
    let address = Config::read(&home.config()).ok()?.peer.announced().into_iter().next()?;
    (key != own.join.keys.transport && genesis.joins.contains(&own))
        .then(|| format!("known_addresses = [\"{}={}@{address}\"]", own.join.name, hex::encode(key.as_bytes())))
}

/// Another hospital needs nothing but the genesis: the core that it names, or what followed that, proves all the rest.
pub fn invite(options: arguments::Invite) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    let (_, genesis) = installed(&home)?;
    ensure!(
        genesis.joins.len() > 1,
        "cannot invite to a single-node federation: first create one with other hospitals (`tessera ticket`, `found`, \
         `join`)"
    );
    hand_out(&options.out, &genesis.to_bytes(), true)?;
    tell!("Invitation to {} in {}", genesis.name, options.out.display());
    tell!("Federation {}", genesis.federation_id());
    tell!("The other hospital runs: tessera join {}", options.out.display());
    tell!("Read the federation ID out to its operator, then approve the ticket you receive: tessera approve FILE");
    if let Some(line) = known_address(&home) {
        tell!("This node's keys have changed since the founding. The other hospital adds under [peer]: {line}");
    }
    Ok(())
}

fn install(home: &Home, own: &SignedJoin, genesis: &Genesis) -> anyhow::Result<()> {
    replace(&home.joining(), &[], 0o600)?;
    crate::member::activation::mark_if_founding(home, own, genesis)?;
    replace(&home.join_command(), &own.to_bytes(), 0o600)?;
    replace(&home.genesis(), &genesis.to_bytes(), 0o600)?;
    std::fs::remove_file(home.joining()).with_context(|| home.joining().display().to_string())
}

/// The node's own join command and its federation.
pub fn installed(home: &Home) -> anyhow::Result<(SignedJoin, Genesis)> {
    // Two files: a crash may have come between them.
    ensure!(!home.joining().try_exists()?, "an earlier `tessera join` was interrupted. Run `tessera join` again");
    let read = |path: &Path| std::fs::read(path).with_context(|| path.display().to_string());
    let own = SignedJoin::from_bytes(&read(&home.join_command())?)?;
    let genesis = Genesis::from_bytes(&read(&home.genesis())?)?;
    Ok((own, genesis))
}
