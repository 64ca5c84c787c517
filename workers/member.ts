/** Entry point of a member thread. See src/member/server/thread.ts. */
import { runMemberThread } from '../src/member/server/thread.js';

runMemberThread();
