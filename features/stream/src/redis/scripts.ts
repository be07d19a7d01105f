/**
 * The Lua scripts with which `redisStreams` changes a topic atomically. `shared` has the functions that all scripts
 * use, and the comment above it describes the keys. Each script's comment lists its arguments and its reply.
 */
import { redisScript, type Script } from '@muster/backends/redis';
import { producerTimes } from '../brokers.ts';

/** Bytes of events that one answer should have at most. It has one event at least. */
export const pageBytes: number = 8 * 2 ** 20;
/** Events that one call of a script names at most. They are arguments of a function, for which the stack has a limit. */
export const perCall = 10_000;
/** Bytes above which producers note the size of an event, so that readers ask for fewer. */
const large = 16 * 1024;
/** Pages that are read on each side of a group's position to count its lag: over 10,000 events, unless they are large. */
const countedPages = 160;

/*
 * The keys of a topic. All have the topic's name in braces, so that a cluster keeps them together.
 *
 *     stream            the events: field m or, if the event names an object, o
 *     stream:topic      hash: behind; keep, milliseconds and bytes; kept and keptBytes, of the events in stream:kept;
 *                       open, how many producers keep it open; p:PRODUCER, 1 if it does; n:NAME, the last producer of that name;
 *                       h:PRODUCER, when one without a name was heard, or `left`; latest and opened, the last of those and when it has come;
 *                       g:GROUP, a producer has named it; largest, bytes of the largest event if that is large;
 *                       heard, the last sign of life of any consumer; listened, the first after a long silence;
 *                       grace, until when no group of one reader is removed;
 *                       outage, until when nobody is taken for dead; dismissed, some reader without a group was;
 *                       waiting, how many events wait for the first group, and lastWaiting, the last of them;
 *                       vacated, the last event at the time when a group of a topic with `keep` was last removed;
 *                       since:GROUP, the last event that was accepted before a group that reads older ones
 *     stream:readers    hash: by event, how many groups that existed then have not acknowledged it; without an entry: one.
 *                       Released consumers delete by this count, so it is kept right. Here, the groups' positions decide
 *     stream:kept       sorted set: position and bytes of the events that are stored only because of `keep`
 *     stream:suspects   hash: by position and group, 0 if a consumer has died with the event, 1 while another one has begun it
 *     stream:over       hash: messages whose object is to be removed, behind the time at which somebody was told so
 *     stream:owners     hash: which name owns the topic's key (an empty field), or the name of a group; see `KeyOwners`.
 *                       Field ~~X: whether the keys that begin with `stream:again:X}` belong to groups or to topics
 *     stream:again:G    sorted set: events that group G gets again, by time
 *     stream:alive:C    consumer C lives, or (`gone`) was taken for dead and has lost its own group: expires
 *     stream:last:P     number of the last message of producer P: expires
 *     stream:drafts:P   hash: by number, messages for objects that producer P is storing
 *     stream:drafts     sorted set: producers with drafts, by the time at which they count as dead
 *
 * A group needs the events behind its last delivered one, and its pending ones. The delivery count of a pending event is its attempt.
 * Consumer `-` of a group has the events that nobody has: they wait in `again`.
 * A group whose name is ~ and an id of 22 characters
 * belongs to one reader, which has the same name, and is removed with it.
 *
 * A script uses only keys that its caller has declared. A full Redis refuses a script only at its first write, and only if that needs
 * memory; so what consumers need begins with `evenIfFull`. WAIT covers only what this connection has written; so a script that may
 * find its work done by an earlier attempt calls `rewrite`. A missing permission ends a script midway and undoes nothing; so an event
 * gets its new place before it loses the old one, and `open` changes only when the commands around it have worked.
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
local over, isUnattended = {}, false
local function isOver(id, message)
  call('HSET', key('over'), id, string.format('%013d', isUnattended and 0 or now()) .. message)
  over[#over + 1] = id
  over[#over + 1] = message
end
local function figure(name) return tonumber(call('HGET', key('topic'), name) or '0') end
local function limits()
  local ms, bytes = (call('HGET', key('topic'), 'keep') or '0 0'):match('(%S+) (%S+)')
  return tonumber(ms), tonumber(bytes)
end
local function groupsBut(name)
  local others = {}
  for _, each in ipairs(groups()) do if each[2] ~= name then others[#others + 1] = fields(each) end end
  return others
end
local function hasGroup(all)
  for _, each in ipairs(all or groups()) do if not isTemporary(each[2]) then return true end end
end
local lastWaiting
local function isWaiting(id)
  if lastWaiting == nil then
    lastWaiting = call('HGET', key('topic'), 'lastWaiting')
    if lastWaiting and hasGroup() then lastWaiting = false end
  end
  return lastWaiting and not isAfter(id, lastWaiting)
end
local function endWaiting()
  lastWaiting = false
  return call('HDEL', key('topic'), 'waiting', 'lastWaiting') > 0
end
local function lastId() return fields(call('XINFO', 'STREAM', stream))['last-generated-id'] end
local function startOfGroup()
  if hasGroup() or call('XLEN', stream) == 0 then return '$' end
  return call('HGET', key('topic'), 'vacated') or '0'
end
local function createGroup(group, start)
  call('XGROUP', 'CREATE', stream, group, start, 'MKSTREAM')
  if start == '$' then return end
  local last = lastId()
  call('HSET', key('topic'), 'since:' .. group, last)
  -- The caller's clock may be ahead, and the group would skip what comes until then.
  if start ~= '0' and isAfter(start, last) then call('XGROUP', 'SETID', stream, group, '$') end
end
local function isNeeded(id, some)
  for _, info in ipairs(some) do
    if isAfter(id, info['last-delivered-id']) then return true end
    if info.pending > 0 and #call('XPENDING', stream, info.name, id, id, 1) > 0 then return true end
  end
  return isWaiting(id)
end
local function delete(id, isPlain)
  local entry = not isPlain and call('XRANGE', stream, id, id)[1]
  call('XDEL', stream, id)
  if entry and entry[2][1] == 'o' then isOver(id, entry[2][2]) end
end
-- Changes nothing, but fails for a missing permission before the kept events and their counts can differ.
local function checkKeeping()
  call('HINCRBY', key('topic'), 'kept', 0)
  call('ZADD', key('kept'), 'XX', 0, '-')
  call('ZREM', key('kept'), '-')
  call('XRANGE', stream, '0-0', '0-0')
end
local function keep(id, bytes)
  local ms, count = id:match('(%d+)-(%d+)')
  if call('ZADD', key('kept'), ms, string.format('%010d %s %d', count, id, bytes)) == 0 then return end
  call('HINCRBY', key('topic'), 'kept', 1)
  call('HINCRBY', key('topic'), 'keptBytes', bytes)
end
local function releaser(group)
  local others, keeps = groupsBut(group), limits() > 0
  if keeps then checkKeeping() end
  local since, isCounted = call('HGET', key('topic'), 'since:' .. group), call('EXISTS', key('readers')) == 1
  return function(id, isPlain)
    local left = isCounted and tonumber(call('HGET', key('readers'), id) or '0') or 0
    if isNeeded(id, others) then
      if left > 1 and (not since or isAfter(id, since)) then call('HSET', key('readers'), id, left - 1) end
      return
    end
    if left > 0 then call('HDEL', key('readers'), id) end
    if not keeps then return delete(id, isPlain) end
    local entry = call('XRANGE', stream, id, id)[1]
    if entry then keep(id, #entry[2][2]) end
  end
end
local function expire()
  if figure('kept') == 0 then return end
  local ms, bytes = limits()
  local all, time = nil, now()
  for _ = 1, 5000 do
    local first = call('ZRANGE', key('kept'), 0, 0, 'WITHSCORES')
    if not first[1] or (tonumber(first[2]) + ms > time and figure('keptBytes') <= bytes) then return end
    local id, size = first[1]:match(' (%S+) (%d+)')
    if not all then evenIfFull() checkKeeping() end
    all = all or groupsBut()
    if not isNeeded(id, all) then delete(id) end
    call('ZREM', key('kept'), first[1])
    call('HINCRBY', key('topic'), 'kept', -1)
    call('HINCRBY', key('topic'), 'keptBytes', 0 - size)
  end
end
local function forget(producer)
  if call('HGET', key('topic'), 'p:' .. producer) == '1' then call('HINCRBY', key('topic'), 'open', -1) end
  call('HDEL', key('topic'), 'p:' .. producer, 'h:' .. producer)
end
local function eachUnnamed(visit)
  for field, heard in pairs(fields(call('HGETALL', key('topic')))) do
    if field:sub(1, 2) == 'h:' and visit(field:sub(3), heard) then return end
  end
end
local function behind(info)
  -- Counts the shorter side of the group's position, since each page is read with all its bytes.
  local last, size = info['last-delivered-id'], math.ceil(${pageBytes} / 8 / math.max(${large}, largest()))
  local before, after, low, high = 0, 0, '-', '(' .. last
  for pages = 1, math.huge do
    -- Redis's own figure is too high after a failover, so it only spares a long count.
    if pages > ${countedPages} and info.lag and info.lag <= call('XLEN', stream) - before then return info.pending + info.lag end
    local page = call('XRANGE', stream, low, last, 'COUNT', size)
    before = before + #page
    if #page < size then return info.pending + call('XLEN', stream) - before end
    low = '(' .. page[#page][1]
    page = call('XRANGE', stream, high, '+', 'COUNT', size)
    after = after + #page
    if #page < size then return info.pending + after end
    high = '(' .. page[#page][1]
  end
end
local function stateOf(group)
  if call('HGET', key('topic'), 'open') ~= '0' then return 0 end
  local info = find(group)
  if not info then return 0 end
  if info.pending > 0 then return 2 end
  return #call('XRANGE', stream, '(' .. info['last-delivered-id'], '+', 'COUNT', 1) == 0 and 1 or 0
end
local function heldBy(group, consumer, id) return call('XPENDING', stream, group, id, id, 1, consumer)[1] end
local function giveBack(group, id, attempts, due)
  call('ZADD', key('again:' .. group), due, id)
  call('XCLAIM', stream, group, '-', 0, id, 'RETRYCOUNT', math.max(0, attempts), 'JUSTID')
end
local function handBack(group, held, due, hasDied)
  local field = held[1] .. ' ' .. group
  local mark = call('HGET', key('suspects'), field)
  if mark or hasDied then call('HSET', key('suspects'), field, 0) end
  giveBack(group, held[1], (hasDied and mark == '1') and held[4] or held[4] - 1, due)
end
local function handBackAll(group, consumer, hasDied)
  repeat
    local held = call('XPENDING', stream, group, '-', '+', 500, consumer)
    for _, each in ipairs(held) do handBack(group, each, 0, hasDied) end
  until #held == 0
  call('XGROUP', 'DELCONSUMER', stream, group, consumer)
end
local function leave(group, last)
  local held, release = call('XPENDING', stream, group, '-', '+', 1000000), releaser(group)
  if not isTemporary(group) then
    endWaiting()
    if limits() > 0 then call('HSET', key('topic'), 'vacated', lastId()) end
  end
  call('XGROUP', 'DESTROY', stream, group)
  for _, each in ipairs(held) do
    call('HDEL', key('suspects'), each[1] .. ' ' .. group)
    release(each[1])
  end
  eachAfter(last, release)
  call('DEL', key('again:' .. group))
  call('HDEL', key('topic'), 'since:' .. group)
  expire()
end
local function takeLeftObjects()
  local left = call('HGETALL', key('over'))
  for i = 1, #left, 2 do
    if tonumber(left[i + 1]:sub(1, 13)) < now() - 60000 then isOver(left[i], left[i + 1]:sub(14)) end
  end
end
local function isDead(consumer) return isDeclared('alive:' .. consumer) and call('EXISTS', key('alive:' .. consumer)) == 0 end
local function isQuiet(life) return now() - (call('HGET', key('topic'), 'heard') or now()) > life * 2 / 3 end
local function needOfTemporary(group, wasQuiet, life, needed)
  if wasQuiet then call('HSETNX', key('topic'), 'grace', now() + life) end
  needed[#needed + 1] = key('alive:' .. group)
end
local function removeDeadTemporaries()
  if figure('grace') > now() then return end
  call('HDEL', key('topic'), 'grace')
  for _, info in ipairs(groupsBut()) do
    if isTemporary(info.name) and isDead(info.name) then
      call('HSET', key('topic'), 'dismissed', 1)
      leave(info.name, info['last-delivered-id'])
      call('SET', key('alive:' .. info.name), 'gone', 'EX', 86400)
    end
  end
end
`;

/** The keys of a topic that any script may use, and some more. */
export function keysOf(stream: string, ...more: readonly string[]): string[] {
  return [
    stream,
    ...['topic', 'readers', 'over', 'drafts', 'kept', 'suspects', ...more].map((name) => `${stream}:${name}`),
  ];
}

