/**
 * Import rules for `src/`, enforced by `deno task check imports`. A module is a directory listed in
 * `MODULES`, including its subdirectories. Type-only and dynamic imports count. Cycles are also
 * forbidden in `scripts/` and `tests/harness/`. `src/api/` and `src/server/api/` hold the entry
 * points of the two packages. The library never imports `src/server/`, which imports the library
 * only through its entry points.
 *
 * @module
 */

import { posix } from "node:path";

/** What the server may import of the library. */
const LIBRARY = ["api", "../mod.ts"];

/**
 * Modules, lowest layer first.
 *
 * - `imports`: the modules, or single files, that it may import.
 * - `packages`: the npm packages that it may import.
 * - `portable`: true if it must not import `node:` built-ins.
 */
const MODULES = {
  raft: { imports: [], portable: true },
  proto: { imports: ["raft"], packages: ["protobufjs"], portable: true },
  base: { imports: ["raft", "proto"] },
  "transport/wire": { imports: ["raft", "proto", "base/members.ts"], portable: true },
  storage: { imports: ["raft", "proto", "base"] },
  "transport/tls": { imports: ["raft", "base"], packages: ["asn1js"] },
  "transport/net": { imports: ["raft", "base", "transport/tls"], packages: ["@grpc/grpc-js"] },
  transport: { imports: ["raft", "proto", "base"], packages: ["@grpc/grpc-js"] },
  node: {
    imports: [
      "raft",
      "proto",
      "base",
      "storage/contract.ts",
      "storage/snapshot_store.ts",
      "storage/backup_format.ts",
      "storage/backup_error.ts",
      "transport/contract.ts",
    ],
  },
  "embed/monitor": { imports: ["raft", "base", "transport/tls", "node"] },
  "embed/shipping": { imports: ["raft", "base", "storage", "node"], packages: ["aws4fetch"] },
  "embed/open": {
    imports: [
      "raft",
      "storage",
      "transport",
      "node",
      "base/abortable.ts",
      "base/address.ts",
      "base/files.ts",
      "base/histogram.ts",
      "base/option_names.ts",
      "embed/monitor",
      "embed/shipping",
    ],
    portable: true,
  },
  "embed/testing": { imports: ["raft", "base/option_names.ts", "transport", "node", "embed/open"] },
  "embed/sqlite_machine": { imports: ["raft", "proto", "base", "node"] },
  "embed/database": {
    imports: [
      "raft",
      "base",
      "transport",
      "node",
      "embed/monitor",
      "embed/open",
      "embed/sqlite_machine",
    ],
  },
  "embed/drizzle": { imports: ["raft", "base", "embed/database"], packages: ["drizzle-orm"] },
  "embed/kysely": { imports: ["raft", "embed/database"], packages: ["kysely"] },
  "embed/backup": {
    imports: [
      "raft",
      "proto",
      "base",
      "storage",
      "node",
      "embed/shipping",
      "embed/sqlite_machine",
    ],
  },
  sim: {
    imports: [
      "raft",
      "proto",
      "base/members.ts",
      "base/option_names.ts",
      "storage",
      "transport",
      "node",
    ],
    packages: ["tinyqueue"],
  },
  "server/base": server([]),
  "server/proto": server([]),
  "server/pki": server([], ["asn1js", "pkijs", "ipaddr.js"]),
  "server/client_port": server(["base"]),
  "server/channel": server(["base", "client_port/metadata.ts"], ["@grpc/grpc-js"]),
  "server/kv": server(["base", "proto"], ["@flatten-js/interval-tree"]),
  "server/backup": server(["proto", "kv"]),
  "server/etcd": server(
    ["base", "proto", "pki/client_name.ts", "client_port", "channel", "kv"],
    ["@opentelemetry/api", "jose", "lru-cache", "p-limit", "prom-client", "protobufjs"],
  ),
  "server/admin": server(["base", "proto", "client_port", "etcd", "dashboard"]),
  "server/sql_client": server(["base", "proto", "channel", "etcd/client/mod.ts"]),
  "server/dashboard/ui": {
    // The page is bundled for browsers, which cannot load the internal entry points.
    imports: [
      "server/dashboard/member_reports.ts",
      "server/dashboard/service_report.ts",
      "raft/quorum/majority.ts",
    ],
    packages: ["diff", "preact"],
    portable: true,
  },
  "server/dashboard": server(["base", "proto", "kv", "etcd"]),
  "server/assembly": server(["base", "pki", "kv", "backup", "etcd", "dashboard"], [
    "@opentelemetry/api",
  ]),
  "server/cli": server(
    ["base", "pki", "kv", "backup", "etcd", "sql_client", "assembly"],
    ["@commander-js/extra-typings", "js-yaml"],
  ),
};

/** A module of the server, which may import the given ones of the server, and the library. */
function server(imports, packages = []) {
  return { imports: [...LIBRARY, ...imports.map((path) => `server/${path}`)], packages };
}

