/*
 * The timing of the leader lease (cluster/group/DESIGN.md) and of read leases (cluster/group/READS.md).
 *
 * Property: while a leader lease or a read lease of a term is valid, no later term has a leader. While a
 * read lease is valid, the leader keeps its hold or has lost its state. These are steps 1 and 2 of the
 * safety argument, on which reads.pml builds.
 *
 * Replica 0 leads the term, and replica 1 asks for read leases. Every timer counts down on its own
 * replica's clock. At each tick, each clock advances by 1 or by DRIFT. DRIFT stands for the factor 5/4
 * of the implementation, and is larger so that few ticks are needed.
 */
mtype = {
	VotePromise,    /* a replica that has answered a heartbeat votes for no other replica during VoteLease */
	DriftMargin,    /* VoteLease exceeds Lease by the drift */
	LeaseFromSend,  /* the leader counts its lease from the sending of the heartbeat */
	TermCheck,      /* a replica that has voted in a later term rejects heartbeats */
	RestartPromise, /* a restarted replica votes for nobody during VoteLease */
	StepDown,       /* a leader stops using its lease before it votes */
	TransferVoids,  /* a leader gives up its lease before it sends TimeoutNow */
	L1,             /* a read lease is limited by the remainder of the leader lease */
	L2,             /* the hold exceeds the read lease by the drift */
	L5Vote,         /* a former leader does not vote until its holds have ended */
	L5Campaign,     /* nor does it campaign */
	L6,             /* a transfer waits until the holds have ended */
	F1              /* the follower counts its lease from the sending of the request */
};

#include "common.pml"

#define N          3
#define LEADER     0
#define HOLDER     1
#define NOBODY     3
#define DRIFT      2
#define LEASE      4
#define VOTE_LEASE (obeys(DriftMargin) -> LEASE * DRIFT : LEASE)

#define NONE     0
#define SENT     1
#define ANSWERED 2

/* The leader */
bool leading = true;
byte lease;          /* remaining time, like the other timers */
byte hold;
byte target;         /* of TimeoutNow; 0 before a transfer */
byte heartbeat;      /* NONE, SENT or ANSWERED */
byte heartbeatAge;

/* The holder */
byte request;        /* NONE, SENT or ANSWERED */
byte requestAge;
byte granted;        /* the duration in the answer */
byte readLease;

/* The election of a successor, in any later term */
byte promise[N];
byte candidate = NOBODY;
byte restarted = NOBODY; /* its promise excludes the leader too, until it hears a heartbeat */
bool successor;

#define elapse(timer, rate) timer = (timer > rate -> timer - rate : 0)
#define usesLease           (lease > 0 && (target == 0 || !obeys(TransferVoids)))

inline check() {
	assert(!(usesLease && successor));
	assert(!(readLease > 0 && successor));
	assert(readLease == 0 || hold > 0 || restarted == LEADER)
}

inline tick(leaderRate, holderRate, otherRate) {
	d_step {
		elapse(lease, leaderRate); elapse(hold, leaderRate); elapse(promise[0], leaderRate);
		heartbeatAge = (heartbeat -> min(heartbeatAge + leaderRate, LEASE) : 0);
		elapse(readLease, holderRate); elapse(promise[1], holderRate);
		requestAge = (request -> min(requestAge + holderRate, LEASE / DRIFT) : 0);
		elapse(promise[2], otherRate);
		check()
	}
}

inline endHeartbeat() { heartbeat = NONE; heartbeatAge = 0 }
inline endRequest()   { request = NONE; requestAge = 0; granted = 0 }

/* With the leader itself, one answer is a majority. */
inline answerHeartbeat(f) {
	d_step {
		heartbeat == SENT && (candidate != f && !successor || !obeys(TermCheck)) ->
		heartbeat = ANSWERED;
		promise[f] = (obeys(VotePromise) -> VOTE_LEASE : 0);
		restarted = (restarted == f -> NOBODY : restarted)
	}
}

inline heartbeats() {
	if
	:: d_step { leading && heartbeat == NONE -> heartbeat = SENT }
	:: answerHeartbeat(1) :: answerHeartbeat(2)
	:: d_step {
		heartbeat == ANSWERED ->
		lease = max(lease, (obeys(LeaseFromSend) -> LEASE - heartbeatAge : LEASE));
		endHeartbeat();
		check()
	}
	:: d_step { heartbeat != NONE -> endHeartbeat() } /* lost */
	fi
}

inline grant(duration) {
	d_step {
		request == SENT && leading && usesLease && (duration * DRIFT <= lease || !obeys(L1)) ->
		request = ANSWERED;
		granted = duration;
		hold = max(hold, (obeys(L2) -> duration * DRIFT : duration))
	}
}

inline readLeases() {
	if
	:: d_step { request == NONE -> request = SENT }
	:: grant(1) :: grant(2)
	:: d_step {
		request == ANSWERED ->
		readLease = max(readLease, (obeys(F1) -> granted - requestAge : granted));
		endRequest();
		check()
	}
	:: d_step { request != NONE -> endRequest() } /* lost */
	fi
}

inline stepDown() {
	leading = false;
	lease = (obeys(StepDown) -> 0 : lease);
	endHeartbeat()
}

#define transferred(c)      (target != 0 && target == c)
#define promiseAllows(v, c) (promise[v] == 0 || c == LEADER && restarted != v)
#define holdsAllow(v, c)    (v != LEADER || hold == 0 || (c == LEADER -> !obeys(L5Campaign) : !obeys(L5Vote)))

/* Replica v votes for c. The candidate votes for itself first, and the second vote elects it. */
inline vote(v, c) {
	d_step {
		!successor && candidate == (v == c -> NOBODY : c) && (promiseAllows(v, c) && holdsAllow(v, c) || transferred(c)) ->
		if :: v == LEADER -> stepDown() :: else fi;
		candidate = c;
		successor = v != c;
		check()
	}
}

inline replica(r) {
	if
	:: vote(r, 0) :: vote(r, 1) :: vote(r, 2)
	:: d_step { /* a restart from disk, which keeps only the term and the vote */
		restarted == NOBODY ->
		restarted = r;
		promise[r] = (obeys(RestartPromise) -> VOTE_LEASE : 0);
		if
		:: r == LEADER -> stepDown(); lease = 0; hold = 0
		:: r == HOLDER -> readLease = 0; endRequest()
		:: else
		fi
	}
	:: d_step { r != LEADER && leading && target == 0 && (hold == 0 || !obeys(L6)) -> target = r }
	fi
}

init {
	chooseRule();
	do
	:: readLeases()
	:: heartbeats()
	:: tick(1, 1, 1)     :: tick(1, 1, DRIFT)     :: tick(1, DRIFT, 1)     :: tick(1, DRIFT, DRIFT)
	:: tick(DRIFT, 1, 1) :: tick(DRIFT, 1, DRIFT) :: tick(DRIFT, DRIFT, 1) :: tick(DRIFT, DRIFT, DRIFT)
	:: replica(0) :: replica(1) :: replica(2)
	od
}
