package network

// readMail handles messages.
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
		m.delivery.discard(m.conn)
	}
	if cap(l.inbox) > inboxKeep {
		l.inbox = nil
	}
	clear(l.inbox)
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
		l.push(c, m.delivery)
	case cut:
		l.close(c, m.err)
	case adopt:
		if l.adopt(c); len(m.bytes) > 0 && c.state&closed == 0 {
			l.serveEarlyInput(c, m.bytes)
		}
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
	if c.state&awaitsWritable != 0 {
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
