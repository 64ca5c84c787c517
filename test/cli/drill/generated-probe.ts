/** The probe of generated-service.ts. Its argument is the state file. */
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import type { ServiceState } from './generated-service.js';

const { port } = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as ServiceState;
get({ host: '127.0.0.1', port }, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1));
