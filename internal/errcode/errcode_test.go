package errcode

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/protocol"
)

func TestIs(t *testing.T) {
	for _, c := range []struct {
		err  error
		code string
		want bool
	}{
		{nil, "", false},
		{errors.New("NOPERM is not a reply here"), "NOPERM", false},
		{fmt.Errorf("n1: %w", respconn.ReplyError("NOPERM no")), "NOPERM", true},
		{protocol.Error("ERR no node NOPERM here"), "NOPERM", false},
		{protocol.Error("CLUSTERDOWN any wording" + NotJoined), NotJoined, true},
		{protocol.Error("CLUSTERDOWN any wording" + NotJoined), "CLUSTERDOWN", true},
		{protocol.Error("ERR cannot split: no such partition" + NotReady), NoPartition, false},
		{protocol.UnknownCommand([][]byte{[]byte("X")}), UnknownCommand, true},
		{protocol.UnknownSubcommand("NODE", []byte("X")), UnknownSubcommand, true},
		{protocol.WrongArity("get"), WrongArity, true},
		{protocol.ErrNotInteger, NotInteger, true},
	} {
		if got := Is(c.err, c.code); got != c.want {
			t.Errorf("Is(%v, %q) = %t", c.err, c.code, got)
		}
	}
}
