package main

import (
	"context"
	"io"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	sm "github.com/lni/dragonboat/v4/statemachine"
)

const shardID = 1

type dragonboatMachine struct{}

func (dragonboatMachine) Update(sm.Entry) (sm.Result, error) { return sm.Result{Value: 1}, nil }
func (dragonboatMachine) Lookup(any) (any, error)            { return nil, nil }
func (dragonboatMachine) Close() error                       { return nil }

func (dragonboatMachine) SaveSnapshot(w io.Writer, _ sm.ISnapshotFileCollection, _ <-chan struct{}) error {
	_, err := w.Write([]byte{0})
	return err
}

func (dragonboatMachine) RecoverFromSnapshot(io.Reader, []sm.SnapshotFile, <-chan struct{}) error {
	return nil
}

// startDragonboat starts dragonboat with its default log database and FlareDB's default timeouts.
func startDragonboat(id int, directory string, addresses []string) member {
	for _, name := range []string{
		"config", "dragonboat", "grpc", "logdb", "raft", "raftpb", "registry", "rsm", "settings", "transport",
	} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
	host := must(dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir: directory, RTTMillisecond: 100, RaftAddress: addresses[id-1],
	}))
	members := map[uint64]string{}
	for at, address := range addresses {
		members[uint64(at+1)] = address
	}
	create := func(uint64, uint64) sm.IStateMachine { return dragonboatMachine{} }
	must(0, host.StartReplica(members, false, create, config.Config{
		ShardID: shardID, ReplicaID: uint64(id), ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true,
		SnapshotEntries: 100_000, CompactionOverhead: 5000,
	}))
	session := host.GetNoOPSession(shardID)
	return member{
		isLeader: func() bool {
			leader, _, isKnown, _ := host.GetLeaderID(shardID)
			return isKnown && leader == uint64(id)
		},
		write: func(command []byte) error {
			ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
			defer cancel()
			_, err := host.SyncPropose(ctx, session, command)
			return err
		},
		read: func() error {
			ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
			defer cancel()
			_, err := host.SyncRead(ctx, shardID, nil)
			return err
		},
	}
}
