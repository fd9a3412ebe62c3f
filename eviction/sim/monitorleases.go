package sim

import (
	"maps"
	"slices"
	"strings"
)

// fillOptions are the arguments of LEASEFILL that follow the token. Times are in milliseconds.
type fillOptions struct {
	value              []byte
	ttl, stale, jitter int64
	early              bool
	tags               [][]byte
}

func (m *monitorLog) parseFill(args [][]byte) (o fillOptions) {
	for i := 0; i+1 < len(args); i += 2 {
		switch word, arg := strings.ToUpper(string(args[i])), args[i+1]; word {
		case "NEGATIVE":
			i--
		case "VALUE":
			o.value = arg
		case "EX", "PX":
			o.ttl = m.millisLeft(word, arg)
		case "STALE":
			o.stale = integer(arg)
		case "JITTER":
			o.jitter = integer(arg)
		case "EARLY":
			o.early = true
		case "TAGS":
			rest := args[i+2:]
			o.tags = rest[:min(max(integer(arg), 0), int64(len(rest)))]
			i += len(o.tags)
		}
	}
	return o
}

// fill adds a LEASEFILL. args starts with the token.
func (m *monitorLog) fill(key uint32, args [][]byte) {
	o, h := m.parseFill(tail(args, 1)), &m.history[key]
	size, ttl := unescapedSize(o.value), uint32(0)
	if o.ttl > 0 { // jitter takes off half of its percentage on average, and stale values are hits
		ttl = ttlSeconds(o.ttl - o.ttl*o.jitter/200 + o.stale)
	}
	if string(cell(args, 0)) == "*" { // an ordinary write
		h.read = 0
	}
	if h.ttl == 0 || o.stale > 0 || o.early {
		m.set(key, size, ttl)
	} else { // certainly a refill, so it must not extend the TTL in a cache that still has the key
		m.write(key, size, ttl)
		h.contents, h.expires = nil, m.clock.now+int64(ttl)*1000
	}
	if len(o.tags) > 0 {
		h.contents = &contents{}
	}
	for _, tag := range o.tags {
		if m.tagged[string(tag)] == nil {
			m.tagged[string(tag)] = map[uint32]*contents{}
		}
		m.tagged[string(tag)][key] = h.contents
	}
}

// invalidateTag deletes the keys whose current value has a tag.
func (m *monitorLog) invalidateTag(tag string) {
	values := m.tagged[tag]
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if m.history[key].contents == values[key] {
			m.emit(key, OpDelete, false)
		}
	}
	delete(m.tagged, tag)
}
