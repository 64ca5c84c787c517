import { test } from 'node:test';
import { SCENARIOS } from './slow-disk.js';

for (const [name, scenario] of Object.entries(SCENARIOS)) test(`on a slow disk, ${name}`, () => scenario());
