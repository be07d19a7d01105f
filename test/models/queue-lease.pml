/*
 * The lease of a queue: a job never has two attempts at once, and no runner holds it for ever without running it.
 *
 * There is one job, and time passes in ticks. One runner is modelled in full. Its messages and their answers may be lost, late, or overtaken by
 * the next one, and it may be stopped or killed. Its attempts are dead within DYING ticks of that, or of a kill. All other runners are one
 * that takes the job whenever the queue offers it: each of them has a lease of its own, with the same rules. A new life of the queue may begin
 * at any time. The old one goes on answering, but cannot write. At some time faults may stop; then each tick has a message and its answer.
 *
 * Switches, each of which takes a rule away:
 *   NO_DYING     the queue leaves no time for a kill
 *   FROM_ANSWER  the runner counts its lease from the answer
 *   UNWRITTEN    a lease needs no write, so an old life can give one
 *   IMPATIENT    a new life does not wait for leases that it has not given
 *   UNSETTLED    the queue takes back a job whose answer may still be on its way
 *   ANY_FENCE    the end of an earlier attempt counts
 *   NO_EXPIRY    the queue waits for a silent runner
 *   KEEPS        the queue does not take back a job whose answer was lost
 */
#define LEASE 2
#define DYING 1
#define FENCES 2         /* attempts at the runner */
#define BIT(f) (1 << (f))
#ifdef NO_DYING
#define HOLD LEASE
#else
#define HOLD (LEASE + DYING)
#endif

/* The last two messages. Serials count back from the newest, which has 3; all that are long ago have 0. */
#define SERIAL(i) ((i) + 2)
#define GONE 0
#define ASKING 1
#define ANSWERED 2
typedef Message {
	byte phase, left;           /* left: of a lease that began when it was sent */
	bool awaited;
	byte settled, holds, ended;
	bool lease;                 /* the answer */
	byte start
};
Message m[2];

/* The log. */
#define NOBODY 0
#define RUNNER 1
#define OTHER 2
byte holder, fence, claimed;    /* claimed: the serial of the message that got the job */
/* The newest life, and whether there is an old one. */
byte silent, heard;
bool old;

/* The runner. The sets have a bit for each fence. */
#define UP 0
#define STOPPED 1
#define KILLED 2
byte runner, lease;
byte held, alive, killing;
byte doomed;                    /* ticks since the attempt was killed, or lost its runner */

bool calm, spoke;
byte vain;                      /* calm ticks for which the runner has had the job and not run it */

#define awaits(i) (m[i].awaited)
#define overdue (runner == UP && lease == 0 && alive != killing)
#define is_doomed (alive && (killing || runner != UP))
#ifdef NO_EXPIRY
#define expired false
#else
#define expired (holder == RUNNER && silent > HOLD)
#endif
#define busy (m[0].phase != GONE || m[1].phase != GONE)

inline release() { holder = NOBODY; claimed = 0; silent = 0; vain = 0 }
inline drop(i) { m[i].phase = GONE; m[i].left = 0; m[i].settled = 0; m[i].holds = 0; m[i].ended = 0; m[i].lease = false; m[i].start = 0 }
inline lower(n) { n = (n > 0 -> n - 1 : 0) }
inline answer(i) {
	m[i].phase = ANSWERED; m[i].settled = 0; m[i].holds = 0;
	if :: !awaits(i) -> drop(i) :: else fi
}

inline hear(i) {
	if
#ifdef ANY_FENCE
	:: holder == RUNNER && m[i].ended -> release()
#else
	:: holder == RUNNER && (m[i].ended & BIT(fence)) -> release()
#endif
	:: else
	fi;
	if
	:: SERIAL(i) > heard ->
		heard = SERIAL(i); silent = 0;
		if
#if defined(UNSETTLED)
		:: holder == RUNNER && !(m[i].holds & BIT(fence)) && claimed < SERIAL(i) -> release()
#elif !defined(KEEPS)
		:: holder == RUNNER && !(m[i].holds & BIT(fence)) && claimed <= m[i].settled -> release()
#endif
		:: else
		fi;
		if
		:: holder == NOBODY && fence < FENCES -> fence++; holder = RUNNER; claimed = SERIAL(i); m[i].start = fence; m[i].lease = true
		:: holder == RUNNER -> m[i].lease = true
		:: true
		fi
	:: else
	fi;
	answer(i)
}

