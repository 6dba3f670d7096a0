//! The raft-rs Ready loop and the state machine.

use crate::proto::{self, eraftpb, ConfChangeContext, MemberList, SessionRows};
use crate::storage::{from_raft, to_raft, Store};
use crate::Result;
use prost::Message as _;
use protobuf::Message as _;
use raft::{prelude::*, StateRole};
use raft_proto::ConfChangeI;
use std::collections::{HashMap, HashSet};
use std::{ops::Range, time::UNIX_EPOCH};
use tokio::sync::mpsc::Sender;

/// Position of the timestamp in an entry's context.
const TIME: Range<usize> = 27..33;

pub struct Member {
    pub core: RawNode<Store>,
    /// Outgoing message queues, by node ID.
    pub queues: HashMap<u64, Sender<eraftpb::Message>>,
    /// The applied commands, concatenated.
    state: Vec<u8>,
    /// The highest timestamp of an applied command, in Unix milliseconds.
    time_ms: u64,
    members: MemberList,
    /// Contexts of the forwarded proposals that were appended.
    forwarded: HashSet<Vec<u8>>,
    snapshots_installed: u64,
}

impl Member {
    pub fn new(id: u64, store: Store) -> Result<Self> {
        let config = Config {
            id,
            election_tick: 20,
            heartbeat_tick: 1,
            pre_vote: true,
            check_quorum: true,
            max_size_per_msg: 1 << 20,
            ..Default::default()
        };
        let mut member = Self {
            core: RawNode::new(&config, store, &slog::Logger::root(slog::Discard, slog::o!()))?,
            queues: HashMap::new(),
            state: vec![],
            time_ms: 0,
            members: Default::default(),
            forwarded: HashSet::new(),
            snapshots_installed: 0,
        };
        member.restore();
        member.handle_ready()?;
        Ok(member)
    }

    pub fn store(&mut self) -> &mut Store {
        self.core.mut_store()
    }

    pub fn tick(&mut self) {
        self.core.tick();
        self.handle_ready().unwrap();
    }

    pub fn step(&mut self, mut message: eraftpb::Message) {
        if message.msg_type() == eraftpb::MessageType::MsgPropose {
            message.entries.retain(|entry| self.accepts_forwarded(&entry.context));
            if message.entries.is_empty() {
                return;
            }
            let now = UNIX_EPOCH.elapsed().unwrap().as_millis().to_le_bytes();
            for time in message.entries.iter_mut().filter_map(|entry| entry.context.get_mut(TIME)) {
                time.copy_from_slice(&now[..TIME.len()]);
            }
        }
        if let Err(error) = self.core.step(to_raft(&message)) {
            eprintln!("dropped {:?}: {error}", message.msg_type());
        }
        self.handle_ready().unwrap();
    }

