package replica

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// maxWarmUps is how often a request may leave the core for its data. It needs a second time if the engine has emptied
// its cache meanwhile, or if it now reads other keys. After the last time the core waits for the disk, so nothing
// starves.
const maxWarmUps = 3

// WarmUp is a request that needs data from the disk, and has had no effect. Other goroutines load the data, and then
// submit the request again. Meanwhile other requests overtake it, as they overtake one that waits for a locked key.
//
// The warm-ups of sweeps, and of the scan for unfinished transactions, have no request.
type WarmUp struct {
	Request *Request
	*kv.WarmUp
}

func newWarmUp(req *Request, run *kv.WarmUp) WarmUp {
	req.warmUps++
	req.warming, req.seed = true, run.Seed
	if req.warmth == kv.WarmOnce { // it returns at once, to read the disk on the core
		req.warmUps, run = maxWarmUps, new(kv.WarmUp)
	}
	return WarmUp{Request: req, WarmUp: run}
}

// Finish must be called with the results of all parts before the request is submitted again.
func (w WarmUp) Finish(parts []kv.Loaded) { w.Request.warmth = w.Judge(parts) }

// warmUpSweeps starts reading ahead for the evaluator's sweeps, if that is due.
func (w *writePath) warmUpSweeps() {
	if !w.evaluable || w.cfg.Loader == nil || !w.cfg.Loader.WaitsForDisk() {
		return
	}
	run := w.evaluator.WarmUpSweeps(w.clocks.keys.next(w.cfg.now()))
	if run != nil {
		w.warmUps = append(w.warmUps, WarmUp{WarmUp: run})
	}
}

// loaderFor returns nil if a request may not leave the core for its data. A blocked client would lose its place, and
// the trace of a request belongs to one goroutine.
func (c *Config) loaderFor(req *Request) engine.Loader {
	if req.wait != nil || req.Leg != nil || req.warmth == kv.TooLarge || req.warmUps >= maxWarmUps {
		return nil
	}
	return c.Loader
}

// cachedFor returns the reader with which a request does not wait for the disk, or nil if it must use the engine.
func (c *Config) cachedFor(req *Request) engine.Reader { return cachedOf(c.loaderFor(req)) }

// cachedOf returns the cached reader of a loader, which may be nil, while reads wait for the disk. Else it returns nil.
func cachedOf(l engine.Loader) engine.Reader {
	if l == nil || !l.WaitsForDisk() {
		return nil
	}
	return l.Cached()
}

// readerFor returns what the core reads for a request that is not evaluated.
func (c *Config) readerFor(q read) engine.Reader {
	cached := c.cachedFor(q.Request)
	if cached == nil || q.waited {
		return c.Engine
	}
	return cached
}

func needsWarmUp(reply command.Reply) bool { return kv.NeedsWarmUp(&reply) }
