/** jest's `preset: 'kvorum'`, which defines the globals `cluster`, `client` and `endpoints` with default options. */
import { fileURLToPath } from 'node:url';

export default { setupFilesAfterEnv: [fileURLToPath(new URL('./jest-setup.js', import.meta.url))] };
