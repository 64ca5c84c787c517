/**
 * Writes the JSON of the dashboards. It is committed, so that Grafana can load it from a clone.
 *
 *     npm run dashboards
 */
import { writeFileSync } from 'node:fs';
import { DASHBOARDS } from './all.js';

for (const [name, json] of DASHBOARDS) writeFileSync(`dashboards/grafana/dashboards/${name}`, json);
