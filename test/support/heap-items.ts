/** Counts what this thread and the members' threads retain. Unlike the size of a heap, a count ignores compiled code. */
import { once } from 'node:events';
import { Session } from 'node:inspector/promises';
import { withDeadline } from './wait.js';

/**
 * Returns the number of live objects, plus the entries of maps and sets and the elements of arrays. It runs in each
 * thread as source text, and `this` is the array of all objects.
 */
function countItems(this: object[]): number {
  const { isMap, isProxy, isSet } = process.getBuiltinModule('node:util').types;
  let items = 0;
  for (const object of this) {
    items += 1;
    if (isMap(object) || isSet(object)) items += (object as Set<unknown>).size;
    else if (!isProxy(object) && Array.isArray(object)) items += object.length;
  }
  return items;
}

interface RemoteObject {
  readonly objectId: string;
  readonly value: number;
}

type Post = (method: string, params: object) => Promise<Record<'result' | 'objects', RemoteObject>>;

async function countInThread(post: Post): Promise<number> {
  const prototype = await post('Runtime.evaluate', { expression: 'Object.prototype' });
  // This collects the garbage first.
  const { objects } = await post('Runtime.queryObjects', { prototypeObjectId: prototype.result.objectId });
  const call = { objectId: objects.objectId, functionDeclaration: String(countItems) };
  const { result } = await post('Runtime.callFunctionOn', call);
  await post('Runtime.releaseObject', { objectId: objects.objectId });
  return result.value;
}

/** Returns the count of each thread, by the title of the worker or as `main`. */
export async function countHeapItems(): Promise<Map<string, number>> {
  const session = new Session();
  session.connect();
  const counts = new Map([['main', await countInThread(session.post.bind(session) as unknown as Post)]]);
  const titles = new Map<string, string>();
  session.on('NodeWorker.attachedToWorker', ({ params }) => titles.set(params.sessionId, params.workerInfo.title));
  await session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
  for (const [sessionId, title] of titles) {
    const post: Post = async (method, params) => {
      const response = once(session, 'NodeWorker.receivedMessageFromWorker');
      const message = JSON.stringify({ id: 1, method, params });
      await session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
      const [notification] = await withDeadline(response, `${method} in ${title}`);
      return JSON.parse(notification.params.message).result;
    };
    counts.set(title, await countInThread(post));
  }
  session.disconnect();
  return counts;
}
