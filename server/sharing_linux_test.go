package server

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/servertest"
)

// What GET and SET share between all event loops, and why. Whatever else all of them write or lock bounds the
// throughput of a machine with many processors, and fails these tests.
var (
	sharedAlways = map[string]string{
		"srv.hotKeys.sampled": "hot keys of the node: at high rates a loop shows them one command in 256",
		"srv.ks.taps":         "sampled accesses: a few thousand keys of a full cache",
		"srv.advisor":         "the same buffer, and the simulations that run in the background",
	}
	sharedByExactPolicies = map[string]string{
		"srv.ks.ticks": "lru, lrm and fifo are exact over all stripes, so they need one counter",
	}
	sharedByNewKeys = map[string]string{
		"srv.ks.sums":  "one budget of memory: a stripe adds to it each 64 KiB",
		"srv.ks.arena": "one reserve of pages: a stripe takes one each 64 KiB",
	}
)

const sharingLoops = 4

// sharing is a node with several loops, each of which has a client whose keys lie in a stripe of their own.
type sharing struct {
	srv     *Server
	clients [sharingLoops]*client
	keys    [sharingLoops][]string
}

func newSharing(t *testing.T, policy string) *sharing {
	if servertest.UnderRace {
		t.Skip("it reads the memory of a running node")
	}
	was := runtime.GOMAXPROCS(2 * sharingLoops)
	t.Cleanup(func() { runtime.GOMAXPROCS(was) })
	s := &sharing{srv: start(t, "--maxmemory", "4gb", "--maxmemory-policy", policy)}
	s.srv.cron.stop()
	s.srv.cron = startIdleCron(s.srv)
	for range sharingLoops {
		c := dial(t, s.srv)
		s.clients[s.srv.net.ByID(uint64(c.Do("CLIENT ID").Int)).Loop()] = c
	}
	for i := 0; slices.ContainsFunc(s.keys[:], func(keys []string) bool { return len(keys) < 400 }); i++ {
		key := fmt.Sprint("key:", i)
		if n := s.srv.ks.StripeOf(0, []byte(key)); n < sharingLoops && len(s.keys[n]) < 400 {
			s.keys[n] = append(s.keys[n], key)
		}
	}
	for i := range s.clients {
		s.use(i, s.keys[i][:100]) // histograms, buffers and pages are made at first use
	}
	return s
}

// use has a loop's client write and read keys.
func (s *sharing) use(loop int, keys []string) {
	c, value := s.clients[loop], strings.Repeat("v", 500)
	for _, key := range keys {
		c.Expect("SET "+key+" "+value, "OK", "GET "+key, value)
	}
}