/** Entry points besides each module's `mod.ts`. A directory stands for all of its files. */
const ENTRY_POINTS = [
  "api",
  "raft/errors.ts",
  "raft/logger.ts",
  "raft/quorum/majority.ts",
  "raft/size.ts",
  "proto",
  "base",
  "storage/contract.ts",
  "storage/snapshot_store.ts",
  "storage/backup_format.ts",
  "storage/backup_error.ts",
  "storage/directory/mod.ts",
  "storage/log_image.ts",
  "storage/memory_snapshots.ts",
  "storage/conformance/mod.ts",
  "storage/sqlite/mod.ts",
  "transport/tls/node_name.ts",
  "transport/net",
  "transport/contract.ts",
  "transport/processes.ts",
  "transport/grpc/mod.ts",
  "node/contract/clock.ts",
  "node/contract/errors.ts",
  "node/contract/options.ts",
  "node/sessions/sequence_numbers.ts",
  "node/simulation.ts",
  "node/lifecycle/seed.ts",
  "node/contract/state_machine.ts",
  "embed/sqlite_machine/verify.ts",
  "server/base",
  "server/proto",
  "server/pki",
  "server/client_port/metadata.ts",
  "server/client_port/limits.ts",
  "server/kv/model/limits.ts",
  "server/kv/model/mod.ts",
  "server/kv/model/request_codec.ts",
  "server/etcd/admin_server.ts",
  "server/etcd/api_options.ts",
  "server/etcd/client/mod.ts",
  "server/etcd/member/node_membership.ts",
  "server/dashboard/member_reports.ts",
  "server/dashboard/routes.ts",
  "server/dashboard/service_report.ts",
  "server/assembly/options.ts",
  "server/assembly/initial_cluster.ts",
  "server/assembly/security.ts",
];

/** The parts of `src/node`, lowest first. Each imports only earlier ones. See its `mod.ts`. */
const NODE_PARTS = [
  "contract",
  "common",
  "sessions",
  "lost_state",
  "peer",
  "snapshots",
  "log_compaction",
  "divergence",
  "region",
  "context",
  "bootstrap",
  "membership",
  "scheduling",
  "requests",
  "join",
  "event_loop.ts",
  "routing.ts",
  "lifecycle",
  "assembly.ts",
  "node.ts",
].map((part) => `node/${part}`);

/** Directories of the packages' entry points, which may re-export from any file of their tree. */
const APIS = ["api", "server/api"];

const literal = (text) => text.replaceAll(".", "\\.");
const inSource = (path) => `^${literal(posix.join("src", path))}(/|$)`;
const inPackage = (name) => `node_modules/${literal(name)}/`;
const rule = (name, comment, from, to) => ({ name, comment, severity: "error", from, to });

function moduleRules([name, { imports, packages = [], portable = false }]) {
  const nested = Object.keys(MODULES).filter((other) => other.startsWith(`${name}/`));
  const from = { path: inSource(name), ...nested.length > 0 && { pathNot: nested.map(inSource) } };
  return [
    rule(`${name}-imports`, `Allowed: ${[name, ...imports, ...packages].join(", ")}.`, from, {
      dependencyTypesNot: ["core"],
      pathNot: [...[name, ...imports].map(inSource), ...packages.map(inPackage)],
    }),
    rule("entry-point", "Import another module through its mod.ts.", {
      path: "^src/",
      pathNot: [name, ...APIS].map(inSource),
    }, {
      ...from,
      pathNot: [...nested, `${name}/mod.ts`, ...ENTRY_POINTS].map(inSource),
    }),
    ...portable
      ? [
        rule(`${name}-builtins`, "Built-ins are not allowed.", from, { dependencyTypes: ["core"] }),
      ]
      : [],
  ];
}

const nodeRules = [
  ...NODE_PARTS.map((part, at) =>
    rule("node-order", "Import only lower parts of NODE_PARTS.", { path: inSource(part) }, {
      path: inSource("node"),
      pathNot: NODE_PARTS.slice(0, at + 1).map(inSource),
    })
  ),
  rule("node-order", "Add the part to NODE_PARTS.", {
    path: inSource("node"),
    pathNot: ["node/mod.ts", "node/simulation.ts", ...NODE_PARTS].map(inSource),
  }, {}),
];

export default {
  forbidden: [
    ...Object.entries(MODULES).flatMap(moduleRules),
    ...nodeRules,
    rule("library-imports-server", "The library never imports the server.", {
      path: LIBRARY.map(inSource),
    }, { path: inSource("server") }),
    rule("server-api-imports", "Import the library through its entry points.", {
      path: inSource("server/api"),
    }, { pathNot: ["server", ...LIBRARY].map(inSource) }),
    rule("unknown-module", "Add the module to MODULES.", {
      path: "^src/",
      pathNot: [...APIS, ...Object.keys(MODULES)].map(inSource),
    }, {}),
    rule("no-cycles", "Imports must not form a cycle.", {}, { circular: true }),
  ],
  options: {
    doNotFollow: { path: ["node_modules", "^src/server/dashboard/dashboard_bundle\\.js$"] },
    tsPreCompilationDeps: true,
    skipAnalysisNotInRules: true,
    enhancedResolveOptions: {
      exportsFields: ["exports"],
      conditionNames: ["import", "node", "default"],
    },
  },
};
