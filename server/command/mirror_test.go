package command

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/cachedserver/cached/server/store"
)

// FuzzMirrorApply: no payload does harm, one that is refused changes nothing, and what is taken over can be
// sent on to a cluster that lost it.
func FuzzMirrorApply(f *testing.F) {
	const leased, packed = 1, 2
	r := newRigWith(f, store.Options{Seed: 1, Partitions: 16})
	payloadOf := func(key string) ([]byte, bool) {
		r.call.DB.LockKey([]byte(key))
		defer r.call.DB.Unlock()
		payload, _, isLeased := Payload(r.call.DB, []byte(key))
		return payload, isLeased
	}
	for _, c := range append([]string{"SET text hello", "LEASEFILL page * VALUE v EX 1000 STALE 10 TAGS 1 tag"}, collections...) {
		r.do(strings.Fields(c)...)
		payload, isLeased := payloadOf(strings.Fields(c)[1])
		how := uint8(0)
		if isLeased {
			how = leased
		}
		if len(payload) < 4<<10 {
			f.Add(payload, how)
			//lint:ignore SA1019 mirrors send S2
			f.Add(s2.Encode(nil, payload), how|packed)
		}
	}
	r.call.Settings = &Settings{}
	*r.call.Settings = *(&Call{}).settings()
	r.call.Settings.MaxString = 1 << 20
	stamp := 1
	apply := func(key string, payload []byte, how uint8) string {
		stamp++
		words := []string{"MIRROR", "APPLY", key, "5", "7", strconv.Itoa(stamp), "0", string(payload)}
		if how&leased != 0 {
			words = append(words, "LEASED")
		}
		if how&packed != 0 {
			words = append(words, "S2")
		}
		return r.do(words...)
	}
	f.Fuzz(func(t *testing.T, payload []byte, how uint8) {
		r.t = t
		if how == 0 && len(payload) >= footerLength {
			payload = versioned(payload, 11) // else hardly any would pass the checksum
		}
		r.do("SET", "k", "before")
		before, _ := payloadOf("k")
		got := apply("k", payload, how)
		after, isLeased := payloadOf("k")
		if got != "(integer) 1" {
			if !strings.HasPrefix(got, "(error)") || !bytes.Equal(before, after) {
				t.Fatalf("%s, and the key is %q", got, after)
			}
			return
		}
		if how = 0; isLeased {
			how = leased
		}
		if got := apply("copy", after, how); after != nil && got != "(integer) 1" {
			t.Fatalf("what was taken over is refused: %s", got)
		}
	})
}
