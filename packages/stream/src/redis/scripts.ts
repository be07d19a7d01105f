import { createHash } from 'node:crypto';

/** A script that Redis runs in one step, so that a process that dies leaves nothing half done. */
export interface Script {
  readonly text: string;
  readonly sha: string;
}

/*
 * The keys of a topic. All have the topic's name in braces, so that a cluster keeps them together.
 *
 *     stream            the events: field m or, if the event names an object, o
 *     stream:topic      hash: behind; open, the producers that have not ended it, and had, whether there were any;
 *                       p:PRODUCER; since:GROUP, the last event that was accepted before a group that reads older ones
 *     stream:readers    hash: by event, how many groups still have to acknowledge it; without an entry: one
 *     stream:over       hash: messages whose object is to be removed, behind the time at which somebody was told so
 *     stream:owners     hash: which name owns the topic's key (an empty field), or the name of a group; see `KeyOwners`
 *     stream:again:G    sorted set: events that group G gets again, by time
 *     stream:alive:C    consumer C lives: expires
 *     stream:last:P     number of the last message of producer P: expires
 *     stream:drafts:P   hash: by number, messages for objects that producer P is storing
 *     stream:drafts     sorted set: producers with drafts, by the time at which they count as dead
 *
 * Consumer `-` of a group has the events that nobody has: they wait in `again`. A group whose name is ~ and an id of 22 characters
 * belongs to one reader, which has the same name, and is removed with it.
 */
const shared = `
local stream = KEYS[1]
local function key(name) return stream .. ':' .. name end
local function now() local t = redis.call('TIME') return t[1] * 1000 + math.floor(t[2] / 1000) end
local function fields(list) local map = {} for i = 1, #list, 2 do map[list[i]] = list[i + 1] end return map end
local function groups() local found = redis.pcall('XINFO', 'GROUPS', stream) return found.err and {} or found end
local function isTemporary(group) return #group == 23 and group:match('^~[%w_-]+$') end
local function isAfter(id, other)
  local ms, count = id:match('(%d+)-(%d+)')
  local otherMs, otherCount = other:match('(%d+)-(%d+)')
  if ms == otherMs then return tonumber(count) > tonumber(otherCount) end
  return tonumber(ms) > tonumber(otherMs)
end
local over = {}
local function isOver(id, message)
  redis.call('HSET', key('over'), id, string.format('%013d', now()) .. message)
  over[#over + 1] = id
  over[#over + 1] = message
end
local function release(id, isPlain)
  local left = tonumber(redis.call('HGET', key('readers'), id) or '1') - 1
  if left > 0 then return redis.call('HSET', key('readers'), id, left) end
  redis.call('HDEL', key('readers'), id)
  if isPlain then return redis.call('XDEL', stream, id) end
  local entry = redis.call('XRANGE', stream, id, id)[1]
  if not entry then return end
  redis.call('XDEL', stream, id)
  if entry[2][1] == 'o' then isOver(id, entry[2][2]) end
end
local function stateOf(group)
  if redis.call('HGET', key('topic'), 'open') ~= '0' then return 0 end
  for _, each in ipairs(groups()) do
    local info = fields(each)
    if info.name == group then
      if info.pending > 0 then return 2 end
      return #redis.call('XRANGE', stream, '(' .. info['last-delivered-id'], '+', 'COUNT', 1) == 0 and 1 or 0
    end
  end
  return 0
end
local function handBack(group, consumer, wasAttempt)
  repeat
    local held = redis.call('XPENDING', stream, group, '-', '+', 500, consumer)
    for _, each in ipairs(held) do
      local count = wasAttempt and each[4] or math.max(0, each[4] - 1)
      redis.call('XCLAIM', stream, group, '-', 0, each[1], 'RETRYCOUNT', count, 'JUSTID')
      redis.call('ZADD', key('again:' .. group), 0, each[1])
    end
  until #held == 0
  redis.call('XGROUP', 'DELCONSUMER', stream, group, consumer)
end
local function leave(group, last)
  for _, each in ipairs(redis.call('XPENDING', stream, group, '-', '+', 1000000)) do release(each[1]) end
  for _, each in ipairs(redis.call('XRANGE', stream, '(' .. last, '+')) do release(each[1]) end
  redis.call('XGROUP', 'DESTROY', stream, group)
  redis.call('DEL', key('again:' .. group))
end
`;

