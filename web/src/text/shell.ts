/** Commands that people paste into a POSIX shell. */

/** The text as one word, in which the shell expands nothing. */
export function shellWord(text: string): string {
  return /^[\w.:/@+-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
