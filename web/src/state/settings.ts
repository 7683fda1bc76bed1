/** What a person has chosen, kept in the browser. */

import { useEffect, useState } from "preact/hooks";

export interface Settings {
  theme: "system" | "light" | "dark";
  zone: "local" | "utc";
  /** The tenant whose data are shown; empty for the server's default. */
  tenant: string;
  completion: boolean;
  linter: boolean;
}

/** The tenant of requests that name none. */
export const DEFAULT_TENANT = "anonymous";

const DEFAULTS: Settings = { theme: "system", zone: "local", tenant: "", completion: true, linter: true };

const changed = new EventTarget();
let settings: Settings = { ...DEFAULTS, ...recall<Partial<Settings>>("settings", {}) };

export function currentSettings(): Settings {
  return settings;
}

export function changeSettings(change: Partial<Settings>): void {
  settings = { ...settings, ...change };
  remember("settings", settings);
  // Before charts are drawn again, since they read their colours from the page.
  applyTheme();
  changed.dispatchEvent(new Event("change"));
}

export function applyTheme(): void {
  document.documentElement.style.colorScheme = settings.theme === "system" ? "light dark" : settings.theme;
}

/** The settings; renders again when they change. */
export function useSettings(): Settings {
  const [current, show] = useState(settings);
  useEffect(() => {
    const update = () => show(settings);
    changed.addEventListener("change", update);
    return () => changed.removeEventListener("change", update);
  }, []);
  return current;
}

/** Reads what the browser keeps. It may keep nothing, for example in a private window. */
export function recall<T>(name: string, otherwise: T): T {
  try {
    const text = localStorage.getItem(`ringwood.${name}`);
    return text === null ? otherwise : JSON.parse(text);
  } catch {
    return otherwise;
  }
}

export function remember(name: string, value: unknown): void {
  try {
    localStorage.setItem(`ringwood.${name}`, JSON.stringify(value));
  } catch {
    // Without storage, choices last until the page is closed.
  }
}