function script(body: string): Script {
  const text = shared + body;
  return { text, sha: createHash('sha1').update(text).digest('hex') };
}

/** behind, then producer or an empty text, then groups. */
export const open: Script = script(`
if ARGV[1] ~= '' then redis.call('HSET', key('topic'), 'behind', ARGV[1]) end
if ARGV[2] ~= '' then
  if redis.call('HGET', key('topic'), 'open') == '0' then
    for _, name in ipairs(redis.call('HKEYS', key('topic'))) do
      if name:sub(1, 2) == 'p:' then redis.call('HDEL', key('topic'), name) end
    end
  end
  if redis.call('HSETNX', key('topic'), 'p:' .. ARGV[2], 1) == 1 then redis.call('HINCRBY', key('topic'), 'open', 1) end
end
for i = 3, #ARGV do redis.pcall('XGROUP', 'CREATE', stream, ARGV[i], '$', 'MKSTREAM') end
`);

/** group or an empty text, name. Answers with the owner. */
export const claim: Script = script(`
redis.call('HSETNX', key('owners'), ARGV[1], ARGV[2])
return redis.call('HGET', key('owners'), ARGV[1])
`);

/** producer */
export const end: Script = script(`
if redis.call('HGET', key('topic'), 'p:' .. ARGV[1]) == '1' then
  redis.call('HSET', key('topic'), 'p:' .. ARGV[1], 0)
  redis.call('HINCRBY', key('topic'), 'open', -1)
end
if redis.call('EXISTS', key('drafts:' .. ARGV[1])) == 1 then redis.call('ZADD', key('drafts'), 0, ARGV[1])
else redis.call('ZREM', key('drafts'), ARGV[1]) end
`);

/** producer, milliseconds after which it counts as dead; then number and message of each draft */
export const draft: Script = script(`
for i = 3, #ARGV, 2 do redis.call('HSET', key('drafts:' .. ARGV[1]), ARGV[i], ARGV[i + 1]) end
redis.call('ZADD', key('drafts'), now() + ARGV[2], ARGV[1])
`);

/**
 * producer, number of the first message, milliseconds for which it is known; then m, or o and the number of its draft, and the bytes of
 * each. Answers how many were accepted, the numbers that nobody reads, and, negative, those whose object was removed.
 */
export const publish: Script = script(`
local last = key('last:' .. ARGV[1])
local number = tonumber(ARGV[2]) - 1
local had = tonumber(redis.call('GET', last) or '0')
local readers = #groups()
local room = tonumber(redis.call('HGET', key('topic'), 'behind') or '10000') - redis.call('XLEN', stream)
local answer = { 0 }
for i = 4, #ARGV, 2 do
  if number + 1 > had then
    if readers > 0 and room <= 0 then break end
    local kind, draft = ARGV[i]:sub(1, 1), ARGV[i]:sub(2)
    if readers == 0 then
      answer[#answer + 1] = number + 1
    elseif draft ~= '' and redis.call('HDEL', key('drafts:' .. ARGV[1]), draft) == 0 then
      answer[#answer + 1] = -1 - number
    else
      local id = redis.call('XADD', stream, '*', kind, ARGV[i + 1])
      if readers > 1 then redis.call('HSET', key('readers'), id, readers) end
      room = room - 1
    end
  end
  number = number + 1
  answer[1] = answer[1] + 1
end
if number > had then redis.call('SET', last, number, 'PX', ARGV[3]) end
return answer
`);

/** group, position after which it begins. */
export const join: Script = script(`
local made = redis.pcall('XGROUP', 'CREATE', stream, ARGV[1], ARGV[2], 'MKSTREAM')
if made.err then return made.err:find('BUSYGROUP') and 0 or made end
if ARGV[2] ~= '$' then
  redis.call('HSET', key('topic'), 'since:' .. ARGV[1], fields(redis.call('XINFO', 'STREAM', stream))['last-generated-id'])
end
return 1
`);

