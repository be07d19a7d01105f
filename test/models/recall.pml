/*
 * Jobs that are sent ahead to an executor, and recalled: none runs in two places, none is killed for another, and none is left waiting.
 *
 * Job 1 runs, and the others are sent behind it. Any job may block the executor for ever, leave something behind, or crash. Each side
 * first holds what it sends; the kernel takes that later. The agent may recall at any time, also to kill the job that it believes to run.
 *
 * Switches, each of which takes a rule away:
 *   NO_DRAIN      the agent takes jobs back without reading
 *   HOLD_UNSENT   the agent reads before the kernel has its hold
 *   NO_POLL       the executor begins without reading
 *   FIT_UNSENT    the executor reads before the kernel has its verdict
 *   DROPS_ALL     the executor drops all jobs that it has not begun, also one whose turn has come
 *   GOES_ON       the executor goes on after a verdict that is not clean
 *   KILLS_ANYWAY  the agent kills although the recall has shown that the job is over
 *   LOSES_WORDS   the agent does not read what a dead executor has written
 */
#define JOBS 4
#define RECALLS 2
#define BIT(job) (1 << (job))
mtype = { RUN, HOLD, DROP, CLEAN, DIRTY, BUSY, REPORTED, WRITTEN, POLLED, STOPPED, CALM, HOLDING, HELD, DRAINED };

chan to_send = [10] of { mtype, byte };
chan down = [10] of { mtype, byte };
chan to_report = [JOBS] of { mtype };
chan up = [JOBS] of { mtype };

/* The agent. The sets have a bit for each job. */
chan ahead = [JOBS] of { byte };
byte sent = 1, current = 1, given = BIT(1), returned, recalls, victim;
mtype recall = CALM;

/* The executor. */
byte backlog[JOBS], waiting, running = 1, begun = BIT(1);
mtype state = BUSY;
bool held, dead;

bool harmed, stranded;
mtype word;
byte n;

inline take_back() {
	to_send!DROP,len(ahead);
	do :: ahead?n -> returned = returned | BIT(n) :: empty(ahead) -> break od;
	n = 0
}

inline read_one() {
	up?word;
	if
	:: len(ahead) == 0 -> current = 0
	:: len(ahead) > 0 && word == CLEAN -> ahead?current; given = given | BIT(current)
	:: len(ahead) > 0 && word == DIRTY -> current = 0; take_back()
	fi;
	word = 0
}

inline drain() { do :: nempty(up) -> read_one() :: empty(up) -> break od; skip }

inline poll() {
	do
	:: down?RUN,n -> backlog[waiting] = n; waiting++
	:: down?HOLD,n -> held = true
#ifdef DROPS_ALL
	:: down?DROP,n -> held = false; waiting = 0
#else
	:: down?DROP,n -> held = false; waiting = (n > waiting -> 0 : waiting - n)
#endif
	:: empty(down) -> break
	od;
	n = 0
}

#ifdef HOLD_UNSENT
#define hold_written true
#else
#define hold_written (len(to_send) == 0)
#endif
#ifdef FIT_UNSENT
#define fit_written true
#else
#define fit_written (len(to_report) == 0)
#endif
#ifdef NO_POLL
#define READY WRITTEN
#else
#define READY POLLED
#endif
#ifdef GOES_ON
#define AFTER_DIRTY REPORTED
#else
#define AFTER_DIRTY STOPPED
#endif
#ifdef KILLS_ANYWAY
#define kills (victim != 0)
#else
#define kills (victim != 0 && victim == current)
#endif
#define at_rest (recall == CALM && len(to_send) + len(down) + len(to_report) + len(up) == 0)

active proctype World()
{	do
	/* The agent. No step of a recall needs one of the executor. */
	:: atomic { recall == CALM && current != 0 && sent < JOBS -> sent++; ahead!sent; to_send!RUN,sent }
	:: atomic { nempty(up) -> read_one() }
	:: atomic { recall == CALM && len(ahead) > 0 && recalls < RECALLS ->
		recalls++; recall = HOLDING; to_send!HOLD,0;
		if :: victim = current :: skip fi
	   }
	:: atomic { recall == HOLDING && hold_written -> recall = HELD }
	:: atomic { recall == HELD ->
#ifndef NO_DRAIN
		drain();
#endif
		recall = DRAINED
	   }
	:: atomic { recall == DRAINED ->
		take_back();
		if :: kills && !dead -> harmed = (state == BUSY && running != victim); dead = true :: else fi;
		victim = 0; recall = CALM
	   }
	:: atomic { dead && len(ahead) > 0 ->
#ifndef LOSES_WORDS
		drain();
#endif
		take_back(); current = 0
	   }

	/* The kernel. */
	:: atomic { to_send?word,n -> down!word,n; word = 0; n = 0 }
	:: atomic { !dead && nempty(to_report) -> to_report?word; up!word; word = 0 }

	/* The executor. */
	:: atomic { !dead && state == BUSY -> to_report!CLEAN; state = REPORTED }
	:: atomic { !dead && state == BUSY -> to_report!DIRTY; state = AFTER_DIRTY }
	:: atomic { !dead && state == REPORTED && fit_written -> state = WRITTEN }
	:: atomic { !dead -> poll(); if :: state == WRITTEN -> state = READY :: else fi }
	:: atomic { !dead && state == READY && !held && waiting > 0 ->
		running = backlog[0]; begun = begun | BIT(running); state = BUSY; waiting--;
		for (n : 1 .. JOBS - 1) { backlog[n - 1] = backlog[n] }
		n = 0
	   }
	:: dead = true

	/* The agent waits for a job that the executor will never begin. */
	:: atomic { !dead && at_rest && (given & ~begun) && (held || waiting == 0 || state == STOPPED) -> stranded = true }
	od
}

ltl once { [] ((begun & returned) == 0) }
ltl alone { [] !harmed }
ltl begins { [] !stranded }
