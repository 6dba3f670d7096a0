#!/usr/bin/env bash
# bbolt 1.5.0: `MoveBucket` discards the transaction's earlier writes to the moved bucket, and the
# commit succeeds. It moves the bucket as last committed. A fix is proposed in
# https://github.com/etcd-io/bbolt/pull/1239.
# Expected: after deleting "old", putting "new" and moving the bucket, it contains "new".
# Observed: it contains "old".
# Workaround: move the bucket before writing to it.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get go.etcd.io/bbolt@v1.5.0 2> /dev/null
cat > main.go <<'END'
package main

import (
	"errors"
	"fmt"

	bolt "go.etcd.io/bbolt"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func keysAfter(moveFirst bool) (keys string) {
	db := must(bolt.Open(fmt.Sprint(moveFirst, ".db"), 0o600, nil))
	jobs, archive := []byte("jobs"), []byte("archive")
	write := func(bucket *bolt.Bucket) error {
		return errors.Join(bucket.Delete([]byte("old")), bucket.Put([]byte("new"), []byte("2")))
	}
	must(0, db.Update(func(tx *bolt.Tx) error {
		must(tx.CreateBucket(archive))
		return must(tx.CreateBucket(jobs)).Put([]byte("old"), []byte("1"))
	}))
	must(0, db.Update(func(tx *bolt.Tx) error {
		parent := tx.Bucket(archive)
		if moveFirst {
			return errors.Join(tx.MoveBucket(jobs, nil, parent), write(parent.Bucket(jobs)))
		}
		return errors.Join(write(tx.Bucket(jobs)), tx.MoveBucket(jobs, nil, parent))
	}))
	must(0, db.View(func(tx *bolt.Tx) error {
		return tx.Bucket(archive).Bucket(jobs).ForEach(func(key, _ []byte) error {
			keys += string(key)
			return nil
		})
	}))
	return keys
}

func main() {
	fmt.Printf("write, then move: %s; move, then write: %s\n", keysAfter(false), keysAfter(true))
}
END
seen=$(go run .)
echo "$seen"
[[ $seen == "write, then move: old; move, then write: new" ]]
