/*
 * Transactions over shards (docs/decisions/0046-transactions-over-shards.md). Checked: of each transaction all
 * participants take effect or none, as its client was told; who reads or writes one of its keys afterwards comes after
 * it, and who reads several keys sees all of it or nothing; two transactions take effect one after the other.
 *
 * A slot stands for the shard whose first slot it is: a log that never loses what it has committed, so one step logs
 * something there, and answers. Slot 0 is the primary participant (the primary).
 * A message that takes long, or a node that has crashed, is a step that is not taken yet. Leaders lose only what they
 * have in memory.
 *
 * Defining NO_... leaves out one rule of the protocol, which gives this counterexample:
 *
 *   NO_REFUSAL                a finisher finds that slot 1 lacks its participant, and aborts; then the participant
 *                             arrives, and the coordinator answers OK
 *   NO_PRIMARY_REFUSAL        the same with the primary participant
 *   NO_LIMIT                  the same after the refusal was forgotten
 *   NO_WAITING_FOR_ALL        the coordinator answers when the primary is logged; another participant never arrives
 *   NO_ASKING                 an answer is lost, and the coordinator says aborted; a finisher finds all participants
 *   NO_RECORD, NO_KEPT_RECORD
 *                             slot 1 applies its participant before the primary has the decision, and has no applied
 *                             record or deletes it too early; a finisher no longer finds that participant, and aborts
 *   NO_KEPT_DECISION          the primary deletes the decision before slot 1 has applied its participant
 *   NO_LAST_QUESTION          a finisher has done everything, and the decision is deleted; the coordinator, which has
 *                             lost an answer, wants to abort, and the primary knows nothing against it
 *   NO_SLOTS                  a split gives slot 1 to another shard; a finisher asks the old one
 *   NO_READ_PARTICIPANT       the locks of a slot that is only read are lost with its leader, and another transaction
 *                             writes there
 *   NO_READ_WAIT, NO_WRITE_WAIT
 *                             after the reply, a client reads the old value, or its own write is replaced by the
 *                             transaction
 *   NO_DATES                  an MGET reads one key before the transaction and the other after it
 *   NO_SETTLED                the same, where the node has taken a participant that was only logged for one that has
 *                             taken effect
 */

#ifndef SLOTS
#define SLOTS 2
#endif
#ifndef TRANSACTIONS
#define TRANSACTIONS 1
#endif
#ifndef FINISHERS
#define FINISHERS 1       /* nodes that finish what they find, besides the coordinator */
#endif

#define ALL ((1 << SLOTS) - 1)

/* What a slot has of a transaction. The log only tells LOGGED and REFUSED from the others: a participant that has been
 * applied or dropped leaves nothing behind, except for RECORD. */
#define NONE    0
#define LOGGED  1         /* the participant, and with it the locks */
#define REFUSED 2         /* a record that the participant must not be logged any more */
#define APPLIED 3
#define DROPPED 4
#define HELD    5         /* with NO_READ_PARTICIPANT: locks in the leader's memory alone */
#define LOST    6         /* they were lost with the leader */
#define PARTICIPANT(t, s) participant[(t) * SLOTS + (s)]
#define THERE(t, s) (PARTICIPANT(t, s) == LOGGED || PARTICIPANT(t, s) == HELD || PARTICIPANT(t, s) == LOST)
byte participant[TRANSACTIONS * SLOTS];

/* The "applied" record of a participant that was applied without waiting for the primary's decision. */
#define RECORD(t, s) record[(t) * SLOTS + (s)]
byte record[TRANSACTIONS * SLOTS];

/* What the primary has logged, and what the client was told. UNDECIDED also stands for a decision that was deleted. */
#define UNDECIDED 0
#define COMMITTED 1
#define ABORTED   2
#define UNKNOWN   3
byte decision[TRANSACTIONS];
byte told[TRANSACTIONS];

byte logged[TRANSACTIONS];  /* the slots that have answered that the participant is logged */
bit  ended[TRANSACTIONS];   /* the coordinator has told the primary that it will not ask any more */
bit  late[TRANSACTIONS];    /* refusals and decisions are old enough to be forgotten */
bit  moved;                 /* a split has given slot 1 to another shard */
bit  written;               /* another client has written to slot 1, after the transaction */

/* LOCKED: another transaction has locks in the slot. Each locks all keys of a slot. */
#if TRANSACTIONS == 2
#define LOCKED(t, s) (PARTICIPANT(1 - (t), s) == LOGGED || PARTICIPANT(1 - (t), s) == HELD)
#else
#define LOCKED(t, s) false
#endif

/* Of two transactions, t reads slot t and writes to the other one. SAW: it has read what the other one wrote. */
bit saw[TRANSACTIONS];

/* The coordinator sends each participant once. It arrives at any time; but the primary participant never arrives so
 * late that the primary has forgotten the transaction: that is a late request, as there are for single keys. */
