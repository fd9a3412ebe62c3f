package client

// What a Queue does in one step on the server. A job is an entry of the stream with the fields
//
//	id | failed: attempts so far | at: when it was put, ms | job: as the codec made it
//
// and in the sorted set of those to come later, by the time in ms, a string of the same:
//
//	failed:at:length of id:id job

// queueTime is before scripts that need the server's clock.
const queueTime = `
local t = redis.call('TIME')
local now = t[1] * 1000 + math.floor(t[2] / 1000)
`

// addJob is before scripts that put a job into a stream.
const addJob = `
local function add(key, failed, at, id, job)
  return redis.call('XADD', key, '*', 'id', id, 'failed', failed, 'at', at, 'job', job)
end
`

// findJob is before scripts that move an entry: it returns nothing if there is none, for somebody
// else was quicker.
const findJob = `
local e = redis.call('XRANGE', KEYS[1], ARGV[1], ARGV[1])[1]
if not e then return 0 end
local f = {}
for i = 1, #e[2], 2 do f[e[2][i]] = e[2][i + 1] end
`

// checkMine is before scripts by which a worker gives a job away: they do nothing if another worker has it.
const checkMine = `
local p = redis.call('XPENDING', KEYS[1], 'workers', ARGV[1], ARGV[1], 1)[1]
if not p or p[2] ~= ARGV[2] then return 0 end
`

// packJob is before scripts that put a job into the sorted set. Identical jobs must remain separate
// members, so a duplicate gets leading zeros, which every release reads as part of the first number.
const packJob = `
local function later(key, time, failed, at, id, job)
  local packed = failed .. ':' .. at .. ':' .. #id .. ':' .. id .. job
  while redis.call('ZADD', key, 'NX', time, packed) == 0 do packed = '0' .. packed end
  return 1
end
`

var (
	// putJob: the stream and the sorted set; the id, a delay in ms and the job.
	putJob = newScript(queueTime + addJob + packJob + `
if ARGV[2] == '0' then return add(KEYS[1], 0, now, ARGV[1], ARGV[3]) end
return later(KEYS[2], now + ARGV[2], 0, now, ARGV[1], ARGV[3])`)

	// createGroupWhenFull: the stream. A queue that filled its memory before the first worker started can
	// only shrink once it has a group. Servers stop checking memory after a script's first write, so the
	// script starts with two writes that cancel out.
	createGroupWhenFull = newScript(`
redis.call('PEXPIRE', KEYS[1], 3600000)
redis.call('PERSIST', KEYS[1])
return redis.call('XGROUP', 'CREATE', KEYS[1], 'workers', 0, 'MKSTREAM')`)

	// promoteJobs: the sorted set and the stream; a limit. It moves jobs whose time has come, and returns how many.
	promoteJobs = newScript(queueTime + addJob + `
local due = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', now, 'LIMIT', 0, ARGV[1])
for _, packed in ipairs(due) do
  local failed, at, n, rest = string.match(packed, '^(%d+):(%d+):(%d+):(.*)$')
  redis.call('ZREM', KEYS[1], packed)
  add(KEYS[2], failed, at, string.sub(rest, 1, n), string.sub(rest, n + 1))
end
return #due`)

	// endJob: the stream; the entry. Who had it does not matter: it is done.
	endJob = newScript(`
redis.call('XACK', KEYS[1], 'workers', ARGV[1])
return redis.call('XDEL', KEYS[1], ARGV[1])`)

	// retryJob: the stream and the sorted set; the entry, the worker, attempts so far, and a delay in ms.
	retryJob = newScript(queueTime + packJob + checkMine + findJob + `redis.call('XACK', KEYS[1], 'workers', ARGV[1])
redis.call('XDEL', KEYS[1], ARGV[1])
return later(KEYS[2], now + ARGV[4], ARGV[3], f.at, f.id, f.job)`)

	// buryJob: the stream and the one of dead letters; the entry, the worker, attempts so far, the
	// reason, and how many dead letters are kept.
	buryJob = newScript(checkMine + findJob + `redis.call('XACK', KEYS[1], 'workers', ARGV[1])
redis.call('XDEL', KEYS[1], ARGV[1])
redis.call('XADD', KEYS[2], 'MAXLEN', '~', ARGV[5], '*', 'id', f.id, 'failed', ARGV[3], 'at', f.at, 'job', f.job, 'why', ARGV[4])
return 1`)

	// reviveJob: the stream of dead letters and the one of jobs; the entry.
	reviveJob = newScript(addJob + findJob + `redis.call('XDEL', KEYS[1], ARGV[1])
add(KEYS[2], 0, f.at, f.id, f.job)
return 1`)

	// keepJobs: the stream; a worker and the entries it has at hand. It returns those that it
	// has no longer.
	keepJobs = newScript(`
local lost = {}
for i = 2, #ARGV do
  local p = redis.call('XPENDING', KEYS[1], 'workers', ARGV[i], ARGV[i], 1)[1]
  if p and p[2] == ARGV[1] then
    redis.call('XCLAIM', KEYS[1], 'workers', ARGV[1], 0, ARGV[i], 'JUSTID')
  else
    lost[#lost + 1] = ARGV[i]
  end
end
return lost`)

	// takeOver: the stream; a worker, how long a job must have been left alone, in ms, and how many are
	// wanted. It returns entries of workers that have died, each with how often it was delivered before.
	takeOver = newScript(`
local got = {}
for _, p in ipairs(redis.call('XPENDING', KEYS[1], 'workers', 'IDLE', ARGV[2], '-', '+', ARGV[3])) do
  local e = redis.call('XCLAIM', KEYS[1], 'workers', ARGV[1], ARGV[2], p[1])[1]
  if e then got[#got + 1] = {e, p[4]} end
end
return got`)

	// leaveQueue: the stream; a worker, which goes unless it has jobs at hand.
	leaveQueue = newScript(`
for _, c in ipairs(redis.call('XINFO', 'CONSUMERS', KEYS[1], 'workers')) do
  if c[2] == ARGV[1] and c[4] == 0 then return redis.call('XGROUP', 'DELCONSUMER', KEYS[1], 'workers', ARGV[1]) end
end
return 0`)

	// queueStats: the three keys.
	queueStats = newScript(queueTime + `
local pending, oldest = 0, 0
if redis.call('EXISTS', KEYS[1]) == 1 then
  for _, g in ipairs(redis.call('XINFO', 'GROUPS', KEYS[1])) do
    if g[2] == 'workers' then pending = g[6] end
  end
  local e = redis.call('XRANGE', KEYS[1], '-', '+', 'COUNT', 1)[1]
  if e then
    for i = 1, #e[2], 2 do if e[2][i] == 'at' then oldest = now - e[2][i + 1] end end
  end
end
return {redis.call('XLEN', KEYS[1]), pending, redis.call('ZCARD', KEYS[2]), redis.call('XLEN', KEYS[3]), oldest}`)
)
