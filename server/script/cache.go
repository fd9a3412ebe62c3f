package script

import (
	"bytes"
	"cmp"
	"container/list"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/script/lua"
)

// Script is a compiled script. Its exported fields never change.
type Script struct {
	SHA   string // its name: 40 hexadecimal digits
	Body  string
	Flags Flags
	Shape Shape

	Undeclared atomic.Bool // it was seen to touch keys that it did not name
	// Overdraws is set by the host once a run has exceeded the margin of a quota and could not be rolled back.
	Overdraws atomic.Bool
	// WasBrief is set by the host if the last run that it timed was short.
	WasBrief atomic.Bool
	// Prefetch is set by the host once a run has read a declared key from another node.
	Prefetch atomic.Bool

	proto  *lua.Proto
	usedAt uint64        // cache.added when it was last moved; guarded by cache.mu
	spot   *list.Element // in the cache's order; nil if it was loaded to stay
}

// maxEvalScripts is how many scripts are kept that came by EVAL alone, as in
// Redis 7.4: an application that writes values into its scripts must not fill
// the memory. maxEvalBytes bounds their texts together.
const (
	maxEvalScripts = 500
	maxEvalBytes   = 32 << 20
)

// These are the limits of HasRoomToKeep. A cluster stores such scripts in its metadata.
const (
	maxKeptScripts = 2000
	maxKeptBytes   = 8 << 20
)

// cache holds the scripts by name.
type cache struct {
	mu     sync.RWMutex
	byName map[string]*Script // guarded by mu, as are the rest
	byBody map[string]*Script // the same: quicker than to take the SHA1
	order  *list.List         // scripts of EVAL, the longest unused first
	bytes  int                // of the texts of those
	total  int                // of all texts
	limit  int                // of bytes; see LimitEvalBytes
	gone   int64              // evicted
	added  uint64             // scripts ever added to order
}

func (c *cache) init() {
	c.byName, c.byBody, c.order = map[string]*Script{}, map[string]*Script{}, list.New()
}

// Find returns the script with a name, in any case, or nil.
func (it *Interpreter) Find(sha []byte) *Script {
	c := &it.scripts
	c.mu.RLock()
	s := c.byName[string(sha)]
	if s == nil && len(sha) == 40 {
		s = c.byName[strings.ToLower(string(sha))]
	}
	stale := c.needsRefresh(s)
	c.mu.RUnlock()
	if stale {
		c.use(s.SHA, false)
	}
	return s
}

// needsRefresh reports whether a lookup must move s to the end of the eviction order. Moving it once
// per added script keeps it ahead of unused scripts and spares most lookups the write lock.
// The caller holds mu.
func (c *cache) needsRefresh(s *Script) bool {
	return s != nil && s.spot != nil && s.usedAt != c.added
}

// Loaded returns the texts of the scripts that are to stay until Flush, by their names' order.
func (it *Interpreter) Loaded() (texts []string) {
	c := &it.scripts
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, sha := range slices.Sorted(maps.Keys(c.byName)) {
		if s := c.byName[sha]; s.spot == nil {
			texts = append(texts, s.Body)
		}
	}
	return texts
}

// FindBody returns the script with a text, or nil.
func (it *Interpreter) FindBody(body []byte) *Script {
	c := &it.scripts
	c.mu.RLock()
	s := c.byBody[string(body)]
	stale := c.needsRefresh(s)
	c.mu.RUnlock()
	if stale {
		c.use(s.SHA, false)
	}
	return s
}

// Load compiles a script that is to stay until Flush.
func (it *Interpreter) Load(body string) (*Script, error) { return it.load(body, true) }

// HasRoomToKeep reports whether the scripts that stay until Flush, and one more of the given size, are within their limits.
func (it *Interpreter) HasRoomToKeep(bytes int) bool {
	c := &it.scripts
	c.mu.RLock()
	defer c.mu.RUnlock()

	limit := min(cmp.Or(c.limit, maxEvalBytes), maxKeptBytes)
	return len(c.byName)-c.order.Len() < maxKeptScripts && c.total-c.bytes+bytes <= limit
}

