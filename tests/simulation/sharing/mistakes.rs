//! Steps with two writes and a long pause between them: a mistake and its correction, or the two halves of a move. Some
//! users never send the second write.

use std::time::Duration;

use jiff::SignedDuration;
use windlass_cluster::simulated;

use super::course::Sharing;
use super::objects::{Key, OPERATOR, Object, PARTS};
use super::placements::{Effect, Override, Scope};
use crate::net::{once_in, one_of};

/// How many minutes users may be away.
const ABSENCES: [u64; 4] = [60, 12 * 60, 20 * 60, 25 * 60];

impl Sharing {
    /// Lets a long time pass. To simulate it would take minutes, so the wall clock skips it. Timers don't follow that
    /// clock, so all hubs and agents restart.
    fn skip(&self, time: Duration) {
        self.net.note(|| format!("{time:?} pass"));
        self.kill_hubs();
        for member in self.fleet.members() {
            self.net.kill_agent(member);
        }
        simulated::jump(SignedDuration::try_from(time).unwrap());
    }

    /// Pauses for up to a day, with faults.
    pub(crate) async fn long_pause(&mut self) {
        if !once_in(&mut self.random, 4) {
            self.sleep(3000, 40_000).await;
            match self.random.below(8) {
                0 => self.any_outage().await,
                1 => self.kill_hubs(),
                2 => self.net.kill_in(self.random.below(10)),
                _ => {}
            }
            if self.may_skip && once_in(&mut self.random, 2) {
                let minutes = one_of(&mut self.random, &ABSENCES);
                self.skip(Duration::from_mins(minutes));
            }
        }
        self.pause().await;
    }

    /// Returns whether the user comes back after a long pause.
    async fn comes_back(&mut self) -> bool {
        let comes_back = !once_in(&mut self.random, 4);
        if comes_back {
            self.long_pause().await;
        }
        comes_back
    }

    /// Makes a typo in a policy, often during a cluster's outage. Most users correct it before their next step.
    pub(crate) async fn mistype_policy(&mut self) -> Option<()> {
        let (name, spec) = self.any_placement(|_| true)?;
        if once_in(&mut self.random, 2) {
            let member = self.any_member();
            self.outage(member).await;
        }
        self.set_policy(&name, spec.policy.mistyped());
        self.mistyped.insert(name, spec);
        if once_in(&mut self.random, 10) {
            self.sleep(300_000, 340_000).await;
        }
        if self.comes_back().await {
            self.correct_typos();
        }
        Some(())
    }

    /// Makes a typo in all selectors of a placement, so that it selects nothing.
    pub(crate) async fn mistype_selectors(&mut self) -> Option<()> {
        let (name, spec) = self.any_placement(|_| true)?;
        self.set_typo(&name, true);
        self.mistyped.insert(name, spec);
        if self.comes_back().await {
            self.correct_typos();
        }
        Some(())
    }

    pub(crate) fn correct_typos(&mut self) {
        for (name, correct) in std::mem::take(&mut self.mistyped) {
            let placement = self.read(|model| model.placements[&name].clone());
            match (placement.is_live(), placement.spec.has_typo) {
                (false, _) => {}
                (true, true) => self.set_typo(&name, false),
                (true, false) => self.set_policy(&name, correct.policy),
            }
        }
    }

    /// Lets a placement select less by mistake.
    pub(crate) async fn narrow(&mut self) -> Option<()> {
        let (name, spec) = self.any_placement(super::placements::Spec::is_divisible)?;
        let less = match spec.scope {
            Scope::Whole => Scope::NamespaceOnly,
            _ => Scope::Parts([one_of(&mut self.random, &PARTS)].into()),
        };
        self.set_scope(&name, less);
        if self.comes_back().await {
            self.set_scope(&name, spec.scope);
        }
        Some(())
    }

    /// Takes an object out of its envelope, and later puts it into the other one.
    pub(crate) async fn repack(&mut self) -> Option<()> {
        let (key, object) = self.any_object(|key| key.is_packed() && key.may_hold_data())?;
        self.remove_object(&key);
        if self.comes_back().await {
            let is_apart = !object.is_apart;
            self.write_object(&key, &Object { is_apart, ..object });
        }
        Some(())
    }

    /// Mistypes the label by which ResourcePlacements select an object. The correction may name the other part.
    pub(crate) async fn mislabel(&mut self) -> Option<()> {
        let (_, spec) = self.any_placement(super::placements::Spec::is_namespaced)?;
        let fits = |key: &Key| key.app == spec.app && key.may_hold_data() && !key.is_packed();
        let (key, object) = self.any_object(fits)?;
        let labelled = |part| Object { part, ..object };
        self.write_object(&key, &labelled("bakc"));
        if self.comes_back().await {
            let part = one_of(&mut self.random, &PARTS);
            self.write_object(&key, &labelled(part));
        }
        Some(())
    }

    /// Lets an override of type Delete apply to data by mistake.
    pub(crate) async fn override_data(&mut self) -> Option<()> {
        let (key, _) = self.any_object(Key::may_hold_data)?;
        let (effect, env) = (Effect::Delete, None);
        self.write_override(&key, Override { effect, env });
        if self.comes_back().await {
            self.remove_override(&key);
        }
        Some(())
    }

    /// Deletes the operator's placement while Databases need it. Most users then delete another placement, too.
    pub(crate) async fn delete_operator(&mut self) -> Option<()> {
        let (name, _) = self.any_placement(|spec| spec.app == OPERATOR)?;
        self.unprotect(&name);
        self.delete_placement(&name);
        if !once_in(&mut self.random, 3) {
            self.pause().await;
            self.delete_any_placement();
        }
        Some(())
    }
}
