//! Issues links, exchanges each for a session once, and checks those sessions.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use tessera_policy::Identifier;

use super::Launch;
use super::table::{LINK_MS, Table};
use crate::catalogue::Catalogue;
use crate::features::accounts::{Account, AccountError, Activity, SessionKey, SignedIn, Tokens};
use crate::features::audit::{Action, Concerning};
use crate::features::encounters::{Encounters, OpenEncounter};
use crate::features::recognition::PromptBook;
use crate::{Result, lock, message};

/// A session ends after this long however much it is used.
const LIFETIME_MS: u64 = 4 * 3_600_000;
const ORDERS_MAX: usize = 10;
const ORDER_CHARS_MAX: usize = 256;

#[derive(Default)]
pub struct OpenLaunch {
    /// An account's name.
    pub clinician: String,
    /// An identifier as it was typed.
    pub patient: String,
    pub orders: Vec<String>,
    pub is_notice_given: bool,
    /// The hospital's own visit number.
    pub reference: String,
    /// The program states that it checked two factors of the clinician.
    pub has_second_factor: bool,
}

pub struct LaunchLink {
    pub launch: Arc<Launch>,
    pub code: String,
}

/// A valid session of a launch. Its key opens no ordinary session.
#[derive(Clone)]
pub struct Launched {
    pub launch: Arc<Launch>,
    pub session: SignedIn,
}

pub struct Launches {
    pub(super) encounters: Encounters,
    pub(super) prompts: Arc<PromptBook>,
    pub(super) catalogue: Arc<Catalogue>,
    tokens: Tokens,
    links: Mutex<Table>,
    sessions: Mutex<Table>,
}

fn checked_orders(given: &[String]) -> Result<Vec<String>> {
    let mut seen = BTreeSet::new();
    let orders = Vec::from_iter(given.iter().map(|it| it.trim()).filter(|it| !it.is_empty() && seen.insert(*it)));
    if orders.len() > ORDERS_MAX || orders.iter().any(|it| it.chars().count() > ORDER_CHARS_MAX) {
        return Err(AccountError::InvalidLaunchOrders { count: ORDERS_MAX, characters: ORDER_CHARS_MAX }.into());
    }
    Ok(orders.into_iter().map(str::to_owned).collect())
}

fn about(launch: &Launch) -> Concerning {
    Concerning::Patient(launch.patient.reveal_command_form())
}

impl Launches {
    pub(crate) fn new(
        tokens: &Tokens,
        encounters: &Encounters,
        prompts: &Arc<PromptBook>,
        catalogue: &Arc<Catalogue>,
    ) -> Self {
        Self {
            encounters: encounters.clone(),
            prompts: prompts.clone(),
            catalogue: catalogue.clone(),
            tokens: tokens.clone(),
            links: Mutex::default(),
            sessions: Mutex::default(),
        }
    }

    /// `secret` is that of the program's token.
    pub async fn issue(&self, secret: &str, request: OpenLaunch) -> Result<LaunchLink> {
        let Encounters { accounts, input, audit, runtime, .. } = &self.encounters;
        let (program, token) = (self.tokens.authenticate(secret)?.caller(), self.tokens.with_secret(secret)?);
        let typed = input.qualify(&program, &request.patient);
        if !self.tokens.may_launch(&token)? {
            let (about, detail) = (Concerning::Patient(typed), "launch without the permission".into());
            audit.log_access(&program, Action::AccessRefused, about, detail).await?;
            return Err(AccountError::LaunchNotPermitted.into());
        }
        if accounts.is_level_3() && !request.has_second_factor {
            let (about, detail) = (Concerning::Patient(typed), "launch without a second factor".into());
            audit.log_access(&program, Action::AccessRefused, about, detail).await?;
            return Err(AccountError::SecondFactorNotAsserted.into());
        }
        let doctor = self.encounters.clinician_named(&program, &request.clinician)?;
        let (patient, orders) = (input.parse(&typed)?, checked_orders(&request.orders)?);
        input.ensure_identifies(&input.meanings(&patient)?[0]).await?;
        let (identifiers, sign_outs) = (self.identifiers_of(&patient)?, accounts.sign_outs(&doctor.user));
        accounts.note_launch(&doctor.user);
        let id = hex::encode(runtime.random::<12>());
        let awaits_warning = AtomicBool::new(accounts.is_level_3());
        let launch = Arc::new(Launch { id, doctor, patient, orders, identifiers, token, sign_outs, awaits_warning });
        if request.is_notice_given {
            let (clinician, reference) = (Some(request.clinician), request.reference);
            let encounter = OpenEncounter { patient: typed, clinician, is_notice_given: true, hours: None, reference };
            self.encounters.open(&program, encounter).await?;
        }
        self.encounters.looks.note_attendance(&launch.doctor.site, &launch.patient);
        let detail = message!("launch link for {}", launch.doctor.user);
        audit.log_access(&program, Action::ActedForClinician, about(&launch), detail).await?;
        let code = hex::encode(runtime.random::<32>());
        lock(&self.links).add(launch.clone(), &code, runtime.monotonic(), LINK_MS);
        Ok(LaunchLink { launch, code })
    }

