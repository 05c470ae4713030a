//! All entries of the [registry](crate::registry), including the variants of the enums of conditions and reasons.
//!
//! This is a module of its own because the modules of those enums import the registry.

use crate::cause::Cause;
use crate::class::{GateCondition, GateReason};
use crate::conditions::{
    BindingReason, EvictionCondition, EvictionReason, ManifestReason, Reason, RunCondition,
    RunReason, Stage,
};
use crate::moves::{MoveCondition, MoveState};
use crate::registry::{EntryKind, EntryRole, RegistryEntry, condition_types, keys, reasons};
use crate::words::DocumentedWord;

/// An enum, with what the entries of its variants have in common.
struct RegisteredEnum {
    words: &'static [DocumentedWord],
    kind: EntryKind,
    object: &'static str,
    writer: &'static str,
    table: &'static str,
}

const ENUMS: &[RegisteredEnum] = &[
    RegisteredEnum {
        words: Stage::WORDS,
        kind: EntryKind::Condition,
        object: "a binding, or a cluster of a placement",
        writer: "the hub",
        table: "conditions",
    },
    RegisteredEnum {
        words: GateCondition::WORDS,
        kind: EntryKind::Condition,
        object: "a placement with [gates](classes.md#conditions)",
        writer: "the hub",
        table: "conditions",
    },
    RegisteredEnum {
        words: MoveCondition::WORDS,
        kind: EntryKind::Condition,
        object: "a placement with [moves](failover.md#conditions)",
        writer: "the hub",
        table: "conditions",
    },
    RegisteredEnum {
        words: EvictionCondition::WORDS,
        kind: EntryKind::Condition,
        object: "an eviction",
        writer: "the hub",
        table: "conditions",
    },
    RegisteredEnum {
        words: RunCondition::WORDS,
        kind: EntryKind::Condition,
        object: "[an update run](update-runs.md#conditions-of-a-run) or an approval request",
        writer: "the hub or an approver",
        table: "conditions",
    },
    RegisteredEnum {
        words: Reason::WORDS,
        kind: EntryKind::Reason,
        object: "a placement, or one of its clusters",
        writer: "the hub",
        table: "placement-reasons",
    },
    RegisteredEnum {
        words: BindingReason::WORDS,
        kind: EntryKind::Reason,
        object: "a binding",
        writer: "the hub",
        table: "placement-reasons",
    },
    RegisteredEnum {
        words: GateReason::WORDS,
        kind: EntryKind::Reason,
        object: "the conditions of [gates](classes.md#conditions)",
        writer: "the hub",
        table: "placement-reasons",
    },
    RegisteredEnum {
        words: MoveState::WORDS,
        kind: EntryKind::Reason,
        object: "the conditions of [moves](failover.md#conditions)",
        writer: "the hub",
        table: "placement-reasons",
    },
    RegisteredEnum {
        words: Cause::WORDS,
        kind: EntryKind::Reason,
        object: "[a blocked rollout](failure-causes.md#causes)",
        writer: "the hub",
        table: "placement-reasons",
    },
    RegisteredEnum {
        words: EvictionReason::WORDS,
        kind: EntryKind::Reason,
        object: "an eviction",
        writer: "the hub",
        table: "placement-reasons",
    },
    RegisteredEnum {
        words: RunReason::WORDS,
        kind: EntryKind::Reason,
        object: "an update run or an approval request",
        writer: "the hub",
        table: "run-reasons",
    },
    RegisteredEnum {
        words: ManifestReason::WORDS,
        kind: EntryKind::Reason,
        object: "a placed object",
        writer: "the hub or an agent",
        table: "work-reasons",
    },
];

/// Every key, condition type and reason, in the order of the manual's rows.
pub fn entries() -> impl Iterator<Item = RegistryEntry> {
    let variants = ENUMS.iter().flat_map(|it| {
        it.words.iter().map(move |word| RegistryEntry {
            name: word.text,
            kind: it.kind,
            role: EntryRole::Record,
            object: it.object,
            writer: it.writer,
            meaning: word.doc,
            table: it.table,
        })
    });
    let constants = [keys::ENTRIES, condition_types::ENTRIES, reasons::ENTRIES];
    constants.into_iter().flatten().copied().chain(variants)
}
