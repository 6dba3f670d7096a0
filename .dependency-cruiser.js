/**
 * Import rules for `src/`, enforced by `deno task check imports`. A module is a directory directly
 * below `src/`, including its subdirectories. Type-only and dynamic imports count. Cycles are
 * also forbidden in `scripts/` and `tests/harness/`. `src/api/` holds the package's entry points,
 * which may re-export from any file, and which no module may import.
 *
 * @module
 */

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
  wire: {
    imports: ["raft", "proto"],
    packages: ["protobufjs"],
    portable: true,
  },
  storage: { imports: ["raft", "proto", "base", "wire"] },
  tls: {
    imports: ["raft", "base/error_message.ts", "base/option_names.ts"],
    packages: ["asn1js", "pkijs", "ipaddr.js"],
  },
  grpc: {
    imports: [
      "raft",
      "proto",
      "base/churn_map.ts",
      "base/free_bytes.ts",
      "base/memory.ts",
      "base/timers.ts",
      "tls",
    ],
    packages: ["@grpc/grpc-js"],
  },
  transport: {
    imports: [
      "raft",
      "proto",
      "base/error_message.ts",
      "base/free_bytes.ts",
      "base/option_names.ts",
      "base/timers.ts",
      "wire",
      "tls",
      "grpc",
    ],
    packages: ["@grpc/grpc-js"],
  },
  node: {
    imports: [
      "raft",
      "proto",
      "base",
      "storage/contract.ts",
      "transport/contract.ts",
      "transport/address.ts",
    ],
  },
  monitor: { imports: ["raft", "base", "tls", "node"] },
  embed: {
    imports: [
      "raft",
      "storage",
      "tls",
      "transport",
      "node",
      "base/histogram.ts",
      "base/option_names.ts",
      "monitor",
    ],
    portable: true,
  },
  testing: { imports: ["raft", "base/option_names.ts", "transport", "node", "embed"] },
  sqlite: { imports: ["raft", "base", "node"] },
  sim: {
    imports: ["raft", "proto", "base/option_names.ts", "wire", "storage", "transport", "node"],
    packages: ["tinyqueue"],
  },
  kv: {
    imports: ["raft", "proto", "base", "node/contract/state_machine.ts", "node/contract/clock.ts"],
    packages: ["@flatten-js/interval-tree"],
  },
  backup: { imports: ["raft", "proto", "base", "storage", "node", "sqlite/verify.ts", "kv"] },
  etcd: {
    imports: [
      "raft",
      "proto",
      "base",
      "tls",
      "grpc",
      "transport/address.ts",
      "node",
      "kv",
      "monitor",
    ],
    packages: ["@grpc/grpc-js", "jose", "lru-cache", "p-limit", "prom-client", "protobufjs"],
  },
  admin: {
    imports: [
      "raft",
      "grpc",
      "base/option_names.ts",
      "tls",
      "transport/address.ts",
      "monitor",
      "embed",
      "etcd",
    ],
  },
  server: {
    imports: [
      "raft",
      "proto",
      "base",
      "storage",
      "tls",
      "transport",
      "node",
      "embed",
      "kv",
      "backup",
      "etcd",
      "monitor",
    ],
    packages: ["@opentelemetry/api"],
  },
  cli: {
    imports: [
      "raft",
      "base",
      "storage",
      "tls",
      "transport/address.ts",
      "node/backup/errors.ts",
      "node/contract/errors.ts",
      "embed",
      "kv",
      "backup",
      "etcd",
      "server",
      "monitor/disk_space.ts",
      "monitor/warnings.ts",
    ],
    packages: ["@commander-js/extra-typings", "js-yaml"],
  },
  ui: {
    imports: ["server/dashboard/member_reports.ts"],
    packages: ["diff", "preact"],
    portable: true,
  },
};

/** Entry points besides each module's `mod.ts`. A directory stands for all of its files. */
const ENTRY_POINTS = [
  "raft/errors.ts",
  "raft/logger.ts",
  "raft/size.ts",
  "proto",
  "base",
  "storage/contract.ts",
  "storage/log_image.ts",
  "storage/conformance/mod.ts",
  "storage/sqlite/mod.ts",
  "tls/ca.ts",
  "tls/read_file.ts",
  "tls/node_name.ts",
  "grpc/client/options.ts",
  "grpc/server/budget.ts",
  "grpc/server/listener.ts",
  "grpc/client/mod.ts",
  "grpc/status.ts",
  "transport/address.ts",
  "transport/contract.ts",
  "transport/processes.ts",
  "transport/grpc/mod.ts",
  "node/contract/clock.ts",
  "node/contract/errors.ts",
  "node/contract/option_names.ts",
  "node/sessions/sequence_numbers.ts",
  "node/simulation.ts",
  "node/backup",
  "sqlite/verify.ts",
  "node/contract/state_machine.ts",
  "kv/model/mod.ts",
  "kv/model/request_codec.ts",
  "etcd/admin_server.ts",
  "etcd/client/mod.ts",
  "etcd/member/node_membership.ts",
  "backup/save.ts",
  "backup/verify.ts",
  "monitor/disk_space.ts",
  "monitor/warnings.ts",
  "server/defaults.ts",
  "server/errors.ts",
  "server/initial_cluster.ts",
  "server/options.ts",
  "server/security.ts",
  "server/dashboard/member_reports.ts",
];

const literal = (text) => text.replaceAll(".", "\\.");
const inSource = (path) => `^src/${literal(path)}(/|$)`;
const inPackage = (name) => `node_modules/${literal(name)}/`;
const rule = (name, comment, from, to) => ({ name, comment, severity: "error", from, to });

function moduleRules([name, { imports, packages = [], portable = false }]) {
  const from = { path: inSource(name) };
  return [
    rule(`${name}-imports`, `Allowed: ${[name, ...imports, ...packages].join(", ")}.`, from, {
      dependencyTypesNot: ["core"],
      pathNot: [...[name, ...imports].map(inSource), ...packages.map(inPackage)],
    }),
    ...portable
      ? [
        rule(`${name}-builtins`, "Built-ins are not allowed.", from, { dependencyTypes: ["core"] }),
      ]
      : [],
  ];
}

export default {
  forbidden: [
    ...Object.entries(MODULES).flatMap(moduleRules),
    rule("entry-point", "Import another module through its mod.ts.", {
      path: "^src/([^/]+)/",
      pathNot: inSource("api"),
    }, {
      path: "^src/",
      pathNot: ["^src/$1/", "^src/[^/]+/mod\\.ts$", ...ENTRY_POINTS.map(inSource)],
    }),
    rule("unknown-module", "Add the module to MODULES.", {
      path: "^src/",
      pathNot: ["api", ...Object.keys(MODULES)].map(inSource),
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
