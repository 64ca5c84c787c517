import { openEtcd3Store } from '../src/etcd3-store';
import { openKvorumStore } from '../src/kvorum-store';
import type { Store } from '../src/store';
import { type Outcome, Worker } from '../src/worker';

const stores: Store[] = [];

/** Both implementations of the store. `closeStores` closes the stores that `open` returned. */
export const CLIENTS = Object.entries({ kvorum: openKvorumStore, etcd3: openEtcd3Store }).map(([name, openStore]) => ({
  name,
  open(endpoints: string[]): Store {
    const store = openStore(endpoints);
    stores.push(store);
    return store;
  },
}));

/** The fixture closes in-process clients only, so the tests close their network clients. */
export function closeStores(): void {
  for (const store of stores.splice(0)) store.close();
}

export const upperCase = (payload: string): string => payload.toUpperCase();

/** Resolves when a new worker has claimed a job. Its handler blocks until the test calls `finish`. */
export function startBlockedJob(store: Store): Promise<{ finish(result: string): Promise<Outcome> }> {
  return new Promise((resolve, reject) => {
    const handler = () =>
      new Promise<string>(unblock => {
        resolve({
          finish(result) {
            unblock(result);
            return outcome;
          },
        });
      });
    const outcome = new Worker(store, handler).runOnce();
    outcome.then(() => reject(new Error('no job was available')), reject);
  });
}
