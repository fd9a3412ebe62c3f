package writerules

import (
	"fmt"
	"slices"
	"strconv"
)

type context string

const (
	plain     context = "plain"
	pipelined context = "pipelined"
	multi     context = "MULTI"
	watched   context = "WATCH and MULTI" // a cluster runs it differently from MULTI alone
	scripted  context = "script"
)

// path is the way in which a call reaches the data.
type path struct {
	context   context
	forwarded bool // the client's node does not lead the first key
	across    bool // the keys are in different partitions
}

func (p path) String() string {
	return fmt.Sprintf("%s, forwarded=%t, across partitions=%t", p.context, p.forwarded, p.across)
}

func (p path) transactional() bool { return p.context == multi || p.context == watched }
func (p path) atomic() bool        { return p.transactional() || p.context == scripted }

func (d *deployment) paths() (all []path) {
	for _, c := range []context{plain, pipelined, multi, watched, scripted} {
		all = append(all, path{context: c})
		if d.clustered() {
			all = append(all, path{c, false, true}, path{c, true, false}, path{c, true, true})
		}
	}
	return all
}

// request wraps a call in the path's context. Transactions and scripts also delete the witness key,
// which shows whether they were refused as a whole.
func (p path) request(args call, keys []string, witness string) []call {
	switch p.context {
	case pipelined:
		return []call{{"PERSIST", witness}, args, {"EXISTS", witness}}
	case multi, watched:
		return p.transaction(witness, call{"UNLINK", witness}, args)
	case scripted:
		const script = "local r = redis.call(unpack(ARGV)) redis.call('UNLINK', KEYS[#KEYS]) return r"
		return []call{slices.Concat(call{"EVAL", script, strconv.Itoa(len(keys) + 1)}, keys, call{witness}, args)}
	}
	return []call{args}
}

func (p path) transaction(watchKey string, calls ...call) (request []call) {
	if p.context == watched {
		request = []call{{"WATCH", watchKey}}
	}
	return slices.Concat(request, []call{{"MULTI"}}, calls, []call{{"EXEC"}})
}
