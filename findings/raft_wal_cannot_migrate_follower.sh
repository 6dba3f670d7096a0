#!/usr/bin/env bash
# hashicorp/raft-wal 0.4.0 with raft-boltdb 2.3.1 and raft 1.7.2: `migrate.CopyStable` fails for a
# member that has never voted, such as any member added since the last election. raft-boltdb returns
# "not found" for the missing vote, which raft accepts and `CopyStable` does not.
# Expected: both members of a healthy cluster migrate.
# Observed: the follower fails with "failed to read int key LastVoteTerm: not found".
# Workaround: copy the three keys yourself, and skip missing ones, as `copyStable` does below.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get github.com/hashicorp/{raft@v1.7.2,raft-boltdb/v2@v2.3.1,raft-wal@v0.4.0} 2> /dev/null
cat > main.go <<'END'
package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/migrate"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type storage interface {
	raft.LogStore
	raft.StableStore
}

type member struct {
	*raft.Raft
	name      string
	store     *boltdb.BoltStore
	transport *raft.InmemTransport
}

func open(name string, store storage) (*raft.Raft, *raft.InmemTransport) {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = raft.ServerID(name), io.Discard
	_, transport := raft.NewInmemTransport(raft.ServerAddress(name))
	snapshots := raft.NewInmemSnapshotStore()
	return must(raft.NewRaft(config, &raft.MockFSM{}, store, store, snapshots, transport)), transport
}

func start(name string) member {
	store := must(boltdb.NewBoltStore(name + ".db"))
	node, transport := open(name, store)
	return member{node, name, store, transport}
}

func copyStable(to, from raft.StableStore) {
	for _, key := range []string{"CurrentTerm", "LastVoteTerm"} {
		if value, err := from.GetUint64([]byte(key)); err != boltdb.ErrKeyNotFound {
			must(0, to.SetUint64([]byte(key), must(value, err)))
		}
	}
	if value, err := from.Get([]byte("LastVoteCand")); err != boltdb.ErrKeyNotFound {
		must(0, to.Set([]byte("LastVoteCand"), must(value, err)))
	}
}

func main() {
	a, b := start("a"), start("b")
	a.transport.Connect("b", b.transport)
	b.transport.Connect("a", a.transport)
	servers := []raft.Server{{ID: "a", Address: "a"}}
	must(0, a.BootstrapCluster(raft.Configuration{Servers: servers}).Error())
	<-a.LeaderCh()
	must(0, a.AddVoter("b", "b", 0, 0).Error())
	must(0, a.Apply([]byte("command"), 0).Error())

	for _, m := range []member{a, b} {
		must(0, m.Shutdown().Error())
		must(0, os.Mkdir(m.name, 0o700))
		log, ctx := must(wal.Open(m.name)), context.Background()
		must(0, migrate.CopyLogs(ctx, log, m.store, 1<<20, nil))
		fmt.Printf("%s: %v\n", m.name, migrate.CopyStable(ctx, log, m.store, nil, nil, nil))
		copyStable(log, m.store)
		node, _ := open(m.name, log)
		intact := node.CurrentTerm() == m.CurrentTerm() && node.LastIndex() == m.LastIndex()
		fmt.Printf("restarts with its term and log after the workaround: %v\n", intact)
	}
}
END
seen=$(go run .)
echo "$seen"
[[ $seen == "a: <nil>"*true*"b: failed to read int key LastVoteTerm: not found"*true ]]
