/*
 * Moments at which all shards can be restored together (docs/internals/protocols.md). Checked: if a client had the
 * reply to a write before it sent another one, and the cut has the second, then it has the first.
 *
 * A shard is one log: `last` counts the entries of its leader, `committed` those that are on a majority. A new leader
 * may lack the others. Each client writes to one shard and, once it has the reply, to the next one. A message that takes
 * long is a step that is not taken yet.
 *
 * That leaders hold back writes is not modelled. They may stop doing so at any time, so it excludes no history: it only
 * makes cuts likely.
 *
 * Defining NO_... leaves out one rule of the protocol, which gives this counterexample:
 *
 *   NO_CHECK                  shard 0 answers; a client writes there and then to shard 1, which answers after that
 *   NO_ORDER                  the same, but shard 0 is checked before the client writes
 *   NO_COMMIT                 the last entry of shard 0 is lost after its answer; the client's second write takes that
 *                             index
 *   NO_STRONG_READ            in the second round a lost leader answers, which does not know of the first write
 */

#ifndef SHARDS
#define SHARDS 2
#endif
#ifndef CLIENTS
#define CLIENTS 2
#endif
#ifndef LOSSES
#define LOSSES 2          /* how many leaders are lost */
#endif

#define ALL ((1 << SHARDS) - 1)

byte last[SHARDS];
byte committed[SHARDS];
byte losses;

/* What a leader that was lost still takes for the commit index, plus 1; 0: no leader was lost. */
byte outdated[SHARDS];

/* The index of each client's two writes; 0: not proposed, or lost. Client c begins with shard c % SHARDS. */
byte first[CLIENTS];
byte second[CLIENTS];
#define FIRST(c)  ((c) % SHARDS)
#define SECOND(c) (((c) + 1) % SHARDS)

/* The coordinator: the index of each shard in the first round; which shards have answered in the first and in the second
 * round; whether one had another index in the second round. */
byte index[SHARDS];
byte marked;
byte checked;
bit  moved;
#define TAKEN (marked == ALL && checked == ALL && !moved)

proctype client(byte c) {
	atomic { last[FIRST(c)]++; first[c] = last[FIRST(c)] }
end:	atomic { first[c] != 0 && committed[FIRST(c)] >= first[c] ->
		last[SECOND(c)]++; second[c] = last[SECOND(c)]
	}
}

/* A shard commits its entries one after the other, and may lose its leader with some that are not committed. */
proctype shard(byte s) {
	byte c;
end:	do
	:: atomic { committed[s] < last[s] -> committed[s]++ }
	:: atomic { losses < LOSSES ->
		losses++;
		outdated[s] = committed[s] + 1;
		do
		:: last[s] > committed[s] -> last[s]--
		:: break
		od;
		c = 0;
		do
		:: c < CLIENTS ->
			if
			:: FIRST(c) == s && first[c] > last[s] -> first[c] = 0
			:: SECOND(c) == s && second[c] > last[s] -> second[c] = 0
			:: else
			fi;
			c++
		:: else -> break
		od;
		c = 0
	}
	od
}

/* The first round: the leader records the end of its log, and answers when all of that is committed. */
proctype mark(byte s) {
	index[s] = last[s];
end:
#ifndef NO_COMMIT
	committed[s] >= index[s];
#endif
	marked = marked | (1 << s)
}

/* The second round: a strong read of the commit index, which begins when all shards have answered in the first. */
proctype check(byte s) {
end:
#ifdef NO_ORDER
	(marked & (1 << s)) != 0;
#else
	marked == ALL;
#endif
	atomic {
#ifdef NO_STRONG_READ
		if
		:: committed[s] != index[s] && outdated[s] != index[s] + 1 -> moved = 1
#else
		if
		:: committed[s] != index[s] -> moved = 1
#endif
		:: else
		fi;
#ifdef NO_CHECK
		moved = 0;
#endif
		checked = checked | (1 << s)
	}
}

/* At any time: the cut has a client's second write and lacks the first. */
#define BROKEN(c) (second[c] != 0 && second[c] <= index[SECOND(c)] && first[c] > index[FIRST(c)])

proctype observer(byte c) {
end:	atomic { TAKEN && BROKEN(c) -> assert(false) }
}

#ifdef SHOW_CUT
/* No rule: shows that there are cuts with both writes of a client, or else nothing would be checked. */
active proctype cut() {
end:	atomic { TAKEN && second[0] != 0 && second[0] <= index[SECOND(0)] -> assert(false) }
}
#endif

init {
	byte i;
	atomic {
		do
		:: i < SHARDS -> run shard(i); run mark(i); run check(i); i++
		:: else -> break
		od;
		i = 0;
		do
		:: i < CLIENTS -> run client(i); run observer(i); i++
		:: else -> break
		od
	}
}
