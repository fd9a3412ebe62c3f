/*
 * The execution of one connection's pipeline in one partition. The leader runs a script, EXEC or pop
 * (a "run") without waiting for earlier commits, logs its effect, and holds its reply until the commit.
 * A plain write is logged as a command, and takes effect when it commits.
 *
 * Properties: writes commit once and in order, each reply is that of a sequential execution, no reply
 * shows uncommitted data, and another client's read returns the committed value.
 *
 * Every write increments a key. The model assumes what commit.pml and leases.pml show: one leader
 * serves at a time, and it has all committed entries. The same node wins every election, which is the
 * worst case, because only a former leader has state to discard.
 */
mtype = {
	NoteKeys,     /* a run notes its log index for the key that it changes */
	KeepNewest,   /* a commit removes the note only if no later run has changed the key */
	ReadsWait,    /* a read waits while its key has a note */
	HoldWrites,   /* the reply of a run is held until its entry commits */
	HoldReads,    /* the reply of a read-only run is held until the entry that it saw commits */
	AfterWrites,  /* a run sees the plain writes that precede it in the log */
	ApplyOnce,    /* the leader does not apply the effect of its own run again */
	RollBack,     /* a leader that steps down undoes its uncommitted runs */
	NewestFirst,  /* in reverse order */
	DropReplies,  /* and drops its held replies, because their log indexes can be reused */
	Barrier,      /* a new leader applies the entries of earlier terms before it serves */
	RetryInOrder, /* the session retries unanswered requests in their original order */
	CacheReplies, /* a retry of a committed request is answered from the replicated reply cache */
	CacheReads,   /* an entry also caches earlier read-only replies, because a rerun would see its write */
	JoinPending   /* a retry of an uncommitted request waits for the first attempt */
};

#include "common.pml"

#define REQUESTS 3
#define KEYS     2
#define FAULTS   2
#define ENTRIES  (REQUESTS * (FAULTS + 1))

/* Kinds of requests */
#define PLAIN     1
#define RUN       2
#define READ_ONLY 3

/* Requests, by sequence number from 1 */
typedef Request {
	byte kind; byte key; byte expected;
	bool sent; bool answered;              /* the session */
	bool held; byte heldUntil; byte reply; /* the leader */
	bool cached; byte cachedReply          /* all replicas */
};
Request req[REQUESTS + 1];

/* The log, from index 1. An entry carries the replies of its request and of the read-only runs before it. */
typedef Entry { byte seq; bool carries[REQUESTS + 1]; byte replies[REQUESTS + 1] };
Entry entry[ENTRIES + 1];
byte last, committed, committedSeq;
byte stable[KEYS];      /* the values at the commit index */

/* The leader */
byte value[KEYS];
byte uncommitted[KEYS]; /* the index of the last uncommitted run that changed the key, or 0 */
byte lastPlain[KEYS];   /* the index of the last plain write */
byte inherited;         /* the last index of earlier terms */

/* The held reply of another connection's read-only run on key 0 */
bool observing;
byte observed, observedAt;

byte faults;
byte i, j;              /* scratch variables, which are 0 between steps */

#define serving (committed >= inherited || !obeys(Barrier))
#define at(index) req[entry[index].seq]

inline compose(s) {
	if :: req[s].kind = PLAIN :: req[s].kind = RUN :: req[s].kind = READ_ONLY fi;
	if :: req[s].key = 0 :: s > 1 -> req[s].key = 1 fi;
	d_step {
		for (i : 1 .. s) { req[s].expected = req[s].expected + (req[i].key == req[s].key && req[i].kind != READ_ONLY) }
		i = 0
	}
}

inline hold(s, index, result) { req[s].held = true; req[s].heldUntil = index; req[s].reply = result }
inline drop(s) { req[s].held = false; req[s].heldUntil = 0; req[s].reply = 0 }

inline append(s) {
	last++;
	entry[last].seq = s;
	for (i : 1 .. s) {
		entry[last].carries[i] = (i == s || req[i].held && req[i].kind == READ_ONLY && obeys(CacheReads));
		entry[last].replies[i] = (entry[last].carries[i] -> req[i].reply : 0)
	}
}

