package command

// A request whose copied reply would exceed Attempt.Allowance is deferred: it measures the reply instead of
// building it, and unwinds. It runs again without an allowance once its client has a turn (reserve.ReplyTurn).

// Recipient is the client that will receive a reply.
type Recipient interface {
	// ExpectReply returns the allowance of a request that will run later or on another node.
	ExpectReply() (allowance int64)
	// RequestReplyTurn calls wake when the client has a turn, or has disconnected. wake must not block.
	RequestReplyTurn(bytes int64, wake func(granted bool))
	// Dismissed reports whether the server has closed the connection before the client did.
	Dismissed() bool
}

// Deferred returns the size of the reply for which the attempt needs a turn, or 0.
func (a *Attempt) Deferred() int64 { return a.deferred }

// AwaitReplyTurn releases the attempt's working memory and waits for a turn. It returns false if the client
// has disconnected. The caller must hold no lock.
func (a *Attempt) AwaitReplyTurn(bytes int64) (granted bool) {
	if a.begun && a.base == 0 {
		a.Reservation.Release()
		a.history = history{}
	}
	a.Allowance, a.progress = 0, progress{}
	done := make(chan bool, 1)
	a.Recipient.RequestReplyTurn(bytes, func(granted bool) { done <- granted })
	a.Blocked(func() { granted = <-done })
	return granted
}

// exceedsAllowance reports whether size more bytes of replies need a turn.
func (b *Budget) exceedsAllowance(size int64) bool {
	a := b.Attempt()
	return a.Allowance > 0 && b.Held+size > a.Allowance && a.OnShortage == Unwind && !b.Committed
}

// DeferReply defers the attempt if size more bytes of replies need a turn, and reports whether it did.
func (b *Budget) DeferReply(size int64) bool {
	if !b.exceedsAllowance(size) {
		return false
	}
	b.Held += size
	b.Attempt().deferred = b.Held
	return true
}
