//! `tessera film`.

use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;

use anyhow::Context;
use tessera_api::film::{IssuedLink, NewConsentCredential, NewFilm, PortalLink};
use tessera_api::{self as api, Call};
use tessera_base::say::say;

use super::{call, json};
use crate::cli::{Film, FilmOutput, FilmSlip};

pub async fn run(command: Film) -> anyhow::Result<()> {
    match command {
        Film::Issue { study, days, sensitive_reason, slip } => {
            issue(slip, api::film::issue_film(NewFilm { study, days, sensitive_reason })).await
        }
        Film::Reissue { id, slip } => issue(slip, api::film::reissue_film(id)).await,
        Film::IssueCredential { id, identity_check, note, days, slip } => {
            issue(slip, api::film::issue_credential(NewConsentCredential { patient: id, identity_check, note, days }))
                .await
        }
        Film::List { study, output } => list(output, api::film::list_films(study)).await,
        Film::Credentials { id, output } => list(output, api::film::credentials(id)).await,
        Film::Revoke { id, output } => change(output, api::film::revoke_link(id)).await,
        Film::Unlock { id, output } => change(output, api::film::unlock_link(id)).await,
    }
}

async fn issue(FilmSlip { output, qr }: FilmSlip, request: Call<IssuedLink>) -> anyhow::Result<()> {
    let issued: IssuedLink = call(&output.dir, request).await?;
    if output.json {
        json(&issued)?;
    } else {
        let subject = [&issued.hospital, &issued.patient_name, &issued.study_date, &issued.description];
        say!("{}", subject.map(String::as_str).join("  ").trim_end());
        say!("link:        {}", issued.url);
        say!("access code: {}", issued.code);
        say!(
            "ID {}, valid until {}. The link and the code cannot be shown again.",
            issued.link.id,
            issued.link.expires
        );
    }
    let Some(qr) = qr else { return Ok(()) };
    let file = std::fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(&qr);
    let written = file.and_then(|mut file| file.write_all(issued.qr_svg.as_bytes()));
    written.with_context(|| format!("the link is issued, but its QR code cannot be written to {}", qr.display()))
}

async fn list(output: FilmOutput, request: Call<Vec<PortalLink>>) -> anyhow::Result<()> {
    let links: Vec<PortalLink> = call(&output.dir, request).await?;
    if output.json {
        return json(&links);
    }
    links.iter().for_each(show);
    if links.is_empty() {
        say!("none; see `tessera film --help` for how to issue one");
    }
    Ok(())
}

async fn change(output: FilmOutput, request: Call<PortalLink>) -> anyhow::Result<()> {
    let link: PortalLink = call(&output.dir, request).await?;
    if output.json {
        return json(&link);
    }
    show(&link);
    Ok(())
}

fn show(link: &PortalLink) {
    let PortalLink { id, issued, issued_by, expires, .. } = link;
    let state = format!("{:?}", link.state).to_lowercase();
    let note = link.note.as_ref().map(|note| format!(" ({note})")).unwrap_or_default();
    say!("{id}  {state:<7}  until {expires}, issued {issued} by {issued_by}{note}");
    for expert in &link.expert_links {
        let state = format!("{:?}", expert.state).to_lowercase();
        say!("  expert link {}  {state:<7}  until {}", expert.id, expert.expires);
    }
}
