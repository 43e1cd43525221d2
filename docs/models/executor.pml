/*
 * The cross-shard executor: optimistic reads, validation, reservations and group commit. Checked: a group takes effect
 * at one moment between call and reply, as if its members had run one after the other on the current data; a member
 * that fails changes nothing; an attempt that keeps its reservations has no conflict.
 *
 * There are two keys in two shards. The commit protocol is that of transactions.pml, reduced to what that model proves:
 * a participant locks its key, the transaction takes effect when its last participant is logged, and the
 * participants are applied later.
 *
 * Defining NO_... leaves out one rule of the protocol, which gives this counterexample:
 *
 *   NO_VALIDATION             a read-only script returns what a stale replica holds
 *   NO_VALIDATED_ERRORS       a script fails because of stale data
 *   NO_ABSENCE                a value moves between two keys, and validation finds each key absent at another moment
 *   NO_LOCK_WAIT              validation accepts a key that a committed transaction has not written yet
 *   NO_READ_KEYS              the commit compares only the keys that it writes, and copies a stale value
 *   NO_SAVEPOINT              the writes of a failed script are committed with its group
 *   NO_LATE_REPLY             a member is answered, and then its group has a conflict
 *   NO_RESERVATION            the second attempt meets another write, and so may every further one
 *   NO_FRESH_READ             the second attempt holds the reservations, but reads a stale copy again
 *   NO_DISTRUST               the commit relies on a reservation that was lost with its leader
 */

#ifndef WORKERS
#define WORKERS 1         /* nodes that each execute one group */
#endif
#ifndef MEMBERS
#define MEMBERS 2         /* of a group */
#endif
#ifndef WRITES
#define WRITES 2          /* of other clients */
#endif

#define NOBODY 255

/* The keys at their leaders. The value 0 means absent. An absent key has no revision. */
byte value[2];
byte written[2];          /* the index of the last write */
byte locked[2];           /* the worker whose participant is logged */
byte reserved[2];         /* the worker that has a reservation, which only the leader's memory holds */
#define REVISION(k) (value[k] == 0 -> 0 : written[k])

/* A copy that may be stale: a follower's replica, or a workspace that an earlier group has left. */
byte copyValue[2], copyRevision[2];

bit lost[WORKERS];        /* a reservation has expired, was taken away, or was lost with its leader */

/* For the assertions only. A state has both values, of two bits each. */
#define STATE(a, b) ((a) + 4 * (b))
#define VALUE_OF(state, k) (((state) >> (2 * (k))) & 3)
byte truth;               /* the result of all that has taken effect */
int  states[WORKERS];     /* the set of those that truth has had since the call; empty outside of it */

inline recordState() {
	for (i : 0 .. WORKERS - 1) {
		states[i] = (states[i] == 0 -> 0 : states[i] | (1 << truth))
	}
	i = 0
}

inline store(k, v) {
	if
	:: value[k] != v -> value[k] = v; written[k]++
	:: else
	fi
}

/* The scripts. Each returns the state that it finds. */
#define READ 0
#define SWAP 1            /* creates one key and deletes the other */
#define COPY 2            /* reads a key that it does not write */
#define FAIL 3            /* writes, and then raises an error */
#define WRITTEN(script, s) \
	(script == SWAP -> STATE(VALUE_OF(s, 1), VALUE_OF(s, 0)) : \
	(script == COPY -> STATE(VALUE_OF(s, 0), VALUE_OF(s, 0)) : \
	(script == FAIL -> STATE(3, VALUE_OF(s, 1)) : s)))
#define RESULT(script, s) (script == FAIL -> s : WRITTEN(script, s))

#define FREE(k) (locked[k] == NOBODY)
#define WRITABLE(k, w) (FREE(k) && (reserved[k] == NOBODY || reserved[k] == w))

/* An attempt after a conflict reserves a key before it reads it. It may take the reservation of another worker. */
inline reserve(k) {
	atomic { FREE(k) ->
		if
		:: reserved[k] != NOBODY -> lost[reserved[k]] = 1
		:: else
		fi;
		reserved[k] = w
	}
}

#ifdef NO_FRESH_READ
#define MAY_USE_COPY(k) true
#else
#define MAY_USE_COPY(k) (!retry || copyRevision[k] == REVISION(k))
#endif

inline read(k) {
	if
	:: atomic { MAY_USE_COPY(k) -> found = found | (copyValue[k] << (2 * k)); revision[k] = copyRevision[k] }
	:: atomic { FREE(k) -> found = found | (value[k] << (2 * k)); revision[k] = REVISION(k) }
	fi
}

#define CHANGES(k) (VALUE_OF(workspace, k) != VALUE_OF(found, k))
#ifdef NO_READ_KEYS
#define UNCHANGED(k) (!CHANGES(k) || revision[k] == REVISION(k))
#else
#ifdef NO_DISTRUST
#define UNCHANGED(k) (retry || revision[k] == REVISION(k))
#else
#define UNCHANGED(k) (revision[k] == REVISION(k))
#endif
#endif

