package queries

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func never() bool { return false }

// spin runs a task until it is stopped.
func spin(t *task, begun func()) {
	defer t.end()
	t.Run(func() {
		for begun(); t.GoOn(); {
			continue
		}
	})
}

func TestQuickTasksOvertakeEndlessOnes(t *testing.T) {
	s := newScheduler()
	var gone atomic.Bool
	var begun, ended sync.WaitGroup
	for range min(cap(s.slicing)+3, maxTasks-1) {
		begun.Add(1)
		ended.Go(func() { spin(s.admit(t.Context(), time.Hour, gone.Load), begun.Done) })
	}
	begun.Wait()
	quick := s.admit(t.Context(), time.Hour, never)
	quick.Run(func() { gone.Store(true) })
	quick.end()
	ended.Wait()
	if held := len(s.tasks) + len(s.quick) + len(s.slicing) + len(s.slow); held != 0 {
		t.Errorf("%d tokens were not returned", held)
	}
}

func TestSlowTasksOvertakeEndlessOnes(t *testing.T) {
	s := newScheduler()
	var gone atomic.Bool
	var begun, ended sync.WaitGroup
	for range min(cap(s.slicing)+1, maxLong) {
		begun.Add(1)
		endless := s.admit(t.Context(), time.Hour, gone.Load)
		endless.slices = longSlices - 2 // spares the test a quarter of a second for each
		ended.Go(func() { spin(endless, begun.Done) })
	}
	begun.Wait()
	slow := s.admit(t.Context(), time.Minute, never)
	slow.Run(func() {
		for slow.slices < 10 && slow.GoOn() {
			continue
		}
	})
	if slow.end(); slow.stopped {
		t.Error("a task of ten time slices has waited until its timeout")
	}
	gone.Store(true)
	ended.Wait()
	if held := len(s.tasks) + len(s.slicing) + len(s.slow) + len(s.long) + len(s.longRunning); held != 0 {
		t.Errorf("%d tokens were not returned", held)
	}
}

func TestTasksStop(t *testing.T) {
	s := newScheduler()
	ctx, cancel := context.WithCancel(t.Context())
	spin(s.admit(ctx, 3*timeSlice, never), func() {})
	spin(s.admit(ctx, time.Hour, never), cancel)
	if s.close(); s.admit(t.Context(), 0, never) != nil {
		t.Error("a closed scheduler has admitted a task")
	}
}
