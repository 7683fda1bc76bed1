/** Content that is loaded only when a user opens it. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

export function Disclosure({ title, children }: { title: string; children: ComponentChildren }) {
  const [isOpen, open] = useState(false);
  return (
    <details onToggle={(event) => open(event.currentTarget.open)}>
      <summary class="quiet">{title}</summary>
      {isOpen && children}
    </details>
  );
}