/* prepare logs a participant. If the key is locked or reserved by another worker, it may also be refused. */
inline prepare(k) {
	if
	:: WRITABLE(k, w) && UNCHANGED(k) -> locked[k] = w
	:: else -> conflict = 1
	fi
}

inline finish(k) {
	atomic {
		if
		:: locked[k] == w && !conflict ->
			i = (CHANGES(k) -> VALUE_OF(workspace, k) : value[k]); store(k, i); i = 0; locked[k] = NOBODY
		:: locked[k] == w && conflict -> locked[k] = NOBODY
		:: else
		fi
	}
}

#ifdef NO_LOCK_WAIT
#define READABLE(k) true
#else
#define READABLE(k) FREE(k)
#endif

/* validate asks a leader whether a key is as it was read. An absent key must also be unwritten since the first round. */
inline validate(k, again) {
	atomic { READABLE(k) ->
		conflict = conflict || revision[k] != REVISION(k) || again && since[k] != written[k];
		since[k] = written[k]
	}
}

#if defined(NO_VALIDATION)
#define TRUSTED true
#elif defined(NO_VALIDATED_ERRORS)
#define TRUSTED (script[0] == FAIL)
#else
#define TRUSTED false
#endif
#ifdef NO_ABSENCE
#define ANY_ABSENT false
#else
#define ANY_ABSENT (revision[0] == 0 || revision[1] == 0)
#endif

proctype worker(byte w) {
	byte script[MEMBERS], reply[MEMBERS], revision[2], since[2], found, workspace, serial, i;
	bit retry, conflict, answered;
	atomic {
		for (i : 0 .. MEMBERS - 1) {
			if
			:: script[i] = READ
			:: script[i] = SWAP
			:: script[i] = COPY
			:: script[i] = FAIL
			fi
		}
		i = 0; states[w] = 1 << truth
	}
attempt:
#ifndef NO_RESERVATION
	if
	:: retry -> reserve(0); reserve(1)
	:: else
	fi;
#endif
	read(0); read(1);
	atomic {
		workspace = found;
		for (i : 0 .. MEMBERS - 1) {
			reply[i] = workspace;
#ifdef NO_SAVEPOINT
			workspace = WRITTEN(script[i], workspace)
#else
			workspace = RESULT(script[i], workspace)
#endif
		}
		i = 0
#ifdef NO_LATE_REPLY
		; answered = 1
#endif
	}
	if
	:: workspace != found ->
		atomic { prepare(0) }
		atomic {
			prepare(1);
			if
			:: !conflict ->
				serial = truth;
				for (i : 0 .. MEMBERS - 1) {
					assert(reply[i] == serial);
					serial = RESULT(script[i], serial)
				}
				assert(workspace == serial);
				truth = serial; recordState(); serial = 0
			:: else
			fi
		}
		finish(0); finish(1)
	:: else ->
		if
		:: TRUSTED
		:: else ->
			validate(0, false); validate(1, false);
			if
			:: ANY_ABSENT && !conflict -> validate(0, true); validate(1, true)
			:: else
			fi
		fi;
		assert(conflict || (states[w] & (1 << found)) != 0)
	fi;
	atomic {
		assert(!(conflict && answered));
		assert(!(conflict && retry && !lost[w]));
#ifdef SHOW_RETRY
		assert(conflict || !retry);   /* no rule: shows that a second attempt can succeed */
#endif
		for (i : 0 .. 1) {
			reserved[i] = (reserved[i] == w -> NOBODY : reserved[i]);
			revision[i] = 0; since[i] = 0
		}
		for (i : 0 .. MEMBERS - 1) {
			reply[i] = 0
		}
		i = 0; found = 0; workspace = 0;
		if
		:: conflict && !retry -> conflict = 0; retry = 1; goto attempt
		:: else -> states[w] = 0
		fi
	}
}

/* Other clients write one key, or both by a transaction. */
proctype clients() {
	byte n, i, old;
end:	do
	:: atomic { n < WRITES && WRITABLE(0, NOBODY) ->
		store(0, 2); truth = STATE(2, VALUE_OF(truth, 1)); recordState(); n++ }
	:: atomic { n < WRITES && WRITABLE(0, NOBODY) && WRITABLE(1, NOBODY) ->
		old = value[0]; i = value[1]; store(0, i); store(1, old); old = 0;
		truth = WRITTEN(SWAP, truth); recordState(); n++ }
	od
}

/* A copy catches up, or a reservation is lost. */
proctype background(byte k) {
end:	do
	:: atomic { copyRevision[k] != REVISION(k) -> copyValue[k] = value[k]; copyRevision[k] = REVISION(k) }
	:: atomic { reserved[k] != NOBODY -> lost[reserved[k]] = 1; reserved[k] = NOBODY }
	od
}

init {
	byte i;
	atomic {
		value[0] = 1; written[0] = 1; copyValue[0] = 1; copyRevision[0] = 1; truth = STATE(1, 0);
		for (i : 0 .. 1) {
			locked[i] = NOBODY; reserved[i] = NOBODY; run background(i)
		}
		for (i : 0 .. WORKERS - 1) {
			run worker(i)
		}
		run clients(); i = 0
	}
}