proctype send(byte t; byte s) {
end:	atomic { PARTICIPANT(t, s) == NONE && !LOCKED(t, s) && !(s == 0 && late[t]) ->
#ifdef NO_READ_PARTICIPANT
		if
		:: TRANSACTIONS == 2 && s == t -> PARTICIPANT(t, s) = HELD
		:: else -> PARTICIPANT(t, s) = LOGGED
		fi;
#else
		PARTICIPANT(t, s) = LOGGED;
#endif
#if TRANSACTIONS == 2
		if
		:: s == t && PARTICIPANT(1 - t, s) == APPLIED -> saw[t] = 1
		:: else
		fi;
#endif
		logged[t] = logged[t] | (1 << s)
	}
}

/* decide logs a decision at the primary, with which the primary participant itself is applied or dropped. The first one
 * counts. */
inline decide(t, wanted) {
	if
	:: decision[t] == UNDECIDED ->
		decision[t] = wanted;
		if
		:: THERE(t, 0) -> PARTICIPANT(t, 0) = (wanted == COMMITTED -> APPLIED : DROPPED)
		:: PARTICIPANT(t, 0) == NONE -> PARTICIPANT(t, 0) = REFUSED
		:: else
		fi
	:: else
	fi;
	result = decision[t]
}

/* resolve finds out what becomes of a transaction, and decides it if nobody has. */
inline resolve(t) {
	atomic {
		if
		:: decision[t] == UNDECIDED && THERE(t, 0) -> result = UNDECIDED
		:: else ->
#ifdef NO_PRIMARY_REFUSAL
			result = (decision[t] == UNDECIDED -> ABORTED : decision[t])
#else
			decide(t, ABORTED)
#endif
		fi;
		s = 1; wanted = COMMITTED
	}
	do
	:: result == UNDECIDED && s < SLOTS ->
		atomic {
			if
#ifdef NO_SLOTS
			:: moved && s == 1 -> wanted = ABORTED
#endif
			:: THERE(t, s) || RECORD(t, s)
			:: PARTICIPANT(t, s) == NONE -> wanted = ABORTED;
#ifndef NO_REFUSAL
				PARTICIPANT(t, s) = REFUSED
#endif
			:: !THERE(t, s) && !RECORD(t, s) && PARTICIPANT(t, s) != NONE -> wanted = ABORTED
			fi;
			s++
		}
	:: result == UNDECIDED && s < SLOTS && wanted == ABORTED -> break /* the others do not answer */
	:: else -> break
	od;
	atomic {
		if
		:: result == UNDECIDED -> decide(t, wanted)
		:: else
		fi;
		s = 1; wanted = 0
	}
}

/* spread applies or drops the other participants. */
inline spread(t) {
	do
	:: s < SLOTS ->
		atomic {
			if
			:: THERE(t, s) ->
				assert(!(result == COMMITTED && s == 1 && written));
				PARTICIPANT(t, s) = (result == COMMITTED -> APPLIED : DROPPED)
			:: else
			fi;
			s++
		}
	:: else -> break
	od
}

/* When the coordinator tells the client that the transaction is committed, before anything else is logged. */
#ifdef NO_WAITING_FOR_ALL
#define DONE(t) ((logged[t] & 1) != 0)
#else
#define DONE(t) (logged[t] == ALL)
#endif
#ifdef NO_LIMIT
#define IN_TIME(t) true
#else
#define IN_TIME(t) (!late[t])
#endif

proctype coordinator(byte t) {
	byte s, result;
	if
	:: atomic { DONE(t) && IN_TIME(t) -> told[t] = COMMITTED; s = 1; result = COMMITTED }
		atomic { decide(t, COMMITTED) }
	:: true ->                /* a participant was refused, or an answer is lost */
		s = 1;
#ifdef NO_ASKING
		result = ABORTED;
#else
		atomic { decide(t, ABORTED) }
#endif
		atomic {
			if
			:: result == ABORTED && late[t] -> told[t] = UNKNOWN
			:: else -> told[t] = result
			fi
		}
	fi;
	spread(t);
	ended[t] = 1
}

/* When an "applied" record is deleted. The primary may have forgotten its decision by then. */
#ifdef NO_KEPT_RECORD
#define DECIDED(t) true
#else
#define DECIDED(t) (!THERE(t, 0))
#endif

/* Once the client has its reply, each slot may apply its participant, before or after the primary. The next transaction
 * can then lock the slot. */
proctype early(byte t; byte s) {
end:	atomic { told[t] == COMMITTED && THERE(t, s) ->
		assert(!(s == 1 && written));
#ifndef NO_RECORD
		RECORD(t, s) = 1;
#endif
		PARTICIPANT(t, s) = APPLIED
	}
end1:	atomic { DECIDED(t) -> RECORD(t, s) = 0 }
}

proctype finisher(byte t) {
	byte s, result, wanted;
	resolve(t);
	spread(t)
}

/* What is forgotten with time. */
proctype clock(byte t) {
	byte s;
end:	late[t] = 1;
	s = 1;
	do
	:: s < SLOTS ->
		atomic {
			if
			:: PARTICIPANT(t, s) == REFUSED -> PARTICIPANT(t, s) = NONE
			:: else
			fi;
			s++
		}
	:: else -> break
	od
}

