#!/usr/bin/env bash
# PyPI boltdb 0.0.2 with bbolt 1.5.0: bbolt silently ignores a transaction that this port of Bolt
# committed to its file. The port writes 0 as the meta page's checksum, which the original Bolt
# accepts. bbolt does not, and falls back to the previous meta page.
# Expected: both libraries read "new".
# Observed: Python reads "new" and Go reads "old".
# Workaround: open bbolt files only with `readonly=True`.
# Requires Python 3 with venv, and Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get go.etcd.io/bbolt@v1.5.0 2> /dev/null
python3 -m venv python
python/bin/pip install --quiet boltdb==0.0.2
cat > main.go <<'END'
package main

import (
	"fmt"
	"os"

	bolt "go.etcd.io/bbolt"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	db := must(bolt.Open("data.db", 0o600, nil))
	if os.Args[1] == "write" {
		must(0, db.Update(func(tx *bolt.Tx) error {
			return must(tx.CreateBucket([]byte("config"))).Put([]byte("mode"), []byte("old"))
		}))
		return
	}
	must(0, db.View(func(tx *bolt.Tx) error {
		fmt.Println(string(tx.Bucket([]byte("config")).Get([]byte("mode"))))
		return nil
	}))
}
END
cat > run.py <<'END'
import sys

from boltdb import BoltDB

db = BoltDB("data.db", readonly=sys.argv[1] == "read")
if sys.argv[1] == "write":
    with db.update() as tx:
        tx.bucket(b"config").put(b"mode", b"new")
else:
    with db.view() as tx:
        print(tx.bucket(b"config").get(b"mode").decode())
END
go build -o run .
./run write
python/bin/python run.py write
seen="Python reads $(python/bin/python run.py read), Go reads $(./run read)"
echo "$seen"
[[ $seen == "Python reads new, Go reads old" ]]