function script(body: string): Script {
  return redisScript(shared + body);
}

/** Changes nothing, so that WAIT has something to wait for. */
export const touch: Script = script('evenIfFull() rewrite()');

/**
 * The script that opens a topic. Arguments: 1 if the producer has opened the topic before, and only says that it lives or
 * restores what the server has lost; behind, keep, producer and its name, each of which may be empty; how many groups it names,
 * their names, then other groups that it has seen. Answers with the groups of the topic, or with nothing for a producer that awaits
 * the first group of a topic with `keep`.
 */
export const open: Script = script(`
evenIfFull()
rewrite()
local topic, isAgain, producer, name = key('topic'), ARGV[1] == '1', ARGV[4], ARGV[5]
if not isAgain and producer ~= '' and ARGV[3] == '' and ARGV[6] == '0' and limits() > 0 and not hasGroup() then return false end
local isLost = not call('HGET', topic, 'open')
if ARGV[2] ~= '' then call(isAgain and 'HSETNX' or 'HSET', topic, 'behind', ARGV[2]) end
if ARGV[3] ~= '' then call(isAgain and 'HSETNX' or 'HSET', topic, 'keep', ARGV[3]) end
local function register()
  local state, holder = call('HGET', topic, 'p:' .. producer), name ~= '' and call('HGET', topic, 'n:' .. name)
  if state == '1' or (isAgain and state) then return end
  if isAgain and holder and holder ~= producer then return call('HSET', topic, 'p:' .. producer, 0) end
  local all = call('HGETALL', topic)
  if holder then forget(holder) end
  -- Those that have ended are remembered for a while, since a sign of life may arrive late.
  local isOver = call('HGET', topic, 'open') == '0'
  for i = 1, (isOver or #all > 1000) and #all or 0, 2 do
    local kind = all[i]:sub(1, 2)
    if (kind == 'p:' and all[i + 1] == '0') or (isOver and (kind == 'p:' or kind == 'h:')) then call('HDEL', topic, all[i]) end
  end
  call('HINCRBY', topic, 'open', 1)
  call('HSET', topic, 'p:' .. producer, 1)
  if name ~= '' then return call('HSET', topic, 'n:' .. name, producer) end
  if isAgain then return end
  call('HSET', topic, 'opened', now(), 'latest', producer)
  eachUnnamed(function(other, heard) if heard == 'left' then forget(other) return true end end)
end
if producer ~= '' then
  register()
  local isGone = call('HGET', topic, 'p:' .. producer) ~= '1' or (isAgain and call('HGET', topic, 'h:' .. producer) == 'left')
  if name == '' and not isGone then call('HSET', topic, 'h:' .. producer, now()) end
end
local start = #ARGV >= 7 and startOfGroup()
for i = 7, #ARGV do
  local isNamed = i < 7 + ARGV[6]
  local isWanted = not isAgain or ((isNamed or isLost) and not call('HGET', topic, 'g:' .. ARGV[i]))
  if isWanted and not find(ARGV[i]) then createGroup(ARGV[i], start) end
  if isNamed and producer ~= '' then call('HSET', topic, 'g:' .. ARGV[i], 1) end
end
-- The limits of keep also hold for the events that wait for the first group.
if limits() > 0 and figure('waiting') > 0 and not hasGroup() then
  checkKeeping()
  endWaiting()
  local all = groupsBut()
  eachAfter('0', function(id)
    if not isNeeded(id, all) then keep(id, #call('XRANGE', stream, id, id)[1][2][2]) end
  end)
  isUnattended = true
  expire()
end
local names = {}
for _, each in ipairs(groups()) do names[#names + 1] = each[2] end
return names
`);

