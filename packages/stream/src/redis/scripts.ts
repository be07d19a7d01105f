import { redisScript, type Script } from '@muster/backends/redis';

/** Bytes of events that one answer should have at most. It has one event at least. */
export const pageBytes: number = 8 * 2 ** 20;
/** Bytes above which producers note the size of an event, so that readers ask for fewer. */
const large = 16 * 1024;

/*
 * The keys of a topic. All have the topic's name in braces, so that a cluster keeps them together.
 *
 *     stream            the events: field m or, if the event names an object, o
 *     stream:topic      hash: behind; open, the producers that have not ended it, and had, whether there were any;
 *                       p:PRODUCER; since:GROUP, the last event that was accepted before a group that reads older ones;
 *                       g:GROUP, a producer has named it; largest, bytes of the largest event if that is large;
 *                       heard, the last sign of life of any consumer; grace, until when no group of one reader is removed
 *     stream:readers    hash: by event, how many groups still have to acknowledge it; without an entry: one
 *     stream:over       hash: messages whose object is to be removed, behind the time at which somebody was told so
 *     stream:owners     hash: which name owns the topic's key (an empty field), or the name of a group; see `KeyOwners`.
 *                       Field ~~X: whether the keys that begin with `stream:again:X}` belong to groups or to topics
 *     stream:again:G    sorted set: events that group G gets again, by time
 *     stream:alive:C    consumer C lives, or (`gone`) was taken for dead and has lost its own group: expires
 *     stream:last:P     number of the last message of producer P: expires
 *     stream:drafts:P   hash: by number, messages for objects that producer P is storing
 *     stream:drafts     sorted set: producers with drafts, by the time at which they count as dead
 *
 * Consumer `-` of a group has the events that nobody has: they wait in `again`. A group whose name is ~ and an id of 22 characters
 * belongs to one reader, which has the same name, and is removed with it.
 *
 * A script uses only keys that its caller has declared. A full Redis refuses a script only at its first write, and only if that needs
 * memory; so what consumers need begins with `evenIfFull`. WAIT covers only what this connection has written; so a script that may
 * find its work done by an earlier attempt calls `rewrite`.
 */
const shared = `
local stream = KEYS[1]
local function key(name) return stream .. ':' .. name end
local function now() local t = call('TIME') return t[1] * 1000 + math.floor(t[2] / 1000) end
local function fields(list) local map = {} for i = 1, #list, 2 do map[list[i]] = list[i + 1] end return map end
local function groups() return call('EXISTS', stream) == 1 and call('XINFO', 'GROUPS', stream) or {} end
local function find(group, all) for _, each in ipairs(all or groups()) do if each[2] == group then return fields(each) end end end
local function isDeclared(name) for _, each in ipairs(KEYS) do if each == key(name) then return true end end end
local function evenIfFull() call('HDEL', key('topic'), '-') end
local function rewrite() call('HSET', key('topic'), '-', 1) call('HDEL', key('topic'), '-') end
local function largest() return tonumber(call('HGET', key('topic'), 'largest') or '0') end
local function eachAfter(last, visit)
  local count = math.ceil(${pageBytes} / math.max(${large}, largest()))
  repeat
    local page = call('XRANGE', stream, '(' .. last, '+', 'COUNT', count)
    for _, each in ipairs(page) do last = each[1] visit(last) end
  until #page < count
end
local function isTemporary(group) return #group == 23 and group:match('^~[%w_-]+$') end
local function isAfter(id, other)
  local ms, count = id:match('(%d+)-(%d+)')
  local otherMs, otherCount = other:match('(%d+)-(%d+)')
  if ms == otherMs then return tonumber(count) > tonumber(otherCount) end
  return tonumber(ms) > tonumber(otherMs)
end
local over = {}
local function isOver(id, message)
  call('HSET', key('over'), id, string.format('%013d', now()) .. message)
  over[#over + 1] = id
  over[#over + 1] = message
end
local function release(id, isPlain)
  local left = tonumber(call('HGET', key('readers'), id) or '1') - 1
  if left > 0 then return call('HSET', key('readers'), id, left) end
  call('HDEL', key('readers'), id)
  if isPlain then return call('XDEL', stream, id) end
  local entry = call('XRANGE', stream, id, id)[1]
  if not entry then return end
  call('XDEL', stream, id)
  if entry[2][1] == 'o' then isOver(id, entry[2][2]) end
end
local function stateOf(group)
  if call('HGET', key('topic'), 'open') ~= '0' then return 0 end
  local info = find(group)
  if not info then return 0 end
  if info.pending > 0 then return 2 end
  return #call('XRANGE', stream, '(' .. info['last-delivered-id'], '+', 'COUNT', 1) == 0 and 1 or 0
end
local function handBack(group, consumer, wasAttempt)
  repeat
    local held = call('XPENDING', stream, group, '-', '+', 500, consumer)
    for _, each in ipairs(held) do
      local count = wasAttempt and each[4] or math.max(0, each[4] - 1)
      call('XCLAIM', stream, group, '-', 0, each[1], 'RETRYCOUNT', count, 'JUSTID')
      call('ZADD', key('again:' .. group), 0, each[1])
    end
  until #held == 0
  call('XGROUP', 'DELCONSUMER', stream, group, consumer)
end
local function leave(group, last)
  local held = call('XPENDING', stream, group, '-', '+', 1000000)
  call('XGROUP', 'DESTROY', stream, group)
  for _, each in ipairs(held) do release(each[1]) end
  eachAfter(last, release)
  call('DEL', key('again:' .. group))
end
`;

