/** What completion asks the server. Names are searched there, so that a cluster with many metrics does not stop the browser. */

import type { CompletionContext, CompletionResult } from "@codemirror/autocomplete";
import { newCompleteStrategy, type PrometheusClient } from "@prometheus-io/codemirror-promql";
import { EqlSingle as EQUAL } from "@prometheus-io/lezer-promql";

import { ask } from "../api/client.ts";
import type { Metadata } from "../api/types.ts";
import { currentSettings } from "../state/settings.ts";
import { containing, labelName, quote } from "../text/series.ts";

/** The maximum number of names in one answer. */
const MAX_NAMES = 500;
const MAX_METADATA = 5000;
/** Names of series in this many seconds are offered. */
const RECENT = 3 * 3600;

interface LabelMatcher {
  name: string;
  type: number;
  value: string;
}

class Client implements PrometheusClient {
  /** Whether the last answer was complete, so that it also serves what is typed next. */
  isComplete = true;
  private readonly metadataByTenant = new Map<string, Promise<Record<string, Metadata[]>>>();

  labelNames(metric?: string): Promise<string[]> {
    return this.names("labels", { "match[]": metric ? [`{__name__=${quote(metric)}}`] : [] });
  }

  labelValues(label: string, metric?: string, matchers: LabelMatcher[] = []): Promise<string[]> {
    const others = matchers.filter((matcher) => matcher.name !== label && matcher.value !== "");
    // The library numbers the operators as the grammar does; equality is what people type first.
    const texts = others.filter((matcher) => matcher.type === EQUAL).map(({ name, value }) => `${labelName(name)}=${quote(value)}`);
    if (metric) texts.push(`__name__=${quote(metric)}`);
    return this.names(`label/${encodeURIComponent(label)}/values`, { "match[]": texts.length ? [`{${texts.join(",")}}`] : [] });
  }

  metricNames(typed = ""): Promise<string[]> {
    return this.names("label/__name__/values", { "match[]": typed ? [`{__name__=~${quote(containing(typed))}}`] : [] });
  }

  async metricMetadata(): Promise<Record<string, Metadata[]>> {
    const { tenant } = currentSettings();
    const metadata = this.metadataByTenant.get(tenant) ?? ask<Record<string, Metadata[]>>("metadata", { limit: MAX_METADATA, limit_per_metric: 1 }).then((answer) => answer.data);
    this.metadataByTenant.set(tenant, metadata);
    return metadata.catch(() => {
      this.metadataByTenant.delete(tenant);
      return {};
    });
  }

  series(): Promise<Map<string, string>[]> {
    return Promise.resolve([]);
  }

  flags(): Promise<Record<string, string>> {
    return Promise.resolve({});
  }

  private async names(path: string, parameters: Record<string, string[]>): Promise<string[]> {
    try {
      const start = Math.floor(Date.now() / 1000) - RECENT;
      const { data } = await ask<string[]>(path, { ...parameters, start, limit: MAX_NAMES });
      this.isComplete = data.length < MAX_NAMES;
      return data;
    } catch {
      // Completion is a help while one types; the query itself reports what is wrong.
      return [];
    }
  }
}

const client = new Client();
const strategy = newCompleteStrategy({ remote: client, maxMetricsMetadata: MAX_NAMES });

export const completion = {
  async promQL(context: CompletionContext): Promise<CompletionResult | null> {
    // The expression may be complete, and Enter would accept an operator instead of running it.
    if (!context.explicit && context.matchBefore(/[)\]}]/)) return null;
    const result = await strategy.promQL(context);
    return result && !client.isComplete ? { ...result, validFor: undefined } : result;
  },
};