/** Claims a key for a name. Arguments: group or an empty text, name. Answers with the owner. */
export const claim: Script = script(`
evenIfFull()
rewrite()
call('HSETNX', key('owners'), ARGV[1], ARGV[2])
return call('HGET', key('owners'), ARGV[1])
`);

/**
 * Ends or leaves a topic. Arguments: producer; 1 if it has opened the topic, which the server may have lost; 1 if it
 * only leaves.
 */
export const end: Script = script(`
evenIfFull()
rewrite()
if ARGV[3] == '1' then
  if call('HGET', key('topic'), 'h:' .. ARGV[1]) then call('HSET', key('topic'), 'h:' .. ARGV[1], 'left') end
elseif call('HGET', key('topic'), 'p:' .. ARGV[1]) == '1' then
  call('HINCRBY', key('topic'), 'open', -1)
  call('HDEL', key('topic'), 'h:' .. ARGV[1])
  call('HSET', key('topic'), 'p:' .. ARGV[1], 0)
elseif ARGV[2] == '1' then
  call('HSETNX', key('topic'), 'open', 0)
end
if call('EXISTS', key('drafts:' .. ARGV[1])) == 1 then call('ZADD', key('drafts'), 0, ARGV[1])
else call('ZREM', key('drafts'), ARGV[1]) end
`);

