package group

import "errors"

var (
	// ErrNotLeader says that this replica does not lead: what was proposed is surely not logged.
	ErrNotLeader = errors.New("raft: this replica is not the leader")
	// ErrUnknown says that leadership was lost with the entry on its way: it may be committed later, or never.
	ErrUnknown = errors.New("raft: leadership was lost, so the outcome of the request is unknown")
	// ErrBusy says that the log is at its bound, or leadership is being transferred: surely
	// not logged; try again when Events.Room is called.
	ErrBusy = errors.New("raft: writes are paused because the Raft log is full or leadership is being transferred; retry shortly")
	// ErrTooLarge says that an entry has more than MaxEntry bytes: it is not logged.
	ErrTooLarge = errors.New("raft: the write exceeds the maximum size of a Raft log entry")
	// ErrClosed says that the group was closed: surely not logged.
	ErrClosed = errors.New("raft: the replica is closed")
	// ErrBroken says that this replica's state is not the group's: it must be rebuilt under a new identity.
	ErrBroken = errors.New("raft: the replica's data is invalid, so the replica needs a full resync")
	// ErrChanged says that the configuration is no longer the one that the step was made for, or that a change is still under way.
	ErrChanged = errors.New("raft: the membership change conflicts with another recent membership change")
	// ErrLagging says that a learner is too far behind to be given a vote.
	ErrLagging = errors.New("raft: the new replica has not caught up with the leader yet")
	// ErrStep says that the step is none: the server is not there, or there already, or is this leader itself.
	ErrStep = errors.New("raft: invalid membership change")
	// ErrTransfer says that leadership could not be handed over.
	ErrTransfer = errors.New("raft: leadership transfer failed")
)
