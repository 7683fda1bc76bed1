/** The answer of `status/user` on a server with access control. */

export interface KnownUser {
  name: string;
  credentials: string;
  entries: { tenants: string[]; rights: string[]; matchers: string[] }[];
}

export const readingEntries = (user: KnownUser) => user.entries.filter((entry) => entry.rights.includes("read"));