/** The keys of a topic that any script may use, and some more. */
export function keysOf(stream: string, ...more: readonly string[]): string[] {
  return [stream, ...['topic', 'readers', 'over', 'drafts', ...more].map((name) => `${stream}:${name}`)];
}

function script(body: string): Script {
  return redisScript(shared + body);
}

/** behind, then producer or an empty text, then groups. */
export const open: Script = script(`
evenIfFull()
if ARGV[1] ~= '' then call('HSET', key('topic'), 'behind', ARGV[1]) end
if ARGV[2] ~= '' then
  if call('HGET', key('topic'), 'open') == '0' then
    for _, name in ipairs(call('HKEYS', key('topic'))) do
      if name:sub(1, 2) == 'p:' then call('HDEL', key('topic'), name) end
    end
  end
  if call('HSETNX', key('topic'), 'p:' .. ARGV[2], 1) == 1 then call('HINCRBY', key('topic'), 'open', 1) end
end
for i = 3, #ARGV do
  if not find(ARGV[i]) then call('XGROUP', 'CREATE', stream, ARGV[i], '$', 'MKSTREAM') end
  if ARGV[2] ~= '' then call('HSET', key('topic'), 'g:' .. ARGV[i], 1) end
end
rewrite()
`);

/** group or an empty text, name. Answers with the owner. */
export const claim: Script = script(`
evenIfFull()
rewrite()
call('HSETNX', key('owners'), ARGV[1], ARGV[2])
return call('HGET', key('owners'), ARGV[1])
`);

/** producer, 1 if it has opened the topic: the server may have lost that. */
export const end: Script = script(`
evenIfFull()
rewrite()
if call('HGET', key('topic'), 'p:' .. ARGV[1]) == '1' then
  call('HSET', key('topic'), 'p:' .. ARGV[1], 0)
  call('HINCRBY', key('topic'), 'open', -1)
elseif ARGV[2] == '1' then
  call('HSETNX', key('topic'), 'open', 0)
end
if call('EXISTS', key('drafts:' .. ARGV[1])) == 1 then call('ZADD', key('drafts'), 0, ARGV[1])
else call('ZREM', key('drafts'), ARGV[1]) end
`);

/** producer, milliseconds after which it counts as dead; then number and message of each draft */
export const draft: Script = script(`
for i = 3, #ARGV, 2 do call('HSET', key('drafts:' .. ARGV[1]), ARGV[i], ARGV[i + 1]) end
call('ZADD', key('drafts'), now() + ARGV[2], ARGV[1])
`);

/**
 * producer, number of the first message, milliseconds for which it is known, how many groups it has named (-1: it has not opened the
 * topic), their names; then m, or o and the number of its draft, and the bytes of each. Answers how many were accepted, the numbers that
 * nobody reads, and, negative, those whose object was removed. Answers with nothing if the server has lost the producer or a named group.
 */
