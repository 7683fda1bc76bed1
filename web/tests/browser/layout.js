/** Measures what makes a page unreadable. The functions run in the browser. */

/** Notes where each canvas has text. It must run before the page's own scripts. */
export function recordCanvasTexts() {
  const { fillText, clearRect } = CanvasRenderingContext2D.prototype;
  Object.assign(CanvasRenderingContext2D.prototype, {
    clearRect(...area) {
      this.canvas.texts = [];
      clearRect.apply(this, area);
    },
    fillText(text, x, y) {
      const size = this.measureText(text);
      const [left, right] = [x - size.actualBoundingBoxLeft, x + size.actualBoundingBoxRight];
      if (text) (this.canvas.texts ??= []).push({ text, align: this.textAlign, left, right, top: y - size.actualBoundingBoxAscent, bottom: y + size.actualBoundingBoxDescent });
      fillText.call(this, text, x, y);
    },
  });
}

/** Words that are broken, content that overflows, and texts of charts that overlap. */
export async function layoutFaults() {
  // Tables and charts follow a new width in the next frames.
  for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
  const faults = [];
  const width = document.documentElement.clientWidth;
  if (document.documentElement.scrollWidth > width) faults.push(`the page is ${document.documentElement.scrollWidth} pixels wide`);

  for (const element of document.querySelectorAll("body *:not(.skip, .chart *, pre, input, select, option)")) {
    if (!element.checkVisibility() || element.clientWidth === 0) continue;
    const isCut = element.scrollWidth > element.clientWidth + 1 && getComputedStyle(element).textOverflow !== "ellipsis";
    if (isCut) faults.push(`<${element.localName} class="${element.getAttribute("class") ?? ""}"> overflows: ${element.textContent.slice(0, 40)}`);
  }

  // The text of an element is read as a whole, since a word may consist of several nodes. A word of over 37 characters may not fit on a phone.
  const range = document.createRange();
  for (const element of document.querySelectorAll("body *")) {
    const nodes = [...element.childNodes].filter((node) => node.localName !== "wbr");
    if (!nodes.some((node) => node.nodeType === Node.TEXT_NODE) || !element.checkVisibility()) continue;
    const texts = nodes.map((node) => (node.nodeType === Node.TEXT_NODE ? node.data : " "));
    const place = (offset, isEnd) => {
      let index = 0;
      while (offset > texts[index].length - (isEnd ? 0 : 1)) offset -= texts[index++].length;
      return [nodes[index], offset];
    };
    for (const { 0: word, index } of texts.join("").matchAll(/[\p{L}\p{N}_]{2,}/gu)) {
      if (word.length > 37) continue;
      range.setStart(...place(index, false));
      range.setEnd(...place(index + word.length, true));
      const boxes = [...range.getClientRects()].filter((box) => box.width > 0);
      if (boxes.some((box) => box.top >= boxes[0].bottom - 2)) faults.push(`the word ${word} is broken`);
    }
  }

  for (const { texts = [], width } of document.querySelectorAll("canvas")) {
    const values = texts.filter(({ align }) => align === "right");
    if (values.length === 0 || values.length === texts.length) faults.push("a chart lacks the texts of an axis");
    texts.forEach((a, index) => {
      if (a.left < -1 || a.right > width + 1) faults.push(`${a.text} is outside of its chart`);
      const b = texts.slice(index + 1).find((b) => a.left < b.right + 2 && b.left < a.right + 2 && a.top < b.bottom && b.top < a.bottom);
      if (b) faults.push(`${a.text} overlaps ${b.text} in a chart`);
    });
  }
  return faults;
}