    /// Uses a link up. `address` is the client's, for the audit log.
    pub async fn redeem(&self, id: &str, code: &str, address: &str) -> Result<Launched> {
        let Encounters { input, audit, runtime, .. } = &self.encounters;
        let launch = lock(&self.links).take(id, code, runtime.monotonic()).ok_or(AccountError::InvalidLaunchLink)?;
        self.account_while_valid(&launch)?.ok_or(AccountError::InvalidLaunchLink)?;
        let detail = message!("launched by {} from {address}", launch.token.name);
        audit.log_access(&launch.doctor, Action::SignIn, about(&launch), detail).await?;
        let key = SessionKey(hex::encode(runtime.random::<32>()));
        lock(&self.sessions).add(launch, &key.0, runtime.monotonic(), input.config.session_idle_ms);
        self.resume(id, key, Activity::User)
    }

    pub async fn acknowledge_warning(&self, launch: &Launch) {
        if launch.awaits_warning.swap(false, Ordering::SeqCst) {
            let audit = &self.encounters.audit;
            audit.record_change(&launch.doctor, Action::WarningAcknowledged, about(launch), String::new()).await;
        }
    }

    /// Checks a session. Once it has failed, it stays ended.
    pub fn resume(&self, id: &str, key: SessionKey, activity: Activity) -> Result<Launched> {
        let (now, idle_ms) = (self.encounters.runtime.monotonic(), self.encounters.input.config.session_idle_ms);
        let (launch, remaining_ms) = {
            let mut sessions = lock(&self.sessions);
            let entry = sessions.find(id, &key.0, now).ok_or(AccountError::SessionEnded)?;
            if activity == Activity::User {
                entry.expires = now.plus_ms(idle_ms).min(entry.added.plus_ms(LIFETIME_MS));
            }
            (entry.launch.clone(), entry.expires.since(now))
        };
        let Some(account) = self.account_while_valid(&launch)? else {
            lock(&self.sessions).take(id, &key.0, now);
            return Err(AccountError::SessionEnded.into());
        };
        Ok(Launched { launch, session: SignedIn { key, account, remaining_ms } })
    }

    /// The doctor's account, unless something that the launch rests on has changed.
    fn account_while_valid(&self, launch: &Launch) -> Result<Option<Account>> {
        let accounts = &self.encounters.accounts;
        let holds = self.tokens.is_in_force(&launch.token)?
            && accounts.sign_outs(&launch.doctor.user) == launch.sign_outs
            && self.identifiers_of(&launch.patient)? == launch.identifiers;
        Ok(accounts.in_role_of(&launch.doctor)?.filter(|_| holds))
    }

    fn identifiers_of(&self, patient: &Identifier) -> Result<BTreeSet<Identifier>> {
        let (input, mut all) = (&self.encounters.input, BTreeSet::from([patient.clone()]));
        for meant in input.meanings(patient)? {
            all.extend(input.identities.rows_joining(&meant)?.into_iter().map(|(_, other)| other));
            all.insert(meant);
        }
        Ok(all)
    }
}
