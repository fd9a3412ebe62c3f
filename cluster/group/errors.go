package group

import "errors"

var (
	// ErrNotLeader says that this replica does not lead: what was proposed is surely not logged.
	ErrNotLeader = errors.New("the request reached a node that is not the leader")
	// ErrUnknown says that leadership was lost with the entry on its way: it may be committed later, or never.
	ErrUnknown = errors.New("the request may or may not have been applied, because the leader did not confirm it")
	// ErrBusy says that the log is at its bound, or leadership is being transferred: surely
	// not logged; try again when Events.Room is called.
	ErrBusy = errors.New("writes are paused because the Raft log is full or leadership is being transferred; retry shortly")
	// ErrTooLarge says that an entry has more than MaxEntry bytes: it is not logged.
	ErrTooLarge = errors.New("the write exceeds the maximum size of a Raft log entry")
	// ErrClosed says that the group was closed: surely not logged.
	ErrClosed = errors.New("the replica has been shut down")
	// ErrBroken says that this replica's state is not the group's: it must be rebuilt under a new identity.
	ErrBroken = errors.New("the replica's data is invalid")
	// ErrChanged says that the configuration is no longer the one that the step was made for, or that a change is still under way.
	ErrChanged = errors.New("another membership change is in progress or has just finished")
	// ErrLagging says that a learner is too far behind to be given a vote.
	ErrLagging = errors.New("the new replica has not caught up with the leader yet")
	// ErrStep says that the step is none: the server is not there, or there already, or is this leader itself.
	ErrStep = errors.New("invalid membership change")
	// ErrTransfer says that leadership could not be handed over.
	ErrTransfer = errors.New("leadership transfer failed")
)
