//! What an object says has happened.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use windlass_api::log::{LogAction, LogEntry, LogMark};
use windlass_api::text;
use windlass_status::conditions;
use windlass_status::digest::Digest;

/// The maximum bytes of a user's name, a message and a reason.
const LONGEST_TEXT: usize = 300;

/// An entry that the log may lack.
#[derive(Clone, Debug)]
pub struct Fact {
    pub entry: LogEntry,
    /// None for an event with a stored time.
    pub(super) mark: Option<Mark>,
    /// None without a user's name.
    pub(super) claim: Option<NameClaim>,
}

/// The admission policies that compare a name with the writer's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GuardRail {
    Decisions,
    Approvals,
    Skips,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct NameClaim {
    pub rail: GuardRail,
    /// The name was written at this time or later.
    pub earliest: Timestamp,
}

/// A value that can change.
#[derive(Clone, Debug)]
pub(super) struct Mark {
    /// What it is the value of. That of a run contains a slash.
    pub slot: String,
    pub state: LogMark,
    pub novelty: Novelty,
}

/// Whether a changed value gets an entry. The texts are digests of other values.
#[derive(Clone, Debug)]
pub(super) enum Novelty {
    Always,
    /// Not after this value, from which the hub has derived it.
    Continues(String),
    /// After this value it says nothing new, and doesn't replace it.
    PartOf(String),
    /// Only if the log has no earlier value.
    IfUnknown,
    /// Only if it has one.
    IfKnown,
}

/// How the hub has learned of a state of an object.
#[derive(Clone, Copy, Debug)]
pub enum Sighting {
    /// A watch has reported the change at this time.
    Live(Timestamp),
    /// The hub has found it at this time, such as after its start.
    Late(Timestamp),
}

impl Sighting {
    pub(super) const fn time(self) -> Timestamp {
        match self {
            Self::Live(time) | Self::Late(time) => time,
        }
    }

    /// The earliest time at which the object may have got that state.
    pub(super) fn earliest(self, object: &ObjectMeta) -> Timestamp {
        match self {
            Self::Live(time) => time,
            Self::Late(_) => created(object),
        }
    }
}

pub(super) fn created(object: &ObjectMeta) -> Timestamp {
    let time = object.creation_timestamp.as_ref();
    time.map_or(Timestamp::UNIX_EPOCH, |it| it.0)
}

pub(super) fn digest(parts: &[&str]) -> String {
    Digest::of_json(&serde_json::json!(parts)).short(12)
}

pub(super) fn uid_digest(object: &ObjectMeta) -> String {
    digest(&[object.uid.as_deref().unwrap_or_default()])
}

/// A text as one line of limited length; none if it is empty.
fn line(text: &str) -> Option<String> {
    let mut line = text.replace(char::is_control, " ").trim().to_owned();
    text::fit_middle(&mut line, LONGEST_TEXT);
    (!line.is_empty()).then_some(line)
}

impl Fact {
    /// Something that happens once to an object. `id` tells it from the object's other events with that action.
    pub(super) fn event(of: &ObjectMeta, action: LogAction, id: &str, time: Timestamp) -> Self {
        let entry = LogEntry {
            id: digest(&[of.uid.as_deref().unwrap_or_default(), action.as_str(), id]),
            time: conditions::time(time),
            late: false,
            action: action.as_str().to_owned(),
            message: String::new(),
            reason: None,
            user: None,
            verified: false,
            automatic: true,
            index: None,
            version: None,
            run: None,
            stage: None,
        };
        Self {
            entry,
            mark: None,
            claim: None,
        }
    }

    /// A state of an object. `value` is a [`digest`].
    pub(super) fn state(
        of: &ObjectMeta,
        action: LogAction,
        slot: &str,
        value: String,
        seen: Sighting,
    ) -> Self {
        let version = of.resource_version.as_deref().unwrap_or_default();
        let mut fact = Self::event(of, action, &format!("{slot} {version}"), seen.time());
        fact.entry.late = matches!(seen, Sighting::Late(_));
        fact.mark = Some(Mark {
            slot: slot.to_owned(),
            state: LogMark {
                value,
                object: uid_digest(of),
                version: version.parse().unwrap_or_default(),
            },
            novelty: Novelty::Always,
        });
        fact
    }

    pub(super) fn counting(mut self, novelty: Novelty) -> Self {
        if let Some(mark) = &mut self.mark {
            mark.novelty = novelty;
        }
        self
    }

    pub(super) fn saying(mut self, message: &str) -> Self {
        self.entry.message = line(message).unwrap_or_default();
        self
    }

    pub(super) fn because(mut self, reason: &str) -> Self {
        self.entry.reason = line(reason);
        self
    }

    pub(super) const fn about(mut self, index: Option<u64>) -> Self {
        self.entry.index = index;
        self
    }

    pub(super) fn in_stage(mut self, stage: &str) -> Self {
        self.entry.stage = Some(stage.to_owned());
        self
    }

    /// Makes it the deed of a person, who may have left no name.
    pub(super) fn by(mut self, user: &str, rail: GuardRail, earliest: Timestamp) -> Self {
        (self.entry.automatic, self.entry.user) = (false, line(user));
        self.claim = (self.entry.user.as_ref()).map(|_| NameClaim { rail, earliest });
        self
    }

    /// The guard rail that may have verified its user.
    #[must_use]
    pub fn guard_rail(&self) -> Option<GuardRail> {
        self.claim.map(|it| it.rail)
    }

    /// Whether both say the same, whenever they were seen.
    #[must_use]
    pub fn is_like(&self, other: &Self) -> bool {
        match (&self.mark, &other.mark) {
            (Some(a), Some(b)) => {
                (&a.slot, &a.state.value, &a.state.object)
                    == (&b.slot, &b.state.value, &b.state.object)
            }
            _ => self.entry.id == other.entry.id && self.entry.version == other.entry.version,
        }
    }
}

/// An annotation; empty if it is absent.
pub(super) fn annotation<'a>(object: &'a ObjectMeta, key: &str) -> &'a str {
    let value = object.annotations.as_ref().and_then(|it| it.get(key));
    value.map_or("", String::as_str)
}
