/** The colours of the theme for canvases, which know no variables. */

import { useEffect, useState } from "preact/hooks";

import { useSettings } from "../state/settings.ts";

/** The theme in effect, so that a canvas is drawn again when the setting or the system changes it. */
export function useTheme(): "light" | "dark" {
  const { theme } = useSettings();
  const [system] = useState(() => matchMedia("(prefers-color-scheme: dark)"));
  const [isDark, show] = useState(system.matches);
  useEffect(() => {
    const update = () => show(system.matches);
    system.addEventListener("change", update);
    return () => system.removeEventListener("change", update);
  }, []);
  return theme !== "system" ? theme : isDark ? "dark" : "light";
}

export function themeColour(place: Element, name: string): string {
  const probe = document.createElement("i");
  probe.style.color = `var(${name})`;
  place.append(probe);
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}
