/*
 * The data path of read leases (cluster/group/READS.md), for one key within one term.
 *
 * Property: a read on a lease holder returns a version that is no older than any that a client could
 * have seen when the read began. A version is identified by the index of the entry that wrote it.
 *
 * The model has no timers. It assumes what leases.pml shows: the hold ends only after the lease, and
 * no later leader exists before that. It takes the worst case for everything else: a second follower
 * commits each entry immediately and serves whatever it is told to apply, and the holder's
 * acknowledgements take no time.
 */
mtype = {
	L3,          /* the leader applies an entry only when the holder has acknowledged it */
	L3StepDown,  /* also after it has stepped down */
	L4,          /* followers are told no commit index above the leader's applied index */
	F2,          /* the holder marks an entry's keys before it acknowledges the entry */
	F3Hold,      /* it serves nothing before it has applied the entries that precede the hold */
	F3Marks,     /* nor before it has applied the entries that it stored without marking them */
	F4Order,     /* a read notes the applied index before it reads the value */
	F4Marks,     /* it is forwarded if the key has a mark above that index */
	F4Lease,     /* or if the lease has ended */
	F5,          /* or if a prepared transaction has the key */
	F6           /* or if the key can expire during the lease */
};

#include "common.pml"

#define ENTRIES 3

/* Kinds of entries */
#define WRITE    1
#define EXPIRING 2  /* a write with a deadline */
#define PREPARE  3  /* its transaction takes effect in another partition, before FINISH writes the key */
#define FINISH   4

/* The leader. Index 0 stands for the initial state. */
byte kind[ENTRIES + 1];
byte last, applied;
bool leading = true;
bool hold;
byte holdStart;
bool due;            /* its time is so close to the deadline that the deadline is within a grant's horizon */

/* A grant in flight, and the holder's lease */
typedef Lease { bool valid; byte start; byte last; bool due };
Lease grant, lease;

/* The holder */
byte stored, holderApplied;
bool marking;
bool granted;        /* since it began to mark keys */
byte mark;

/* A read on the holder */
#define IDLE    0
#define HALFWAY 1
#define DONE    2
byte step, noted, value, oldest;

/* The newest version that a client could have seen. Expiry and a decided transaction come between entries. */
byte seen;
#define version(i)  (2 * (i))
#define after(i)    (2 * (i) + 1)

#define locked(i)  (kind[i] == PREPARE)
#define written(i) (locked(i) -> i - 1 : i) /* the entry whose value the key has at index i */

#define announced (obeys(L4) -> applied : last)
#define waitsForHolder (hold && obeys(L3) && (leading || obeys(L3StepDown)))

inline clear(l) { l.valid = false; l.start = 0; l.last = 0; l.due = false }

inline propose(k) {
	d_step {
		leading && last < ENTRIES && locked(last) == (k == FINISH) ->
		last++;
		kind[last] = k
	}
}

inline leader() {
	if
	:: propose(WRITE) :: propose(EXPIRING) :: propose(PREPARE) :: propose(FINISH)
	:: d_step {
		applied < last && (applied < max(stored, holdStart) || !waitsForHolder) ->
		applied++;
		seen = max(seen, version(written(applied)))
	}
	:: d_step { leading && !obeys(L3StepDown) -> leading = false } /* otherwise it changes nothing */
	:: d_step { /* the transaction's home decides */
		locked(applied) -> seen = max(seen, after(applied))
	}
	:: d_step { !due && kind[written(applied)] == EXPIRING -> due = true }
	:: d_step { /* the key expires, which is later than the horizon of each grant made before it was due */
		due && kind[written(applied)] == EXPIRING && (!lease.valid || lease.due) && (!grant.valid || grant.due) ->
		seen = max(seen, after(written(applied)))
	}
	:: d_step { /* a request is answered; the holder asks only while it marks keys */
		leading && marking && !grant.valid ->
		holdStart = (hold -> holdStart : last);
		hold = true;
		grant.valid = true; grant.start = holdStart; grant.last = last; grant.due = due
	}
	:: d_step { hold && !lease.valid && !grant.valid -> hold = false; holdStart = 0 }
	fi
}

inline holder() {
	if
	:: d_step {
		stored < last ->
		stored++;
		mark = (marking && obeys(F2) -> stored : mark)
	}
	:: d_step { !obeys(F2) && marking -> mark = stored } /* too late */
	:: d_step { holderApplied < min(stored, announced) -> holderApplied++ }
	:: d_step { !marking && step == IDLE -> marking = true }
	:: d_step { marking -> marking = false; granted = false; mark = 0; clear(lease); clear(grant) }
	:: d_step {
		grant.valid ->
		lease.start = max(lease.start, (granted -> 0 : (obeys(F3Marks) -> grant.last : grant.start)));
		lease.start = max(lease.start, (obeys(F3Hold) -> grant.start : 0));
		lease.valid = true; lease.due = grant.due;
		granted = true;
		clear(grant)
	}
	:: d_step { grant.valid -> clear(grant) } /* lost, or expired on the way */
	:: d_step { lease.valid -> lease.valid = false; lease.due = false }
	fi
}

#define stale(i, newest) (version(written(i)) < newest)

#define mayServe ((lease.valid || granted && !obeys(F4Lease)) && noted >= lease.start && (mark <= noted || !obeys(F4Marks)) && \
	(!locked(value) || !obeys(F5)) && (!(lease.due && kind[written(value)] == EXPIRING) || !obeys(F6)))

/* Only a read that finds a stale value can violate the property, so the model follows no other. */
inline read() {
	if
	:: d_step {
		step == IDLE && granted && stale(holderApplied, seen) ->
		step = HALFWAY;
		oldest = seen;
		if :: obeys(F4Order) -> noted = holderApplied :: else -> value = holderApplied fi
	}
	:: d_step {
		step == HALFWAY && (stale(holderApplied, oldest) || !obeys(F4Order)) ->
		step = DONE;
		oldest = 0;
		if :: obeys(F4Order) -> value = holderApplied :: else -> noted = holderApplied fi
	}
	:: d_step { step == DONE -> assert(!mayServe) }
	fi
}

init {
	chooseRule();
	do
	:: leader()
	:: holder()
	:: read()
	:: d_step { seen = max(seen, version(written(announced))) } /* a read on the second follower */
	od
}
