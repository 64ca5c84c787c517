/** The probe of generated-service.ts. */
import { get } from 'node:http';

const port = process.env.KVORUM_DRILL_PORT;
get({ host: '127.0.0.1', port }, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1));
