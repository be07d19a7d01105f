import { createHash } from 'node:crypto';

/** A script that Redis runs in one step, so that a process that dies leaves nothing half done. */
export interface Script {
  readonly text: string;
  readonly sha: string;
}

/** A Lua wrapper that adds the command's name to an error, because Redis 7.0 does not say which one it refused. */
const call = `
local function call(...)
  local reply = redis.pcall(...)
  if type(reply) == 'table' and reply.err then error(reply.err .. ', in ' .. (...), 0) end
  return reply
end`;

/** Builds a Lua script. Its body runs commands with `call`, whose errors name the command. */
export function redisScript(body: string): Script {
  const text = call + body;
  return { text, sha: createHash('sha1').update(text).digest('hex') };
}
