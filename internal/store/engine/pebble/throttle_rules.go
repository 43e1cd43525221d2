package pebble

import "time"

// The rules of the [throttle], as pure functions.

// Writers of level 0 pause after a fixed number of keys.
const (
	// pauseKeys is the number of keys between two pauses: about a fifth of a millisecond of work.
	pauseKeys = 256

	// usualSleep is the length of a pause under most loads.
	usualSleep = time.Millisecond

	// memoryReadSleep replaces usualSleep while clients mostly read from memory. Writing tables then takes about a
	// twentieth of a CPU from those clients.
	memoryReadSleep = 8 * time.Millisecond

	// On an idle engine only one pause in idleSleepEvery sleeps, so that the work ends before readers arrive.
	idleSleepEvery = 8
)

// pauseState is what decides the length of a pause.
type pauseState struct {
	activity activity
	awaited  bool   // a caller is blocked until the work ends
	backlog  bool   // flushes or compactions do not keep up with commits
	number   uint32 // counts the engine's pauses
}

// pauseLength returns how long a writer of level 0 sleeps in a pause. Zero: it only yields the CPU.
func pauseLength(s pauseState) time.Duration {
	if s.awaited {
		return 0
	}
	switch s.activity {
	case busy:
		if s.backlog {
			return 0 // it would grow until commits stall
		}
	case readingMemory:
		return memoryReadSleep // these clients gain nothing from the work, and there is little to flush
	case idle:
		if s.number%idleSleepEvery != 0 {
			return 0 // there are no requests to protect, and an occasional sleep notices new ones
		}
	}
	return usualSleep
}

// Compactions at full speed starve requests, and starved requests make the engine look idle. So compactions get a
// small budget of CPU time. Under heavy writes level 0 then grows until it raises the budget enough. That depth also
// makes each compaction rewrite less for the same data.

// cpuShare is CPU time per unit of wall time: 1 is one CPU.
type cpuShare float64

const (
	// memoryReadShare applies while clients only read from memory or through the map of tables, and gain little from
	// compactions.
	memoryReadShare cpuShare = 0.04

	// busyShare applies to any other load. fileReadShare is added while many reads pass through level 0.
	busyShare, fileReadShare cpuShare = 0.1, 0.1

	// furtherShare is added for each CPU after the first, since requests then have others to run on.
	furtherShare cpuShare = 0.3

	// mostShare is the limit for each CPU, and the budget of an idle engine.
	mostShare cpuShare = 0.75

	// Between these depths of level 0 the budget rises to all CPUs, since every read pays for each layer.
	urgentLayers, criticalLayers = 16, 80

	// compactionsShare is how much budget each running compaction needs. More of them would only finish later, and
	// Pebble would compact level 0 into itself while another compaction holds the level below.
	compactionsShare cpuShare = 0.4

	// A compaction reads the clock after every clockKeys keys, and is charged once it has worked for shortestSlice.
	clockKeys, shortestSlice = 16, 200 * time.Microsecond

	// longestSlice limits one charge: a longer slice has mostly waited for the disk or for a CPU.
	longestSlice = 2 * time.Millisecond

	// sleepCredit is how much unused time may be spent later. A sleep lasts up to that much longer than requested.
	sleepCredit = time.Millisecond
)

// compactionShare returns how many CPUs all compactions together may use. The budget follows the recent client load
// r, so that compactions do not starve requests. layers is the number of sublevels in level 0.
func compactionShare(r rates, processors, layers int) cpuShare {
	all := cpuShare(processors)
	share := mostShare * all
	switch r.activity() {
	case readingMemory:
		share = memoryReadShare * all
	case busy:
		needed := busyShare + furtherShare*(all-1)
		if r.fileReads > busyFileReads {
			needed += fileReadShare
		}
		share = min(share, needed)
	case idle:
	}
	// The budget rises linearly to all CPUs between urgentLayers and criticalLayers, whatever the load.
	urgency := min(max(cpuShare(layers-urgentLayers)/(criticalLayers-urgentLayers), 0), 1)
	return share + urgency*(all-share)
}

// payFor returns the time at which a budget of share has paid for a slice of work that ends now. The budget pays for
// all earlier work until paidUntil. As in a token bucket, the compaction sleeps until the returned time.
func payFor(work time.Duration, share cpuShare, paidUntil, now time.Time) time.Time {
	work = min(work, longestSlice)
	// Unused budget expires, except for sleepCredit. Otherwise compactions could run unthrottled after an idle time.
	earliest := now.Add(-work - sleepCredit)
	if paidUntil.Before(earliest) {
		paidUntil = earliest
	}
	return paidUntil.Add(time.Duration(cpuShare(work) / share))
}
