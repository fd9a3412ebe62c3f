package network

// readMail handles messages. Connections that were sent something are flushed
// once.
func (l *loop) readMail() {
	l.inbox = l.mail.take(l.inbox)
	for i := range l.inbox {
		m := &l.inbox[i]
		if m.kind == chore {
			m.fn(nil)
		} else if m.conn.state&closed == 0 {
			l.handle(m)
			l.endLongIteration()
		}
	}
	if cap(l.inbox) > inboxKeep {
		l.inbox = nil
	}
	clear(l.inbox)
	l.flushDirty()
}

// flushDirty sends what Sends brought. A connection that was served meanwhile
// has nothing left.
func (l *loop) flushDirty() {
	for _, c := range l.dirty {
		if c.out != nil && l.flush(c) {
			l.returnWriter(c)
		}
	}
	clear(l.dirty)
	l.dirty = l.dirty[:0]
}

func (l *loop) handle(m *message) {
	c := m.conn
	switch m.kind {
	case wake:
		c.waking.Store(false)
		if c.state&parked != 0 {
			c.state &^= parked
			c.budget = commandsPerIteration
			l.resume(c)
			l.charge(c)
		}
	case call:
		if !l.borrowWriter(c) {
			return
		}
		was := c.state & parked
		if !c.run(m.fn) {
			l.close(c, ErrPanic)
			return
		}
		if l.flushLarge(c) {
			l.returnWriter(c)
		}
		if was > c.state&parked && (len(c.in) > 0 || c.state&readable != 0) {
			l.yield(c) // its reply goes out first, with those of others
		}
	case send:
		c.queued.Add(-int64(len(m.bytes)))
		c.sends.Add(-1)
		l.push(c, m.bytes)
	case cut:
		l.close(c, m.err)
	case adopt:
		if l.adopt(c); len(m.bytes) > 0 && c.state&closed == 0 {
			l.serveEarlyInput(c, m.bytes)
		}
	}
}

// push appends an encoded message to what c is to be sent.
func (l *loop) push(c *Conn, b []byte) {
	if c.state&replyPending != 0 {
		l.flushShared() // first things first
	}
	if c.state&closed != 0 {
		return
	}
	if c.out == nil {
		c.out = l.writers.get()
		c.out.SetProto(c.version())
	}
	l.dirty = append(l.dirty, c)
	c.out.Raw(b)
	if c.state&awaitsWritable != 0 {
		c.out.Spill()
	}
}

// do runs fn on the loop's goroutine.
func (l *loop) do(fn func()) {
	l.post(message{kind: chore, fn: func(*Conn) { fn() }})
}

func (l *loop) post(m message) {
	if l.mail.put(m) {
		l.wake()
	}
}
