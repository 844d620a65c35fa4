//! `tessera recovery`.

use tessera_api::false_time::false_time_losses;
use tessera_base::internal::spawn_blocking;
use tessera_base::say::say;
use tessera_member::recovery::{self, rewind};

use super::call;
use crate::cli::Recovery;
use crate::locale::{localised, localised_error};

pub async fn run(command: Recovery) -> anyhow::Result<()> {
    let lines = match command {
        Recovery::Step(step) => recovery::run(step).await.map(|()| Vec::new()),
        Recovery::Rewind(options) => spawn_blocking(move || rewind::run(options)).await?.map(|it| vec![it]),
        Recovery::Losses { dir, dismiss } => call(&dir, false_time_losses(dismiss)).await.map(|lines| {
            if lines.is_empty() { vec!["This node has not returned from a false time".into()] } else { lines }
        }),
    };
    lines.map_err(localised_error)?.iter().for_each(|line| say!("{}", localised(line)));
    Ok(())
}
