package migrate

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestScheduleKeepsTheOrderOfEachKey(t *testing.T) {
	r := rand.New(rand.NewPCG(suite.Seed(t), 0))
	s := newSchedule(16, nil)
	var uses [][]dbKey
	for range 5000 {
		db, other := r.IntN(3), r.IntN(3)
		a, b := strconv.Itoa(r.IntN(100)), strconv.Itoa(r.IntN(100))
		args, keys, used := words("INCR", a), words(a), []dbKey{{db, a}}
		switch r.IntN(10) {
		case 0:
			args, keys, used = words("SMOVE", a, b, "member"), words(a, b), append(used, dbKey{db, b})
		case 1:
			args, used = words("MOVE", a, strconv.Itoa(other)), append(used, dbKey{other, a})
		case 2:
			args, keys, used = words("COPY", a, b, "DB", strconv.Itoa(other)), words(a, b), append(used, dbKey{other, b})
		}
		s.add(db, args, keys, pendingCommand{name: string(args[0])})
		uses = append(uses, used)
	}
	keysOf := map[*scheduled][]dbKey{}
	for i := range s.commands {
		keysOf[&s.commands[i]] = uses[i]
	}
	latest := map[dbKey]*scheduled{}
	for _, stage := range s.stages() {
		for _, c := range stage {
			for _, key := range keysOf[c] {
				if earlier := latest[key]; earlier != nil && (earlier.from > c.from || earlier.stage == c.stage && earlier.group != c.group) {
					t.Fatalf("key %v: %+v is not ordered after %+v", key, *c, *earlier)
				}
				latest[key] = c
			}
			delete(keysOf, c)
		}
	}
	if len(keysOf) > 0 {
		t.Errorf("%d commands were not scheduled", len(keysOf))
	}
}

func TestSingleKeyCommandsNeedOneStageAndOneRunPerGroup(t *testing.T) {
	const partitions, databases = 16, 3
	s := newSchedule(partitions, nil)
	for i := range 5000 {
		args := words([]string{"SET", "LPUSH", "PEXPIREAT", "SADD"}[i%4], fmt.Sprint("key", i%500), "1")
		s.add(i%databases, args, args[1:2], pendingCommand{name: string(args[0])})
	}
	stages, runs := s.stages(), 1
	for i, c := range stages[0][1:] {
		if c.group != stages[0][i].group {
			runs++
		}
	}
	if len(stages) != 1 || runs != partitions*databases {
		t.Errorf("%d stages and %d runs, want 1 and %d", len(stages), runs, partitions*databases)
	}
}