/* The leader receives request s. */
inline execute(s) {
	d_step {
		serving && !req[s].sent && (req[s - 1].sent || faults > 0 && !obeys(RetryInOrder)) &&
		(req[s].kind == PLAIN || lastPlain[req[s].key] <= committed || !obeys(AfterWrites)) ->
		req[s].sent = true;
		j = req[s].key;
		if /* a d_step takes the first option that is enabled */
		:: req[s].cached && obeys(CacheReplies) -> hold(s, 0, req[s].cachedReply)
		:: req[s].held && obeys(JoinPending)
		:: req[s].kind == READ_ONLY -> hold(s, uncommitted[j], value[j])
		:: req[s].kind == PLAIN -> hold(s, last + 1, 0); append(s); lastPlain[j] = last
		:: req[s].kind == RUN ->
			value[j]++;
			hold(s, obeys(HoldWrites) * (last + 1), value[j]);
			append(s);
			uncommitted[j] = (obeys(NoteKeys) -> last : 0)
		fi;
		i = 0; j = 0
	}
}

/* The session receives a reply. Until then, a fault can lose it. */
inline answer(s) {
	d_step {
		req[s].held && req[s].heldUntil <= committed && req[s].sent && req[s - 1].answered ->
		assert(req[s].reply == req[s].expected && req[s].reply <= stable[req[s].key]);
		req[s].answered = true;
		drop(s)
	}
}

inline commit() {
	committed++;
	assert(entry[committed].seq > committedSeq);
	committedSeq = entry[committed].seq;
	j = at(committed).key;
	if
	:: at(committed).kind == PLAIN ->
		stable[j]++;
		value[j]++;
		entry[committed].replies[committedSeq] = value[j];
		at(committed).reply = (at(committed).held -> value[j] : 0)
	:: else ->
		stable[j] = entry[committed].replies[committedSeq];
		value[j] = (committed > inherited && obeys(ApplyOnce) -> value[j] : stable[j])
	fi;
	for (i : 1 .. REQUESTS) {
		if
		:: entry[committed].carries[i] -> req[i].cached = true; req[i].cachedReply = entry[committed].replies[i]
		:: else
		fi
	}
	uncommitted[j] = (uncommitted[j] > committed && obeys(KeepNewest) -> uncommitted[j] : 0);
	assert(stable[j] == at(committed).expected);
	i = 0; j = 0
}

inline endObservation() { observing = false; observed = 0; observedAt = 0 }

inline observe() {
	if
	:: d_step { serving && !observing -> observing = true; observed = value[0]; observedAt = uncommitted[0] }
	:: d_step { observing && (observedAt <= committed || !obeys(HoldReads)) -> assert(observed <= stable[0]); endObservation() }
	fi
}

inline retry() {
	for (i : 1 .. REQUESTS) { req[i].sent = req[i].answered }
	faults++;
	i = 0; j = 0
}

/* Leadership is lost, and so are the last entries of the log. */
inline changeLeader(lost) {
	d_step {
		faults < FAULTS && last - lost >= committed ->
		for (i : 1 .. last) {
			j = (obeys(NewestFirst) -> last + 1 - i : i);
			if
			:: j > max(committed, inherited) && at(j).kind == RUN && obeys(RollBack) ->
				value[at(j).key] = entry[j].replies[entry[j].seq] - 1
			:: else
			fi
		}
		for (j : last - lost + 1 .. last) {
			for (i : 1 .. REQUESTS) { entry[j].carries[i] = false; entry[j].replies[i] = 0 }
			entry[j].seq = 0
		}
		last = last - lost;
		inherited = last;
		for (i : 0 .. KEYS - 1) { uncommitted[i] = 0; lastPlain[i] = 0 }
		for (i : 1 .. REQUESTS) { if :: obeys(DropReplies) -> drop(i) :: else fi }
		if :: obeys(DropReplies) -> endObservation() :: else fi;
		retry()
	}
}

inline read(k) {
	d_step { serving && (uncommitted[k] == 0 || !obeys(ReadsWait)) -> assert(value[k] == stable[k]) }
}

init {
	chooseRule();
	req[0].sent = true;
	req[0].answered = true;
	compose(1); compose(2); compose(3);
	do
	:: execute(1) :: execute(2) :: execute(3)
	:: answer(1) :: answer(2) :: answer(3)
	:: d_step { committed < last -> commit() }
	:: read(0) :: read(1) :: observe()
	:: changeLeader(0) :: changeLeader(1) :: changeLeader(2) :: changeLeader(3)
	:: d_step { faults < FAULTS -> retry() } /* the session reconnects to the same leader */
	od
}
