//! Creates accounts from a staff list. An existing account keeps its roles, its state and the password its user chose.

use std::collections::BTreeSet;

use tessera_policy::{Role, Title, UserId};
use tessera_storage::engine::Ticket;

use super::departments::DEPARTMENTS;
use super::directory::{ACCOUNTS, Stored, checked_display_name, key_of, role_list};
use super::{Accounts, initial, tokens};
use crate::features::audit::Action;
use crate::{Caller, Result, lock, message};

#[derive(Clone)]
pub struct Employee {
    pub name: String,
    pub display_name: String,
    /// If empty, a stored department stays.
    pub department: String,
    pub roles: BTreeSet<Role>,
    pub title: Option<Title>,
}

#[derive(Clone, Copy, Default)]
pub struct ImportOptions {
    pub dry_run: bool,
    /// Replace the initial passwords that were never used.
    pub reissue: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportOutcome {
    Created,
    Reissued,
    DepartmentChanged,
    Unchanged,
    /// The account has other roles or another title, and keeps them.
    Differs,
    Disabled,
    /// The user name is another person's.
    NameTaken,
    /// The person has an account whose name differs only in leading zeros.
    ZerosDiffer,
    InvalidName,
    InvalidDetails,
}

pub struct Imported {
    pub outcome: ImportOutcome,
    pub initial_password: Option<String>,
}

/// The state of one import.
struct Run<'a> {
    accounts: &'a Accounts,
    caller: &'a Caller,
    options: ImportOptions,
    /// The site's accounts before the import.
    known: BTreeSet<(String, String)>,
    /// The last row's write.
    ticket: Option<Ticket>,
}

/// Lists pad a name of two characters with a blank.
fn squeezed(display_name: &str) -> String {
    display_name.replace(char::is_whitespace, "")
}

fn person(name: &str, display_name: &str) -> (String, String) {
    (key_of(name).trim_start_matches('0').to_owned(), squeezed(display_name))
}

impl Accounts {
    /// Returns one result for each employee, in order.
    pub async fn import(&self, caller: &Caller, staff: &[Employee], options: ImportOptions) -> Result<Vec<Imported>> {
        let site = self.config.site_managed_by(caller, None)?;
        let all: Vec<Stored> = ACCOUNTS.all(&self.store)?;
        let mut keys: BTreeSet<String> = all.iter().map(|it| key_of(it.name.as_str())).collect();
        keys.extend(staff.iter().map(|it| key_of(&it.name)));
        self.check_room(&site, keys.len().saturating_sub(all.len()))?;
        let known =
            all.iter().filter(|it| it.site == site).map(|it| person(it.name.as_str(), &it.display_name)).collect();
        let mut run = Run { accounts: self, caller, options, known, ticket: None };
        let mut results = Vec::new();
        for employee in staff {
            results.push(run.import(employee)?);
            if let Some(ticket) = run.ticket.take() {
                self.audit.durable(ticket).await?;
            }
        }
        Ok(results)
    }
}

impl Run<'_> {
    fn import(&mut self, it: &Employee) -> Result<Imported> {
        use ImportOutcome::{Created, DepartmentChanged, Differs, Reissued};
        let (accounts, key) = (self.accounts, key_of(&it.name));
        let _writing = lock(&accounts.writing);
        let before = accounts.get(&key)?;
        let has_moved = !it.department.is_empty() && it.department != accounts.department(&key)?;
        let outcome = self.outcome(it, before.as_ref(), has_moved);
        let is_written = matches!(outcome, Created | Reissued | DepartmentChanged) || (outcome == Differs && has_moved);
        if self.options.dry_run || !is_written {
            return Ok(Imported { outcome, initial_password: None });
        }
        let mut stored = before.map_or_else(|| self.new_account(it), Ok)?;
        let name = stored.name.as_str();
        let (action, detail) = match outcome {
            Created => {
                (Action::AccountAdded, message!("{name} at {}: roles {}", stored.site, role_list(&stored.roles)))
            }
            Reissued => (Action::AccountChanged, message!("{name}: new initial password")),
            _ => (Action::AccountChanged, message!("{name}: department")),
        };
        let (mut batch, mut initial_password) = (accounts.audit.batch(self.caller, action, &detail)?, None);
        if matches!(outcome, Created | Reissued) {
            let (password, hash) = accounts.initial_password();
            (initial_password, stored.password_hash) = (Some(password), hash);
        }
        if has_moved {
            DEPARTMENTS.put(&accounts.store, &mut batch, &key, &it.department);
        }
        self.ticket = Some(accounts.submit(batch, &key, &stored)?);
        accounts.note_existence();
        Ok(Imported { outcome, initial_password })
    }

    fn outcome(&self, it: &Employee, before: Option<&Stored>, has_moved: bool) -> ImportOutcome {
        if UserId::parse(&it.name).is_err() || key_of(&it.name).ends_with(tokens::USER_SUFFIX) {
            return ImportOutcome::InvalidName;
        }
        let is_invalid = |text: &str| checked_display_name(text).is_err();
        if it.roles.is_empty() || is_invalid(&it.display_name) || is_invalid(&it.department) {
            return ImportOutcome::InvalidDetails;
        }
        let is_same_person =
            |old: &Stored| old.site == self.caller.site && squeezed(&old.display_name) == squeezed(&it.display_name);
        match before {
            None if self.known.contains(&person(&it.name, &it.display_name)) => ImportOutcome::ZerosDiffer,
            None => ImportOutcome::Created,
            Some(old) if !is_same_person(old) => ImportOutcome::NameTaken,
            Some(old) if old.is_disabled => ImportOutcome::Disabled,
            Some(old)
                if self.options.reissue
                    && (old.password_hash.starts_with(initial::MARK) || old.has_lost_password()) =>
            {
                ImportOutcome::Reissued
            }
            Some(old) if old.roles != it.roles || (it.title.is_some() && old.title != it.title) => {
                ImportOutcome::Differs
            }
            Some(_) if has_moved => ImportOutcome::DepartmentChanged,
            Some(_) => ImportOutcome::Unchanged,
        }
    }

    fn new_account(&self, it: &Employee) -> Result<Stored> {
        Ok(Stored {
            name: UserId::parse(&it.name)?,
            display_name: checked_display_name(&it.display_name)?,
            site: self.caller.site.clone(),
            roles: it.roles.clone(),
            title: it.title,
            is_disabled: false,
            password_hash: String::new(),
            second_factor: None,
        })
    }
}
