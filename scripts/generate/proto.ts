/**
 * Generates `src/proto/generated/` and `src/server/proto/generated/` from `proto/`: descriptors,
 * TypeScript types, codecs and method tables.
 *
 * @module
 */

import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import protobuf from "protobufjs";
import { type FieldRule, fieldRule } from "../../src/proto/mod.ts";
import { PROJECT_ROOT } from "../project_files.ts";

/** Exceptions to the default mapping, by full field name. `name` renames the property. */
const FIELD_RULES: Readonly<
  Record<string, { name?: string } & Partial<Pick<FieldRule, "overflow" | "always" | "lazy">>>
> = {
  "eraftpb.Entry.entry_type": { name: "type" },
  "eraftpb.Snapshot.metadata": { always: true },
  "eraftpb.SnapshotMetadata.conf_state": { always: true },
  "flaredb.raft.v1.Frame.messages": { lazy: true },
  "flaredb.raft.v1.Member.id": { name: "peerId" },
  "flaredb.raft.v1.RegionMessage.message": { lazy: true },
  "flaredb.raft.v1.SessionCommand.session": { always: true },
  "eraftpb.Message.msg_type": { name: "type" },
  "eraftpb.Message.priority": { overflow: "reject" },
  "authpb.Permission.permType": { name: "type" },
  "etcdserverpb.AlarmMember.alarm": { name: "type" },
  "etcdserverpb.AlarmRequest.alarm": { name: "type" },
  "etcdserverpb.AuthRoleGetResponse.perm": { name: "permissions" },
  "etcdserverpb.AuthRoleGrantPermissionRequest.perm": { name: "permission" },
  "etcdserverpb.DefragmentResponse.header": { always: false },
  "etcdserverpb.MemberAddResponse.member": { always: true },
  "etcdserverpb.MoveLeaderRequest.targetID": { name: "id" },
  "etcdserverpb.MoveLeaderResponse.header": { always: false },
  "etcdserverpb.SnapshotResponse.header": { always: false },
  "etcdserverpb.StatusResponse.dbSize": { name: "dbSizeBytes" },
  "etcdserverpb.StatusResponse.dbSizeInUse": { name: "dbSizeInUseBytes" },
  "etcdserverpb.StatusResponse.dbSizeQuota": { name: "dbSizeQuotaBytes" },
  "flaredb.kv.RangeOutcome.request": { always: true },
  "flaredb.v1.SessionCloseRequest.session": { name: "id" },
  "flaredb.v1.SessionDeleteRangeRequest.position": { always: true },
  "flaredb.v1.SessionDeleteRangeRequest.request": { always: true },
  "flaredb.v1.SessionOpenRequest.timeout_ms": { overflow: "clamp" },
  "flaredb.v1.SessionOpenResponse.session": { name: "id" },
  "flaredb.v1.SessionPosition.acknowledged": { overflow: "clamp" },
  "flaredb.v1.SessionPosition.sequence": { overflow: "clamp" },
  "flaredb.v1.SessionPosition.session": { name: "id" },
  "flaredb.v1.SessionPutRequest.position": { always: true },
  "flaredb.v1.SessionPutRequest.request": { always: true },
  "flaredb.v1.SessionTxnRequest.position": { always: true },
  "flaredb.v1.SessionTxnRequest.request": { always: true },
  "flaredb.v1.SqlRequest.position": { always: true },
  "mvccpb.Event.kv": { always: true },
  "mvccpb.KeyValue.create_revision": { overflow: "reject" },
  "mvccpb.KeyValue.mod_revision": { overflow: "reject" },
  "mvccpb.KeyValue.version": { overflow: "reject" },
  "v3electionpb.LeaderKey.rev": { name: "revision" },
};

/** Returns the rule of a field. Response headers are always present unless listed above. */
function ruleOf(field: protobuf.Field): (typeof FIELD_RULES)[string] {
  const isHeader = field.resolvedType?.name === "ResponseHeader";
  return FIELD_RULES[fullName(field)] ?? (isHeader ? { always: true } : {});
}

/** Type names that would otherwise collide within a bundle. */
const TYPE_NAMES: Readonly<Record<string, string>> = {
  "authpb.User": "AuthpbUser",
  "authpb.Role": "AuthpbRole",
};

/** Files of the etcd bundle, which embedders do not load. All others form the raft bundle. */
const ETCD_FILES = /^(etcd[\\/]|sessions\.|admin_sql\.|health\.|diagnostics\.)/;

/**
 * The generated files. `runtime` is the specifier of the codec runtime. `codecs` lists the messages
 * that are encoded or decoded on their own; those of a method are also in its service's table. A
 * message that neither a codec nor a service needs is not generated.
 */
