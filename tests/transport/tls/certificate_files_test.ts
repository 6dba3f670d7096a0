import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CertificateAuthority } from "../../../src/server/pki/ca.ts";
import { CertificateFiles } from "../../../src/transport/tls/mod.ts";
import { Lines } from "../support.ts";
import { createTestCa, issue } from "./support.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { until } from "../../harness/wait.ts";

interface Watched {
  readonly files: CertificateFiles;
  readonly log: Lines;
  readonly paths: {
    readonly ca: string;
    readonly certificate: string;
    readonly privateKey: string;
  };
  /** Returns the number of reload notifications. */
  changes(): number;
  write(what: Partial<Record<"ca" | "certificate" | "privateKey", string>>): void;
}

/** Runs a test with watched files that hold `first`. `second` is a replacement certificate. */
async function withFiles(
  run: (watched: Watched, first: Pair, second: Pair) => Promise<void>,
): Promise<void> {
  await withDirectory(async (directory) => {
    const paths = {
      ca: join(directory, "ca.pem"),
      certificate: join(directory, "node.pem"),
      privateKey: join(directory, "node.key"),
    };
    const notAfter = inDays(100);
    const authority = await CertificateAuthority.create({ commonName: "test", notAfter });
    const first = await issue(authority, ["first"], { notAfter });
    const second = await issue(authority, ["second"], { notAfter });
    const write: Watched["write"] = (what) => {
      for (const [name, text] of Object.entries(what)) {
        writeFileSync(paths[name as keyof typeof paths], text);
      }
    };
    write({ ca: authority.keyPair.certificate, ...first });
    const log = new Lines();
    const files = new CertificateFiles({ ...paths, pollMs: 10, logger: log });
    let changes = 0;
    files.subscribe(() => changes++);
    try {
      await run({ files, log, paths, changes: () => changes, write }, first, second);
    } finally {
      files.close();
    }
  });
}

interface Pair {
  readonly certificate: string;
  readonly privateKey: string;
}

function inDays(days: number): Date {
  return new Date(Date.now() + days * 86_400_000);
}

const text = (pem: string | Uint8Array): string => new TextDecoder().decode(pem as Uint8Array);

test("certificate files are reloaded when they change", () =>
  withFiles(async ({ files, log, changes, write }, first, second) => {
    assert.equal(text(files.current().certificate), first.certificate);
    write(second);
    await until("the change", () => changes() === 1);
    assert.equal(text(files.current().certificate), second.certificate);
    assert.equal(text(files.current().privateKey), second.privateKey);
    assert.match(log.infos.join("\n"), /reloaded certificates from .*node\.pem/);
  }));

test("mismatched files keep the old certificates in use and log one warning", () =>
  withFiles(async ({ files, log, changes, write }, first, second) => {
    write({ certificate: second.certificate });
    await until("the warning", () => log.warnings.length === 1);
    assert.match(
      log.warnings[0],
      /keeping the old certificates: .*key does not match the certificate/,
    );
    assert.equal(text(files.current().certificate), first.certificate);
    write({ privateKey: second.privateKey.slice(0, 60) });
    await until("another warning", () => log.warnings.length === 2);
    assert.match(log.warnings[1], /private key cannot be read/);
    write({ privateKey: second.privateKey });
    await until("the change", () => changes() === 1);
    assert.equal(text(files.current().certificate), second.certificate);
    assert.equal(log.warnings.length, 2);
  }));

test("a missing file keeps the old certificates in use", () =>
  withFiles(async ({ files, log, paths, changes, write }, first, second) => {
    rmSync(paths.ca);
    await until("the warning", () => log.warnings.length === 1);
    assert.match(log.warnings[0], /cannot read .*ca\.pem/);
    assert.equal(text(files.current().certificate), first.certificate);
    write({ ...second, ca: second.certificate });
    await until("the change", () => changes() === 1);
  }));

test("invalid files at startup are rejected with their paths", () =>
  withFiles(async ({ paths, write }, first, second) => {
    write({ certificate: second.certificate });
    assert.throws(() => new CertificateFiles(paths), { code: "CERTIFICATE", message: /node\.key/ });
    write({ certificate: "x".repeat(1024 * 1024 + 1) });
    assert.throws(() => new CertificateFiles(paths), {
      code: "CERTIFICATE",
      message: /at most 1048576 bytes: .*node\.pem has 1048577/,
    });
    write({ certificate: first.certificate + "#".repeat(1024 * 1024 - first.certificate.length) });
    new CertificateFiles(paths).close();
    rmSync(paths.privateKey);
    assert.throws(() => new CertificateFiles(paths), { message: /cannot read .*node\.key/ });
    assert.throws(() => new CertificateFiles({ ...paths, pollMs: 9 }), { code: "INVALID_CONFIG" });
    await Promise.resolve();
  }));

test("expiry warnings are logged daily from 30 days before expiry until renewal", () =>
  withFiles(async ({ files, paths, write }) => {
    const log = new Lines();
    let today = 0;
    const authority = await createTestCa();
    const watched = new CertificateFiles({
      ...paths,
      pollMs: 10,
      logger: log,
      nowMs: () => inDays(today).getTime(),
    });
    try {
      assert.deepEqual([files.daysLeft, watched.daysLeft, log.warnings], [99, 99, []]);
      today = 72;
      await until("the first warning", () => log.warnings.length === 1);
      assert.match(log.warnings[0], /node\.pem or its CA expires at .*: 27 days are left/);
      today = 73.1;
      await until("another", () => log.warnings.length === 2);
      today = 99.9;
      await until("the last warning before expiry", () => log.warnings.length === 3);
      assert.match(log.warnings[2], /: 0 days are left/);
      today = 100.1;
      await until("the end", () => log.warnings.length === 4);
      assert.match(
        log.warnings[3],
        /node\.pem or its CA expired at .*: new connections fail until/,
      );
      assert.equal(watched.daysLeft, 0);
      const notAfter = inDays(300);
      // With several CAs, the latest expiry applies.
      const lasting = await CertificateAuthority.create({ commonName: "new", notAfter });
      write({
        ca: authority.keyPair.certificate + lasting.keyPair.certificate,
        ...await issue(lasting, ["renewed"], { notAfter }),
      });
      await until("the renewal", () => watched.daysLeft > 190);
      assert.equal(log.warnings.length, 4);
    } finally {
      watched.close();
    }
  }));
