/** The user of the pages, on a server with access control. */

import { useEffect } from "preact/hooks";

import { ApiError, root } from "../api/client.ts";
import { type KnownUser, readingEntries } from "../api/user.ts";
import { useAnswer } from "../state/answer.ts";
import { changeSettings, useSettings } from "../state/settings.ts";

/** How often the session is checked, in seconds. */
const EVERY = 30;

export function User() {
  const { tenant } = useSettings();
  const { answer, error } = useAnswer<KnownUser | null>("status/user", {}, EVERY);
  const user = answer?.data;
  const hasSession = user?.credentials === "session";
  const hasEnded = error instanceof ApiError && error.status === 401;
  const entries = user ? readingEntries(user) : [];
  const tenants = entries.flatMap((entry) => entry.tenants);
  const isOwn = tenants.includes("*") || tenant.split("|").every((name) => tenants.includes(name));
  const better = isOwn ? undefined : tenants[0];

  useEffect(() => {
    if (better) changeSettings({ tenant: better });
  }, [better]);
  useEffect(() => {
    // The server sends the page to the provider, and back.
    if (hasSession && hasEnded) location.reload();
  }, [hasSession, hasEnded]);

  if (!user) return null;
  const matchers = entries.find((entry) => entry.tenants.includes("*") || entry.tenants.includes(tenant))?.matchers ?? [];
  return (
    <form class="user" method="post" action={new URL("logout", root).href}>
      <div class="group">
        {user.name}
        {matchers.length > 0 && ` sees only {${matchers.join(", ")}}`}
      </div>
      {hasSession && <button class="plain">Log out</button>}
    </form>
  );
}
