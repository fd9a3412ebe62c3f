package command

// Resource is state outside the keyspace that a speculative attempt locks and changes.
type Resource interface {
	// End keeps or reverts the attempt's changes, and unlocks the resource.
	End(discarded bool)
}

// Speculate runs an attempt that may be discarded, either because it unwinds or because run says so. It
// reports whether the attempt has changed its resource permanently.
func (a *Attempt) Speculate(run func() (discarded bool)) (changed bool) {
	a.speculative = true
	discarded := true // if run panics
	defer func() {
		if a.speculative = false; a.HoldsResource() {
			a.ReleaseResource(discarded)
		}
	}()
	discarded = run() || a.Unwound()
	return a.HoldsResource() && !discarded
}

// Speculative reports whether Speculate is running.
func (a *Attempt) Speculative() bool { return a.speculative }

// Enlist sets the only resource of a speculative attempt, which can then no longer wait in place. It returns
// false if the attempt holds the resource already. Otherwise the caller must lock it.
func (a *Attempt) Enlist(r Resource) (first bool) {
	if a.OnShortage == Block {
		a.OnShortage = Unwind
	}
	first, a.resource = a.resource == nil, r
	return first
}

// HoldsResource reports whether the attempt has enlisted a resource and not released it.
func (a *Attempt) HoldsResource() bool { return a.resource != nil }

// ReleaseResource ends the attempt's use of its resource.
func (a *Attempt) ReleaseResource(discarded bool) {
	a.resource.End(discarded)
	a.resource = nil
}
