//! The agents of one simulation. Their faults have their own random numbers, and happen during the steps of users.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use windlass_cluster::clock;
use windlass_cluster::process::Tasks;
use windlass_cluster::simulated::Random;

use super::pod::Pod;
use crate::fleet::{Fleet, HUB, new_folder};
use crate::net::{Net, Observer, once_in, one_of};
use crate::script::{Setting, Trait};

/// The longest partition, in milliseconds.
const LONGEST_CUT: u64 = 90_000;

pub(crate) struct Crew {
    pub(super) fleet: Fleet,
    pub(super) net: Arc<Net>,
    pub(super) random: Random,
    folder: PathBuf,
    pods: Tasks,
    faults: Tasks,
    is_paused: Arc<AtomicBool>,
}

impl Drop for Crew {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.folder));
    }
}

impl Crew {
    /// Starts a kubelet on each member, which runs our agent while it is installed.
    pub(crate) fn start(fleet: &Fleet, net: &Arc<Net>, setting: &Setting) -> Self {
        let mut crew = Self {
            fleet: fleet.clone(),
            net: Arc::clone(net),
            random: Random(setting.dice ^ 0xa9e0_7000),
            folder: new_folder(),
            pods: Tasks::default(),
            faults: Tasks::default(),
            is_paused: Arc::default(),
        };
        for member in fleet.members() {
            let elects = setting.with.contains(&Trait::Elections) && once_in(&mut crew.random, 2);
            let replicas = 1 + u8::from(elects);
            for replica in 0..replicas {
                let (net, mut pod) = (Arc::clone(net), crew.pod(member));
                pod.elects = elects;
                crew.pods.spawn("kubelet", async move {
                    let ended = |how| net.note(|| format!("agent {replica} of {member} {how}"));
                    pod.run(|it| net.add_agent(member, it), ended).await;
                });
            }
        }
        crew
    }

    fn pod(&self, member: &str) -> Pod {
        Pod::new(member, self.fleet.server(member), self.folder.clone())
    }

    /// Starts the faults that hit only our agents.
    pub(crate) fn disturb(&mut self, observer: &Arc<impl Observer>) {
        let pause = one_of(&mut self.random, &[40_000, 200_000]);
        for member in self.fleet.agents() {
            let (net, observer) = (Arc::clone(&self.net), Arc::clone(observer));
            let (mut random, is_paused) = (Random(self.random.next()), Arc::clone(&self.is_paused));
            self.faults.spawn("faults of an agent", async move {
                loop {
                    clock::sleep(Duration::from_millis(random.below(pause))).await;
                    if !is_paused.load(Ordering::Relaxed) {
                        fault(member, &net, &*observer, &mut random).await;
                    }
                }
            });
        }
    }

    /// Holds back new faults, or lets them start again.
    pub(crate) fn pause_faults(&self, is_paused: bool) {
        self.is_paused.store(is_paused, Ordering::Relaxed);
    }

    /// Starts no more faults, and ends the current ones.
    pub(crate) fn calm_down(&mut self) {
        self.faults = Tasks::default();
        for member in self.fleet.members() {
            self.net.cut_agent(member, None);
        }
    }
}

async fn fault(member: &'static str, net: &Net, observer: &dyn Observer, random: &mut Random) {
    let server = match random.below(8) {
        0..=3 => return net.kill_agent_in(member, random.below(8)),
        4 => return net.kill_agent(member),
        5 | 6 => HUB,
        _ => member,
    };
    let lasts = Duration::from_millis(random.below(LONGEST_CUT));
    match server {
        HUB => observer.out_of_touch(member, lasts),
        _ => observer.disturbed(member, lasts),
    }
    net.note(|| format!("the agent of {member} is cut off from {server} for {lasts:?}"));
    net.cut_agent(member, Some(server));
    if once_in(random, 3) {
        net.kill_agent(member);
    }
    clock::sleep(lasts).await;
    net.cut_agent(member, None);
}
