package sim

import (
	"strconv"
	"strings"

	"github.com/cachedserver/cached/internal/keyuse"
)

// command adds the requests of one command.
func (m *monitorLog) command(name string, args [][]byte) {
	class := keyuse.Of(name)
	switch class.Kind {
	case keyuse.Other:
		m.ignored[name]++
	case keyuse.Flush:
		m.flushCommand(name, args)
	}
	for i := range class.Keys(args) {
		if key := m.key(args[i]); class.Kind == keyuse.Replace {
			m.replace(name, key, args, i)
		} else {
			m.use(class.Kind, name, key, args[i+1:])
		}
	}
}

func (m *monitorLog) flushCommand(name string, args [][]byte) {
	switch name {
	case "FLUSHALL":
		m.flush(keyScope{-1, -1})
	case "FLUSHDB":
		m.flush(keyScope{m.scope.db, -1})
	case "INVALIDATETAG":
		for _, tag := range args {
			m.invalidateTag(string(tag))
		}
	}
}

// use adds the requests for one key. args are the arguments after that key.
func (m *monitorLog) use(kind keyuse.Kind, name string, key uint32, args [][]byte) {
	switch kind {
	case keyuse.Read:
		if name == "GETEX" && len(args) > 0 {
			m.expire(key, m.ttlOption(key, args))
		}
		m.read(key, OpDefault, true)
	case keyuse.Peek:
		m.read(key, OpPeek, false)
	case keyuse.Take:
		m.read(key, OpLookup, false)
		m.emit(key, OpDelete, false)
	case keyuse.Delete:
		m.emit(key, OpDelete, false)
	case keyuse.Expire:
		if name == "PERSIST" {
			m.expire(key, 0)
		} else if ms := m.millisLeft(name, cell(args, 0)); ms > 0 {
			m.expire(key, ttlSeconds(ms))
		} else {
			m.emit(key, OpDelete, false)
		}
	case keyuse.Modify: // the largest write stands for the size of the complete value
		if ttl := m.remainingTTL(key); name == "INCREX" && ttl == 0 {
			m.set(key, 1, m.ttlOption(key, args))
		} else {
			m.write(key, max(m.history[key].size, unescapedSize(args...)), ttl)
		}
	case keyuse.Put, keyuse.Remove, keyuse.Push, keyuse.Trim:
		m.changeCollection(kind, name, key, args)
	}
}

// replace adds a write of the key at args[i].
func (m *monitorLog) replace(name string, key uint32, args [][]byte, i int) {
	value, ttl := cell(args, i+1), uint32(0)
	switch name {
	case "LEASEFILL":
		m.fill(key, args[1:])
		return
	case "SET":
		ttl = m.ttlOption(key, tail(args, 2))
	case "SETEX", "PSETEX":
		value, ttl = cell(args, 2), ttlSeconds(m.millisLeft(name, value))
	case "MSETEX":
		ttl = m.ttlOption(key, tail(args, 1+2*int(min(integer(args[0]), int64(len(args))))))
	}
	m.set(key, unescapedSize(value), ttl)
}

func (m *monitorLog) changeCollection(kind keyuse.Kind, name string, key uint32, args [][]byte) {
	h := &m.history[key]
	if h.ttl != 0 && h.expires != 0 && h.expires <= m.clock.now {
		h.contents, h.stored, h.expires = nil, false, 0
	}
	created := h.contents == nil
	if created {
		if kind == keyuse.Remove || kind == keyuse.Trim {
			return // the elements are unknown
		}
		h.contents, m.hasCollections = &contents{}, true
		if name == "APPEND" && h.stored {
			h.contents.bytes, h.contents.count, created = int64(h.size), 1, false
		}
	}
	c := h.contents
	switch kind {
	case keyuse.Put:
		c.put(name, args)
	case keyuse.Push:
		c.push(name, args, h.read != 0)
		created = created || c.count == int64(len(args))
	case keyuse.Remove:
		c.remove(args...)
	case keyuse.Trim:
		c.trim(name, args)
	}
	if c.count == 0 {
		m.emit(key, OpDelete, false)
	} else {
		m.writePart(key, c.size(), created)
	}
}

// writePart adds a write to a collection that now has the given size. A refill can consist of several
// such writes. A write that resizes an older collection is never a refill, because a cache that still
// has the key must see the new size.
func (m *monitorLog) writePart(key, size uint32, created bool) {
	h := &m.history[key]
	if h.read != 0 {
		h.rebuilding = created
	}
	h.read = max(h.read, h.refill)
	if size != h.size && !h.rebuilding {
		h.read = 0
	}
	if read := h.read; m.write(key, size, m.remainingTTL(key)) {
		h.refill = read
	}
}

// set adds a write that replaces the TTL. An apparent refill may be an update after a hit, so it does too.
func (m *monitorLog) set(key, size, ttl uint32) {
	hadTTL := m.history[key].ttl != 0
	if m.write(key, size, ttl) && (hadTTL || ttl != 0) {
		m.expire(key, ttl)
	}
	h := &m.history[key]
	h.contents, h.stored, h.expires = nil, true, m.clock.now+int64(ttl)*1000
}

func (m *monitorLog) remainingTTL(key uint32) uint32 {
	if left := m.history[key].expires - m.clock.now; left > 0 {
		return ttlSeconds(left)
	}
	return 0
}

// ttlOption returns the TTL that the options of SET or GETEX give a key.
func (m *monitorLog) ttlOption(key uint32, options [][]byte) uint32 {
	for i, option := range options {
		switch word := strings.ToUpper(string(option)); word {
		case "EX", "PX", "EXAT", "PXAT":
			return ttlSeconds(m.millisLeft(word, cell(options, i+1)))
		case "KEEPTTL":
			return m.remainingTTL(key)
		}
	}
	return 0
}

// integer returns 0 for an invalid number. It saturates, so a conversion to milliseconds cannot overflow.
func integer(arg []byte) int64 {
	n, _ := strconv.ParseInt(string(arg), 10, 50)
	return n
}

// tail returns the arguments from position i on, if there are any.
func tail(args [][]byte, i int) [][]byte { return args[min(i, len(args)):] }

// millisLeft converts the argument of a command or option such as EXPIRE or PXAT into a TTL.
func (m *monitorLog) millisLeft(word string, arg []byte) int64 {
	n := integer(arg)
	if word[0] != 'P' {
		n *= 1000
	}
	if strings.HasSuffix(word, "AT") {
		n -= m.clock.first + m.clock.now
	}
	return n
}
