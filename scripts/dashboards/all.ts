import { buildDashboard } from './builders.js';
import { CLIENT_API } from './client-api.js';
import { CLUSTER } from './cluster.js';
import { MEMBER_DETAILS } from './member.js';
import { RINGS_AND_THREADS } from './rings-and-threads.js';

/** In the order of their links. */
const SOURCES = {
  'cluster.json': CLUSTER,
  'member.json': MEMBER_DETAILS,
  'client-api.json': CLIENT_API,
  'rings-and-threads.json': RINGS_AND_THREADS,
};

/** The JSON of each dashboard, by file name. */
export const DASHBOARDS: ReadonlyMap<string, string> = new Map(
  Object.entries(SOURCES).map(([name, source]) => [name, buildDashboard(source, Object.values(SOURCES))]),
);
