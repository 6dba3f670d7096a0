/** `flaredb user`, `role` and `auth`, and the authentication flags of client commands. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAuthToken } from "../../../../src/server/cli/start/auth_token.ts";
import { EXIT_CODE } from "../../../../src/server/cli/common/errors.ts";
import { runCommandLine } from "../../../../src/server/cli/command_line.ts";
import { withServer } from "../../etcd/support.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { FakeTerminal } from "../fake_terminal.ts";

fullTest(
  "user, role and auth commands match etcdctl, and --user authenticates",
  () =>
    withServer(async ({ address }) => {
      const run = async (line: string, input = "") => {
        const terminal = new FakeTerminal(input);
        const code = await runCommandLine([...line.split(" "), "--endpoints", address], terminal);
        return code === EXIT_CODE.ok ? terminal.output : terminal.errors;
      };
      assert.equal(await run("user add root", "secret\n"), "User root created\n");
      assert.equal(await run("role add shop"), "Role shop created\n");
      const grant = "role grant-permission shop";
      assert.equal(await run(`${grant} readwrite shop/ --prefix`), "Role shop updated\n");
      assert.equal(await run(`${grant} read a c`), "Role shop updated\n");
      assert.equal(await run("user add ann:pass"), "User ann created\n");
      assert.equal(await run("user grant-role ann shop"), "Role shop is granted to user ann\n");
      assert.equal(await run("auth enable"), "Authentication Enabled\n");
      assert.match(
        await run("get a"),
        /user name is empty\. Authentication is enabled: use --user NAME/,
      );
      const status = new FakeTerminal("");
      const code = await runCommandLine(["status", "--endpoints", address], status);
      assert.equal(code, EXIT_CODE.failed, "the member was reached");
      assert.match(status.errors, /user name is empty/);
      const ann = "--user ann:pass";
      assert.match(await run(`put shop/1 x ${ann}`), /^OK/);
      assert.match(await run(`put a x ${ann}`), /PERMISSION_DENIED: permission denied/);
      assert.match(await run("get a --user ann", "wrong\n"), /invalid user ID or password/);
      assert.equal(await run("get shop/1 --user ann", "pass\n"), "shop/1\nx\n");
      assert.equal(await run("get shop/1 --user ann --password pass"), "shop/1\nx\n");
      const root = "--user root:secret";
      assert.equal(
        await run(`user get ann --detail ${root}`),
        "User: ann\n\nRole shop\nKV Read:\n\t[a, c)\n\t[shop/, shop0) (prefix shop/)\n" +
          "KV Write:\n\t[shop/, shop0) (prefix shop/)\n",
      );
      assert.equal(
        await run(`role revoke-permission shop a c ${root}`),
        "Permission of range [a, c) is revoked from role shop\n",
      );
      assert.equal(await run(`user list --json ${root}`), '{"users":["ann","root"]}\n');
      assert.equal(
        await run(`auth status ${root}`),
        "Authentication Status: true\nAuthRevision: 9\n",
      );
      assert.match(await run(`user list ann ${root}`), /too many arguments for 'list'/);
      assert.match(await run(`user list --detail ${root}`), /unknown option '--detail'/);
      assert.equal(await run(`auth disable ${root}`), "Authentication Disabled\n");
    }),
);

test("--auth-token accepts etcd's syntax", () => {
  assert.equal(parseAuthToken("simple"), "simple");
  const given = parseAuthToken("jwt,sign-method=HS256,ttl=10m");
  assert.deepEqual(given, { signMethod: "HS256", ttlMs: 600_000 });
  for (const text of ["", "jwt", "jwt,sign-method", "jwt,ttl=1m,ttl=2m", "simple,x=1", "other"]) {
    assert.throws(() => parseAuthToken(text), { code: "USAGE" }, text);
  }
});
