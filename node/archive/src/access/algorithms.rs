//! Shows an algorithm's results with their own study, to a viewer that was opened for them and to nothing else.

use std::sync::Arc;

use tessera_site::catalogue::algorithms::{self, Task};
use tessera_site::catalogue::{CatalogueError, ObjectRecord, SeriesRecord};

use super::Access;

impl Access {
    /// The same checks, under which an own study also has the results of its job `number`, if that has one of `tasks`.
    pub fn with_results(&self, number: u32, tasks: Vec<Task>) -> Arc<Self> {
        Arc::new(Self { algorithm_job: Some((number, tasks)), ..self.clone() })
    }

    pub(crate) fn results(&self, study: &str) -> Result<Vec<ObjectRecord>, CatalogueError> {
        let Some((number, tasks)) = &self.algorithm_job else { return Ok(Vec::new()) };
        algorithms::beside(self.view(), study, *number, tasks)
    }

    /// The series of an own study and of its results.
    pub(crate) fn own_series(&self, study: &str) -> Result<Vec<SeriesRecord>, CatalogueError> {
        let mut all = tessera_site::catalogue::series_of(self.view(), study)?;
        for ObjectRecord { description, .. } in self.results(study)? {
            match all.iter().position(|it| it.description.series == description.series) {
                Some(at) => all[at].objects += 1,
                None => all.push(SeriesRecord { description, objects: 1 }),
            }
        }
        Ok(all)
    }
}
