import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CertificateAuthority } from "../../src/tls/ca.ts";
import { CertificateFiles } from "../../src/tls/mod.ts";
import { Lines, until } from "../transport/support.ts";
import { issue, newAuthority, withDirectory } from "./support.ts";

interface Watched {
  readonly files: CertificateFiles;
  readonly log: Lines;
  readonly paths: {
    readonly ca: string;
    readonly certificate: string;
    readonly privateKey: string;
  };
  /** How often it told of a change. */
  changes(): number;
  write(what: Partial<Record<"ca" | "certificate" | "privateKey", string>>): void;
}

/** Runs a test with watched files of a first certificate, and a second one to replace it. */
async function withFiles(
  run: (watched: Watched, first: Pair, second: Pair) => Promise<void>,
): Promise<void> {
  await withDirectory(async (folder) => {
    const paths = {
      ca: join(folder, "ca.pem"),
      certificate: join(folder, "node.pem"),
      privateKey: join(folder, "node.key"),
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

test("certificates in files are read again when they change", () =>
  withFiles(async ({ files, log, changes, write }, first, second) => {
    assert.equal(text(files.current().certificate), first.certificate);
    write(second);
    await until("the change", () => changes() === 1);
    assert.equal(text(files.current().certificate), second.certificate);
    assert.equal(text(files.current().privateKey), second.privateKey);
    assert.match(log.infos.join("\n"), /Using the new certificates of .*node\.pem/);
  }));

test("while files do not fit together the old certificates stay, with one line in the log", () =>
  withFiles(async ({ files, log, changes, write }, first, second) => {
    write({ certificate: second.certificate });
    await until("the warning", () => log.warnings.length === 1);
    assert.match(log.warnings[0], /Keeping the old certificates: .*key.* that of the certificate/);
    assert.equal(text(files.current().certificate), first.certificate);
    write({ privateKey: second.privateKey.slice(0, 60) });
    await until("another warning", () => log.warnings.length === 2);
    assert.match(log.warnings[1], /private key cannot be read/);
    write({ privateKey: second.privateKey });
    await until("the change", () => changes() === 1);
    assert.equal(text(files.current().certificate), second.certificate);
    assert.equal(log.warnings.length, 2);
  }));

test("while a file is missing the old certificates stay", () =>
  withFiles(async ({ files, log, paths, changes, write }, first, second) => {
    rmSync(paths.ca);
    await until("the warning", () => log.warnings.length === 1);
    assert.match(log.warnings[0], /Cannot read .*ca\.pem/);
    assert.equal(text(files.current().certificate), first.certificate);
    write({ ...second, ca: second.certificate });
    await until("the change", () => changes() === 1);
  }));

test("files that are wrong from the beginning are refused by name", () =>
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
    assert.throws(() => new CertificateFiles(paths), { message: /Cannot read .*node\.key/ });
    assert.throws(() => new CertificateFiles({ ...paths, pollMs: 9 }), { code: "INVALID_CONFIG" });
    await Promise.resolve();
  }));

test("certificates are warned of daily from 30 days before they end, until they are renewed", () =>
  withFiles(async ({ files, paths, write }) => {
    const log = new Lines();
    let today = 0;
    const authority = await newAuthority();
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
      assert.match(log.warnings[0], /node\.pem ends at .*: 27 days are left/);
      today = 73.1;
      await until("another", () => log.warnings.length === 2);
      today = 99.9;
      await until("the last before the end", () => log.warnings.length === 3);
      assert.match(log.warnings[2], /: 0 days are left/);
      today = 100.1;
      await until("the end", () => log.warnings.length === 4);
      assert.match(log.warnings[3], /node\.pem ended at .*: new connections fail until/);
      assert.equal(watched.daysLeft, 0);
      const notAfter = inDays(300);
      // The authority counts as well: of several the last.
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
