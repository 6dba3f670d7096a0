//! A cluster member on tikv/raft-rs and tonic that implements `docs/contributing/peer-protocol.md`, for tests.
//!
//! Usage: `raft-rs-member CLUSTER ID DIRECTORY ADDRESS_1 ADDRESS_2 ...`
//!
//! It hosts region 1, and peer IDs equal node IDs. Its state machine concatenates the commands.
//! Each line on stdin is a control command (see `Member::control`) with one line of response.

mod bootstrap;
mod member;
mod storage;
mod transport;

#[allow(dead_code)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
    pub use flaredb::raft::v1::*;
}

use member::Member;
use std::sync::{Arc, Mutex, MutexGuard};
use std::{collections::BTreeMap, time::Duration};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const TICK: Duration = Duration::from_millis(100);

/// State shared by all tasks.
struct Node {
    cluster: String,
    id: u64,
    /// Addresses of the initial nodes, by ID.
    addresses: BTreeMap<u64, String>,
    member: Mutex<Member>,
}

impl Node {
    fn member(&self) -> MutexGuard<'_, Member> {
        self.member.lock().unwrap()
    }

    fn others(&self) -> impl Iterator<Item = u64> + '_ {
        self.addresses.keys().copied().filter(|id| *id != self.id)
    }
}

fn random_id() -> [u8; 16] {
    let mut bytes = [0; 16];
    getrandom::getrandom(&mut bytes).unwrap();
    bytes
}

fn main() -> Result<()> {
    // A panic in any task, such as a failed write or a raft-rs assertion, stops the member.
    std::panic::set_hook(Box::new(|panic| {
        eprintln!("{panic}");
        std::process::exit(1);
    }));
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())
}

async fn run() -> Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, cluster, id, directory, addresses @ ..] = &arguments[..] else {
        return Err("usage: raft-rs-member CLUSTER ID DIRECTORY ADDRESS...".into());
    };
    let id = id.parse()?;
    let addresses: BTreeMap<_, _> = (1..).zip(addresses.iter().cloned()).collect();
    let store = storage::Store::open(directory.into(), addresses.keys().copied().collect())?;
    let member = Mutex::new(Member::new(id, store)?);
    let node = Arc::new(Node { cluster: cluster.clone(), id, addresses, member });

    let controlled = node.clone();
    std::thread::spawn(move || {
        for line in std::io::stdin().lines() {
            println!("{}", controlled.member().control(&line.unwrap()).unwrap());
        }
        std::process::exit(0);
    });
    tokio::spawn(transport::serve(node.clone()));
    bootstrap::run(&node).await?;
    for to in node.others() {
        tokio::spawn(transport::dial(node.clone(), to));
    }
    loop {
        tokio::time::sleep(TICK).await;
        node.member().tick();
    }
}
