//! The conditions of a placement that report its moves.

use windlass_api::conditions::Status;
use windlass_api::moves::{MoveCondition, MoveState};
use windlass_api::text;
use windlass_status::conditions::NewCondition;

/// Maximum number of moves that a message describes.
const NAMED: usize = 5;
/// Maximum length of a message, in bytes.
const LONGEST: usize = 2048;

/// The state of each move. A condition without notes is removed.
#[derive(Debug, Default)]
pub(crate) struct MoveReport {
    notes: Vec<(MoveCondition, MoveState, String)>,
    /// No cluster is known to serve the app.
    pub serves_nothing: bool,
}

impl MoveReport {
    /// Adds a sentence to a condition.
    pub(crate) fn add_message(
        &mut self,
        condition: MoveCondition,
        state: MoveState,
        sentence: String,
    ) {
        self.notes.push((condition, state, sentence));
    }

    pub(crate) fn has_condition(&self, condition: MoveCondition) -> bool {
        self.notes.iter().any(|(of, ..)| *of == condition)
    }

    /// A condition with the reason of its most urgent note.
    pub(crate) fn condition(
        &self,
        condition: MoveCondition,
        generation: Option<i64>,
    ) -> Option<NewCondition<'static>> {
        let notes = self.notes.iter().filter(|(of, ..)| *of == condition);
        let mut notes: Vec<_> = notes.map(|(_, state, text)| (*state, text)).collect();
        notes.sort_by_cached_key(|(state, _)| urgency(*state));
        notes.dedup();
        let (state, _) = *notes.first()?;
        let mut sentences: Vec<String> = notes.iter().take(NAMED).map(|it| it.1.clone()).collect();
        if notes.len() > NAMED {
            sentences.push(format!("{} more not shown", notes.len() - NAMED));
        }
        let is_down = self.serves_nothing
            && condition == MoveCondition::Failover
            && state != MoveState::NotNeeded;
        sentences.extend(is_down.then(|| "No cluster is known to serve the app".to_owned()));
        Some(NewCondition {
            type_: condition.as_str(),
            status: match urgency(state) {
                MoveUrgency::NoService | MoveUrgency::ExtraCopy => Status::False,
                _ if is_down => Status::False,
                _ => Status::True,
            },
            reason: state.as_str(),
            message: text::shortened(&sentences.join(". "), LONGEST),
            observed_generation: generation,
        })
    }
}

/// The most urgent is first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum MoveUrgency {
    NoService,
    ExtraCopy,
    Moving,
    Waiting,
    Moved,
    Idle,
}

const fn urgency(state: MoveState) -> MoveUrgency {
    match state {
        MoveState::NotNeeded => MoveUrgency::Idle,
        MoveState::FailedOver => MoveUrgency::Moved,
        MoveState::Waiting => MoveUrgency::Waiting,
        MoveState::Moving => MoveUrgency::Moving,
        MoveState::RemovalBlocked => MoveUrgency::ExtraCopy,
        _ => MoveUrgency::NoService,
    }
}
