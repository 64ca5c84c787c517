/**
 * Writes metric families in Prometheus's text format 0.0.4.
 *
 *     # HELP name what it is
 *     # TYPE name counter
 *     name{label="value"} 17
 *
 * An endpoint has 2,000 series. The prefix of each line is built once and cached. prom-client's formatter would block
 * the main thread for several milliseconds.
 */

type FamilyType = 'counter' | 'gauge' | 'histogram';

/** The names and values, in any order. */
export type Labels = readonly (readonly [name: string, value: string])[];

/** Receives the series of a family. */
export interface SeriesSink {
  series(labels: Labels, value: number): void;
}

/**
 * Receives the histograms of a family. `counts` has one element more than `bounds`, and each only counts its own
 * bucket.
 */
interface HistogramSink {
  histogram(labels: Labels, bounds: readonly number[], counts: ArrayLike<number>, sum: number): void;
}

/** Receives the contents of a family of any type. */
export type FamilySink = SeriesSink & HistogramSink;

/** A family of series that can be read at any time. */
export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: FamilyType;
  /** Passes the current values to `sink`. */
  collect(sink: FamilySink): void;
  /** The whole family, without a line break at the end. */
  text(): string;
}

/** A counter or a gauge. `collect` passes its series to the sink. */
export function scalarFamily(
  type: 'counter' | 'gauge',
  name: string,
  help: string,
  collect: (sink: SeriesSink) => void,
): Family {
  const heads = new Map<string, string>();
  const headsOfLabels = new WeakMap<Labels, string>();
  const lines: string[] = [];
  const sink: SeriesSink = {
    series: (labels, value) => {
      let head = headsOfLabels.get(labels);
      if (head === undefined) {
        head = headOf(heads, name, labels);
        headsOfLabels.set(labels, head);
      }
      lines.push(head + value);
    },
  };
  const text = (): string => {
    lines.push(...preface(name, help, type));
    collect(sink);
    return lines.splice(0).join('\n');
  };
  return { name, help, type, collect, text };
}

/** A histogram, or one for each of several label sets. */
export function histogramFamily(name: string, help: string, collect: (sink: HistogramSink) => void): Family {
  const heads = new Map<string, HistogramHeads>();
  const lines: string[] = [];
  const sink: HistogramSink = {
    histogram: (labels, bounds, counts, sum) => {
      const { buckets, sum: sumHead, count } = histogramHeads(heads, name, labels, bounds);
      let total = 0;
      buckets.forEach((head, at) => {
        total += counts[at] as number;
        lines.push(head + total);
      });
      lines.push(sumHead + sum, count + total);
    },
  };
  const text = (): string => {
    lines.push(...preface(name, help, 'histogram'));
    collect(sink);
    return lines.splice(0).join('\n');
  };
  return { name, help, type: 'histogram', collect, text };
}

const formattedBounds = new WeakMap<readonly number[], readonly string[]>();

/** Returns the values of the label `le`, one for each bucket. */
export function formatBounds(bounds: readonly number[]): readonly string[] {
  const formatted = formattedBounds.get(bounds) ?? [...bounds.map(goNumber), '+Inf'];
  formattedBounds.set(bounds, formatted);
  return formatted;
}

/** Formats a number like Go's %g with the fewest digits, as etcd writes `le`. */
export function goNumber(value: number): string {
  const [mantissa = '0', exponentText = '0'] = value.toExponential().split('e');
  const exponent = Number(exponentText);
  if (exponent >= -4 && exponent < 6) return String(value);
  const digits = String(Math.abs(exponent)).padStart(2, '0');
  return `${mantissa}e${exponent < 0 ? '-' : '+'}${digits}`;
}

/** Sorts the labels of every series in a text that prom-client has written. */
export function sortLabels(text: string): string {
  return text.replace(
    /^(\w+)\{(.*)\}/gm,
    (_, name: string, labels: string) => name + joinLabels(labels.match(/\w+="(?:[^"\\]|\\.)*"/g) ?? []),
  );
}

interface HistogramHeads {
  readonly buckets: readonly string[];
  readonly sum: string;
  readonly count: string;
}

/** Maximum number of cached label sets: more than any endpoint has. */
const HEADS_MAX = 10_000;

function preface(name: string, help: string, type: FamilyType): string[] {
  return [`# HELP ${name} ${help.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')}`, `# TYPE ${name} ${type}`];
}

function headOf(heads: Map<string, string>, name: string, labels: Labels): string {
  if (labels.length === 0) return `${name} `;
  const key = labels.map(([, value]) => value).join('\n');
  let head = heads.get(key);
  if (head === undefined) {
    if (heads.size >= HEADS_MAX) heads.clear();
    head = `${name}${labelText(labels)} `;
    heads.set(key, head);
  }
  return head;
}

function histogramHeads(
  heads: Map<string, HistogramHeads>,
  name: string,
  labels: Labels,
  bounds: readonly number[],
): HistogramHeads {
  const key = labels.map(([, value]) => value).join('\n');
  const known = heads.get(key);
  if (known !== undefined) return known;
  const made: HistogramHeads = {
    buckets: formatBounds(bounds).map(bound => `${name}_bucket${labelText([...labels, ['le', bound]])} `),
    sum: `${name}_sum${labelText(labels)} `,
    count: `${name}_count${labelText(labels)} `,
  };
  if (heads.size >= HEADS_MAX) heads.clear();
  heads.set(key, made);
  return made;
}

function labelText(labels: Labels): string {
  return labels.length === 0 ? '' : joinLabels(labels.map(([name, value]) => `${name}="${escaped(value)}"`));
}

/** Joins `name="value"` pairs in etcd's order, because scripts match whole lines: by name, with `le` last. */
function joinLabels(pairs: readonly string[]): string {
  const keyOf = (pair: string): string => (pair.startsWith('le=') ? '~' : pair.slice(0, pair.indexOf('=')));
  return `{${[...pairs].sort((left, right) => (keyOf(left) < keyOf(right) ? -1 : 1)).join(',')}}`;
}

function escaped(value: string): string {
  return value.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}
