package watch

import (
	"encoding/binary"
	"time"

	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/protocol/pack"
)

// healthMessage is a probe, its reply, or an announcement. It is binary, because a node handles
// dozens per second. A later release may append fields, and must then always encode Overload.
type healthMessage struct {
	health.Report
	Meta     metagroup.Hint
	Overload overload.Source
}

func (m *healthMessage) encode() []byte {
	b := binary.AppendUvarint(make([]byte, 0, 96), m.Incarnation)
	b = pack.AppendBytes(b, string(m.Cause))
	b = binary.AppendVarint(binary.AppendVarint(b, int64(m.Delay)), int64(m.Probation))
	b = pack.AppendFlag(pack.AppendFlag(b, m.DiskSuspect), m.Demoted)
	b = binary.AppendUvarint(pack.AppendBytes(b, m.Meta.Leader), m.Meta.Term)
	if b = pack.AppendFlag(b, m.View != nil); m.View != nil {
		b = binary.AppendVarint(binary.AppendVarint(b, int64(m.View.Total)), int64(m.View.Span))
	}
	if m.Overload != overload.None {
		b = pack.AppendBytes(b, string(m.Overload))
	}
	return b
}

func decodeHealthMessage(b []byte) (m healthMessage, ok bool) {
	d := pack.Reader{Rest: b}
	m.Incarnation, m.Cause = d.Uvarint(), health.Cause(d.Text())
	m.Delay, m.Probation = time.Duration(d.Varint()), time.Duration(d.Varint())
	m.DiskSuspect, m.Demoted = d.Byte() != 0, d.Byte() != 0
	m.Meta = metagroup.Hint{Leader: d.Text(), Term: d.Uvarint()}
	if d.Byte() != 0 {
		m.View = &health.Score{Total: time.Duration(d.Varint()), Span: time.Duration(d.Varint())}
	}
	ok = !d.Bad
	m.Overload = overload.Source(d.Text()) // optional
	return m, ok
}