// written names what lies in the cache lines that every loop writes while it uses some of its keys.
func (s *sharing) written(from, to int) []string {
	const lineSize = 64
	m := mapMemory(s.srv)
	byLine := map[uintptr]map[int][]string{} // names, by the loop that wrote them
	for loop := range s.clients {
		before := m.copy()
		s.use(loop, s.keys[loop][from:to])
		for i, now := range m.copy() {
			for at := range now {
				if now[at] == before[i][at] {
					continue
				}
				line := (uintptr(m.regions[i].at) + uintptr(at)) / lineSize
				if byLine[line] == nil {
					byLine[line] = map[int][]string{}
				}
				byLine[line][loop] = append(byLine[line][loop], m.regions[i].name)
			}
		}
	}
	var names []string
	for _, byLoop := range byLine {
		if len(byLoop) == sharingLoops {
			names = slices.Concat(names, slices.Concat(slices.Collect(maps.Values(byLoop))...))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// listed returns the entry of some lists that a name is part of; "": there is none.
func listed(name string, lists ...map[string]string) string {
	for _, list := range lists {
		for prefix := range list {
			if strings.HasPrefix(name, prefix) {
				return prefix
			}
		}
	}
	return ""
}

func TestLoopsWriteNoCacheLineInCommon(t *testing.T) {
	suite.Long(t)
	for _, c := range []struct {
		policy   string
		from, to int
		more     map[string]string
	}{
		{"allkeys-adaptive", 0, 100, nil},
		{"allkeys-lfu", 0, 100, nil},
		{"noeviction", 0, 100, nil},
		{"allkeys-lru", 0, 100, sharedByExactPolicies},
		{"allkeys-adaptive", 100, 400, sharedByNewKeys},
	} {
		t.Run(fmt.Sprintf("%s keys %d to %d", c.policy, c.from, c.to), func(t *testing.T) {
			seen := map[string]bool{}
			for _, name := range newSharing(t, c.policy).written(c.from, c.to) {
				entry := listed(name, sharedAlways, c.more)
				if seen[entry] = true; entry == "" {
					t.Errorf("all loops write the cache line of %s", name)
				}
			}
			for entry := range c.more {
				if !seen[entry] {
					t.Errorf("%s is listed and not shared", entry)
				}
			}
		})
	}
}

func TestLoopsTakeNoLockInCommon(t *testing.T) {
	s := newSharing(t, "allkeys-adaptive")
	own := regexp.MustCompile(`^srv\.(ks\.stripes\[0\]|net\.loops\[0\])`)
	var held []string
	for name, mu := range mapMemory(s.srv).locks {
		if !own.MatchString(name) && listed(name, sharedAlways) == "" && mu.TryLock() {
			defer mu.Unlock()
			held = append(held, name)
		}
	}
	if !slices.Contains(held, "srv.ks.stripes[1].mu") || !slices.Contains(held, "srv.ks.pins.mu") {
		t.Fatalf("only these locks were found: %q", held)
	}
	s.use(0, s.keys[0][:100])
}

// The runtime's profiles see channels too, and locks that the node does not point to.
func TestLoopsWaitOnlyForStripes(t *testing.T) {
	suite.Long(t)
	s := newSharing(t, "allkeys-adaptive")
	defer runtime.SetMutexProfileFraction(runtime.SetMutexProfileFraction(1))
	runtime.SetBlockProfileRate(1)
	defer runtime.SetBlockProfileRate(0)
	var all sync.WaitGroup
	for loop := range s.clients {
		all.Go(func() { s.use(loop, slices.Concat(s.keys[:]...)) })
	}
	all.Wait()

	m := mapMemory(s.srv)
	first := m.locks["srv.ks.stripes[0].mu"]
	iteration := m.regions[slices.IndexFunc(m.regions, func(r region) bool { return r.name == "srv.sessions.loops[0].iteration" })]
	first.Lock() // so that there is a wait to be found
	s.clients[0].Send("GET " + s.keys[0][0])
	for (*atomic.Uint32)(iteration.at).Load()&1 == 0 {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(100 * time.Millisecond)
	first.Unlock()
	s.clients[0].Reply()

	allowed := regexp.MustCompile(`store\.\(\*DB\)\.(LockKey|Unlock)$|stats\.\(\*HotKeys\)\.Note$|heap\.\(\*Arena\)\.`)
	waits := 0
	for _, profile := range []func([]runtime.BlockProfileRecord) (int, bool){runtime.BlockProfile, runtime.MutexProfile} {
		records := make([]runtime.BlockProfileRecord, 10_000)
		n, _ := profile(records)
		for _, r := range records[:n] {
			switch caller, serving := waiterOf(r.Stack()); {
			case !serving:
			case allowed.MatchString(caller):
				waits++
			default:
				t.Errorf("%s has waited %d times", caller, r.Count)
			}
		}
	}
	if waits == 0 {
		t.Error("the profiles lack the wait for a stripe")
	}
}

// waiterOf is the function that called a lock or used a channel, and whether it did so for a command.
func waiterOf(stack []uintptr) (caller string, serving bool) {
	frames, first := runtime.CallersFrames(stack), ""
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if first == "" {
			first = f.Function
		}
		if caller == "" && strings.Contains(f.Function, "/cached/") {
			caller = f.Function
		}
		serving = serving || strings.HasSuffix(f.Function, "connHandler.Serve")
	}
	return caller, serving && first != "runtime.unlock" // that is the allocator's or the scheduler's
}

// memoryMap is all of Go's heap that a value leads to through pointers, slices and interfaces, by the names of
// the fields.
type memoryMap struct {
	regions []region
	locks   map[string]tryLocker
	seen    map[visit]bool
	queue   []func() // breadth first, so that each gets its shortest name
}

type tryLocker interface {
	sync.Locker
	TryLock() bool
}

type region struct {
	name string
	at   unsafe.Pointer
	size int
}

type visit struct {
	at  unsafe.Pointer
	typ reflect.Type
}

func mapMemory(srv *Server) *memoryMap {
	m := &memoryMap{locks: map[string]tryLocker{}, seen: map[visit]bool{}}
	m.follow("srv", reflect.ValueOf(srv))
	for ; len(m.queue) > 0; m.queue = m.queue[1:] {
		m.queue[0]()
	}
	return m
}

func (m *memoryMap) copy() (all [][]byte) {
	for _, r := range m.regions {
		all = append(all, bytes.Clone(unsafe.Slice((*byte)(r.at), r.size)))
	}
	return all
}

// follow adds what a pointer points to.
func (m *memoryMap) follow(name string, p reflect.Value) {
	if !p.IsNil() {
		m.queue = append(m.queue, func() { m.add(name, p.Elem()) })
	}
}

// add adds a value that has an address.
func (m *memoryMap) add(name string, v reflect.Value) {
	at, typ := v.Addr().UnsafePointer(), v.Type()
	if m.seen[visit{at, typ}] {
		return
	}
	m.seen[visit{at, typ}] = true
	v = reflect.NewAt(typ, at).Elem() // also if it is not exported
	if mu, is := v.Addr().Interface().(tryLocker); is && typ.PkgPath() == "sync" {
		m.locks[name] = mu
	}
	switch {
	case strings.HasPrefix(typ.Name(), "Pointer[") && typ.PkgPath() == "sync/atomic":
		m.follow(name, v.Addr().MethodByName("Load").Call(nil)[0])
	case v.Kind() == reflect.Struct && (typ.PkgPath() == "" || strings.Contains(typ.PkgPath(), "/cached/")):
		for i := range v.NumField() {
			m.add(name+"."+typ.Field(i).Name, v.Field(i))
		}
		return
	case v.Kind() == reflect.Pointer && strings.Contains(typ.Elem().PkgPath(), "/cached/"):
		m.follow(name, v)
	case v.Kind() == reflect.Interface && v.Elem().Kind() == reflect.Pointer && strings.Contains(v.Elem().Type().Elem().PkgPath(), "/cached/"):
		m.follow(name, v.Elem())
	case (v.Kind() == reflect.Slice || v.Kind() == reflect.Array) && v.Len() > 0:
		m.addElements(name, v)
		if v.Kind() == reflect.Array {
			return
		}
	}
	m.regions = append(m.regions, region{name, at, int(typ.Size())})
}

// addElements leaves long slices of plain values out: these are buffers, and the store's address space.
func (m *memoryMap) addElements(name string, v reflect.Value) {
	elem := v.Type().Elem()
	size := v.Len() * int(elem.Size())
	switch kind := elem.Kind(); {
	case size > 1<<20:
	case kind == reflect.Struct || kind == reflect.Pointer || kind == reflect.Interface:
		for i := range v.Len() {
			m.add(fmt.Sprintf("%s[%d]", name, i), v.Index(i))
		}
	case size <= 16<<10:
		m.regions = append(m.regions, region{name, v.Index(0).Addr().UnsafePointer(), size})
	}
}
