//! The name of a placement's AppliedWork on the cluster.

use windlass_api::work::AppliedWork;
use windlass_cluster::ApiError;
pub use windlass_render::parent::{Parent, Rival, whose};

use crate::member::Member;

impl Member {
    /// Name of a placement's AppliedWork on this cluster.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub async fn work_name(&self, parent: &Parent) -> Result<String, ApiError> {
        let usual = parent.usual_name();
        let hashed = parent.hashed_name();
        match parent.rival {
            None | Some(Rival::Loses) => return Ok(usual),
            Some(Rival::Wins) => return Ok(hashed),
            Some(Rival::Possible | Rival::Present) => {}
        }
        let has = |work: Option<AppliedWork>| work.and_then(|work| whose(&work));
        if has(self.find_work(&hashed).await?).as_ref() == Some(&parent.placement) {
            return Ok(hashed);
        }
        match self.find_work(&usual).await? {
            Some(work) if !parent.owns(&work) => Ok(hashed),
            _ => Ok(usual),
        }
    }
}