/**
 * Records drafts. Arguments: producer, milliseconds after which it counts as dead, then number and message of each
 * draft.
 */
export const draft: Script = script(`
for i = 3, #ARGV, 2 do call('HSET', key('drafts:' .. ARGV[1]), ARGV[i], ARGV[i + 1]) end
call('ZADD', key('drafts'), now() + ARGV[2], ARGV[1])
`);

/**
 * The Lua script that publishes messages. Arguments: producer, number of the first message, milliseconds for which it is known,
 * how many groups it has named (-1: it has not opened the topic), their names; then m, or o and the number of its draft, and the
 * bytes of each. Answers how many were accepted, how many groups there are, and 1 if the object of the next one was removed. It
 * stops before that one: if this answer is lost, the next attempt must not take it for accepted. Answers with nothing if the
 * server has lost the producer or a named group.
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
local readers, room, noted = #all, tonumber(call('HGET', key('topic'), 'behind') or '10000') - length + figure('kept'), largest()
local keeps = limits() > 0
if keeps and readers == 0 then checkKeeping() end
local waits, waitsUpTo = readers == 0 and not keeps, nil
-- A reader without a group frees no event that waits, so these must not keep new ones from it.
if readers > 0 and not hasGroup(all) then room = room + math.min(length, figure('waiting')) end
local size = length > 0 and noted or 0
local answer = { 0, readers }
for i = 5 + math.max(0, ARGV[4]), #ARGV, 2 do
  if number + 1 > had then
    if (readers > 0 or waits) and room <= 0 then break end
    local kind, draft = ARGV[i]:sub(1, 1), ARGV[i]:sub(2)
    if draft ~= '' and call('HDEL', key('drafts:' .. ARGV[1]), draft) == 0 then
      answer[3] = 1
      break
    else
      local id = call('XADD', stream, '*', kind, ARGV[i + 1])
      if waits then waitsUpTo = id elseif readers == 0 then keep(id, #ARGV[i + 1]) end
      if readers > 1 then call('HSET', key('readers'), id, readers) end
      if #ARGV[i + 1] > ${large} then size = math.max(size, #ARGV[i + 1]) end
      room = room - 1
    end
  end
  number = number + 1
  answer[1] = answer[1] + 1
end
if answer[1] > 0 then call('SET', last, math.max(number, had), 'PX', ARGV[3]) end
if waitsUpTo then call('HSET', key('topic'), 'lastWaiting', waitsUpTo, 'waiting', call('XLEN', stream) - figure('kept')) end
if size ~= noted then call('HSET', key('topic'), 'largest', size) end
isUnattended = true
expire()
return answer
`);

/** Renews the record of a producer's last message. Arguments: producer, milliseconds for which it stays. */
export const remember: Script = script(`
local had = call('GET', key('last:' .. ARGV[1]))
if had then call('SET', key('last:' .. ARGV[1]), had, 'PX', ARGV[2]) end
`);

