package network

import "time"

// finish closes a connection whose replies have all been written. If it must linger, it first ends the output and
// discards the input, because input at a closed socket causes a reset, which drops the replies in the send buffer.
// That buffer cannot be inspected portably, so a stream waits until its client closes or lingerTimeout has passed.
// It waits only for lingerQuiet if no input arrives in that time.
func (st *stream) finish() {
	if st.lingering != nil {
		return
	}
	half, ok := st.sock.(interface{ CloseWrite() error })
	if !st.c.mustLinger() || !ok || half.CloseWrite() != nil {
		st.end(ErrDone)
		return
	}
	st.c.state |= closing
	st.lingering, st.lingerEnd = time.AfterFunc(lingerQuiet, func() { st.end(ErrDone) }), time.Now().Add(lingerTimeout)
}

// discardsInput reports whether the bytes that have just arrived must not be served.
func (st *stream) discardsInput() bool {
	if st.lingering != nil {
		st.lingering.Reset(time.Until(st.lingerEnd))
	}
	return st.lingering != nil || st.srv.discardsInput.Load()
}
