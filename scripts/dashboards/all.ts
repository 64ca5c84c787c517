import { buildDashboard } from './builders.js';
import { CLIENT_API } from './client-api.js';
import { CLUSTER } from './cluster.js';
import { MEMBER_DETAILS } from './member.js';
import { RINGS_AND_THREADS } from './rings-and-threads.js';

/** The JSON of each dashboard, by file name. */
export const DASHBOARDS: ReadonlyMap<string, string> = new Map([
  ['client-api.json', buildDashboard(CLIENT_API)],
  ['cluster.json', buildDashboard(CLUSTER)],
  ['member.json', buildDashboard(MEMBER_DETAILS)],
  ['rings-and-threads.json', buildDashboard(RINGS_AND_THREADS)],
]);