export const publish: Script = script(`
local last = key('last:' .. ARGV[1])
local number = tonumber(ARGV[2]) - 1
local had = tonumber(call('GET', last) or '0')
local all, length = groups(), call('XLEN', stream)
if ARGV[4] ~= '-1' and not call('HGET', key('topic'), 'p:' .. ARGV[1]) then return {} end
for i = 5, 4 + ARGV[4] do
  if not find(ARGV[i], all) and not call('HGET', key('topic'), 'g:' .. ARGV[i]) then return {} end
end
local readers, room, noted = #all, tonumber(call('HGET', key('topic'), 'behind') or '10000') - length, largest()
local size = length > 0 and noted or 0
local answer = { 0 }
for i = 5 + math.max(0, ARGV[4]), #ARGV, 2 do
  if number + 1 > had then
    if readers > 0 and room <= 0 then break end
    local kind, draft = ARGV[i]:sub(1, 1), ARGV[i]:sub(2)
    if readers == 0 then
      answer[#answer + 1] = number + 1
    elseif draft ~= '' and call('HDEL', key('drafts:' .. ARGV[1]), draft) == 0 then
      answer[#answer + 1] = -1 - number
    else
      local id = call('XADD', stream, '*', kind, ARGV[i + 1])
      if readers > 1 then call('HSET', key('readers'), id, readers) end
      if #ARGV[i + 1] > ${large} then size = math.max(size, #ARGV[i + 1]) end
      room = room - 1
    end
  end
  number = number + 1
  answer[1] = answer[1] + 1
end
if answer[1] > 0 then call('SET', last, math.max(number, had), 'PX', ARGV[3]) end
if size ~= noted then call('HSET', key('topic'), 'largest', size) end
return answer
`);

/** consumer, milliseconds for which it counts as alive. Answers with the keys that `sweep` needs. If nobody was heard for long, the
 * server may have been away, so the others get time to come back. */
export const live: Script = script(`
evenIfFull()
if call('GET', key('alive:' .. ARGV[1])) ~= 'gone' then call('SET', key('alive:' .. ARGV[1]), 1, 'PX', ARGV[2]) end
local time = now()
local wasQuiet = time - (call('HGET', key('topic'), 'heard') or time) > ARGV[2] * 2 / 3
call('HSET', key('topic'), 'heard', time)
local needed = {}
local function need(name) needed[#needed + 1] = key(name) end
for _, group in ipairs(groups()) do
  need('again:' .. group[2])
  if isTemporary(group[2]) and wasQuiet then call('HSETNX', key('topic'), 'grace', time + ARGV[2]) end
  if isTemporary(group[2]) then need('alive:' .. group[2]) end
  for _, consumer in ipairs(call('XINFO', 'CONSUMERS', stream, group[2])) do need('alive:' .. consumer[2]) end
end
for _, producer in ipairs(call('ZRANGEBYSCORE', key('drafts'), 0, now())) do need('drafts:' .. producer) end
return needed
`);

/** group. Answers how many events it has not acknowledged. Redis 6.2 has no lag, and later ones often do not know it. */
export const behind: Script = script(`
local info = find(ARGV[1])
if not info then return 0 end
if info.lag then return info.pending + info.lag end
local length = call('XLEN', stream)
if length * largest() > ${pageBytes} then return length end
local count = info.pending
eachAfter(info['last-delivered-id'], function() count = count + 1 end)
return count
`);

/** group, position after which it begins. Answers 1 if it is new, and -1 if it was removed because its reader seemed dead. */
export const join: Script = script(`
if find(ARGV[1]) then return 0 end
if isTemporary(ARGV[1]) and call('GET', key('alive:' .. ARGV[1])) == 'gone' then return -1 end
evenIfFull()
call('XGROUP', 'CREATE', stream, ARGV[1], ARGV[2], 'MKSTREAM')
if ARGV[2] ~= '$' then
  call('HSET', key('topic'), 'since:' .. ARGV[1], fields(call('XINFO', 'STREAM', stream))['last-generated-id'])
end
return 1
`);

