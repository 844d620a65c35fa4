//! `tessera user` and `tessera token`.

use std::io::{BufRead, IsTerminal, Read};

use anyhow::{Context, ensure};
use tessera_api::users::{ApiToken, NewApiToken, NewUser, User, UserChange};
use tessera_api::{self as api};
use tessera_base::password::random_password;
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_base::time::{now_ms, rfc3339};
use tessera_site::message;
use tessera_site::text::Message;

use super::{call, json};
use crate::cli;
use crate::locale::{padded, term, term_of};

const LINE_BYTES_MAX: u64 = 4096;

/// The first line, without its line end or a byte order mark. Blanks belong to the password.
fn first_line(input: impl Read) -> anyhow::Result<String> {
    let mut line = String::new();
    let read = std::io::BufReader::new(input.take(LINE_BYTES_MAX)).read_line(&mut line);
    read.context("cannot read the password from standard input; it must be UTF-8 text")?;
    Ok(line.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']).to_owned())
}

pub(super) fn read_password() -> anyhow::Result<String> {
    ensure!(
        !std::io::stdin().is_terminal(),
        "a password typed here would be visible; pipe it in, for example `read -rs p; echo \"$p\" | tessera ...`"
    );
    first_line(std::io::stdin())
}

fn roles_column(roles: &[String]) -> String {
    padded(&Message::join(roles.iter().map(|it| term_of("user", it)), ","), 24)
}

fn show(user: &User) {
    let states = [
        (user.external, "external"),
        (user.disabled, "disabled"),
        (user.locked, "locked"),
        (user.has_totp, "authenticator"),
    ];
    let states = states.into_iter().filter(|(is_so, _)| *is_so).map(|(_, state)| state);
    let notes = user.title.map(<&str>::from).into_iter().chain(states).map(|it| term_of("user", it));
    let line = format!(
        "{:<20} {:<16} {} {}  {}",
        user.name,
        user.site,
        roles_column(&user.roles),
        user.display_name,
        say::localised(&Message::join(notes, ", "))
    );
    say!("{}", line.trim_end());
}

pub async fn user(command: cli::User) -> anyhow::Result<()> {
    match command {
        cli::User::Add { dir, name, roles, title, display_name, site, password_stdin } => {
            let password = if password_stdin { read_password()? } else { random_password() };
            let display_name = display_name.unwrap_or_default();
            let new = NewUser { name, display_name, site, roles, title, password: password.clone() };
            let before: Vec<User> = call(&dir, api::users::list_users()).await?;
            show(&call(&dir, api::users::add_user(new)).await?);
            if !password_stdin {
                say!("{}: {password}", say::localised(&term("password")));
            }
            if before.is_empty() {
                tell!("This is the first account: the console and DICOMweb now require credentials.");
                tell!("Give each program that uses DICOMweb a token: tessera token add NAME");
            }
        }
        cli::User::Set(options) => {
            let change = UserChange {
                password: options.password_stdin.then(read_password).transpose()?,
                roles: Some(options.roles).filter(|roles| !roles.is_empty()),
                disabled: (options.disable || options.enable).then_some(options.disable),
                display_name: options.display_name,
                title: options.title,
                remove_totp: options.remove_totp,
                unlock: options.unlock,
            };
            let affects_duties = change.disabled == Some(true) || change.roles.is_some();
            show(&call(&options.dir, api::users::change_user(options.name, change)).await?);
            // The change is made even if this fails, as it does at a node of an earlier release.
            if affects_duties && let Ok(vacant) = call(&options.dir, api::checks::vacant_duties()).await {
                vacant.findings.iter().for_each(|it| say!("{}", crate::locale::localised(&it.text)));
            }
        }
        cli::User::List { dir, json: as_json } => {
            let users: Vec<User> = call(&dir, api::users::list_users()).await?;
            if as_json {
                return json(&users);
            }
            users.iter().for_each(show);
            if users.is_empty() {
                tell!("no accounts; create one with `tessera user add`");
            }
        }
    }
    Ok(())
}

pub async fn token(command: cli::Token) -> anyhow::Result<()> {
    match command {
        cli::Token::Add { dir, name, roles, site, days, launch } => {
            let token: ApiToken =
                call(&dir, api::users::create_token(NewApiToken { name, site, roles, days, launch })).await?;
            say!("{}", token.secret.unwrap_or_default());
            let advice = message!("Send it as `Authorization: Bearer TOKEN`. It expires at {}.", token.expires);
            say::error(&say::localised(&advice));
        }
        cli::Token::List { dir, json: as_json } => {
            let tokens: Vec<ApiToken> = call(&dir, api::users::list_tokens()).await?;
            if as_json {
                return json(&tokens);
            }
            for ApiToken { id, name, site, roles, expires, launch, .. } in tokens {
                let mut notes = vec![message!("until {expires}")];
                notes.extend(launch.then(|| message!("may launch")));
                notes
                    .extend((expires < rfc3339(now_ms())).then(|| message!("expired: run `tessera token renew {id}`")));
                let notes = Vec::from_iter(notes.iter().map(say::localised)).join("  ");
                say!("{id}  {name:<20} {site:<16} {} {notes}", roles_column(&roles));
            }
        }
        cli::Token::Renew { dir, token, days } => super::expiries::renew_token(&dir, token, days).await?,
        cli::Token::Revoke { dir, token } => {
            let token: ApiToken = call(&dir, api::users::revoke_token(token.clone())).await?;
            tell!("revoked {} ({})", token.name, token.id);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_file_reads_the_same_however_it_was_saved() {
        for saved in [" 长城 pass ", " 长城 pass \n", " 长城 pass \r\nsecond\r\n", "\u{feff} 长城 pass \r\n"] {
            assert_eq!(first_line(saved.as_bytes()).expect("text"), " 长城 pass ", "{saved:?}");
        }
        assert!(first_line(&b"\xff\xfep\0"[..]).expect_err("UTF-16").to_string().contains("UTF-8"));
    }
}
