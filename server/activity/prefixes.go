package activity

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/internal/keyname"
)

// Sample is a key that was drawn at random, and its size.
type Sample struct {
	Key   string
	Bytes int64
}

const (
	prefixesShown = 12
	// A prefix that nearly all keys have says nothing: those below it are listed instead.
	nearlyAll = 0.9
)

// LargestPrefixes groups keys at their first colon, or at a later one where nearly all
// keys begin alike, and estimates what each group comes to: keys and bytes are those of all. Keys without a
// colon, and groups too small to be estimated, come last, as one.
func LargestPrefixes(drawn []Sample, keys, bytes int64) []Prefix {
	if len(drawn) == 0 {
		return nil
	}
	groups := map[string]*Prefix{}
	for begin := ""; ; {
		clear(groups)
		for _, d := range drawn {
			name := prefixOf(string(keyname.MaskTag(nil, []byte(d.Key))), begin)
			if groups[name] == nil {
				groups[name] = &Prefix{Prefix: name}
			}
			groups[name].Keys++
			groups[name].Bytes += d.Bytes
		}
		next := dominant(groups, len(drawn))
		if next == "" || next == begin {
			break
		}
		begin = next
	}
	sum := int64(0)
	for _, d := range drawn {
		sum += d.Bytes
	}
	// A few large keys make the mean size uncertain. The sum is known, so that only shares are
	// estimated.
	return largest(groups, float64(keys)/float64(len(drawn)), float64(bytes)/float64(max(sum, 1)))
}

// prefixOf returns a key up to the first colon after begin and after the key's lead.
func prefixOf(key, begin string) string {
	if !strings.HasPrefix(key, begin) {
		begin = ""
	}
	begin = key[:max(len(begin), keyname.LeadLen(key))]
	at := strings.IndexByte(key[len(begin):], ':')
	if at < 0 {
		return begin
	}
	return key[:len(begin)+at+1]
}

// dominant is the prefix that nearly all keys have; "" if there is none.
func dominant(groups map[string]*Prefix, drawn int) string {
	for name, g := range groups { // order: at most one has so many
		if float64(g.Keys) > nearlyAll*float64(drawn) {
			return name
		}
	}
	return ""
}

// largest lists the groups that the sample is large enough for, scaled up, and the rest.
func largest(groups map[string]*Prefix, ofKeys, ofBytes float64) []Prefix {
	var list []Prefix
	var rest Prefix
	for name, g := range groups { // order: sorted below
		if name == "" || g.Keys == 1 { // one key of the sample may be the only one there is
			rest.Keys, rest.Bytes = rest.Keys+g.Keys, rest.Bytes+g.Bytes
			continue
		}
		list = append(list, *g)
	}
	slices.SortFunc(list, func(a, b Prefix) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Prefix, b.Prefix))
	})
	for _, p := range list[min(len(list), prefixesShown):] {
		rest.Keys, rest.Bytes = rest.Keys+p.Keys, rest.Bytes+p.Bytes
	}
	list = list[:min(len(list), prefixesShown)]
	if rest.Keys > 0 {
		list = append(list, rest)
	}
	for i := range list {
		list[i].Prefix = Text(list[i].Prefix)
		list[i].Keys, list[i].Bytes = int64(float64(list[i].Keys)*ofKeys), int64(float64(list[i].Bytes)*ofBytes)
	}
	return list
}
