package command

import "strings"

// stringArena copies many short strings with few allocations. A string keeps its whole block alive.
type stringArena struct{ block strings.Builder }

const maxArenaBlock = 4 << 10

func (a *stringArena) copy(b []byte) string {
	if len(b) > maxArenaBlock/16 {
		return string(b)
	}
	if size := a.block.Cap(); a.block.Len()+len(b) > size {
		a.block.Reset()
		a.block.Grow(min(max(2*size, maxArenaBlock/16), maxArenaBlock))
	}
	from := a.block.Len()
	a.block.Write(b)
	return a.block.String()[from:]
}