/** group, consumer, most. Answers with events that are due again, as position, message, attempt; when the next one is due; whether the topic has ended: 1, or 2 while the group has not acknowledged some events; `largest`; and how many events the consumer had before. */
export const again: Script = script(`
local group, found, time, bytes = ARGV[1], {}, now(), 0
local held = 0
for _, each in ipairs(find(group) and call('XPENDING', stream, group)[4] or {}) do
  if each[1] == ARGV[2] then held = tonumber(each[2]) end
end
local due = call('ZRANGEBYSCORE', key('again:' .. group), 0, time, 'LIMIT', 0, ARGV[3])
for _, id in ipairs(due) do
  if bytes >= ${pageBytes} then break end
  call('ZREM', key('again:' .. group), id)
  local entry = call('XCLAIM', stream, group, ARGV[2], 0, id)[1]
  if entry then
    bytes = bytes + #entry[2][2]
    local pending = call('XPENDING', stream, group, id, id, 1)[1]
    for _, value in ipairs({ id, entry[2][2], pending[4] }) do found[#found + 1] = value end
  end
end
local next = call('ZRANGE', key('again:' .. group), 0, 0, 'WITHSCORES')[2]
return { found, next and math.max(0, next - time) or -1, stateOf(group), largest(), held }
`);

/** group, positions, with m before those whose message surely names no object. Answers with the messages whose objects are to be removed, each behind its position, and with the state as `again` does. */
export const acknowledge: Script = script(`
local group = table.remove(ARGV, 1)
local since = call('HGET', key('topic'), 'since:' .. group)
for _, each in ipairs(ARGV) do
  local isPlain = each:sub(1, 1) == 'm'
  local id = isPlain and each:sub(2) or each
  if call('XACK', stream, group, id) == 1 then
    call('ZREM', key('again:' .. group), id)
    if not since or isAfter(id, since) then release(id, isPlain) end
  end
end
return { over, stateOf(group) }
`);

/** group, position, milliseconds */
export const retry: Script = script(`
if not find(ARGV[1]) or #call('XPENDING', stream, ARGV[1], ARGV[2], ARGV[2], 1) == 0 then return 0 end
call('XCLAIM', stream, ARGV[1], '-', 0, ARGV[2], 'JUSTID')
return call('ZADD', key('again:' .. ARGV[1]), now() + ARGV[3], ARGV[2])
`);

/** group, consumer, 1 to remove the group. Answers with the messages whose objects are to be removed, each behind its position. */
export const depart: Script = script(`
call('DEL', key('alive:' .. ARGV[2]))
local info = find(ARGV[1])
if not info then return over end
if ARGV[3] == '1' or isTemporary(ARGV[1]) then leave(info.name, info['last-delivered-id']) else handBack(info.name, ARGV[2], false) end
return over
`);

/** Looks after readers and producers that have died, for all groups. Answers like depart, with what they have left to remove. */
export const sweep: Script = script(`
local function isDead(consumer) return isDeclared('alive:' .. consumer) and call('EXISTS', key('alive:' .. consumer)) == 0 end
evenIfFull()
local isEarly = tonumber(call('HGET', key('topic'), 'grace') or '0') > now()
if not isEarly then call('HDEL', key('topic'), 'grace') end
for _, each in ipairs(groups()) do
  local info = fields(each)
  if isTemporary(info.name) then
    if not isEarly and isDead(info.name) then
      leave(info.name, info['last-delivered-id'])
      call('SET', key('alive:' .. info.name), 'gone', 'EX', 86400)
    end
  elseif isDeclared('again:' .. info.name) then
    for _, one in ipairs(call('XINFO', 'CONSUMERS', stream, info.name)) do
      local consumer = fields(one).name
      if consumer ~= '-' and isDead(consumer) then handBack(info.name, consumer, true) end
    end
  end
end
for _, producer in ipairs(call('ZRANGEBYSCORE', key('drafts'), 0, now())) do
  if isDeclared('drafts:' .. producer) then
    for number, message in pairs(fields(call('HGETALL', key('drafts:' .. producer)))) do
      isOver('draft ' .. producer .. ' ' .. number, message)
    end
    call('DEL', key('drafts:' .. producer))
    call('ZREM', key('drafts'), producer)
  end
end
local left = call('HGETALL', key('over'))
for i = 1, #left, 2 do
  if tonumber(left[i + 1]:sub(1, 13)) < now() - 60000 then isOver(left[i], left[i + 1]:sub(14)) end
end
return over
`);