/**
 * The script for a consumer's heartbeat. Arguments: consumer, milliseconds for which it counts as alive, 1 if it has tried to say
 * so before. Answers with the keys that `sweep` needs. If nobody was heard for long, the server may have been away, so the others
 * get time to come back.
 */
export const live: Script = script(`
evenIfFull()
if call('GET', key('alive:' .. ARGV[1])) ~= 'gone' then call('SET', key('alive:' .. ARGV[1]), 1, 'PX', ARGV[2]) end
local time = now()
local wasQuiet = isQuiet(ARGV[2])
call(time - figure('heard') > ${producerTimes.gap} and 'HSET' or 'HSETNX', key('topic'), 'listened', time)
call('HSET', key('topic'), 'heard', time)
if wasQuiet and ARGV[3] == '1' then call('HSET', key('topic'), 'outage', time + ARGV[2] / 3) end
local needed = {}
local function need(name) needed[#needed + 1] = key(name) end
for _, group in ipairs(groups()) do
  need('again:' .. group[2])
  if isTemporary(group[2]) then needOfTemporary(group[2], wasQuiet, ARGV[2], needed) end
  for _, consumer in ipairs(call('XINFO', 'CONSUMERS', stream, group[2])) do need('alive:' .. consumer[2]) end
end
for _, producer in ipairs(call('ZRANGEBYSCORE', key('drafts'), 0, now())) do need('drafts:' .. producer) end
return needed
`);

