//go:build unix

package settings

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/config"
)

type action string

const (
	set      action = "CONFIG SET"
	reload   action = "SIGHUP with"
	sigterm  action = "SIGTERM and restart"
	shutdown action = "SHUTDOWN and restart"
)

type step struct {
	action      action
	name, value string
}

func (s step) String() string {
	if s.name == "" {
		return string(s.action)
	}
	return fmt.Sprintf("%s %s %q", s.action, s.name, s.value)
}

// generate returns passes over the settings in random order, each followed by a restart.
// Every two passes change each setting once by CONFIG SET and once by SIGHUP.
func generate(t *testing.T, seed uint64, settings []config.Setting, passes int) (steps []step) {
	rng := rand.New(rand.NewPCG(seed, 0))
	first, last := rng.Perm(len(settings)), map[string]string{}
	for pass := range passes {
		for _, i := range rng.Perm(len(settings)) {
			s := &settings[i]
			list, err := values(s, rng)
			noError(t, err)
			current, changed := last[s.Name]
			if !changed {
				current = s.Default
			}
			rng.Shuffle(len(list), func(a, b int) { list[a], list[b] = list[b], list[a] })
			value := list[max(0, slices.IndexFunc(list, func(v string) bool { return v != current }))]
			how := []action{set, reload}[(first[i]+pass)%2]
			if how == reload || !s.Fixed {
				last[s.Name] = value
			}
			steps = append(steps, step{how, s.Name, value})
		}
		steps = append(steps, step{action: []action{sigterm, shutdown}[pass%2]})
	}
	return steps
}

// minimize removes steps before the last one for as long as the last one still fails.
// It returns its best result so far after two minutes.
func minimize(steps []step, fails func([]step) bool) []step {
	deadline := time.Now().Add(2 * time.Minute)
	for size := len(steps) - 1; size > 0; size /= 2 {
		for i := 0; i < len(steps)-1 && time.Now().Before(deadline); {
			if shorter := slices.Concat(steps[:i], steps[min(i+size, len(steps)-1):]); fails(shorter) {
				steps = shorter
			} else {
				i += size
			}
		}
	}
	return steps
}

func check(t *testing.T, nodes int, steps []step) {
	n, err := run(t, nodes, steps)
	if err == nil {
		return
	}
	t.Errorf("step %d: %v", n, err)
	var text strings.Builder
	for _, s := range minimize(steps[:n], func(steps []step) bool {
		n, err := run(t, nodes, steps)
		return err != nil && n == len(steps)
	}) {
		fmt.Fprintln(&text, s)
	}
	t.Fatalf("minimal failing sequence, with CONFIG REWRITE after each step:\n%s", &text)
}

// selected returns the settings that the variable SETTINGS names, or all settings.
func selected() []config.Setting {
	names := strings.Fields(os.Getenv("SETTINGS"))
	return slices.DeleteFunc(allSettings(), func(s config.Setting) bool { return len(names) > 0 && !slices.Contains(names, s.Name) })
}

// liveFirst moves the honoured settings that can change at run time to the front, and counts them.
func liveFirst(settings []config.Setting) (live int) {
	for i, s := range settings {
		if !s.Fixed && s.State() == config.Honoured {
			settings[i], settings[live] = settings[live], s
			live++
		}
	}
	return live
}

func TestEverySetting(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	var duration time.Duration
	if text := os.Getenv("DURATION"); text != "" {
		var err error
		duration, err = time.ParseDuration(text)
		noError(t, err)
	}
	random := duration > 0
	passes := suite.Nightly(1, 2)
	if random {
		passes = 4
	}
	settings := selected()
	if !random {
		settings = settings[:suite.Rounds(liveFirst(settings), len(settings))]
	}
	seeds, total := 0, 0
	for start := time.Now(); seeds == 0 || time.Since(start) < duration && !t.Failed(); seeds++ {
		seed := uint64(1)
		if random {
			seed = suite.Seed(t)
		}
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
				steps := generate(t, seed, settings, passes)
				check(t, nodes, steps)
				total += len(steps)
			})
		}
	}
	t.Logf("covered %d settings with %d seeds and %d steps", len(settings), seeds, total)
}

func TestListedSettingsExist(t *testing.T) {
	names := slices.Clone(keptAtRestart)
	for key := range listedValues {
		names = append(names, strings.Fields(key)...)
	}
	for _, name := range names {
		if !table.Known(name) {
			t.Errorf("there is no setting %s", name)
		}
	}
}

func TestEachSettingNeedsValues(t *testing.T) {
	generate(t, 1, allSettings(), 1)
	if list, err := values(&config.Setting{Name: "new", Kind: config.Text("a path")}, nil); err == nil {
		t.Errorf("generated %q for an unlisted path", list)
	}
}
