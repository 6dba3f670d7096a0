/**
 * Submits the project's manifests to the API server.
 *
 * @module
 */

import { join } from "node:path";
import { loadAll } from "js-yaml";
import { PROJECT_ROOT, readSource } from "../../../../scripts/project_files.ts";
import type { Json } from "./api_server.ts";
import type { Kubectl } from "./scenarios.ts";

/**
 * Applies each manifest with strict validation, and creates its first pod under the restricted Pod
 * Security Standard, as the StatefulSet controller would. cert-manager's own kinds are skipped.
 */
export async function applyManifests(kubectl: Kubectl): Promise<string> {
  const overlay = join(PROJECT_ROOT, "packaging/cert-manager");
  const manifests = {
    store: readSource("packaging/kubernetes.yaml"),
    jobs: readSource("examples/jobs/kubernetes.yaml"),
    "cert-manager": await kubectl(["kustomize", "--load-restrictor=LoadRestrictionsNone", overlay]),
  };
  let count = 0;
  for (const [namespace, text] of Object.entries(manifests)) {
    const objects = (loadAll(text) as Json[])
      .filter(({ apiVersion }) => !apiVersion.startsWith("cert-manager.io/"));
    const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
    const items = [
      { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace, labels } },
      ...objects,
      firstPod(objects.find(({ kind }) => kind === "StatefulSet")),
    ];
    const flags = ["--namespace", namespace, "--validate=strict", "--warnings-as-errors"];
    await kubectl(["apply", ...flags, "--filename=-"], { apiVersion: "v1", kind: "List", items });
    count += objects.length;
  }
  return `${count} objects and a pod of each manifest were accepted: ${Object.keys(manifests)}`;
}

/** Returns the first pod of a StatefulSet. The API server validates pods more than templates. */
function firstPod({ metadata, spec: { template, volumeClaimTemplates } }: Json): Json {
  const claims = volumeClaimTemplates.map(({ metadata: { name } }: Json) => ({
    name,
    persistentVolumeClaim: { claimName: `${name}-${metadata.name}-0` },
  }));
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { ...template.metadata, name: `${metadata.name}-0` },
    spec: { ...template.spec, volumes: [...template.spec.volumes, ...claims] },
  };
}
