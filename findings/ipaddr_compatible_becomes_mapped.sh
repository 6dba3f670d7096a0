#!/usr/bin/env bash
# ipaddr.js 2.5.0 parses the IPv4-compatible address ::13.1.68.3, an example of RFC 4291 section 2.2,
# as the IPv4-mapped address ::ffff:13.1.68.3. Its long form and the WHATWG URL parser both give
# ::d01:4403. Workaround: normalize the address with URL first.
# Needs node and npm. Prints "::ffff:d01:4403 ::d01:4403 [::d01:4403]"; fails on any other output.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
npm init --yes > /dev/null
npm install --ignore-scripts --silent ipaddr.js@2.5.0
found=$(node -p '
  const ipaddr = require("ipaddr.js");
  const parsed = ["::13.1.68.3", "0:0:0:0:0:0:13.1.68.3"].map((text) => ipaddr.parse(text));
  [...parsed, new URL("http://[::13.1.68.3]").hostname].join(" ");
')
echo "$found"
[ "$found" = "::ffff:d01:4403 ::d01:4403 [::d01:4403]" ]