/**
 * Lists the readers without a group. Argument: milliseconds for which a reader counts as alive. Answers with the keys
 * that `dismiss` needs; with none if each reader has a group.
 */
export const ungrouped: Script = script(`
evenIfFull()
local needed = {}
for _, group in ipairs(groups()) do
  if isTemporary(group[2]) then
    needOfTemporary(group[2], isQuiet(ARGV[1]), ARGV[1], needed)
    needed[#needed + 1] = key('again:' .. group[2])
  end
end
return needed
`);

/** For a producer that waits: forgets readers without a group that have died. Their objects are left to the next reader. */
export const dismiss: Script = script(`
evenIfFull()
isUnattended = true
removeDeadTemporaries()
`);

/**
 * Argument: group. Answers how many events it has not acknowledged. Redis 6.2 has no lag, and later ones often do not
 * know it, or are wrong.
 */
export const behind: Script = script(`
local info = find(ARGV[1])
return info and behind(info) or 0
`);

/**
 * Argument: group. Answers 1 if the topic is over for it, 2 if the producers have ended and its members hold events,
 * and otherwise 0.
 */
export const state: Script = script('return stateOf(ARGV[1])');

/** Answers with the stored events and the open producers, then name and lag of each group. */
export const report: Script = script(`
local answer = { call('XLEN', stream), figure('open') }
for _, info in ipairs(groupsBut()) do
  if not isTemporary(info.name) then answer[#answer + 1] = { info.name, behind(info) } end
end
return answer
`);

/** Answers with the groups that are so far behind that the topic is full. */
export const blocking: Script = script(`
local names, limit = {}, tonumber(call('HGET', key('topic'), 'behind') or '10000')
for _, info in ipairs(groupsBut()) do
  if not isTemporary(info.name) and behind(info) >= limit then names[#names + 1] = info.name end
end
return names
`);

/** Argument: group. Answers with its consumers, or with nothing if there is no such group. */
export const members: Script = script(`
if not find(ARGV[1]) then return false end
local names = {}
for _, each in ipairs(call('XINFO', 'CONSUMERS', stream, ARGV[1])) do names[#names + 1] = each[2] end
return names
`);

