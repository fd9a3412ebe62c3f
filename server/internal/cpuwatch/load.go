package cpuwatch

import (
	"time"

	"github.com/cachedserver/cached/cluster/overload"
)

const (
	// harmfulDelay is the typical wait from which clients start to time out.
	harmfulDelay = 100 * time.Millisecond
	// saturated is the utilization from which a resource is the bottleneck.
	saturated = 0.85
	// minQueue is the number of waiting requests that distinguishes a queue from a few large requests.
	minQueue = 8
)

// load describes an interval of about one second.
type load struct {
	// These fields are in cores, or seconds per second.
	cores, quota float64 // available to the process; quota is 0 if there is none
	used         float64
	denied       float64 // threads were runnable, but the kernel did not run them
	inLoops      float64 // wall time, like the next two fields
	inScripts    float64
	inHandshakes float64

	timerDelay time.Duration // mean

	loops, clients float64
	reads          float64 // per second

	commands float64 // per second
	median   time.Duration

	turns          float64 // per second
	queuedForTurns float64

	scripts          float64 // per second
	queuedForScripts float64

	handshakes       float64 // per second
	queuedHandshakes float64
}

// source returns the reason why clients waited for a CPU, or None if they did not.
func (l *load) source() overload.Source {
	atQuota := l.quota > 0 && l.used >= 0.9*l.quota
	half := min(l.demand(), l.cores) / 2
	switch {
	case l.handshakesWait():
		return overload.Handshakes
	case !atQuota && !l.goroutinesWait() && !l.socketsWait() && !l.sessionsWait() && !l.scriptsWait():
		return overload.None
	case !atQuota && l.starved():
		return overload.OtherProcesses
	case l.inHandshakes >= half:
		return overload.Handshakes
	case l.inScripts >= half || l.scriptsWait():
		return overload.Scripts
	case atQuota:
		return overload.Quota
	}
	return overload.Commands
}

// demand returns the cores that the process used or waited for. Waits for a disk, a peer or SIGCONT do not count.
func (l *load) demand() float64 { return l.used + l.denied }

// mayWait reports whether there is a delay or a queue that the field denied could explain.
func (l *load) mayWait() bool {
	return max(l.timerDelay, l.median) >= harmfulDelay/4 || max(l.queuedForScripts, l.queuedForTurns) >= minQueue || l.inLoops >= 0.1 && longQueue(l.clients, l.reads/2)
}

// starved reports whether the kernel gave the process only a small part of the CPU time that it asked for.
func (l *load) starved() bool { return l.denied > 4*l.used && l.used < l.cores/6 }

// longQueue estimates the wait in a queue by Little's law, and reports whether it is harmful.
func longQueue(length, servedPerSecond float64) bool {
	return length >= max(minQueue, servedPerSecond*harmfulDelay.Seconds())
}

func (l *load) handshakesWait() bool {
	return l.inHandshakes >= 0.1 && longQueue(l.queuedHandshakes, l.handshakes)
}

// goroutinesWait reports whether the process as a whole lacks CPU time.
func (l *load) goroutinesWait() bool {
	if l.timerDelay >= harmfulDelay && l.demand() >= min(l.cores, 1)/2 {
		return true
	}
	return l.demand() >= saturated*l.cores && l.median >= harmfulDelay && l.commands*l.median.Seconds() >= minQueue
}

// socketsWait reports whether the event loops are saturated and take long to read from all clients in turn.
// Command latencies do not include that wait.
func (l *load) socketsWait() bool {
	busy := l.inLoops
	if l.starved() { // a starved loop spends most of its time waiting to be woken, which counts as idle
		busy *= 3
	}
	return min(busy, l.demand()) >= saturated*max(1, min(l.loops, l.cores)) && longQueue(l.clients, l.reads)
}

// sessionsWait reports whether a cluster node throttles its clients for lack of CPU time. The throttle keeps the other
// queues short, and leaves the CPUs partly idle while the admitted writes are replicated.
func (l *load) sessionsWait() bool {
	return l.demand() >= l.cores/2 && longQueue(l.queuedForTurns, l.turns)
}

// scriptsWait needs only most of one core, because scripts with common keys run one at a time, with gaps.
func (l *load) scriptsWait() bool {
	return min(l.inScripts, l.demand()) >= 0.6 && longQueue(l.queuedForScripts, l.scripts)
}
