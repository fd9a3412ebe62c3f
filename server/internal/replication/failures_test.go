package replication

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/replicate"
)

func TestUnsupportedCommandIsNamedOnce(t *testing.T) {
	f := &Follower{o: Options{Config: config.New()}}
	for _, cause := range []error{errors.New("ERR syntax error"), fmt.Errorf("%w: HSETEX", replicate.ErrUnread)} {
		err := f.skipUnsupported([][]byte{[]byte("HSETEX")}, cause)
		if !errors.Is(err, replicate.ErrUnread) || strings.Count(err.Error(), "HSETEX") != 1 {
			t.Errorf("cause %q: got %v", cause, err)
		}
	}
}
