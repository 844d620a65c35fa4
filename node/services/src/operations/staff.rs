//! The list of people, and the import of accounts.

use data_encoding::BASE64;
use tessera_api::quality::TABLE_BYTES_MAX;
use tessera_api::staff::{Colleague, StaffApi, StaffImport, StaffImported, StaffLine, StaffTemplate};
use tessera_api::users::role_names;
use tessera_api::{Error, Kind, Result};
use tessera_base::internal::spawn_blocking;
use tessera_site::features::accounts::{Account, Employee, INITIAL_PASSWORD_DAYS, ImportOptions, Imported};
use tessera_table::staff::{self, StaffError, StaffRow};

use super::Operations;
use super::catalogue::{decode_file, invalid_file};

fn refusal(error: StaffError) -> Error {
    let code = match error {
        StaffError::Table(cause) => return invalid_file(cause.into()),
        StaffError::NoRows => "staff.no_rows",
        StaffError::TooManyRows => "staff.too_many_rows",
    };
    Error::new(Kind::Refused, code, error).with_field("file")
}

fn employee(row: &StaffRow) -> Employee {
    Employee {
        name: row.name.clone(),
        display_name: row.display_name.clone(),
        department: row.department.clone(),
        roles: row.roles.clone(),
        title: row.title,
    }
}

fn line_shown(row: StaffRow, imported: Option<Imported>) -> StaffLine {
    let StaffRow { line, name, display_name, department, roles, title, fault } = row;
    let (fault, value) = fault.unzip();
    StaffLine {
        line,
        person: Colleague { name, display_name, department, roles: role_names(&roles) },
        title: title.map(Into::into),
        outcome: imported.as_ref().map(|it| it.outcome.into()),
        fault,
        value,
        initial_password: imported.and_then(|it| it.initial_password),
    }
}

impl StaffApi for Operations {
    fn list_people(&self) -> Result<Vec<Colleague>> {
        let accounts = &self.site.users.accounts;
        let shown = |it: Account| -> Result<Colleague> {
            Ok(Colleague {
                department: self.answer(accounts.department(&it.principal.name))?,
                roles: if it.is_disabled { Vec::new() } else { role_names(&it.principal.roles) },
                name: it.principal.name,
                display_name: it.display_name,
            })
        };
        self.answer(accounts.list(&self.caller()))?.into_iter().map(shown).collect()
    }

    fn staff_template(&self) -> Result<StaffTemplate> {
        Ok(StaffTemplate { file: BASE64.encode(&staff::template().map_err(Error::internal)?) })
    }

    async fn import_staff(&self, upload: StaffImport) -> Result<StaffImported> {
        let StaffImport { file, sheet, dry_run, reissue } = upload;
        let read = move || -> Result<_> {
            let file = decode_file(&file, TABLE_BYTES_MAX).map_err(invalid_file)?;
            staff::read(file, sheet.as_deref()).map_err(refusal)
        };
        let (rows, skipped) = spawn_blocking(read).await??;
        let valid: Vec<Employee> = rows.iter().filter(|row| row.fault.is_none()).map(employee).collect();
        let imported =
            self.site.users.accounts.import(&self.caller(), &valid, ImportOptions { dry_run, reissue }).await;
        let mut imported = self.answer(imported)?.into_iter();
        let rows = rows.into_iter().map(|row| {
            let result = if row.fault.is_none() { imported.next() } else { None };
            line_shown(row, result)
        });
        Ok(StaffImported { rows: rows.collect(), skipped, password_days: INITIAL_PASSWORD_DAYS })
    }
}
