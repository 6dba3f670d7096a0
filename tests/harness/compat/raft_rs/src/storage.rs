//! Durable state: a single file that is replaced atomically, which suffices for short logs.

use crate::proto::{eraftpb, BootstrapReport};
use crate::{random_id, Result};
use prost::Message as _;
use raft::{prelude::*, storage::MemStorage, GetEntriesContext, StorageError};
use std::{fs, io::Write, path::PathBuf};

/// Converts a message of `proto/` to the raft-rs type through its encoding.
pub fn to_raft<T: protobuf::Message>(message: &impl prost::Message) -> T {
    T::parse_from_bytes(&message.encode_to_vec()).unwrap()
}

/// Converts a raft-rs message to the type of `proto/` through its encoding.
pub fn from_raft<T: prost::Message + Default>(message: &impl protobuf::Message) -> T {
    T::decode(&message.write_to_bytes().unwrap()[..]).unwrap()
}

#[derive(prost::Message)]
struct StateFile {
    #[prost(message, required, tag = 1)]
    bootstrap: BootstrapReport,
    #[prost(message, required, tag = 2)]
    hard_state: eraftpb::HardState,
    #[prost(message, required, tag = 3)]
    snapshot: eraftpb::Snapshot,
    #[prost(message, repeated, tag = 4)]
    entries: Vec<eraftpb::Entry>,
}

/// Snapshot data of an empty in-memory state machine: a header of length 0, and no state.
const EMPTY_SNAPSHOT: [u8; 4] = [0; 4];

pub struct Store {
    directory: PathBuf,
    pub bootstrap: BootstrapReport,
    /// The state preceding the first entry of `log`.
    pub snapshot: eraftpb::Snapshot,
    pub log: MemStorage,
}

impl Store {
    pub fn open(directory: PathBuf, voters: Vec<u64>) -> Result<Self> {
        fs::create_dir_all(&directory)?;
        let file = match fs::read(directory.join("state")) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => initial_state(voters),
            bytes => StateFile::decode(&bytes?[..])?,
        };
        let log = MemStorage::new();
        log.wl().apply_snapshot(to_raft(&file.snapshot))?;
        log.wl().append(&file.entries.iter().map(to_raft).collect::<Vec<_>>())?;
        log.wl().set_hardstate(to_raft(&file.hard_state));
        Ok(Self { directory, bootstrap: file.bootstrap, snapshot: file.snapshot, log })
    }

    /// Replaces the entries that `snapshot` covers.
    pub fn compact(&mut self, snapshot: eraftpb::Snapshot) -> Result<()> {
        let entries = self.entries_from(snapshot.metadata.as_ref().unwrap().index + 1)?;
        self.log.wl().apply_snapshot(to_raft(&snapshot))?;
        self.log.wl().append(&entries)?;
        self.snapshot = snapshot;
        self.sync()
    }

    /// Makes the current state durable.
    pub fn sync(&self) -> Result<()> {
        let state = StateFile {
            bootstrap: self.bootstrap.clone(),
            hard_state: from_raft(&self.initial_state()?.hard_state),
            snapshot: self.snapshot.clone(),
            entries: self.entries_from(self.first_index()?)?.iter().map(from_raft).collect(),
        };
        let temporary = self.directory.join("state.tmp");
        let mut file = fs::File::create(&temporary)?;
        file.write_all(&state.encode_to_vec())?;
        file.sync_all()?;
        fs::rename(temporary, self.directory.join("state"))?;
        Ok(fs::File::open(&self.directory)?.sync_all()?)
    }

    fn entries_from(&self, low: u64) -> raft::Result<Vec<Entry>> {
        let high = self.last_index()? + 1;
        if low == high {
            return Ok(vec![]);
        }
        self.entries(low, high, None, GetEntriesContext::empty(false))
    }
}

fn initial_state(voters: Vec<u64>) -> StateFile {
    let bootstrap = BootstrapReport {
        disk_id: format!("{:032x}", u128::from_le_bytes(random_id())),
        initial_nodes: voters.clone(),
        ..Default::default()
    };
    let conf_state = Some(eraftpb::ConfState { voters, ..Default::default() });
    let metadata = eraftpb::SnapshotMetadata { conf_state, index: 1, term: 1, members: None };
    StateFile {
        bootstrap,
        hard_state: eraftpb::HardState { term: 1, vote: 0, commit: 1 },
        snapshot: eraftpb::Snapshot { data: EMPTY_SNAPSHOT.into(), metadata: Some(metadata) },
        entries: vec![],
    }
}

impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        self.log.initial_state()
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        self.log.entries(low, high, max_size, context)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        self.log.term(index)
    }

    fn first_index(&self) -> raft::Result<u64> {
        self.log.first_index()
    }

    fn last_index(&self) -> raft::Result<u64> {
        self.log.last_index()
    }

    fn snapshot(&self, request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        if request_index >= self.first_index()? {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(to_raft(&self.snapshot))
    }
}
