/*
 * The commit fast path (cluster/group/COMMIT.md) beside the library's commit rule.
 *
 * Property: no two replicas apply different entries at one index, every later leader has all applied
 * entries, and a leader that serves reads has applied them.
 *
 * An entry is represented by its term. A leader only appends to its log, so the model keeps that log
 * for each term, and may deliver any prefix of it at any later time. That covers requests that are lost,
 * delayed, duplicated or reordered. An election is one step, because the library runs it.
 */
mtype = {
	R1,          /* the fast path starts only when the term's opener is committed */
	R2,          /* the quorum followers and the leader are a majority */
	R3,          /* only a success in the leader's own term counts */
	R4,          /* the leader counts an entry only when it has stored it */
	CommitCap,   /* a follower applies nothing beyond the last entry of the request */
	TermSynced,  /* a replica's term survives a restart */
	OpenTerm     /* a leader serves reads only when it has applied its opener */
};

#include "common.pml"

#define N       3
#define TERMS   4
#define ENTRIES 2

typedef Log { byte length; byte entry[ENTRIES] };

Log  log[N];        /* what each replica has stored */
byte term[N];
bool leads[N];      /* in its own opinion */
byte acked[N * N];  /* by leader and follower: the highest index that was acknowledged in the leader's term */

byte newest;            /* the highest term */
Log  led[TERMS];        /* by term: the leader's log, including an entry that it is still storing */
byte commit[TERMS];     /* by term: the leader's applied index */
Log  applied;           /* all entries that any replica has applied */

byte i, u; /* loop counters, which each step resets so that they do not distinguish states */

inline endLoops() { i = 0; u = 0 }

#define mine(r)      led[term[r] - 1]
#define myCommit(r)  commit[term[r] - 1]
#define lastTerm(r)  (log[r].length == 0 -> 0 : log[r].entry[log[r].length - 1])
#define upToDate(c, v) (lastTerm(c) > lastTerm(v) || lastTerm(c) == lastTerm(v) && log[c].length >= log[v].length)
#define open(r)      (myCommit(r) > 0)
#define match(l, f)  acked[l * N + f]
#define mayAppend(r) (leads[r] && mine(r).length == log[r].length && log[r].length < ENTRIES)

inline stepDown(r) {
	leads[r] = false;
	for (i : 0 .. N - 1) { match(r, i) = 0 }
	endLoops()
}

inline append(r) {
	mine(r).entry[mine(r).length] = term[r];
	mine(r).length++
}

inline elect(c, v) {
	d_step {
		newest < TERMS && upToDate(c, v) && (newest > 0 || c == 0 && v == 1) ->
		stepDown(c); stepDown(v);
		newest++;
		term[c] = newest; term[v] = newest; leads[c] = true;
		for (i : 0 .. ENTRIES - 1) {
			mine(c).entry[i] = log[c].entry[i];
			assert(i >= applied.length || log[c].entry[i] == applied.entry[i])
		}
		mine(c).length = log[c].length;
		endLoops()
	}
}

/* Leader l applies its entries up to index n. */
inline apply(l, n) {
	myCommit(l) = n;
	applied.length = max(applied.length, n);
	for (i : 0 .. n - 1) {
		assert(applied.entry[i] == 0 || applied.entry[i] == mine(l).entry[i]);
		applied.entry[i] = mine(l).entry[i];
		for (u : term[l] .. newest - 1) { assert(led[u].entry[i] == applied.entry[i]) }
	}
	endLoops()
}

/* Follower f receives the first n entries of term t, with the commit index. */
inline receive(f, t, n) {
	d_step {
		t >= term[f] && led[t - 1].length >= n && !(leads[f] && t == term[f]) ->
		stepDown(f);
		term[f] = t;
		for (i : 0 .. n - 1) {
			if
			:: log[f].entry[i] != led[t - 1].entry[i] ->
				for (u : i .. ENTRIES - 1) { log[f].entry[u] = 0 }
				log[f].entry[i] = led[t - 1].entry[i];
				log[f].length = i + 1
			:: else
			fi
		}
		for (i : 0 .. N - 1) {
			match(i, f) = (leads[i] && term[i] == t -> max(match(i, f), n) : match(i, f))
		}
		for (i : 0 .. min(commit[t - 1], (obeys(CommitCap) -> n : log[f].length)) - 1) { assert(log[f].entry[i] == applied.entry[i]) }
		endLoops()
	}
}

#define libraryCommits(l, f, n) (match(l, f) >= n && log[l].length >= n && mine(l).entry[n - 1] == term[l])
#define fastPathCommits(l, f, n) ((open(l) || !obeys(R1)) && (match(l, f) >= n || !obeys(R2)) && \
	(log[l].length >= n || !obeys(R4) && mine(l).length >= n))

/* Leader l counts the acknowledgement of index n by f. Either follower may be the quorum follower. */
inline count(l, f, n) {
	d_step { leads[l] && myCommit(l) < n && (libraryCommits(l, f, n) || fastPathCommits(l, f, n)) -> apply(l, n) }
}

inline withPeer(r, p) {
	if
	:: elect(r, p)
	:: count(r, p, 1) :: count(r, p, 2)
	:: d_step { !obeys(R3) && leads[r] && term[p] > term[r] -> match(r, p) = mine(r).length }
	fi
}

inline receiveFrom(f, t) {
	if :: receive(f, t, 1) :: receive(f, t, 2) fi
}

inline replica(r, a, b) {
	if
	:: withPeer(r, a) :: withPeer(r, b)
	:: receiveFrom(r, 1) :: receiveFrom(r, 2) :: receiveFrom(r, 3) :: receiveFrom(r, 4)
	:: d_step { mayAppend(r) -> append(r) } /* the first one is the opener */
	:: d_step { /* the leader's own write completes */
		leads[r] && log[r].length < mine(r).length ->
		log[r].entry[log[r].length] = term[r];
		log[r].length++
	}
	:: d_step { /* a restart, which loses an entry that is not stored yet */
		leads[r] || !obeys(TermSynced) ->
		stepDown(r);
		term[r] = (obeys(TermSynced) -> term[r] : lastTerm(r))
	}
	:: d_step { /* a read; leases.pml shows that only the newest leader serves one */
		leads[r] && term[r] == newest && (open(r) || !obeys(OpenTerm)) ->
		assert(myCommit(r) >= applied.length)
	}
	fi
}

init {
	chooseRule();
end:	do
	:: replica(0, 1, 2)
	:: replica(1, 0, 2)
	:: replica(2, 0, 1)
	od
}
