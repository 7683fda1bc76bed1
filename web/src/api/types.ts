/** What the endpoints return, as far as pages use it. */

export type Labels = Record<string, string>;

/** A time in seconds, and a value as text. */
export type Point = [number, string];

/** Kind of bounds, lower bound, upper bound, count. */
export type Bucket = [number, string, string, string];

export interface Histogram {
  count: string;
  sum: string;
  buckets?: Bucket[];
}

export type HistogramPoint = [number, Histogram];

export interface InstantSeries {
  metric: Labels;
  value?: Point;
  histogram?: HistogramPoint;
}

export interface RangeSeries {
  metric: Labels;
  values?: Point[];
  /** In place of `values`, if the request allows it: the value at each step. */
  column?: (number | null)[];
  histograms?: HistogramPoint[];
}

export interface Exemplar {
  labels: Labels;
  value: string;
  timestamp: number;
}

export interface ExemplarSeries {
  seriesLabels: Labels;
  exemplars: Exemplar[];
}

export interface Statistics {
  timings: {
    evalTotalTime: number;
    resultSortTime: number;
    queryPreparationTime: number;
    innerEvalTime: number;
    execQueueTime: number;
    execTotalTime: number;
  };
  samples: { totalQueryableSamples: number; samplesRead?: number; seriesTouched?: number; peakSamples: number };
  /** Absent in the responses of Prometheus and of earlier releases. */
  work?: { slices: number; cachedSlices: number; sharedSlices: number; keyRanges: number; sharedKeyRanges: number; bucketRequests: number; bucketBytes: number };
}

export interface Read {
  kind: "shard" | "pushDown" | "blockIndexes" | "blocks" | "remote";
  name: string;
  seconds: number;
  series: number;
}

export type QueryResult = (
  | { resultType: "vector"; result: InstantSeries[] }
  | { resultType: "matrix"; result: RangeSeries[] }
  | { resultType: "scalar"; result: Point }
  | { resultType: "string"; result: Point }
) & { stats?: Statistics; reads?: Read[] };

export interface Metadata {
  type: string;
  help: string;
  unit: string;
}

export interface ActiveTarget {
  discoveredLabels: Labels;
  labels: Labels;
  scrapePool: string;
  scrapeUrl: string;
  globalUrl: string;
  lastError: string;
  lastScrape: string;
  lastScrapeDuration: number;
  health: "up" | "down" | "unknown";
  scrapeInterval: string;
  scrapeTimeout: string;
  ring?: string;
  scraper?: string;
  /** The external labels that its ring stores with its series. */
  ringLabels?: Labels;
  /** The entries of `drop_series` that drop or sum series of the target. */
  drops?: { entry: string; series: number; description: string }[];
}

export interface DroppedTarget {
  discoveredLabels: Labels;
  scrapePool: string;
  ring?: string;
}

export interface Targets {
  activeTargets: ActiveTarget[];
  droppedTargets: DroppedTarget[];
  /** The number of dropped targets for each ring and pool. Absent if there is no pool that the user may see. */
  droppedTargetCountsByRing?: Record<string, Record<string, number>>;
}

export interface RelabelStep {
  rule: Record<string, unknown>;
  output: Labels;
  keep: boolean;
}

export interface Alert {
  labels: Labels;
  annotations: Labels;
  state: "pending" | "firing";
  activeAt: string;
  keepFiringSince?: string;
  value: string;
}

interface AnyRule {
  name: string;
  query: string;
  labels: Labels;
  health: "ok" | "err" | "unknown";
  lastError?: string;
  warnings?: string[];
  /** What the rule does while its site is late. */
  class?: "waits" | "on_time";
  /** Why the rule has its class, as a clause that can follow "because". */
  classReason?: string;
  evaluationTime: number;
  lastEvaluation: string;
}

export interface AlertingRule extends AnyRule {
  type: "alerting";
  state: "inactive" | "pending" | "firing" | "unknown";
  duration: number;
  keepFiringFor: number;
  annotations: Labels;
  alerts: Alert[] | null;
}

export interface RecordingRule extends AnyRule {
  type: "recording";
  /** For each site, how many results the rule omits because the site pushes these series itself. */
  omittedResults?: Record<string, number>;
}

export type Rule = AlertingRule | RecordingRule;

export interface RuleGroup {
  name: string;
  file: string;
  rules: Rule[];
  interval: number;
  limit: number;
  evaluationTime: number;
  lastEvaluation: string;
  /** One for each ruler that evaluates the group for some sites. */
  siteSets?: SiteSet[];
  /** Why no rule of the group is divided by site. */
  undivided?: string;
}

export interface SiteSet {
  ruler: string;
  sites: string[];
  late: string[];
  failing: string[];
}

export interface Count {
  name: string;
  value: number;
}

export interface TsdbStatus {
  headStats: { numSeries: number; numLabelPairs: number; chunkCount: number; minTime: number; maxTime: number };
  seriesCountByMetricName: Count[];
  labelValueCountByLabelName: Count[];
  memoryInBytesByLabelName: Count[];
  seriesCountByLabelValuePair: Count[];
}
