/**
 * Dashboard entry point: layout, navigation and login. `scripts/generate/dashboard.ts` bundles it
 * into `src/server/dashboard/dashboard_bundle.js`.
 *
 * @module
 */

import { render } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { authenticate, login } from "./api.ts";
import { Changes } from "./views/changes.tsx";
import { cluster } from "./cluster.ts";
import { healthOf } from "./health.ts";
import { Keys } from "./views/keys.tsx";
import { Leases } from "./views/leases.tsx";
import { address, current, type ViewName, VIEWS } from "./navigation.ts";
import { Overview } from "./views/overview.tsx";

function Dashboard() {
  const { clusterId, service } = cluster;
  const { view, key } = service ? { view: "overview", key: undefined } : current();
  const views = (service ? ["overview"] : Object.keys(VIEWS)) as ViewName[];
  const { kind, title } = healthOf(cluster);
  useEffect(() => {
    document.title = `${kind === "good" ? "" : `${title} · `}${clusterId || "flaredb"}`;
  });
  return (
    <>
      <nav aria-label="Views">
        <a class="brand" href={address("overview")}>
          <svg viewBox="0 0 24 24" aria-hidden="true">
            <path d="M12 2c1 5 6 7 6 13a6 6 0 0 1-12 0c0-3 2-4 2-7 2 1 3 2 3 4 1-3 2-6 1-10Z" />
          </svg>
          {clusterId || "flaredb"}
          <span class={`dot ${kind}`} title={title} />
        </a>
        <ul>
          {views.map((name) => (
            <li key={name}>
              <a href={address(name)} aria-current={name === view ? "page" : undefined}>
                {VIEWS[name]}
              </a>
            </li>
          ))}
        </ul>
        <Login />
      </nav>
      <main>
        {view === "overview" && <Overview />}
        {view === "keys" && <Keys selected={key} />}
        {view === "leases" && <Leases />}
        {view === "changes" && <Changes />}
      </main>
    </>
  );
}

/** Login dialog. Opens when a request first requires authentication. */
function Login() {
  const dialog = useRef<HTMLDialogElement>(null);
  const [isNeeded, setNeeded] = useState(false);
  const [problem, setProblem] = useState("");
  useEffect(() => {
    login.onNeeded = () => setNeeded(true);
  }, []);
  useEffect(() => void (isNeeded && dialog.current!.showModal()), [isNeeded]);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    try {
      await authenticate(String(fields.get("user")), String(fields.get("password")));
      location.reload();
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  if (!isNeeded) return null;
  return (
    <>
      <button type="button" class="login" onClick={() => dialog.current!.showModal()}>
        Log in
      </button>
      <dialog ref={dialog} aria-labelledby="login">
        <form onSubmit={(event) => void submit(event)}>
          <h2 id="login">Log in</h2>
          <p class="note">Authentication is enabled. Log in to view keys and leases.</p>
          <label for="user">User</label>
          <input id="user" name="user" required autocomplete="username" />
          <label for="password">Password</label>
          <input
            id="password"
            name="password"
            type="password"
            required
            autocomplete="current-password"
          />
          {problem !== "" && <p role="alert">{problem}</p>}
          <div class="actions">
            <button type="submit" class="primary">Log in</button>
            <button type="button" onClick={() => dialog.current!.close()}>Cancel</button>
          </div>
        </form>
      </dialog>
    </>
  );
}

function onKeyDown(event: KeyboardEvent): void {
  const isTyping = (event.target as Element).closest("input, textarea, select") !== null;
  if (event.key !== "/" || isTyping || cluster.service) return;
  event.preventDefault();
  const field = document.getElementById("search");
  if (field !== null) field.focus();
  else location.hash = address("keys");
}

/** Renders all views from the current URL and cluster state. */
const draw = (): void => render(<Dashboard />, document.body);

cluster.onPoll = draw;
addEventListener("hashchange", draw);
addEventListener("keydown", onKeyDown);
draw();
void cluster.follow();
