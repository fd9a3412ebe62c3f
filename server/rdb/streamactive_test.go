package rdb

import (
	"bytes"
	"fmt"
	"maps"
	"testing"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// activeTimesOf returns the active times of a stream's consumers by group and name.
func activeTimesOf(db *store.DB, key string) map[string]int64 {
	times := map[string]int64{}
	v, _ := db.Peek([]byte(key))
	s := value.OpenStream(db.ItemOf(v), nil)
	for g := range s.EachGroup {
		for c := range g.EachConsumer {
			times[fmt.Sprintf("%s/%s", g.Name(), c.Name())] = c.Active
		}
	}
	return times
}

func TestActiveTimesSurviveFilesAndNodePayloads(t *testing.T) {
	const seen = 5000
	ks, db := world(t)
	consumers := map[string]int{"small": 2, "large": activePerField + 1, "same": 2}
	for key, n := range consumers {
		l := Loader{DB: db, Key: []byte(key), Packing: packing()}
		l.Begin(Stream, 0)
		for _, group := range []string{"g", "h"} {
			l.Stream(StreamGroup{Name: []byte(group)})
			for i := range n {
				c := StreamConsumer{fmt.Append(nil, "c", i), seen, int64(i*int(group[0]) - 1)}
				if key == "same" {
					c.Active = seen
				}
				l.Stream(c)
			}
		}
		if err := l.End(nil); err != nil {
			t.Fatal(err)
		}
	}
	file := written(t, ks)
	_, loaded := world(t)
	if err := load(loaded, file); err != nil {
		t.Fatal(err)
	}
	_, copied := world(t)
	for key, n := range consumers {
		v, _ := db.Peek([]byte(key))
		payload, portable := AppendNodePayload(nil, v.Kind(), db.ItemOf(v)), AppendPayload(nil, v.Kind(), db.ItemOf(v))
		if got, _ := ForRedis(payload); !bytes.Equal(got, portable) {
			t.Errorf("the converted payload of %s differs from DUMP's", key)
		}
		if _, converted := ForRedis(Seal(bytes.Clone(payload[:len(payload)-footerLength]), 11)); converted {
			t.Errorf("a payload of Redis 7.2 was converted")
		}
		p, err := Open(payload)
		if err != nil {
			t.Fatal(err)
		}
		l := Loader{DB: copied, Key: []byte(key), Packing: packing()}
		if err := l.End(p.Read(Limits{}, &l)); err != nil {
			t.Fatal(err)
		}
		want := activeTimesOf(db, key)
		if len(want) != 2*n || !maps.Equal(activeTimesOf(loaded, key), want) || !maps.Equal(activeTimesOf(copied, key), want) {
			t.Errorf("the active times of %s have changed", key)
		}
	}

	rd, err := NewReader(bytes.NewReader(file), Limits{})
	if err != nil {
		t.Fatal(err)
	}
	for range consumers {
		if e, err := rd.Next(); err != nil || e.Type != typeStream2 {
			t.Fatalf("Redis 7.0 cannot read %+v: %v", e, err)
		}
	}
}
