package stats

import (
	"cmp"
	"math"
	"slices"
	"sync"
)

// HotKeys finds the keys that are used most, of any number of keys, in bounded memory:
// Space-Saving (Metwally, Agrawal and El Abbadi 2005) with counts that fade, so that
// what was hot an hour ago is not. It keeps hotCounters keys; one that is not among them
// takes the place of the one with the least count, and inherits it as its error. A key
// with more than 1/hotCounters of all uses is surely there.
//
// A second count fades within seconds, so that a new rate shows quickly. It is used only for a key with enough
// recent samples. For other keys, chance would decide the ranking.
//
// Callers show it all uses while these are few, and else a sample at random ([HotRate]), so it
// costs the hot path next to nothing. Any goroutine may call it.
type HotKeys struct {
	mu     sync.Mutex
	by     map[hotName]*hotKey
	heap   []*hotKey // the least first
	last   int64     // ms of the last fading
	window float64   // seconds that the counts stand for

	recentWindow float64 // seconds that the recent counts stand for
	recentTotal  float64 // recent uses of all keys
}

type hotName struct {
	db   int
	name string
}

type hotKey struct {
	hotName
	count, err   float64 // in uses
	uses, writes float64 // since it is there
	recent       float64 // uses since it is there, faded by hotRecentHalf
	weight       float64 // uses that its last sample stood for
	at           int     // in the heap
}

const (
	hotCounters = 512
	hotNameMax  = 1 << 10 // longer keys are not looked at
	hotHalf     = 30.0    // seconds in which counts halve
	hotStep     = 0.1     // seconds between two fadings
	hotForgot   = 1.0 / 16

	hotRecentHalf    = 2.0 // seconds in which recent counts halve; a new rate shows to 97 % after 10 s
	hotRecentSamples = 10  // a recent count needs this many samples; its standard error is then 22 %
)

// Note shows a use of a key in a database at a time in ms. It stands for so many uses.
func (h *HotKeys) Note(key []byte, db int, write bool, uses float64, now int64) {
	if len(key) > hotNameMax {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.fade(now)
	h.recentTotal += uses
	k := h.by[hotName{db, string(key)}]
	switch {
	case k != nil:
	case len(h.heap) < hotCounters:
		k = &hotKey{hotName: hotName{db, string(key)}, at: len(h.heap)}
		h.heap = append(h.heap, k)
		h.up(k)
		if h.by == nil {
			h.by = make(map[hotName]*hotKey)
		}
		h.by[k.hotName] = k
	default:
		k = h.heap[0]
		delete(h.by, k.hotName)
		*k = hotKey{hotName: hotName{db, string(key)}, count: k.count, err: k.count, at: k.at}
		h.by[k.hotName] = k
	}
	k.count += uses
	k.uses += uses
	k.recent, k.weight = k.recent+uses, uses
	if write {
		k.writes += uses
	}
	h.down(k)
}

// fade lets the counts lose weight, at most once per hotStep.
func (h *HotKeys) fade(now int64) {
	if h.last == 0 {
		h.last = now
	}
	passed := float64(now-h.last) / 1000
	if passed < hotStep {
		return
	}
	h.last = now
	by, recentBy := math.Exp2(-passed/hotHalf), math.Exp2(-passed/hotRecentHalf)
	h.window = h.window*by + (1-by)*hotHalf/math.Ln2
	h.recentWindow = h.recentWindow*recentBy + (1-recentBy)*hotRecentHalf/math.Ln2
	h.recentTotal *= recentBy
	for _, k := range h.heap {
		k.count *= by
		k.err *= by
		k.uses *= by
		k.writes *= by
		k.recent *= recentBy
	}
}

func (h *HotKeys) up(k *hotKey) {
	for k.at > 0 && k.count < h.heap[(k.at-1)/2].count {
		h.swap(k.at, (k.at-1)/2)
	}
}

func (h *HotKeys) down(k *hotKey) {
	for {
		least := k.at
		for child := 2*k.at + 1; child <= 2*k.at+2 && child < len(h.heap); child++ {
			if h.heap[child].count < h.heap[least].count {
				least = child
			}
		}
		if least == k.at {
			return
		}
		h.swap(k.at, least)
	}
}

func (h *HotKeys) swap(i, j int) {
	h.heap[i], h.heap[j] = h.heap[j], h.heap[i]
	h.heap[i].at, h.heap[j].at = i, j
}

// HotKey is one of those used most.
type HotKey struct {
	Name   string
	DB     int
	PerSec float64 // uses, estimated; at most so many
	Error  float64 // and so many fewer at least
	Share  float64 // of all uses, 0 to 1
	Writes float64 // share of its uses that write, 0 to 1
}

// Top returns the n keys used most, the hottest first.
func (h *HotKeys) Top(n int, now int64) []HotKey {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.fade(now)
	window, recentWindow := max(h.window, 1), max(h.recentWindow, 1)
	var top []HotKey
	sum := 0.0
	for _, k := range h.heap {
		rate := k.recent / recentWindow
		if least := hotRecentSamples * k.weight / recentWindow; rate < least {
			rate = min((k.count-k.err)/window, least)
		}
		key := HotKey{Name: k.name, DB: k.db, PerSec: rate + k.err/window, Error: k.err / window, Writes: k.writes / max(k.uses, 1e-9)}
		sum += key.PerSec
		if k.count-k.err >= hotForgot {
			top = append(top, key)
		}
	}

	slices.SortFunc(top, func(a, b HotKey) int {
		return cmp.Or(cmp.Compare(b.PerSec-b.Error, a.PerSec-a.Error), cmp.Compare(a.Name, b.Name), cmp.Compare(a.DB, b.DB))
	})
	top = top[:min(n, len(top))]
	for i := range top {
		top[i].Share = top[i].PerSec / max(sum, h.recentTotal/recentWindow) // the sum lags after the load has grown
	}
	return top
}

// Reset forgets all.
func (h *HotKeys) Reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.by, h.heap, h.last, h.window, h.recentWindow, h.recentTotal = nil, nil, 0, 0, 0, 0
}
