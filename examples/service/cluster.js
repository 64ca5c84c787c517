/** The service's cluster. Importing this module starts nothing, and every call returns the same cluster. */
import { startCluster } from 'kvorum';
import { pino } from 'pino';
import { register } from 'prom-client';

export const logger = pino();
export const getCluster = () =>
  startCluster({ dataDir: 'kvorum.data', reuse: true, logger, metricsRegistry: register, lab: true });
