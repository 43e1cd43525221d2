package workers

import "sync"

// Pool runs tasks in the order of their arrival. Create it with New.
type Pool struct {
	limit   int
	running sync.WaitGroup

	mu      sync.Mutex
	changed sync.Cond
	queue   []func()
	// idle counts the goroutines that wait and were not signaled yet.
	started, idle int
	closed        bool
}

// New returns a pool of at most limit goroutines.
func New(limit int) *Pool {
	p := &Pool{limit: limit}
	p.changed.L = &p.mu
	return p
}

// Go queues a task, and never waits for others. After Close it runs the task itself.
func (p *Pool) Go(task func()) {
	if !p.enqueue(task) {
		task()
	}
}

func (p *Pool) enqueue(task func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.queue = append(p.queue, task)
	switch {
	case p.idle > 0:
		p.idle--
		p.changed.Signal()
	case p.started < p.limit:
		p.started++
		p.running.Go(p.work)
	}
	return true
}

func (p *Pool) work() {
	for task := p.next(); task != nil; task = p.next() {
		task()
	}
}

// next waits for a task. It returns nil once the pool is closed and has none.
func (p *Pool) next() func() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.queue) == 0 {
		if p.closed {
			return nil
		}
		p.idle++
		p.changed.Wait()
	}
	task := p.queue[0]
	p.queue[0], p.queue = nil, p.queue[1:]
	return task
}

// Close waits for all queued tasks, and ends the goroutines.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.changed.Broadcast()
	p.mu.Unlock()
	p.running.Wait()
}