#define EVERYWHERE(t, state) (PARTICIPANT(t, 0) == state && PARTICIPANT(t, 1) == state && \
	PARTICIPANT(t, SLOTS - 1) == state)

/* When a decision is deleted. */
#ifdef NO_KEPT_DECISION
#define SPREAD(t) true
#else
#define SPREAD(t) EVERYWHERE(t, APPLIED)
#endif
#ifdef NO_LAST_QUESTION
#define UNASKED(t) true
#else
#define UNASKED(t) (ended[t] || late[t])
#endif

proctype forget(byte t) {
end:	atomic { decision[t] == COMMITTED && SPREAD(t) && UNASKED(t) -> decision[t] = UNDECIDED }
}

/* At any time: the participants agree with each other and with what the client was told. */
#define ANY(t, state) (PARTICIPANT(t, 0) == state || PARTICIPANT(t, 1) == state || PARTICIPANT(t, SLOTS - 1) == state)
#define UNDONE(t)     (ANY(t, REFUSED) || ANY(t, DROPPED))
#define BROKEN(t) \
	(ANY(t, APPLIED) && UNDONE(t) || told[t] == COMMITTED && UNDONE(t) || told[t] == ABORTED && ANY(t, APPLIED))

proctype observer(byte t) {
end:	atomic { BROKEN(t) -> assert(false) }
}

#if TRANSACTIONS == 2
/* Neither has read what the other one wrote: they did not take effect one after the other. */
proctype skew() {
end:	atomic { PARTICIPANT(0, 0) == APPLIED && PARTICIPANT(0, 1) == APPLIED &&
		PARTICIPANT(1, 0) == APPLIED && PARTICIPANT(1, 1) == APPLIED ->
		assert(saw[0] || saw[1])
	}
}
#endif

/* A key is read or written once no transaction has locked it. */
#ifdef NO_READ_WAIT
#define READABLE(s) true
#else
#define READABLE(s) (PARTICIPANT(0, s) != LOGGED)
#endif
#ifdef NO_WRITE_WAIT
#define WRITABLE(s) true
#else
#define WRITABLE(s) (PARTICIPANT(0, s) != LOGGED)
#endif
#define NEW(s) (PARTICIPANT(0, s) == APPLIED)

/* Reads one key after the other. */
proctype reader(byte a; byte b) {
	bit first;
end:	atomic { READABLE(a) -> first = NEW(a); assert(first || told[0] != COMMITTED) }
end1:	atomic { READABLE(b) -> assert(NEW(b) || !first && told[0] != COMMITTED); first = 0 }
}

/* Writes to slot 1, as a command, FLUSHALL or an expiry does, once the client of the transaction has its reply. */
proctype writer() {
end:	atomic { told[0] == COMMITTED && WRITABLE(1) -> written = 1 }
}

/* SETTLED: the version that a shard reports includes the participant, whose writes have the revisions of its trial. */
#ifdef NO_SETTLED
#define SETTLED(s) (NEW(s) || PARTICIPANT(0, s) == LOGGED)
#else
#define SETTLED(s) NEW(s)
#endif
#ifdef NO_DATES
#define TORN false
#else
#define TORN (first && !knew0 || second && !knew1)
#endif

/* Reads two keys together. It counts only if each has its value since a version that the node knew before. */
proctype view() {
	bit knew0, knew1, first, second;
	knew0 = SETTLED(0);
	knew1 = SETTLED(1);
end:	atomic { PARTICIPANT(0, 0) != LOGGED -> first = NEW(0) }
end1:	atomic { PARTICIPANT(0, 1) != LOGGED -> second = NEW(1); assert(TORN || first == second); knew0 = 0; knew1 = 0; first = 0; second = 0 }
}

/* A leader is lost with what it has in memory; a split moves a slot. */
proctype loss(byte s) {
end:	atomic {
		if
		:: PARTICIPANT(0, s) == HELD -> PARTICIPANT(0, s) = LOST
		:: else
		fi
	}
}

proctype split() {
end:	moved = 1
}

#ifdef SHOW_COMMIT
/* No rule: shows that a transaction can be finished by others once its coordinator has crashed. */
active proctype commit() {
end:	atomic { EVERYWHERE(0, APPLIED) && told[0] == 0 -> assert(false) }
}
#endif

init {
	byte t, s;
	atomic {
		do
		:: t < TRANSACTIONS ->
			run coordinator(t); run clock(t); run forget(t); run observer(t);
			s = 0;
			do
			:: s < SLOTS -> run send(t, s); s++
			:: else -> break
			od;
			s = 1;
			do
			:: s < SLOTS -> run early(t, s); s++
			:: else -> break
			od;
			s = 0;
			do
			:: s < FINISHERS -> run finisher(t); s++
			:: else -> break
			od;
			t++
		:: else -> break
		od;
		run loss(0);
#ifdef NO_SLOTS
		run split();
#endif
#if TRANSACTIONS == 2
		run skew();
#else
		run reader(0, 1); run writer(); run view();
#endif
		s = 0; t = 0
	}
}
