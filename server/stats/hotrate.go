package stats

// HotRate says how many of a thread's uses are shown to [HotKeys]: all while there are few, so
// that a quiet server names the right keys, too, and fewer the more there are. The zero value
// shows all.
type HotRate struct {
	every       uint32 // one of so many uses is shown; 0: all
	shown, uses uint32 // in the present second
	since       int64  // ms
}

const (
	// HotSample is how many uses one that is shown stands for at most.
	HotSample = 256
	hotShown  = 1000 // uses per second up to which all are shown
	// hotThinning reduces the sample of a busier thread to about 125 uses per second. At moderate load the
	// counters are not in the CPU's caches, and showing a use costs as much as running a GET.
	hotThinning = 8
)

// Every is how many uses one that is shown stands for at present.
func (r *HotRate) Every() uint32 { return max(r.every, 1) }

// Note counts a use that is shown at a time in ms.
func (r *HotRate) Note(now int64) {
	r.shown++
	r.uses += r.Every()
	switch passed := now - r.since; {
	case passed >= 1000 || passed < 0:
		r.every = uint32(min(int64(r.uses)*1000/max(passed, 1000)/hotShown*hotThinning, HotSample))
		r.shown, r.uses, r.since = 0, 0, now
	case r.shown >= hotShown: // many more than in the second before
		r.every = min(2*r.Every(), HotSample)
		r.shown = 0
	}
}
