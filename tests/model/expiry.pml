/*
 * The expiry of one key while clients renew and read it (server/shard/machine/DESIGN.md, "Expiration").
 *
 * Property: once a read has reported that the key has expired, or a replica has deleted it, no read
 * returns it and no renewal succeeds. No client creates the key again.
 *
 * An entry carries the time of its proposal. A tick bypasses the queue of writes, so it can overtake a
 * renewal that already has its time. A new leader has any clock, and applies or loses the entries in
 * flight before it serves clients.
 */
mtype = {
	CommittedExpiry, /* a read reports an expiry only if the committed time has passed the deadline */
	CommittedDelete, /* a replica deletes the key only by the committed time */
	ReadTime,        /* a read's time is at least the committed time */
	EntryTime,       /* an entry's time is at least the committed time */
	TickWhileIdle    /* a tick takes its time while no renewal is being proposed */
};

#include "common.pml"

#define END  6
#define TTL  2
#define NONE 0

#define entryTime (obeys(EntryTime) -> max(leaderClock, committed) : leaderClock)
#define readTime  (obeys(ReadTime) -> max(leaderClock, committed) : leaderClock)

chan inFlight = [3] of { bool, byte }; /* whether the entry renews, and its time */

byte leaderClock = 1;
byte committed = 1;
byte deadline = TTL;
byte renewal;  /* the time of a renewal that is not in the log yet, or NONE */
byte tick;     /* likewise */
bool gone;

active proctype partition() {
	bool renews;
	byte at;
	chooseRule();
end:
	do
	:: d_step { leaderClock < END -> leaderClock++ }
	:: d_step { renewal == NONE -> renewal = entryTime }
	:: d_step { renewal != NONE && nfull(inFlight) -> inFlight ! true, renewal; renewal = NONE }
	:: d_step { tick == NONE && (renewal == NONE || !obeys(TickWhileIdle)) -> tick = entryTime }
	:: d_step { tick != NONE && nfull(inFlight) -> inFlight ! false, tick; tick = NONE }
	:: d_step { /* commit */
		inFlight ? renews, at;
		if
		:: renews && at <= deadline -> assert(!gone); deadline = at + TTL
		:: else
		fi;
		committed = max(committed, at);
		renews = false; at = 0
	}
	:: d_step { readTime <= deadline -> assert(!gone) }
	:: d_step { readTime > deadline && (committed > deadline || !obeys(CommittedExpiry)) -> gone = true }
	:: d_step { (obeys(CommittedDelete) -> committed : leaderClock) > deadline -> gone = true }
	:: d_step { /* a new leader, whose clock may then advance to any value */
		do
		:: nempty(inFlight) -> inFlight ? _, _
		:: empty(inFlight) -> break
		od;
		renewal = NONE; tick = NONE; leaderClock = 1
	}
	od
}
