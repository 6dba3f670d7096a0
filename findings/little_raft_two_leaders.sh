#!/usr/bin/env bash
# little_raft 0.2.0 (Rust): two of four votes elect a leader. An even partition yields two leaders
# in one term, and the state machines diverge permanently.
# Expected: one leader per term and identical states.
# Observed: two leaders, which apply "x" and "y".
# Workaround: use an odd number of replicas.
# Requires cargo. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
mkdir "$folder/src"
cat > "$folder/Cargo.toml" <<'TOML'
[package]
name = "halves"
version = "0.0.0"
edition = "2021"
[dependencies]
little_raft = "=0.2.0"
crossbeam-channel = "0.5"
TOML
cat > "$folder/src/main.rs" <<'RUST'
use crossbeam_channel::{unbounded, Sender};
use little_raft::state_machine::{Snapshot, StateMachine, StateMachineTransition, TransitionState};
use little_raft::{cluster::Cluster, message::Message, replica::Replica};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

#[derive(Clone, Debug)]
struct Write(&'static str);

impl StateMachineTransition for Write {
    type TransitionID = &'static str;
    fn get_id(&self) -> &'static str {
        self.0
    }
}

#[derive(Default)]
struct Store {
    pending: Vec<Write>,
    applied: Vec<&'static str>,
}

impl StateMachine<Write, ()> for Store {
    fn register_transition_state(&mut self, _: &'static str, _: TransitionState) {}
    fn apply_transition(&mut self, write: Write) {
        if write.0 != "" {
            self.applied.push(write.0);
        }
    }
    fn get_pending_transitions(&mut self) -> Vec<Write> {
        std::mem::take(&mut self.pending)
    }
    fn get_snapshot(&mut self) -> Option<Snapshot<()>> {
        None
    }
    fn create_snapshot(&mut self, _: usize, _: usize) -> Snapshot<()> {
        unreachable!()
    }
    fn set_snapshot(&mut self, _: Snapshot<()>) {}
}

#[derive(Default)]
struct Network {
    cut: bool,
    inboxes: [Vec<Message<Write, ()>>; 4],
    led: [usize; 4], // the term in which a replica has sent entries
}

struct Link {
    id: usize,
    network: Arc<Mutex<Network>>,
    wake: Vec<Sender<()>>,
}

impl Cluster<Write, ()> for Link {
    fn send_message(&mut self, to: usize, message: Message<Write, ()>) {
        let mut network = self.network.lock().unwrap();
        if let Message::AppendEntryRequest { term, .. } = message {
            network.led[self.id] = term;
        }
        if !network.cut || self.id / 2 == to / 2 {
            network.inboxes[to].push(message);
            self.wake[to].send(()).unwrap();
        }
    }
    fn receive_messages(&mut self) -> Vec<Message<Write, ()>> {
        std::mem::take(&mut self.network.lock().unwrap().inboxes[self.id])
    }
    fn halt(&self) -> bool {
        false
    }
    fn register_leader(&mut self, _: Option<usize>) {}
}

fn wait(what: &str, is_so: impl Fn() -> bool) {
    let start = Instant::now();
    while !is_so() {
        assert!(start.elapsed() < Duration::from_secs(10), "not seen: {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

fn main() {
    let network = Arc::new(Mutex::new(Network { cut: true, ..Default::default() }));
    let stores: Vec<_> = (0..4).map(|_| Arc::new(Mutex::new(Store::default()))).collect();
    let (wake, woken): (Vec<_>, Vec<_>) = (0..4).map(|_| unbounded()).unzip();
    let (submit, submitted): (Vec<_>, Vec<_>) = (0..4).map(|_| unbounded()).unzip();
    let start = |id: usize| {
        let link = Link { id, network: network.clone(), wake: wake.clone() };
        let (link, store) = (Arc::new(Mutex::new(link)), stores[id].clone());
        let (woken, submitted) = (woken[id].clone(), submitted[id].clone());
        std::thread::spawn(move || {
            let peers = (0..4).filter(|peer| *peer != id).collect();
            let (heartbeat, election) = (Duration::from_millis(50), Duration::from_secs(30));
            Replica::new(id, peers, link, store, 0, Write(""), heartbeat, (election, election))
                .start(woken, submitted)
        });
    };
    // A replica campaigns at startup unless it has already received a vote request.
    start(0);
    start(2);
    wait("requests for votes", || {
        let network = network.lock().unwrap();
        !network.inboxes[1].is_empty() && !network.inboxes[3].is_empty()
    });
    start(1);
    start(3);
    wait("two leaders", || {
        let led = network.lock().unwrap().led;
        led[0] > 0 && led[2] > 0
    });
    network.lock().unwrap().cut = false;
    for (id, write) in [(0, "x"), (2, "y")] {
        stores[id].lock().unwrap().pending.push(Write(write));
        submit[id].send(()).unwrap();
    }
    let applied = |id: usize| stores[id].lock().unwrap().applied.clone();
    wait("a transition at each replica", || (0..4).all(|id| !applied(id).is_empty()));
    let led = network.lock().unwrap().led;
    println!("replica 0 led term {} and applied {:?}", led[0], applied(0));
    println!("replica 2 led term {} and applied {:?}", led[2], applied(2));
}
RUST
found=$(cargo run --quiet --manifest-path "$folder/Cargo.toml")
echo "$found"
[ "$found" = 'replica 0 led term 1 and applied ["x"]
replica 2 led term 1 and applied ["y"]' ]