/** group, consumer, most. Answers with events that are due again, as position, message, attempt; when the next one is due; and whether the topic has ended: 1, or 2 while the group has not acknowledged some events. */
export const again: Script = script(`
local group, found, time = ARGV[1], {}, now()
local due = redis.call('ZRANGEBYSCORE', key('again:' .. group), 0, time, 'LIMIT', 0, ARGV[3])
for _, id in ipairs(due) do
  redis.call('ZREM', key('again:' .. group), id)
  local entry = redis.call('XCLAIM', stream, group, ARGV[2], 0, id)[1]
  if entry then
    local pending = redis.call('XPENDING', stream, group, id, id, 1)[1]
    for _, value in ipairs({ id, entry[2][2], pending[4] }) do found[#found + 1] = value end
  end
end
local next = redis.call('ZRANGE', key('again:' .. group), 0, 0, 'WITHSCORES')[2]
return { found, next and math.max(0, next - time) or -1, stateOf(group) }
`);

/** group, positions, with m before those whose message surely names no object. Answers with the messages whose objects are to be removed, each behind its position, and with the state as `again` does. */
export const acknowledge: Script = script(`
local group = table.remove(ARGV, 1)
local since = redis.call('HGET', key('topic'), 'since:' .. group)
for _, each in ipairs(ARGV) do
  local isPlain = each:sub(1, 1) == 'm'
  local id = isPlain and each:sub(2) or each
  if redis.call('XACK', stream, group, id) == 1 then
    redis.call('ZREM', key('again:' .. group), id)
    if not since or isAfter(id, since) then release(id, isPlain) end
  end
end
return { over, stateOf(group) }
`);

/** group, position, milliseconds */
export const retry: Script = script(`
if #redis.call('XPENDING', stream, ARGV[1], ARGV[2], ARGV[2], 1) == 0 then return 0 end
redis.call('XCLAIM', stream, ARGV[1], '-', 0, ARGV[2], 'JUSTID')
return redis.call('ZADD', key('again:' .. ARGV[1]), now() + ARGV[3], ARGV[2])
`);

/** group, consumer, 1 to remove the group. Answers with the messages whose objects are to be removed, each behind its position. */
export const depart: Script = script(`
redis.call('DEL', key('alive:' .. ARGV[2]))
for _, each in ipairs(groups()) do
  local info = fields(each)
  if info.name == ARGV[1] then
    if ARGV[3] == '1' or isTemporary(ARGV[1]) then leave(info.name, info['last-delivered-id']) else handBack(info.name, ARGV[2], false) end
  end
end
return over
`);

/** Looks after readers and producers that have died, for all groups. Answers like depart, with what they have left to remove. */
export const sweep: Script = script(`
for _, each in ipairs(groups()) do
  local info = fields(each)
  if isTemporary(info.name) then
    if redis.call('EXISTS', key('alive:' .. info.name)) == 0 then leave(info.name, info['last-delivered-id']) end
  else
    for _, one in ipairs(redis.call('XINFO', 'CONSUMERS', stream, info.name)) do
      local consumer = fields(one).name
      if consumer ~= '-' and redis.call('EXISTS', key('alive:' .. consumer)) == 0 then handBack(info.name, consumer, true) end
    end
  end
end
for _, producer in ipairs(redis.call('ZRANGEBYSCORE', key('drafts'), 0, now())) do
  for number, message in pairs(fields(redis.call('HGETALL', key('drafts:' .. producer)))) do
    isOver('draft ' .. producer .. ' ' .. number, message)
  end
  redis.call('DEL', key('drafts:' .. producer))
  redis.call('ZREM', key('drafts'), producer)
end
local left = redis.call('HGETALL', key('over'))
for i = 1, #left, 2 do
  if tonumber(left[i + 1]:sub(1, 13)) < now() - 60000 then isOver(left[i], left[i + 1]:sub(14)) end
end
return over
`);
