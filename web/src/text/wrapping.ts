/** Where long names, addresses and expressions may continue on the next line. Browsers know only spaces and hyphens. */

/** A line of a phone has room for a name of this length. Expressions and addresses are divided earlier, so that tables can be narrow. */
const [MAX_NAME, MAX_PIECE] = [40, 30];

/** Places for a break, the best ones first, and the length above which they are used. */
const BREAKS: [places: RegExp, longest: number][] = [
  [/(?<=[({[,;|&?/])/, MAX_PIECE],
  [/(?<==)(?![=~])|(?<==~)/, MAX_PIECE],
  [/(?<=[.:@-])/, MAX_PIECE],
  [/(?<=_)/, MAX_NAME],
  [/(?<=\p{Ll})(?=\p{Lu})/u, MAX_NAME],
  [/(?:)/u, MAX_NAME],
];

/** The text in pieces, between which a line may end. Text without a long word is one piece. */
export function pieces(text: string): string[] {
  const found = [""];
  for (const word of text.split(/(?<=\s)/)) {
    const [first = "", ...others] = divide(word, 0);
    found[found.length - 1] += first;
    for (const other of others) found.push(other);
  }
  return found;
}

function divide(word: string, level: number): string[] {
  const [places, longest = 0] = BREAKS[level] ?? [];
  if (!places || word.trimEnd().length <= longest) return [word];
  const joined: string[] = [];
  for (const part of word.split(places).flatMap((each) => divide(each, level + 1))) {
    const last = joined.at(-1);
    if (last !== undefined && last.length + part.trimEnd().length <= MAX_PIECE) joined[joined.length - 1] += part;
    else joined.push(part);
  }
  return joined;
}
