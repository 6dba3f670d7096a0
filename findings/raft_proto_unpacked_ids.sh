#!/usr/bin/env bash
# raft-proto 0.7.0 (raft-rs): `ConfState` voters are encoded unpacked. The default codec,
# rust-protobuf 2, reads both forms, but its output is not byte-identical with other
# implementations.
# Expected: packed encoding, the proto3 default.
# Observed: one field per voter.
# Workaround: accept both encodings.
# Requires cargo. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
mkdir "$folder/src"
cat > "$folder/Cargo.toml" <<'TOML'
[package]
name = "voters"
version = "0.0.0"
edition = "2021"
[dependencies]
raft-proto = "=0.7.0"
protobuf = "2"
TOML
cat > "$folder/src/main.rs" <<'RUST'
use protobuf::Message;
use raft_proto::eraftpb::ConfState;

fn main() {
    let mut state = ConfState::default();
    state.voters = vec![1, 2, 3];
    let written = state.write_to_bytes().unwrap();
    let mut read = ConfState::default();
    read.merge_from_bytes(&[0x0a, 3, 1, 2, 3]).unwrap();
    println!("written {:02x?}, packed voters read as {:?}", written, read.voters);
}
RUST
found=$(cargo run --quiet --manifest-path "$folder/Cargo.toml")
echo "$found"
[ "$found" = "written [08, 01, 08, 02, 08, 03], packed voters read as [1, 2, 3]" ]
