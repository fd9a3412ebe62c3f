package health

import "time"

// Score summarizes the delays of one kind within the last Window.
type Score struct {
	Total time.Duration
	Span  time.Duration // from the first incident to the last
}

// window holds the recent delays of one kind, oldest first.
type window []incident

type incident struct{ at, delay time.Duration }

func (w *window) add(now, delay time.Duration) {
	w.expire(now)
	*w = append(*w, incident{now, min(delay, maxDelay)})
}

func (w *window) expire(now time.Duration) {
	for len(*w) > 0 && now-(*w)[0].at > Window {
		*w = (*w)[1:]
	}
}

func (w *window) score(now time.Duration) (s Score) {
	w.expire(now)
	for _, i := range *w {
		s.Total, s.Span = s.Total+i.delay, i.at-(*w)[0].at
	}
	return s
}

// within reports whether the last incident is at most age old.
func (w window) within(now, age time.Duration) bool { return len(w) > 0 && now-w[len(w)-1].at <= age }
