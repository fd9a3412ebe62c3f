package network

// readMail handles messages.
func (l *loop) readMail() {
	if len(l.unopened) == 0 {
		clear(l.inbox)
		l.inbox = l.mail.take(l.inbox)
		l.unopened = l.inbox
	}
	for len(l.unopened) > 0 {
		m := &l.unopened[0]
		l.unopened = l.unopened[1:]
		switch {
		case m.kind == chore:
			m.fn(nil)
		case m.conn.stalledCall:
			l.stallOf(m.conn).hold(*m)
			continue
		case l.holdsMail(m):
			continue
		case m.conn.state&closed == 0:
			l.handle(m)
		}
		m.delivery.discard(m.conn)
		l.endStep()
	}
	if cap(l.inbox) > inboxKeep {
		l.inbox = nil
	}
	clear(l.inbox)
	l.inbox, l.unopened = l.inbox[:0], nil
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
		if l.borrowWriter(c) {
			l.runPosted(c, m.fn)
		}
	case granted:
		l.useGrant(c, m.input)
	case send:
		l.push(c, m.delivery)
	case cut:
		l.close(c, m.err)
	case adopt:
		if l.adopt(c); len(m.bytes) > 0 && c.state&closed == 0 {
			l.serveEarlyInput(c, m.bytes)
		}
	}
}

// runPosted runs a function that was given to Post.
func (l *loop) runPosted(c *Conn, fn func(*Conn)) {
	was := c.state & parked
	c.state |= needsCommit
	foreign := c.out.Len() - l.pending(c)
	id := l.beginCall(c)
	ok := c.run(fn)
	c.placeTracked(foreign)
	if !l.watchdog.end(id) {
		l.rejoin(id, func() { l.finishPosted(c, was, ok) })
	}
	l.finishPosted(c, was, ok)
}

func (l *loop) finishPosted(c *Conn, wasParked state, ok bool) {
	if !ok {
		l.close(c, ErrPanic)
		return
	}
	if l.flushLarge(c) {
		l.returnWriter(c)
	}
	if wasParked > c.state&parked && (len(c.in) > 0 || c.state&readable != 0) {
		l.yield(c) // its reply goes out first, with those of others
	}
}

// push sends messages to c.
func (l *loop) push(c *Conn, d *delivery) {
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
	d.write(c)
	c.state |= needsCommit
	if c.state&(awaitsWritable|awaitsCommit) != 0 {
		c.out.Spill()
	}
	if l.flush(c) {
		l.returnWriter(c)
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

func (l *loop) postSend(c *Conn, head, body []byte) {
	if l.mail.putSend(c, head, body) {
		l.wake()
	}
}