const BUNDLES = [
  {
    isEtcd: false,
    path: "src/proto/generated/raft.ts",
    runtime: "../codec.ts",
    codecs: [
      "AskRequest",
      "AskResponse",
      "BootstrapReport",
      "ComparisonResponse",
      "ConfChangeContext",
      "DiscoveryRequest",
      "DiscoveryResponse",
      "EntryFields",
      "Frame",
      "MemberChangeResponse",
      "MemberList",
      "MemberStatusResponse",
      "Message",
      "PeerRequest",
      "RegionMessage",
      "Reply",
      "SessionEntry",
      "SessionRecord",
      "SessionRows",
      "Snapshot",
      "SnapshotContext",
      "Witness",
      "SnapshotFrame",
      "SnapshotReply",
      "SqlGroup",
      "Versions",
    ],
  },
  {
    isEtcd: true,
    path: "src/server/proto/generated/etcd.ts",
    runtime: "../../../api/internal_client.ts",
    codecs: [
      "AlarmMember",
      "AuthState",
      "AuthpbRole",
      "AuthpbUser",
      "Command",
      "CommandVersion",
      "DashboardReport",
      "DeleteRangeRequest",
      "DeleteRangeResponse",
      "Event",
      "HealthCheckRequest",
      "HealthCheckResponse",
      "HealthListRequest",
      "HealthListResponse",
      "KeyValue",
      "LeaseCommand",
      "LeaseLeasesResponse",
      "LeaseReports",
      "Outcome",
      "PutRequest",
      "PutResponse",
      "RangeRequest",
      "RangeResponse",
      "RangeStreamResponse",
      "ResponseOp",
      "Role",
      "ServerRequest",
      "SnapshotRecord",
      "StoredLease",
      "TraceContexts",
      "TxnResponse",
      "User",
      "Versions",
      "WatchRequest",
      "WatchResponse",
    ],
  },
];

/** Scalar types that `src/proto` supports. */
const SCALARS: Readonly<Record<string, string>> = {
  bool: "boolean",
  bytes: "Uint8Array",
  string: "string",
  double: "number",
  int32: "number",
  uint32: "number",
  int64: "number",
  uint64: "number",
};

/** Returns the contents of the generated files, by path relative to the project root. */
export function generateProto(): Map<string, string> {
  const directory = join(PROJECT_ROOT, "proto");
  const files = readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".proto")).sort();
  const unusedRules = new Set(Object.keys(FIELD_RULES));
  const generated = new Map<string, string>();
  for (const bundle of BUNDLES) {
    const paths = files.filter((file) => ETCD_FILES.test(file) === bundle.isEtcd)
      .map((file) => join(directory, file));
    const root = new protobuf.Root().loadSync(paths, {
      keepCase: true,
      alternateCommentMode: true,
    });
    root.resolveAll();
    for (const rule of unusedRules) if (root.lookup(`.${rule}`)) unusedRules.delete(rule);
    generated.set(bundle.path, bundleSource(neededDefinitions(root, bundle.codecs), bundle));
  }
  if (unusedRules.size > 0) throw new Error(`Unknown fields in FIELD_RULES: ${[...unusedRules]}`);
  return generated;
}

type Definition = protobuf.Type | protobuf.Enum | protobuf.Service;

function definitions(space: protobuf.Namespace): Definition[] {
  return space.nestedArray.flatMap((child) =>
    child.constructor === protobuf.Namespace ? definitions(child) : child as Definition
  );
}

/** Returns the services, the messages in `codecs`, and every type that they refer to. */
function neededDefinitions(root: protobuf.Root, codecs: readonly string[]): Definition[] {
  const all = definitions(root);
  const messages = all.filter((definition) => definition instanceof protobuf.Type);
  const needed = new Set<unknown>(codecs.map((name) => {
    const type = messages.find((message) => typeName(message) === name);
    if (type === undefined) throw new Error(`Unknown message in codecs: ${name}`);
    return type;
  }));
  for (const service of all.filter((definition) => definition instanceof protobuf.Service)) {
    needed.add(service);
    for (const method of service.methodsArray) {
      needed.add(method.resolvedRequestType).add(method.resolvedResponseType);
    }
  }
  // The iteration also visits the types that it adds.
  for (const type of needed) {
    if (!(type instanceof protobuf.Type)) continue;
    for (const { resolvedType } of type.fieldsArray) needed.add(resolvedType);
  }
  return all.filter((definition) => needed.has(definition));
}

function bundleSource(all: Definition[], bundle: (typeof BUNDLES)[number]): string {
  const services = all.filter((definition) => definition instanceof protobuf.Service);
  const descriptors = all.filter((definition) => !(definition instanceof protobuf.Service)).map(
    (definition) => {
      const json = definition instanceof protobuf.Type
        ? descriptor(definition)
        : definition.toJSON();
      return `  "${fullName(definition)}": ${JSON.stringify(json)},`;
    },
  );
  const messages = all.filter((definition) => definition instanceof protobuf.Type).flatMap(
    (type) => messageSource(type, bundle.codecs.includes(typeName(type))),
  );
  const registry = [
    "/** Method tables by full service name. */",
    "export const SERVICES: Readonly<Record<string, Readonly<Record<string, Method<object, object>>>>> = {",
    ...services.map((service) => `  "${fullName(service)}": ${serviceName(service)},`),
    "};",
    "",
  ];
  return [
    "/**",
    " * Generated from proto/ by `deno task generate`. Do not edit.",
    " *",
    " * @module",
    " */",
    "// deno-lint-ignore-file",
    "",
    `import { bundle, type Codec, type ${
      bundle.isEtcd ? "Method" : "Lazy"
    } } from "${bundle.runtime}";`,
    "",
    "const codec = /* @__PURE__ */ bundle(() => ({",
    ...descriptors,
    "}));",
    "",
    ...messages,
    ...services.flatMap(serviceSource),
    ...(bundle.isEtcd ? registry : []),
  ].join("\n");
}

