package command

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/value/json"
)

// jsonMSetFault is the error with which JSON.MSET refuses all its writes.
type jsonMSetFault struct {
	err    protocol.Error // "" if there is none
	write  int            // index of the write that causes it
	syntax bool           // the path or the value is malformed, which is reported before any other error
}

func jsonMSet(c *Call) {
	if (c.argc()-1)%3 != 0 {
		c.Out.Error(c.errArity())
		return
	}
	writes, fault := c.checkJSONWrites()
	if fault.err != "" {
		c.Out.Error(fault.err)
		return
	}
	for i := range writes {
		key := c.Args[1+3*i]
		if done, _ := c.setJSON(key, &writes[i]); done { // a fault is that of a key's second value
			c.Notify(NotifyModule, "json.mset", key)
		}
	}
	c.Out.OK()
}

// CheckJSONMSet takes the arguments of JSON.MSET and changes nothing. It replies with an empty array if JSON.MSET
// would accept them. Otherwise the array holds the error's text, the index of the write, and 1 for a syntax error or 0.
func CheckJSONMSet(c *Call) {
	_, fault := c.checkJSONWrites()
	if fault.err == "" {
		c.Out.Array(0)
		return
	}
	c.Out.Array(3)
	c.Out.BulkString(string(fault.err))
	c.Out.Int(int64(fault.write))
	if fault.syntax {
		c.Out.Int(1)
	} else {
		c.Out.Int(0)
	}
}

// checkJSONWrites parses the arguments of JSON.MSET and finds its first error. Only the first write to each key is
// checked against the document, because later ones depend on its result.
func (c *Call) checkJSONWrites() ([]jsonWrite, jsonMSetFault) {
	writes := make([]jsonWrite, (c.argc()-1)/3)
	for i := range writes {
		if err := writes[i].parse(c.Args[2+3*i], c.Args[3+3*i], nil); err != nil {
			return nil, jsonMSetFault{err: errJSON(err), write: i, syntax: true}
		}
	}
	seen := map[string]bool{}
	for i := range writes {
		key := c.Args[1+3*i]
		if seen[string(key)] {
			continue
		}
		seen[string(key)] = true
		if err := c.checkJSONWrite(key, &writes[i]); err != "" {
			return nil, jsonMSetFault{err: err, write: i}
		}
	}
	return writes, jsonMSetFault{}
}

func (c *Call) checkJSONWrite(key []byte, w *jsonWrite) protocol.Error {
	d, found, ok := c.findJSON(key)
	switch {
	case !ok:
		return ErrWrongType
	case w.path.IsRoot():
		return ""
	case !found:
		return ErrNewDocument
	}
	defer d.Forget()
	switch _, err := w.note(d); {
	case err != "":
		return err
	case int64(d.Len()+d.Growth()) > c.settings().MaxString:
		return ErrTooLong
	case d.TooDeep():
		return errJSON(json.ErrDepth)
	}
	return ""
}