inline hear_old(i) {
#ifdef UNWRITTEN
	m[i].lease = true;
#endif
	answer(i)
}

inline take(i) {
	held = held & ~m[i].ended;
#ifdef FROM_ANSWER
	m[i].left = LEASE;
#endif
	if :: m[i].lease && m[i].left > lease -> lease = m[i].left :: else fi;
	if :: m[i].start && m[i].left > 0 -> held = held | BIT(m[i].start); alive = alive | BIT(m[i].start) :: else fi;
	m[i].awaited = false; drop(i)
}

active proctype World()
{	do
	/* The runner sends. It gives up the message before the last one. */
	:: d_step { runner == UP && !(calm && (busy || spoke)) ->
		m[0].phase = m[1].phase; m[0].left = m[1].left; m[0].awaited = m[1].awaited; m[0].settled = m[1].settled;
		m[0].holds = m[1].holds; m[0].ended = m[1].ended; m[0].lease = m[1].lease; m[0].start = m[1].start;
		lower(m[0].settled); lower(claimed); lower(heard);
		drop(1);
		m[1].phase = ASKING; m[1].left = LEASE; m[1].awaited = true; m[1].settled = (awaits(0) -> 1 : 2);
		m[1].holds = alive; m[1].ended = held & ~alive;
		spoke = calm
	   }
	:: atomic { m[0].phase == ASKING -> hear(0) }
	:: atomic { m[1].phase == ASKING -> hear(1) }
	:: d_step { old && m[0].phase == ASKING -> hear_old(0) }
	:: d_step { old && m[1].phase == ASKING -> hear_old(1) }
	/* It looks at its lease before it reads an answer. */
	:: d_step { runner == UP && !overdue && m[0].phase == ANSWERED -> take(0) }
	:: d_step { runner == UP && !overdue && m[1].phase == ANSWERED -> take(1) }
	/* It gives up a message, which may still arrive. A lost one is one that is never read. */
	:: d_step { awaits(0) && !calm -> m[0].awaited = false; if :: m[0].phase == ANSWERED -> drop(0) :: else fi }
	:: d_step { awaits(1) && !calm -> m[1].awaited = false; if :: m[1].phase == ANSWERED -> drop(1) :: else fi }
	:: d_step { overdue -> killing = alive }
	/* The attempt ends, by itself or not. */
	:: d_step { alive -> alive = 0; killing = 0; doomed = 0 }
	:: d_step { runner == UP && !calm -> runner = STOPPED }
	:: d_step { runner == STOPPED && !calm -> runner = UP; if :: !killing && lease > 0 -> doomed = 0 :: else -> killing = alive fi }
	:: d_step { runner == STOPPED && !calm -> runner = KILLED; lease = 0; held = 0 }
	:: d_step { holder == NOBODY -> holder = OTHER }
	:: d_step { holder == OTHER -> holder = NOBODY }
	:: d_step { expired -> release(); heard = 0 }
	/* A new life. */
	:: d_step { !calm -> old = true; heard = 0;
#ifdef IMPATIENT
		silent = (holder == RUNNER -> HOLD + 1 : 0)
#else
		silent = 0
#endif
	   }
	:: d_step { !calm && runner != STOPPED -> calm = true; old = false; drop(0); drop(1); m[0].awaited = false; m[1].awaited = false }
	/* A tick, unless something has to happen first. */
	:: d_step { !overdue && !expired && !(is_doomed && doomed == DYING) && !(calm && runner == UP && (busy || !spoke)) ->
		lower(lease); lower(m[0].left); lower(m[1].left); spoke = false;
		if :: is_doomed -> doomed++ :: else fi;
		if :: holder == RUNNER && silent <= HOLD -> silent++ :: else fi;
		if :: calm && holder == RUNNER && !alive && vain <= HOLD + 1 -> vain++ :: else fi
	   }
	od
}

ltl alone { [] (alive != BIT(1) + BIT(2) && !(alive && holder == OTHER)) }
ltl freed { [] (vain <= HOLD + 1) }
