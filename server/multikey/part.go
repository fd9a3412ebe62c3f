package multikey

import (
	"strconv"

	"github.com/cachedserver/cached/server/command"
)

// part is the call for some of its keys, which are all of one specification.
func (c *call) part(keys []int) [][]byte {
	spec := &c.Cmd.Keys[0]
	first, last, step := c.refs[0].Pos, c.refs[len(c.refs)-1].Pos, stepOf(spec)
	args := append([][]byte(nil), c.Args[:first]...)
	if spec.Counted {
		args[spec.Index+spec.CountAt] = strconv.AppendInt(nil, int64(len(keys)), 10)
	}
	for _, k := range keys {
		pos := c.refs[k].Pos
		args = append(args, c.Args[pos:pos+step]...)
	}
	if ofStreams(c.Cmd) { // an ID for each key stands behind all keys
		for _, k := range keys {
			args = append(args, c.Args[last+1+k])
		}
		return args
	}
	return append(args, c.Args[last+step:]...)
}

// stepOf is how many arguments belong to a key.
func stepOf(spec *command.KeySpec) int {
	if spec.Limit > 1 {
		return 1
	}
	return spec.Step
}
