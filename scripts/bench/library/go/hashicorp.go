package main

import (
	"io"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

type hashicorpMachine struct{}

func (hashicorpMachine) Apply(*raft.Log) any                   { return 1 }
func (m hashicorpMachine) Snapshot() (raft.FSMSnapshot, error) { return m, nil }
func (hashicorpMachine) Restore(r io.ReadCloser) error         { return r.Close() }
func (hashicorpMachine) Persist(s raft.SnapshotSink) error     { return s.Close() }
func (hashicorpMachine) Release()                              {}

// startHashicorp starts hashicorp/raft with raft-wal, a log cache and its largest batches. The
// library has no linearizable read.
func startHashicorp(id int, directory string, addresses []string) member {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = raft.ServerID(strconv.Itoa(id)), io.Discard
	config.MaxAppendEntries, config.BatchApplyCh = 1024, true
	store := must(wal.Open(directory))
	log := must(raft.NewLogCache(4096, store))
	snapshots := must(raft.NewFileSnapshotStore(directory, 1, io.Discard))
	transport := must(raft.NewTCPTransport(addresses[id-1], nil, 3, 10*time.Second, io.Discard))
	node := must(raft.NewRaft(config, hashicorpMachine{}, log, store, snapshots, transport))
	var servers []raft.Server
	for at, address := range addresses {
		id := raft.ServerID(strconv.Itoa(at + 1))
		servers = append(servers, raft.Server{ID: id, Address: raft.ServerAddress(address)})
	}
	// This fails harmlessly if another member has already contacted this one.
	node.BootstrapCluster(raft.Configuration{Servers: servers})
	return member{
		isLeader: func() bool { return node.State() == raft.Leader },
		write:    func(command []byte) error { return node.Apply(command, callTimeout).Error() },
	}
}
