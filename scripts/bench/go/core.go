package main

import (
	"io"
	"log"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

var voters = []uint64{1, 2, 3}

type member struct {
	node    *raft.RawNode
	storage *raft.MemoryStorage
	applied uint64
}

type members map[uint64]*member

func startMembers() members {
	all := members{}
	for _, id := range voters {
		storage := raft.NewMemoryStorage()
		state := &raftpb.ConfState{Voters: voters}
		metadata := &raftpb.SnapshotMetadata{Index: new(uint64(1)), Term: new(uint64(1)), ConfState: state}
		must(storage.ApplySnapshot(&raftpb.Snapshot{Metadata: metadata}))
		node, err := raft.NewRawNode(&raft.Config{
			ID:              id,
			ElectionTick:    10,
			HeartbeatTick:   1,
			Storage:         storage,
			Applied:         1,
			MaxSizePerMsg:   1 << 20,
			MaxInflightMsgs: 256,
			Logger:          &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
		})
		must(err)
		all[id] = &member{node: node, storage: storage}
	}
	must(all[1].node.Campaign())
	all.settle()
	return all
}

// settle processes every Ready until all members are idle. It returns the number of entries that
// member 1 applied.
func (all members) settle() int {
	applied := 0
	for busy := true; busy; {
		busy = false
		for _, id := range voters {
			member := all[id]
			if !member.node.HasReady() {
				continue
			}
			busy = true
			ready := member.node.Ready()
			if !raft.IsEmptyHardState(ready.HardState) {
				must(member.storage.SetHardState(ready.HardState))
			}
			must(member.storage.Append(ready.Entries))
			if count := len(ready.CommittedEntries); count > 0 {
				member.applied = ready.CommittedEntries[count-1].GetIndex()
				if id == 1 {
					applied += count
				}
			}
			for _, message := range ready.Messages {
				must(all[message.GetTo()].node.Step(message))
			}
			member.node.Advance(ready)
		}
	}
	return applied
}

// benchCore returns the CPU time in microseconds for count proposals, batch per message.
func benchCore(batch, count, roundsKept int) int64 {
	all := startMembers()
	command := make([]byte, 256)
	before := cpuMicros()
	rounds := 0
	for applied := 0; applied < count; {
		entries := make([]*raftpb.Entry, batch)
		for at := range entries {
			entries[at] = &raftpb.Entry{Data: command}
		}
		message := &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(uint64(1)), Entries: entries}
		must(all[1].node.Step(message))
		applied += all.settle()
		if rounds++; rounds%roundsKept == 0 {
			for _, member := range all {
				must(member.storage.Compact(member.applied))
			}
		}
	}
	return cpuMicros() - before
}
