/** Where the tooltip of a chart stands. */

/** The width that a tooltip needs, in pixels. */
const ROOM = 260;

/** Beside the pointer on the side with more room, and within the chart. */
export function tipPlace(left: number, top: number, width: number): Record<string, string> {
  const [side, distance] = left > width / 2 ? ["right", width - left] : ["left", left];
  return { top: `${top + 24}px`, [side]: `${Math.max(0, Math.min(distance + 14, width - ROOM))}px` };
}
