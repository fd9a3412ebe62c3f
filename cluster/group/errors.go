package group

import "errors"

var (
	// ErrNotLeader says that this replica does not lead: what was proposed is surely not logged.
	ErrNotLeader = errors.New("group: not the leader")
	// ErrUnknown says that leadership was lost with the entry on its way: it may be committed later, or never.
	ErrUnknown = errors.New("group: the outcome is unknown")
	// ErrBusy says that the log is at its bound, or leadership is being transferred: surely
	// not logged; try again when Events.Room is called.
	ErrBusy = errors.New("group: the log is not accepting entries right now")
	// ErrTooLarge says that an entry has more than MaxEntry bytes: it is not logged.
	ErrTooLarge = errors.New("group: the entry is too large")
	// ErrClosed says that the group was closed: surely not logged.
	ErrClosed = errors.New("group: closed")
	// ErrBroken says that this replica's state is not the group's: it must be rebuilt under a new identity.
	ErrBroken = errors.New("group: the replica is broken")
	// ErrChanged says that the configuration is no longer the one that the step was made for, or that a change is still under way.
	ErrChanged = errors.New("group: the configuration has changed")
	// ErrLagging says that a learner is too far behind to be given a vote.
	ErrLagging = errors.New("group: the learner is not caught up")
	// ErrStep says that the step is none: the server is not there, or there already, or is this leader itself.
	ErrStep = errors.New("group: invalid membership change")
	// ErrTransfer says that leadership could not be handed over.
	ErrTransfer = errors.New("group: leadership transfer failed")
)
