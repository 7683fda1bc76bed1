/** The frame of all pages: menu, notices, and the page itself. */

import { Component, type ComponentChildren, type ComponentType } from "preact";
import { useEffect, useState } from "preact/hooks";

import { Failure, PageLink } from "../parts/basics.tsx";
import { followLinks, useLocation } from "../state/location.ts";
import { DEFAULT_TENANT, useSettings } from "../state/settings.ts";
import { BadgeLinks, Badges, useBadges } from "./badges.tsx";
import { Notices } from "./notices.tsx";
import { ALIASES, GROUPS, PAGES } from "./pages.ts";
import { SettingsDialog } from "./settings-dialog.tsx";
import { User } from "./user.tsx";

export function App() {
  const { page: path } = useLocation();
  const name = ALIASES[path] ?? path;
  const { tenant } = useSettings();
  const badges = useBadges();
  const [isOpen, open] = useState(false);
  const [hasSettings, showSettings] = useState(false);
  const page = PAGES[name];

  useEffect(() => {
    document.title = `${badges.firing ? `(${badges.firing}) ` : ""}${page?.title ?? "Page not found"}${tenant && ` - ${tenant}`} - Ringwood`;
  }, [page, badges.firing, tenant]);
  useEffect(() => open(false), [path]);
  useEffect(() => {
    const focus = (event: KeyboardEvent) => {
      const target = event.composedPath()[0] as HTMLElement;
      if (event.key !== "/" || event.ctrlKey || event.metaKey || target.isContentEditable || /^(input|select|textarea)$/i.test(target.tagName)) return;
      event.preventDefault();
      const editor = document.querySelector(".editor")?.shadowRoot?.querySelector<HTMLElement>(".cm-content");
      (editor ?? document.querySelector<HTMLElement>("main input[type=search]"))?.focus();
    };
    addEventListener("keydown", focus);
    return () => removeEventListener("keydown", focus);
  }, []);

  return (
    <div class="frame" onClick={followLinks}>
      <a class="skip" href="#main">
        Skip to the content
      </a>
      <header class="menu-bar">
        <PageLink page="query" class="brand">
          Ringwood
        </PageLink>
        <button type="button" class={tenant ? "tenant chosen" : "tenant"} title="Change the tenant" onClick={() => showSettings(true)}>
          Tenant <b>{tenant || DEFAULT_TENANT}</b>
        </button>
        <button type="button" class="menu-button" aria-expanded={isOpen} aria-controls="menu" onClick={() => open(!isOpen)}>
          Menu
        </button>
        <nav id="menu" class={isOpen ? "open" : ""} aria-label="Pages">
          {GROUPS.map(([title, pages]) => (
            <div key={title}>
              {title && <div class="group">{title}</div>}
              {pages.map((each) => (
                <PageLink key={each} page={each} current={each === name}>
                  {PAGES[each]?.title} <Badges page={each} badges={badges} />
                </PageLink>
              ))}
            </div>
          ))}
          <button type="button" class="plain" onClick={() => showSettings(true)}>
            Settings
          </button>
          <User />
        </nav>
        {!isOpen && <BadgeLinks badges={badges} />}
      </header>
      <main id="main" tabIndex={-1}>
        <Notices />
        {page ? (
          <Boundary key={name}>
            <Lazy load={page.load} />
          </Boundary>
        ) : (
          <p>There is no page {path}.</p>
        )}
      </main>
      {hasSettings && <SettingsDialog close={() => showSettings(false)} />}
    </div>
  );
}

/** A page whose code is loaded when it is first shown. */
function Lazy({ load }: { load: () => Promise<{ default: ComponentType }> }) {
  const [loaded, show] = useState<{ Page: ComponentType } | null>(null);
  const [error, setError] = useState<Error>();
  useEffect(() => {
    let isShown = true;
    load().then(
      (module) => isShown && show({ Page: module.default }),
      // After an upgrade, the server has other files than the page that is open.
      () => setError(new Error("This page could not be loaded. Reload the window: the server may have a new version.")),
    );
    return () => {
      isShown = false;
    };
  }, [load]);
  if (error) return <Failure error={error} again={() => location.reload()} />;
  return loaded ? <loaded.Page /> : <p class="quiet">Loading…</p>;
}

/** Shows what went wrong in a page instead of an empty window. */
class Boundary extends Component<{ children: ComponentChildren }, { error?: Error }> {
  override state: { error?: Error } = {};

  static override getDerivedStateFromError(error: Error) {
    return { error };
  }

  override render() {
    const { error } = this.state;
    return error ? <Failure error={new Error(`This page has an error: ${error.message}`)} again={() => this.setState({ error: undefined })} /> : this.props.children;
  }
}