// Eval compiles a script that is kept as long as it is used more than others.
func (it *Interpreter) Eval(body []byte) (*Script, error) { return it.load(string(body), false) }

func (it *Interpreter) load(body string, stay bool) (*Script, error) {
	c := &it.scripts
	sha := digest(body)
	if s := c.use(sha, stay); s != nil {
		return s, nil
	}
	s := &Script{SHA: sha, Body: body}
	code, err := s.shebang()
	if err != nil {
		return nil, err
	}
	if s.proto, s.Shape, err = compile(code, scriptSource, survey, it.table); err != nil {
		return nil, protocol.Errorf(textCompile, err)
	}
	return c.add(s, stay), nil
}

// use returns a script that is there and notes that it is used.
func (c *cache) use(sha string, stay bool) *Script {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.byName[sha]
	if s == nil || s.spot == nil {
		return s
	}
	if stay {
		c.keep(s)
		return s
	}
	c.order.MoveToBack(s.spot)
	s.usedAt = c.added
	return s
}

// keep has a script of EVAL stay. Called with mu held.
func (c *cache) keep(s *Script) {
	c.order.Remove(s.spot)
	c.bytes -= len(s.Body)
	s.spot = nil
}

func (c *cache) add(s *Script, stay bool) *Script {
	c.mu.Lock()
	defer c.mu.Unlock()
	if other := c.byName[s.SHA]; other != nil {
		return other
	}
	c.byName[s.SHA], c.byBody[s.Body] = s, s
	c.total += len(s.Body)
	if stay {
		return s
	}
	s.spot = c.order.PushBack(s)
	c.added++
	c.bytes += len(s.Body)
	c.trim()
	return s
}

// LimitEvalBytes lowers the limit on the texts of the scripts that EVAL has cached. 0 restores maxEvalBytes.
func (it *Interpreter) LimitEvalBytes(n int64) {
	c := &it.scripts
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit = int(min(n, maxEvalBytes))
	c.trim()
}

// trim evicts the scripts of EVAL that exceed the limits, but never the last one. The caller holds mu.
func (c *cache) trim() {
	for c.order.Len() > maxEvalScripts || c.bytes > cmp.Or(c.limit, maxEvalBytes) && c.order.Len() > 1 {
		c.evict(c.order.Front())
	}
}

func (c *cache) evict(e *list.Element) {
	s := c.order.Remove(e).(*Script)
	delete(c.byName, s.SHA)
	delete(c.byBody, s.Body)
	c.bytes -= len(s.Body)
	c.total -= len(s.Body)
	c.gone++
}

// Flush forgets all scripts.
func (it *Interpreter) Flush() {
	c := &it.scripts
	c.mu.Lock()
	c.init()
	c.bytes, c.total = 0, 0
	c.mu.Unlock()
	it.mu.Lock()
	it.idle = nil
	it.mu.Unlock()
}

// Count tells how many scripts there are, how many bytes their texts take, and
// how many were dropped for others.
func (it *Interpreter) Count() (scripts, bytes int, evicted int64) {
	c := &it.scripts
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.byName), c.total, c.gone
}

// Known returns the shape of what a call would run: of a function by its name, of
// a script by its text or its SHA1. nil: it is not known yet.
func (it *Interpreter) Known(function, byBody bool, word []byte) *Shape {
	var s *Script
	switch {
	case function:
		return it.funcs.shape(word)
	case byBody:
		s = it.FindBody(word)
	default:
		if s = it.Find(word); s == nil {
			return &Shape{Straight: true} // there is nothing to run
		}
	}
	if s == nil {
		return nil
	}
	return &s.Shape
}

// FlagsOf are the flags of what Known looks for; false: there is none, or its first line is
// wrong.
func (it *Interpreter) FlagsOf(function, byBody bool, word []byte) (flags Flags, known bool) {
	switch {
	case function:
		if f := it.Function(word); f != nil {
			return f.Flags, true
		}
	case byBody:
		s := Script{Body: string(word[:bytes.IndexByte(word, '\n')+1])} // one line alone has no flags
		_, err := s.shebang()
		return s.Flags, err == nil
	default:
		if s := it.Find(word); s != nil {
			return s.Flags, true
		}
	}
	return 0, false
}
