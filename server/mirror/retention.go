package mirror

import (
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/protocol"
)

const compareEvery = time.Minute

// compareRetention warns if the target keeps the mirrored keys less safely than this cluster. It returns only errors of the link.
func (m *Mirror) compareRetention(l *link) (failure error) {
	if m.o.Names || m.o.Retention == nil || m.compareDenied || time.Since(m.compared) < compareEvery {
		return nil
	}
	denied := false
	target := retention.ReadWithoutConfig(func(words ...string) (protocol.Reply, error) {
		if failure != nil {
			return protocol.Reply{}, failure
		}
		r, err := l.call(words...)
		if why, refused := err.(refusal); refused {
			denied = denied || errcode.Has(string(why), "NOPERM")
		} else {
			failure = err
		}
		return r, err
	})
	if failure != nil {
		return failure
	}
	m.compared, m.compareDenied = time.Now(), denied
	text := strings.Join(retention.Warnings(m.o.Retention(), target, m.o.Prefixes...), " It also ")
	if text != "" {
		text = "the target " + text
	}
	if old := m.warning.Swap(&text); text != "" && (old == nil || *old != text) {
		m.o.Logger.Warn("the mirror's target may lose keys that this cluster keeps", "mirror", m.o.Name, "why", text)
	}
	return nil
}
