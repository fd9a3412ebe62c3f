package command

// A request whose copied reply would exceed Attempt.Allowance is deferred: it measures the reply instead of
// building it, and unwinds. It runs again without an allowance once its client has a turn (reserve.ReplyTurn).

// Deferrable reports whether the request may wait for a reply turn on this node.
func (a *Attempt) Deferrable() bool { return a.Claim != nil && !a.NoDeferral }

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
	a.Claim.RequestReplyTurn(bytes, func(granted bool) { done <- granted })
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
