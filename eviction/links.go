package eviction

// links joins slots into queues. A slot is in at most one queue, so all queues of a policy share them.
//
// A link stores its target plus one, which makes none zero. The low 24 bits of a slot's two links
// take 6 bytes. The top bytes are allocated only for chunks that link to a slot above 16 million.
type links struct {
	low        column[lowLinks]
	high       []*[chunkLen][2]uint8 // by chunk; missing or nil if all are zero
	highChunks int
}

// lowLinks holds bits 0 to 15 and bits 16 to 23 of a slot's links, by direction.
type lowLinks struct {
	bottom [2]uint16
	middle [2]uint8
}

// firstHighSlot is the lowest slot that 24 bits cannot link to. links.high is nil until such a slot is queued.
const firstHighSlot = 1<<24 - 1

// The directions of a link.
const (
	older = 0
	newer = 1
)

func (l *links) reach(slot uint32) { l.low.reach(slot) }

func (l *links) bytes() int { return l.low.bytes() + 8*cap(l.high) + 2*chunkLen*l.highChunks }

// get returns the target of a link, less the part that getHigh returns.
func (k *lowLinks) get(direction int) uint32 {
	return (uint32(k.bottom[direction]) | uint32(k.middle[direction])<<16) - 1
}

func (k *lowLinks) set(direction int, target uint32) {
	k.bottom[direction], k.middle[direction] = uint16(target+1), uint8((target+1)>>16)
}

func (l *links) getHigh(slot uint32, direction int) uint32 {
	if chunk := int(slot >> chunkBits); chunk < len(l.high) && l.high[chunk] != nil {
		return uint32(l.high[chunk][slot%chunkLen][direction]) << 24
	}
	return 0
}

// joinHigh stores the top bytes of the links between two neighbours. Either may be none.
func (l *links) joinHigh(before, after uint32) {
	if before != none {
		l.setHigh(before, newer, after)
	}
	if after != none {
		l.setHigh(after, older, before)
	}
}

func (l *links) setHigh(slot uint32, direction int, target uint32) {
	chunk, top := int(slot>>chunkBits), uint8((target+1)>>24)
	for chunk >= len(l.high) {
		l.high = append(l.high, nil)
	}
	if l.high[chunk] == nil {
		if top == 0 {
			return
		}
		l.high[chunk] = new([chunkLen][2]uint8)
		l.highChunks++
	}
	l.high[chunk][slot%chunkLen][direction] = top
}
