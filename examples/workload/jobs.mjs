/**
 * A job queue, as a script for `kvorum bench --script`. Each iteration adds a job of 1 to 4 KB, claims it and finishes it.
 *
 *     kvorum bench --script jobs.mjs --rate 1000
 *
 * The variable MISTAKE adds a common mistake: hot-key, slow-range or leak.
 */

/** @typedef {import('kvorum/client').Lease} Lease */
/** @typedef {import('kvorum/client').EtcdClient} EtcdClient */

const { MISTAKE } = process.env;
const PAYLOADS = [1_000, 2_000, 3_000, 4_000].map(bytes => Buffer.alloc(bytes, 'job'));

/** @param {import('kvorum/client').BenchSetupContext} context */
export async function setup({ client }) {
  if (MISTAKE === 'slow-range') await fillArchive(client);
  // If a worker dies, its claims end with its lease.
  return await client.lease({ ttlSeconds: 10 });
}

/** @param {import('kvorum/client').BenchIterationContext<Lease>} context */
export default async function runJob({ client, iteration, data: lease }) {
  const job = `jobs/${iteration}`;
  const claim = `claims/${iteration}`;
  await client.put(job, PAYLOADS[iteration % PAYLOADS.length] ?? '');

  const { succeeded } = await client.txn({
    compare: [{ key: claim, version: 0 }],
    success: [{ put: claim, value: 'worker-1', lease }, { get: job }],
  });
  if (!succeeded) throw new Error(`${job} was already claimed`);

  await client.txn({ success: [{ delete: job }, { delete: claim }] });

  if (MISTAKE === 'hot-key') await countJob(client);
  if (MISTAKE === 'slow-range' && iteration % 50 === 0) await listNewestJobs(client);
  if (MISTAKE === 'leak' && iteration % 10 === 0) await watchResult(client, iteration);
}

/**
 * All iterations compare and swap one key, so they repeat each other's work.
 *
 * @param {EtcdClient} client
 */
function countJob(client) {
  return client.stm(async tx => tx.put('stats/done', String(Number((await tx.get('stats/done'))?.value ?? 0) + 1)));
}

/** @param {EtcdClient} client */
async function fillArchive(client) {
  for (let first = 0; first < 50_000; first += 100) {
    const keys = Array.from({ length: 100 }, (_, at) => `archive/${first + at}`);
    await client.txn({ success: keys.map(key => ({ put: key, value: PAYLOADS[0] ?? '' })) });
  }
}

/**
 * The server reads and sorts the whole prefix, whatever the limit is.
 *
 * @param {EtcdClient} client
 */
function listNewestJobs(client) {
  return client.getAll({ prefix: 'archive/' }, { sortBy: 'modRevision', descending: true, limit: 10 });
}

/**
 * Nothing cancels the watch or revokes the lease.
 *
 * @param {EtcdClient} client
 * @param {number} iteration
 */
async function watchResult(client, iteration) {
  await client.watch(`results/${iteration}`).created;
  await client.leaseGrant({ ttlSeconds: 3_600 });
}
