/** jest's `preset: 'kvorum'`, which defines the globals `cluster`, `client` and `endpoints` with default options. */
import { fileURLToPath } from 'node:url';

/** The setup files of the preset. */
export const setupFilesAfterEnv = [fileURLToPath(new URL('./jest-setup.js', import.meta.url))];

export default { setupFilesAfterEnv };