function descriptor(type: protobuf.Type): object {
  const fields = type.fieldsArray.map((field) => {
    const { name: _, ...rule } = ruleOf(field);
    const name = propertyName(field);
    const options = {
      ...(name !== field.name && { protoName: field.name }),
      ...(field.options?.jstype && { jstype: field.options.jstype }),
      ...(field.options?.packed === false && { features: { repeated_field_encoding: "EXPANDED" } }),
      ...rule,
    };
    return [name, {
      id: field.id,
      type: field.resolvedType?.fullName ?? field.type,
      ...(field.repeated && { rule: "repeated" }),
      ...(Object.keys(options).length > 0 && { options }),
    }];
  });
  const oneofs = type.oneofsArray.map((oneof) => {
    return [propertyName(oneof), { oneof: oneof.fieldsArray.map(propertyName) }];
  });
  return {
    fields: Object.fromEntries(fields),
    ...(oneofs.length > 0 && { oneofs: Object.fromEntries(oneofs) }),
    nested: type.toJSON().nested,
  };
}

function messageSource(type: protobuf.Type, hasCodec: boolean): string[] {
  const name = typeName(type);
  const codec = [
    // Public modules re-export the type only, but `deno doc` would list the codec with it.
    "/** @ignore */",
    `export const ${name}: Codec<${name}> = /* @__PURE__ */ codec("${type.fullName}");`,
  ];
  return [
    docComment(type),
    `export interface ${name} {`,
    ...type.fieldsArray.flatMap((field) => [`  ${docComment(field)}`, propertySource(field)]),
    ...type.oneofsArray.filter((oneof) => !oneof.isProto3Optional).map((oneof) => {
      const members = oneof.fieldsArray.map((field) => `"${propertyName(field)}"`);
      return `  /** Name of the field that is set. Ignored when encoding. */\n` +
        `  readonly ${propertyName(oneof)}?: ${members.join(" | ")};`;
    }),
    "}",
    ...(hasCodec ? codec : []),
    "",
  ];
}

function propertySource(field: protobuf.Field): string {
  const { resolvedType } = field;
  const isMessage = resolvedType instanceof protobuf.Type;
  const scalar = fieldRule(field).bigint ? "bigint" : SCALARS[resolvedType ? "int32" : field.type];
  let type = isMessage ? typeName(resolvedType) : scalar;
  if (type === undefined || field.map || (field.repeated && /^(bool|uint32)$/.test(field.type))) {
    throw new Error(`Unsupported type of ${fullName(field)}: add it to src/proto/writer.ts first`);
  }
  if (FIELD_RULES[fullName(field)]?.lazy) type = `Lazy<${type}>`;
  if (field.repeated) return `  readonly ${propertyName(field)}: readonly ${type}[];`;
  const optional = field.partOf !== null || (isMessage && !ruleOf(field).always);
  return `  readonly ${propertyName(field)}${optional ? "?" : ""}: ${type};`;
}

function serviceSource(service: protobuf.Service): string[] {
  const codec = (type: protobuf.Type): string =>
    `/* @__PURE__ */ codec<${typeName(type)}>("${type.fullName}")`;
  return [
    `/** Methods of \`${fullName(service)}\`. */`,
    `export const ${serviceName(service)} = {`,
    ...service.methodsArray.map((method) =>
      `  ${method.name}: { path: "/${fullName(service)}/${method.name}", ` +
      `request: ${codec(method.resolvedRequestType!)}, ` +
      `response: ${codec(method.resolvedResponseType!)}, ` +
      `requestStream: ${method.requestStream === true}, ` +
      `responseStream: ${method.responseStream === true} },`
    ),
    "};",
    "",
  ];
}

function docComment(object: protobuf.ReflectionObject): string {
  return `/** ${object.comment?.replace(/\s+/g, " ") ?? `\`${fullName(object)}\`.`} */`;
}

function fullName(object: protobuf.ReflectionObject): string {
  return object.fullName.slice(1);
}

function typeName(type: protobuf.Type): string {
  return TYPE_NAMES[fullName(type)] ?? type.name;
}

function serviceName(service: protobuf.Service): string {
  return `${service.name.replace(/Service$/, "")}Service`;
}

/** Converts to camelCase, acronyms included: `peerURLs` becomes `peerUrls`. */
function propertyName(field: protobuf.Field | protobuf.OneOf): string {
  const words = field.name.replace(/([a-z])([A-Z])/g, "$1_$2").toLowerCase();
  return FIELD_RULES[fullName(field)]?.name ?? protobuf.util.camelCase(words);
}

if (import.meta.main) {
  for (const [path, source] of generateProto()) writeFileSync(join(PROJECT_ROOT, path), source);
}