/**
 * Joins a group, and creates it if needed. Arguments: group, position after which it begins (empty: the default),
 * consumer, 1 if that has joined before. Answers 1 if it is new, 2 if it has also skipped events whose objects are left
 * to `sweep`, and -1 if it was removed because its reader seemed dead.
 */
export const join: Script = script(`
evenIfFull()
-- Redis itself lists a consumer only once it has got an event.
local function enter() call('XGROUP', 'CREATECONSUMER', stream, ARGV[1], ARGV[3]) end
if find(ARGV[1]) then enter() return 0 end
-- The mark of the reader expires. That of the topic goes only with a loss of data, after which the reader may go on.
local mayBeDismissed = ARGV[4] == '1' and figure('dismissed') == 1
if isTemporary(ARGV[1]) and (mayBeDismissed or call('GET', key('alive:' .. ARGV[1])) == 'gone') then return -1 end
createGroup(ARGV[1], ARGV[2] == '' and startOfGroup() or ARGV[2])
enter()
if isTemporary(ARGV[1]) or not endWaiting() or ARGV[2] == '' then return 1 end
isUnattended = true
eachAfter('0', releaser(''))
return #over > 0 and 2 or 1
`);

/**
 * Takes redeliveries. Arguments: group, consumer, maximum count. Answers with events that are due again, as position,
 * message, attempt and 1 for a suspect; when the next one is due; whether the topic has ended: 1, or 2 while the group
 * has not acknowledged some events; `largest`; and how many events the consumer had before. Redis sorts equal times by
 * text, in which 1-10 is before 1-2, so all of the last millisecond are sorted here.
 */
export const again: Script = script(`
evenIfFull()
local group, found, time, bytes = ARGV[1], {}, now(), 0
local held = 0
for _, each in ipairs(find(group) and call('XPENDING', stream, group)[4] or {}) do
  if each[1] == ARGV[2] then held = tonumber(each[2]) end
end
local due, ids, limit = {}, nil, ARGV[3] + 4096
repeat
  ids = call('ZRANGEBYSCORE', key('again:' .. group), 0, time, 'LIMIT', 0, limit)
  local isEnough = #ids < limit or ids[#ids]:match('%d+') ~= ids[tonumber(ARGV[3])]:match('%d+')
  limit = limit * 4
until isEnough
for at, id in ipairs(ids) do
  local ms, count = id:match('(%d+)-(%d+)')
  due[at] = { tonumber(ms), tonumber(count), id }
end
table.sort(due, function(a, b) return a[1] < b[1] or (a[1] == b[1] and a[2] < b[2]) end)
-- If this is refused, it must be before a claim has counted an attempt.
if #due > 0 then call('ZREM', key('again:' .. group), '-') end
for at = 1, math.min(#due, tonumber(ARGV[3])) do
  if bytes >= ${pageBytes} then break end
  local id = due[at][3]
  local entry = call('XCLAIM', stream, group, ARGV[2], 0, id)[1]
  call('ZREM', key('again:' .. group), id)
  if entry then
    bytes = bytes + #entry[2][2]
    local isSuspect = call('HGET', key('suspects'), id .. ' ' .. group) and 1 or 0
    found[#found + 1] = { id, entry[2][2], heldBy(group, ARGV[2], id)[4], isSuspect }
  else
    -- Somebody has deleted the event. Redis 6.2 would keep it pending.
    call('XACK', stream, group, id)
    call('HDEL', key('suspects'), id .. ' ' .. group)
  end
end
local next = call('ZRANGE', key('again:' .. group), 0, 0, 'WITHSCORES')[2]
return { found, next and math.max(0, next - time) or -1, stateOf(group), largest(), held }
`);

/**
 * Acknowledges events. Arguments: group, positions, with m before those whose message surely names no object. Answers
 * with the messages whose objects are to be removed, each behind its position, and with the state as `again` does.
 */
