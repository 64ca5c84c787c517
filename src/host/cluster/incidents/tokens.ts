/** The expiry of auth tokens, which is an incident and also a part of every restart. */
import { plural } from '../../../base/prose.js';
import type { Effects, IncidentContext } from './context.js';

export async function expireTokens(context: IncidentContext): Promise<Effects> {
  const tokens = context.resources.auth.tokens?.expireAll() ?? (await expireSimpleTokens(context));
  return { tokens, summary: `expired ${plural(tokens, 'token')}` };
}

/** Returns the number of the tokens. Each member has its own copy of them. */
export async function expireSimpleTokens({ controls: { requests }, members }: IncidentContext): Promise<number> {
  const request = { expire_tokens: true };
  const counts = [0];
  const reached = await requests.catchUp(async member =>
    counts.push((await requests.send(member, request)).expired_tokens),
  );
  for (const member of members) if (!reached.includes(member)) requests.post(member, request);
  return Math.max(...counts);
}
