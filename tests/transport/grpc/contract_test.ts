import { test } from "node:test";
import { GrpcTransport } from "../../../src/transport/grpc/mod.ts";
import { transportConformance } from "../../../src/api/transport_conformance.ts";

const cases = transportConformance((limits) => ({
  create: (nodeId, address) =>
    new GrpcTransport({
      cluster: "test",
      id: nodeId,
      listen: address ?? "127.0.0.1:0",
      insecure: true,
      backoffMs: 10,
      backoffMsMax: 100,
      ...limits,
    }),
  address: (transport) => (transport as GrpcTransport).address(),
  // Port 1 is reserved, so nothing listens on it.
  deadAddress: "127.0.0.1:1",
}));

for (const { name, skip, run } of cases) test(`over gRPC: ${name}`, { skip }, run);