export const acknowledge: Script = script(`
local group = table.remove(ARGV, 1)
evenIfFull()
local release, hasSuspects = releaser(group), call('EXISTS', key('suspects')) == 1
for _, each in ipairs(ARGV) do
  local isPlain = each:sub(1, 1) == 'm'
  local id = isPlain and each:sub(2) or each
  if call('XACK', stream, group, id) == 1 then
    call('ZREM', key('again:' .. group), id)
    if hasSuspects then call('HDEL', key('suspects'), id .. ' ' .. group) end
    release(id, isPlain)
  end
end
expire()
return { over, stateOf(group) }
`);

/** Counts an attempt, and schedules a redelivery. Arguments: group, consumer, position, milliseconds. */
export const retry: Script = script(`
evenIfFull()
local held = find(ARGV[1]) and heldBy(ARGV[1], ARGV[2], ARGV[3])
if not held then return end
call('HDEL', key('suspects'), ARGV[3] .. ' ' .. ARGV[1])
giveBack(ARGV[1], ARGV[3], held[4], ARGV[4] == '0' and 0 or now() + ARGV[4])
`);

/** Schedules redeliveries without counting an attempt. Arguments: group, consumer, milliseconds, positions. */
export const handBack: Script = script(`
evenIfFull()
if not find(ARGV[1]) then return end
local due = ARGV[3] == '0' and 0 or now() + ARGV[3]
for i = 4, #ARGV do
  local held = heldBy(ARGV[1], ARGV[2], ARGV[i])
  if held then handBack(ARGV[1], held, due) end
end
`);

/** Marks a suspect as begun, so that a crash counts as an attempt. Arguments: group, consumer, position. */
export const begin: Script = script(`
evenIfFull()
if find(ARGV[1]) and heldBy(ARGV[1], ARGV[2], ARGV[3]) then call('HSET', key('suspects'), ARGV[3] .. ' ' .. ARGV[1], 1) end
`);

/**
 * Takes a consumer out of its group. Arguments: group; consumer, or an empty text for a caller that removes no objects;
 * 1 to remove the group. Answers with the messages whose objects are to be removed, each behind its position.
 */
export const depart: Script = script(`
call('DEL', key('alive:' .. ARGV[2]))
local info = find(ARGV[1])
if not info then return over end
evenIfFull()
isUnattended = ARGV[2] == ''
if ARGV[3] == '1' or isTemporary(ARGV[1]) then leave(info.name, info['last-delivered-id']) else handBackAll(info.name, ARGV[2]) end
return over
`);

/** Looks after readers and producers that have died, for all groups. Answers like depart, with what they have left to remove. */
export const sweep: Script = script(`
evenIfFull()
local isBack = figure('outage') > now()
if not isBack and math.max(figure('opened'), figure('listened')) < now() - ${producerTimes.grace} then
  local before = math.min(figure('opened') + 1, now() - ${producerTimes.life})
  local latest = call('HGET', key('topic'), 'latest')
  eachUnnamed(function(producer, heard)
    if heard ~= 'left' and producer ~= latest and tonumber(heard) < before then forget(producer) end
  end)
end
removeDeadTemporaries()
for _, each in ipairs(groups()) do
  local info = fields(each)
  if not isTemporary(info.name) and not isBack and isDeclared('again:' .. info.name) then
    for _, one in ipairs(call('XINFO', 'CONSUMERS', stream, info.name)) do
      local consumer = fields(one).name
      if consumer ~= '-' and isDead(consumer) then handBackAll(info.name, consumer, true) end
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
expire()
-- Released consumers do not delete what a later group was the last to read.
local release, all = releaser(''), groupsBut()
for _ = 1, figure('kept') == 0 and 5000 or 0 do
  local first = call('XRANGE', stream, '-', '+', 'COUNT', 1)[1]
  if not first or isNeeded(first[1], all) then break end
  release(first[1])
  if limits() > 0 then break end
end
takeLeftObjects()
return over
`);

/** For a producer. Answers like depart with the expired messages, unless the topic has a group or reader. */
export const expired: Script = script(`
if #groups() > 0 then return over end
evenIfFull()
expire()
takeLeftObjects()
return over
`);
