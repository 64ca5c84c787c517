/**
 * The objects of an application that a cluster accepts. They are recognized by their methods, because the application
 * has its own copies of pino and prom-client.
 */
import { isObject, mustBe, type Rule } from '../../runtime/value-rules.js';

/** The methods of a pino logger that a cluster calls. The logger of Fastify has them too. */
export interface ApplicationLogger {
  /** Logs a record at the level `debug`. */
  debug(fields: object, message?: string): void;
  /** Logs a record at the level `info`. */
  info(fields: object, message?: string): void;
  /** Logs a record at the level `warn`. */
  warn(fields: object, message?: string): void;
  /** Logs a record at the level `error`. */
  error(fields: object, message?: string): void;
  /** Logs a record at the level `fatal`. */
  fatal(fields: object, message?: string): void;
  /** Returns a logger that adds `bindings` to each record, optionally with a level of its own. */
  child(bindings: Record<string, unknown>, options?: { level?: string }): ApplicationLogger;
}

/** The parts of a `Registry` of `prom-client` or `@prometheus-io/client` that a cluster uses. */
export interface MetricsRegistry {
  /** The format of the registry's text: Prometheus's or OpenMetrics. */
  readonly contentType?: string;
  /** Adds a metric to the registry. */
  registerMetric(metric: object): void;
  /** Returns the metric with this name, or undefined if the registry has none. */
  getSingleMetric(name: string): unknown;
  /** Removes the metric with this name. */
  removeSingleMetric(name: string): void;
}

/** The end of each error that a second start of the same cluster causes, as after a hot reload. */
export const REUSE_HINT = 'to survive a hot reload, pass reuse: true and the same dataDir in every call';

export const METRICS_REGISTRY = ruleForMethods<MetricsRegistry>(
  'a prom-client registry',
  "pass that package's register, or a new Registry()",
  ['registerMetric', 'getSingleMetric', 'removeSingleMetric'],
);

export const LOGGER = ruleForMethods<ApplicationLogger>('a pino logger', "pass pino() or Fastify's app.log", [
  'child',
  'debug',
  'info',
  'warn',
  'error',
  'fatal',
]);

function ruleForMethods<Type>(expected: string, advice: string, methods: readonly (keyof Type & string)[]): Rule {
  return value => {
    if (!isObject(value)) return mustBe(expected, value, advice);
    const missing = methods.find(name => typeof value[name] !== 'function');
    return missing && mustBe(expected, value, `it has no method ${missing}; ${advice}`);
  };
}
