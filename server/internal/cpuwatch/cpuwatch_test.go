package cpuwatch

import (
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/overload"
)

func TestSourceNeedsSaturationAndDelay(t *testing.T) {
	const slow = 300 * time.Millisecond
	for want, cases := range map[overload.Source]map[string]load{
		overload.None: {
			"idle":              {cores: 2, clients: 5000},
			"benchmark":         {cores: 1, used: 1, inLoops: 1, clients: 50, reads: 1e5, commands: 1e5, median: time.Millisecond},
			"slow disk":         {cores: 2, used: 0.1, inLoops: 1, clients: 50, reads: 100, commands: 100, median: slow},
			"slow peer":         {cores: 2, used: 0.3, turns: 500, queuedForTurns: 400},
			"prompt turns":      {cores: 2, used: 1.9, turns: 5000, queuedForTurns: 40},
			"paused process":    {cores: 2, timerDelay: time.Second},
			"one large request": {cores: 1, used: 1, inLoops: 1, clients: 2, reads: 3, commands: 3, median: slow},
			"shared machine":    {cores: 2, used: 0.2, denied: 2, timerDelay: 20 * time.Millisecond},
			"prompt handshakes": {cores: 2, used: 1, inHandshakes: 0.9, handshakes: 2000, queuedHandshakes: 20},
			"below the quota":   {cores: 0.5, quota: 0.5, used: 0.4},
		},
		overload.Handshakes: {"queue": {cores: 8, used: 1, inHandshakes: 0.9, handshakes: 500, queuedHandshakes: 900}},
		overload.Commands: {
			"unread sockets": {cores: 4, loops: 2, used: 2, inLoops: 2, clients: 60, reads: 200},
			"waiting turns":  {cores: 2, used: 0.6, denied: 0.8, turns: 1000, queuedForTurns: 400},
			"slow replies":   {cores: 2, used: 1.9, commands: 1e5, median: slow},
		},
		overload.Scripts: {"one key": {cores: 8, used: 1, inScripts: 1, scripts: 100, queuedForScripts: 50}},
		overload.OtherProcesses: {
			"late timers":  {cores: 8, used: 0.02, denied: 0.9, timerDelay: slow},
			"starved loop": {cores: 2, used: 0.02, denied: 1.6, inLoops: 0.5, clients: 200, reads: 1200},
		},
		overload.Quota: {"throttled": {cores: 0.2, quota: 0.2, used: 0.2, denied: 0.8}},
	} {
		for name, l := range cases {
			if got := l.source(); got != want {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
	}
}

func TestOnlySustainedOverloadIsReported(t *testing.T) {
	sources := map[byte]overload.Source{'c': overload.Commands, 's': overload.Scripts, 'o': overload.OtherProcesses}
	for intervals, reports := range map[string]string{
		"cccc..cccc..":          "............",
		"ccc.ccc.c..c":          ".....ccccc..",
		"cscscsscsssssss":       "....ccccccccsss",
		strings.Repeat("o", 16): strings.Repeat(".", 14) + "oo",
	} {
		var v verdict
		for i := range len(intervals) {
			if v.add(sources[intervals[i]]); v.reported != sources[reports[i]] {
				t.Errorf("after %s: got %q, want %q", intervals[:i+1], v.reported, sources[reports[i]])
			}
		}
	}
}