    /// Runs a control command and returns the member's status as JSON.
    pub fn control(&mut self, line: &str) -> Result<String> {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["status"] => {}
            ["propose", command] => self.core.propose(vec![], command.into())?,
            ["add-learner", id, address] => self.add_learner(id.parse()?, address.into())?,
            ["compact"] => self.compact()?,
            _ => return Err(format!("unknown command: {line}").into()),
        }
        self.handle_ready()?;
        let raft = &self.core.raft;
        Ok(format!(
            r#"{{"leader":{},"term":{},"vote":{},"snapshots":{},"addresses":{:?},"state":{:?}}}"#,
            raft.leader_id,
            raft.term,
            raft.vote,
            self.snapshots_installed,
            self.members.records.iter().map(|record| &record.address).collect::<Vec<_>>(),
            std::str::from_utf8(&self.state)?,
        ))
    }

    /// Accepts a forwarded proposal once, and only as the leader of the term in its context.
    fn accepts_forwarded(&mut self, context: &[u8]) -> bool {
        let raft = &self.core.raft;
        raft.state == StateRole::Leader
            && context.get(20..27).is_none_or(|term| {
                term == &raft.term.to_le_bytes()[..7] && self.forwarded.insert(context.into())
            })
    }

    fn add_learner(&mut self, id: u64, address: String) -> Result<()> {
        let members = vec![proto::Member { id, node_id: id, address, ..Default::default() }];
        let change_type = eraftpb::ConfChangeType::AddLearnerNode.into();
        let change = eraftpb::ConfChangeV2 {
            changes: vec![eraftpb::ConfChangeSingle { change_type, node_id: id }],
            context: ConfChangeContext { members, ..Default::default() }.encode_to_vec(),
            ..Default::default()
        };
        Ok(self.core.propose_conf_change(vec![], to_raft::<ConfChangeV2>(&change))?)
    }

    fn compact(&mut self) -> Result<()> {
        let raft = &self.core.raft;
        let metadata = Some(eraftpb::SnapshotMetadata {
            conf_state: Some(from_raft(&raft.prs().conf().to_conf_state())),
            index: raft.raft_log.applied,
            term: raft.raft_log.term(raft.raft_log.applied)?,
            members: Some(self.members.encode_to_vec()),
        });
        let header = SessionRows { rows: vec![], time_ms: self.time_ms }.encode_to_vec();
        let data = [&(header.len() as u32).to_le_bytes()[..], &header, &self.state].concat();
        self.store().compact(eraftpb::Snapshot { data, metadata })
    }

    fn restore(&mut self) {
        let eraftpb::Snapshot { data, metadata } = self.store().snapshot.clone();
        let length = u32::from_le_bytes(data[..4].try_into().unwrap());
        let (header, state) = data[4..].split_at(length as usize);
        let SessionRows { rows, time_ms } = SessionRows::decode(header).unwrap();
        assert!(rows.is_empty(), "sessions are not supported");
        (self.state, self.time_ms) = (state.into(), time_ms);
        if let Some(members) = metadata.unwrap().members {
            self.members = MemberList::decode(&members[..]).unwrap();
        }
    }

    fn handle_ready(&mut self) -> Result<()> {
        while self.core.has_ready() {
            let mut ready = self.core.ready();
            self.send(ready.take_messages());
            if !ready.snapshot().is_empty() {
                self.store().log.wl().apply_snapshot(ready.snapshot().clone())?;
                // rust-protobuf preserves `SnapshotMetadata.members` as an unknown field.
                self.store().snapshot = from_raft(ready.snapshot());
                self.restore();
                self.snapshots_installed += 1;
            }
            self.store().log.wl().append(ready.entries())?;
            if let Some(hard_state) = ready.hs() {
                self.store().log.wl().set_hardstate(hard_state.clone());
            }
            if ready.must_sync() || ready.hs().is_some() {
                self.store().sync()?;
            }
            self.send(ready.take_persisted_messages());
            for entry in ready.take_committed_entries() {
                self.apply(&entry)?;
            }
            let number = ready.number();
            self.core.advance_append_async(ready);
            self.core.on_persist_ready(number);
            self.core.advance_apply();
        }
        Ok(())
    }

    fn send(&mut self, messages: Vec<Message>) {
        for message in messages {
            let queue = self.queues.get(&message.to);
            if queue.is_none_or(|queue| queue.try_send(from_raft(&message)).is_err()) {
                self.unreachable(message.to);
            }
        }
    }

    /// Reports that messages to a peer, possibly including a snapshot, were lost.
    pub fn unreachable(&mut self, id: u64) {
        self.core.report_unreachable(id);
        self.core.report_snapshot(id, SnapshotStatus::Failure);
    }

    fn apply(&mut self, entry: &Entry) -> Result<()> {
        if entry.context.len() > TIME.end
            || (entry.context.len() == TIME.end && entry.context[0] > 2)
        {
            return Err(format!("entry {} has an unsupported envelope", entry.index).into());
        }
        let change = match entry.entry_type {
            EntryType::EntryNormal => {
                self.state.extend(&entry.data);
                if let Some(time) = entry.context.get(TIME) {
                    let time_ms = time.iter().rfold(0, |sum, &byte| sum << 8 | u64::from(byte));
                    self.time_ms = self.time_ms.max(time_ms);
                }
                return Ok(());
            }
            EntryType::EntryConfChange => ConfChange::parse_from_bytes(&entry.data)?.into_v2(),
            EntryType::EntryConfChangeV2 => ConfChangeV2::parse_from_bytes(&entry.data)?,
        };
        let configuration = self.core.apply_conf_change(&change)?;
        let MemberList { records, removed, .. } = &mut self.members;
        for member in ConfChangeContext::decode(&change.context[..])?.members {
            records.retain(|record| record.id != member.id);
            records.push(member);
        }
        for single in &change.changes {
            if single.change_type == ConfChangeType::RemoveNode && single.node_id != 0 {
                removed.push(single.node_id);
            }
        }
        if configuration.voters_outgoing.is_empty() {
            records.retain(|record| !removed.contains(&record.id));
        }
        records.sort_by_key(|record| record.id);
        removed.sort();
        Ok(())
    }
}
