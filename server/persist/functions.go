package persist

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

// RecordFunctions has the journals of an engine keep the libraries with these codes. Any
// change of the libraries is kept as all that there are then.
func RecordFunctions(e *engine.Engine, codes [][]byte) {
	entry := protocol.Entry{Version: protocol.EntryVersion, Commands: [][][]byte{{[]byte("FUNCTION"), []byte("FLUSH")}}}
	for _, code := range codes {
		entry.Commands = append(entry.Commands, [][]byte{[]byte("FUNCTION"), []byte("LOAD"), code})
	}
	e.Record(&entry)
}

// replayFunctions runs a command of an entry that RecordFunctions made.
func (d *Disk) replayFunctions(args [][]byte) error {
	if len(args) == 3 {
		return d.loading.functions.Load(args[2])
	}
	return d.loading.functions.Flush()
}
