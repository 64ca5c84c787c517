/** The entry of a member thread; src/member/server/thread.ts is what runs in it. */
import { runMemberThread } from '../src/member/server/thread.js';

runMemberThread();
