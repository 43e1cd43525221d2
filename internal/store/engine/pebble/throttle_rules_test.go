package pebble

import (
	"testing"
	"time"
)

func TestPauseLength(t *testing.T) {
	for _, test := range []struct {
		state pauseState
		want  time.Duration
	}{
		{pauseState{activity: busy}, usualSleep},
		{pauseState{activity: busy, backlog: true}, 0},
		{pauseState{activity: busy, awaited: true}, 0},
		{pauseState{activity: readingMemory, backlog: true}, memoryReadSleep},
		{pauseState{activity: readingMemory, awaited: true}, 0},
		{pauseState{activity: idle, number: idleSleepEvery - 1}, 0},
		{pauseState{activity: idle, number: idleSleepEvery, backlog: true}, usualSleep},
		{pauseState{activity: idle, number: idleSleepEvery, awaited: true}, 0},
	} {
		if got := pauseLength(test.state); got != test.want {
			t.Errorf("%+v: got %v, want %v", test.state, got, test.want)
		}
	}
}

func TestCompactionShare(t *testing.T) {
	singleSets := rates{committed: 2 << 20, commits: 3000}
	for _, test := range []struct {
		name               string
		rates              rates
		processors, layers int
		least, most        cpuShare
	}{
		{"writers after a bulk load", singleSets, 1, urgentLayers, 0.1, 0.15},
		{"starved writers are not idle", rates{committed: 200 << 10, commits: 100}, 1, urgentLayers, 0.1, 0.15},
		{"readers from memory", rates{manyReads: true}, 1, urgentLayers, 0.01, 0.05},
		{"readers of files", rates{manyReads: true, fileReads: 20_000}, 1, urgentLayers, 0.15, 0.3},
		{"idle", rates{commits: 2}, 1, urgentLayers, 0.7, 0.8},
		{"heavy writes fill level 0 first", rates{committed: 100 << 20, commits: 3000}, 1, urgentLayers, 0.1, 0.15},
		{"spare processors are used", singleSets, 8, urgentLayers, 2, 4},
		{"level 0 keeps growing", singleSets, 1, (urgentLayers + criticalLayers) / 2, 0.5, 0.7},
		{"level 0 is deep", singleSets, 1, criticalLayers, 0.99, 1.01},
	} {
		if got := compactionShare(test.rates, test.processors, test.layers); got < test.least || got > test.most {
			t.Errorf("%s: got %.2f processors, want %.2f to %.2f", test.name, got, test.least, test.most)
		}
	}
}

func TestPayFor(t *testing.T) {
	const share, work = 0.25, time.Millisecond
	now := time.Unix(1000, 0)
	for _, test := range []struct {
		name             string
		work, debt, want time.Duration
	}{
		{"earlier work is paid first", work, time.Second, time.Second + 4*work},
		{"unused budget expires", work, -time.Hour, 3*work - sleepCredit},
		{"a long slice has mostly waited", time.Second, 0, 4 * longestSlice},
	} {
		if got := payFor(test.work, share, now.Add(test.debt), now).Sub(now); got != test.want {
			t.Errorf("%s: got a sleep of %v, want %v", test.name, got, test.want)
		}
	}
}
