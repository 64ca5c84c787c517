/** `kvorum status`, the console, the dashboards' tiles and the alerts agree on partitions and full disks. */

import { test } from 'node:test';
import { HEALTHY, NO_QUORUM, startFolder } from './flow-support.js';

test('status, the console, the tiles and the alerts report faults of the network and the disks', async t => {
  const folder = await startFolder(t);
  if (folder === undefined) return;
  const { lab, expect } = folder;
  await expect(HEALTHY);

  await t.test('the network is partitioned', async () => {
    await lab('partition', 'm1', 'm2,m3');
    await expect({ level: 'degraded', hasQuorum: true, text: /but m1/, tile: 'Degraded', alert: 'KvorumNoLeader' });
    await lab('partition', 'm1', 'm2', 'm3');
    await expect({ ...NO_QUORUM, text: /No quorum/ });
    await lab('heal');
    await expect(HEALTHY);
  });

  await t.test('the disks are full', async () => {
    for (const member of ['m1', 'm2', 'm3']) await lab('disk', member, '--full');
    await expect({ level: 'unavailable', hasQuorum: true, text: /full/, tile: 'Disk full', alert: 'KvorumDiskFull' });
    for (const member of ['m1', 'm2', 'm3']) await lab('disk', member);
    await expect(HEALTHY);
  });
});
